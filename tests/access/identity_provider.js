// A real OpenID provider for the tests: `node identity_provider.js SETTINGS_FILE`.
// Any password works. A login such as `ann+leads+finance` is ann@example.com in the groups `leads` and `finance`.

import { readFileSync } from "node:fs";
import Provider from "../../.npm-access/node_modules/oidc-provider/lib/index.js";

const { port, keys, redirect_uri, client_secret } = JSON.parse(readFileSync(process.argv[2], "utf8"));
const grant_types = ["authorization_code", "client_credentials", "urn:ietf:params:oauth:grant-type:device_code"];

new Provider(`http://localhost:${port}`, {
  jwks: { keys },
  clients: [{ client_id: "quorate", client_secret, redirect_uris: [redirect_uri], grant_types }],
  pkce: { required: () => true },
  claims: { email: ["email", "email_verified"], profile: ["groups"] },
  features: {
    deviceFlow: { enabled: true },
    clientCredentials: { enabled: true },
    resourceIndicators: { getResourceServerInfo: (_, audience) => ({ audience, scope: "", accessTokenFormat: "jwt" }) },
  },
  extraTokenClaims: () => ({ groups: ["services"] }),
  findAccount(_, accountId) {
    const [name, ...groups] = accountId.split("+");
    return {
      accountId,
      claims: () => ({ sub: accountId, email: `${name}@example.com`, email_verified: true, groups }),
    };
  },
}).listen(port, "127.0.0.1");
