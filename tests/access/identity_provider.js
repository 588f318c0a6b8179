// A real OpenID provider for the tests: `node identity_provider.js SETTINGS_FILE`.
// Any password works. A login such as `ann+leads+finance` is ann@example.com in the groups `leads` and `finance`.
// With `gateway_url`, it also issues tokens for MCP. `/_control` then reports them, and its query changes `control`.

import { readFileSync } from "node:fs";
import { jwtVerify } from "../../.npm-access/node_modules/jose/dist/webapi/index.js";
import Provider from "../../.npm-access/node_modules/oidc-provider/lib/index.js";

const settings = JSON.parse(readFileSync(process.argv[2], "utf8"));
const { port, keys, redirect_uri, client_secret, gateway_url } = settings;
const grant_types = ["authorization_code", "client_credentials", "urn:ietf:params:oauth:grant-type:device_code"];

const configuration = {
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
};

const EXCHANGE = "urn:ietf:params:oauth:grant-type:token-exchange";
const control = { life_s: "3600", error: "", status: "", requests: [] };

function describeResource(_, resource) {
  const audience = resource.startsWith(`${gateway_url}/`) ? settings.audience : resource;
  return { audience, scope: "tools", accessTokenFormat: "jwt", accessTokenTTL: Number(control.life_s) };
}

// The library leaves RFC 8693 to its users.
async function exchange(context) {
  const { params, client, provider } = context.oidc;
  const { kty, n, e } = keys[0];
  const { payload } = await jwtVerify(params.subject_token, { kty, n, e }, { audience: settings.audience });
  const token = new provider.AccessToken({ client, accountId: payload.email.split("@")[0], scope: params.scope });
  token.resourceServer = new provider.ResourceServer(params.resource, describeResource(context, params.resource));
  context.body = { access_token: await token.save(), token_type: "Bearer", expires_in: token.expiration };
}

async function observe(context, next) {
  if (context.path === "/_control") {
    context.body = Object.assign(control, context.query);
  } else if (context.path === "/token" && control.error) {
    context.status = Number(control.status);
    context.body = { error: control.error };
  } else {
    await next();
  }
  if (context.path === "/token") control.requests.push({ ...context.oidc?.body, ...context.body });
}

function providerForMcp(url) {
  grant_types.push("refresh_token", EXCHANGE);
  const provider = new Provider(url, {
    ...configuration,
    features: {
      ...configuration.features,
      registration: { enabled: true },
      resourceIndicators: { getResourceServerInfo: describeResource },
    },
    scopes: ["openid", "offline_access", "tools"],
    rotateRefreshToken: true,
    extraTokenClaims: (_, { accountId }) => accountId && { email: `${accountId}@example.com`, groups: ["engineers"] },
  });
  provider.registerGrantType(EXCHANGE, exchange, ["subject_token", "subject_token_type", "resource", "scope"]);
  provider.use(observe);
  return provider;
}

const url = `http://localhost:${port}`;
(gateway_url ? providerForMcp(url) : new Provider(url, configuration)).listen(port, "127.0.0.1");
