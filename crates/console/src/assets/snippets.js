// Code that calls the gateway at its real address.

import { session } from "./api.js";
import { h, update } from "./dom.js";
import { quoted } from "./format.js";
import { copyable, switcher } from "./widgets.js";

/** @type {(request: import("./api.js").Json, secret?: string) => string} */
export const curl = (request, secret) =>
  [
    `curl ${quoted(`${session.caller.client_url}/v1/chat/completions`)}`,
    `-H ${secret ? quoted(`Authorization: Bearer ${secret}`) : '"Authorization: Bearer $QUORATE_KEY"'}`,
    "-H 'Content-Type: application/json'",
    `-d ${quoted(JSON.stringify(request))}`,
  ].join(" \\\n  ");

/**
 * Returns a first request in three languages. Without a secret, they read the key from the environment.
 * @type {(route: string, secret?: string) => import("./dom.js").Child}
 */
export function snippets(route, secret = "") {
  const messages = [{ role: "user", content: "Hello" }];
  const [url, key, model, chat] = [`${session.caller.client_url}/v1`, secret, route, messages].map((value) =>
    JSON.stringify(value),
  );
  /** @type {Record<string, string>} */
  const code = {
    curl: curl({ model: route, messages }, secret),
    Python: `${secret ? "" : "import os\n"}from openai import OpenAI

client = OpenAI(base_url=${url}, api_key=${secret ? key : 'os.environ["QUORATE_KEY"]'})
response = client.chat.completions.create(model=${model}, messages=${chat})
print(response.choices[0].message.content)`,
    JavaScript: `import OpenAI from "openai";

const client = new OpenAI({ baseURL: ${url}, apiKey: ${secret ? key : "process.env.QUORATE_KEY"} });
const response = await client.chat.completions.create({ model: ${model}, messages: ${chat} });
console.log(response.choices[0].message.content);`,
  };
  return alternatives(code, secret);
}

/**
 * Returns the commands that connect agents to one MCP server, or else to all that their key may use.
 * @type {(server?: string) => import("./dom.js").Child}
 */
export function agentCommands(server) {
  const [name, url] = [server ?? "quorate", `${session.caller.client_url}/mcp${server ? `/${server}` : ""}`].map(
    quoted,
  );
  const add = `mcp add --transport http ${name} ${url} --header "Authorization: Bearer $QUORATE_KEY"`;
  return alternatives({
    "Claude Code": `claude ${add}`,
    Codex: `codex mcp add ${name} --url ${url} --bearer-token-env-var QUORATE_KEY`,
    "Gemini CLI": `gemini ${add}`,
  });
}

/** @type {(code: Record<string, string>, secret?: string) => import("./dom.js").Child} */
function alternatives(code, secret) {
  const shown = h("div", copyable(Object.values(code)[0]));
  return [
    switcher(Object.keys(code), (name) => update(shown, copyable(code[name]))),
    shown,
    !secret && h("small", "Set QUORATE_KEY to the secret of a key."),
  ];
}
