// Sends a real request with a client key, and shows how it was routed and what it cost.

import { call, names, session } from "../api.js";
import { action } from "../change.js";
import { h, update } from "../dom.js";
import { cli, count, dollars, duration, quoted } from "../format.js";
import { href } from "../location.js";
import { card, copyable, facts, failure, field, form, heading, link } from "../widgets.js";

/** @import { Json } from "../api.js" */

/** @type {(request: Json) => string} */
export const curl = (request) =>
  `curl "$QUORATE_URL/v1/chat/completions" \\\n  -H "Authorization: Bearer $QUORATE_KEY" -H "Content-Type: application/json" \\\n  -d ${quoted(JSON.stringify(request))}`;

/** @type {import("../location.js").Page} */
export async function playground({ query }) {
  const routes = await names("/routes");
  const output = h(
    "div.stack",
    { "aria-live": "polite" },
    h("p.empty", "The response appears here, with its route and its cost."),
  );
  const send = async (/** @type {Record<string, string>} */ { key, route, system, message }) => {
    session.clientKey = key;
    const messages = [
      { role: "system", content: system },
      { role: "user", content: message },
    ].filter(({ content }) => content);
    const [request, began] = [{ model: route, messages }, performance.now()];
    update(output, h("p.empty", "Waiting for the model…"));
    update(
      output,
      await call("POST", "/playground", { key, request }).then(
        (result) => response(request, result, performance.now() - began),
        failure,
      ),
    );
  };
  const input = form(
    "stack",
    send,
    [
      field({
        name: "key",
        label: "Client key",
        type: "password",
        required: true,
        hint: "Its budgets pay. It is forgotten when you reload.",
      }),
      field({ name: "route", required: true, value: query.route, options: routes }),
      field({ name: "system", label: "System message", placeholder: "Optional" }),
      field({ name: "message", type: "textarea", required: true }),
    ],
    h("div.row.end", h("button.primary", { disabled: !session.caller.has_quorum }, "Send")),
  );
  const useKey = (/** @type {{secret: string}} */ { secret }) => {
    session.clientKey = input.key.value = secret;
  };
  useKey({ secret: session.clientKey });
  const temporaryKey = action("Create a temporary key", "write_keys", () => ({
    title: "Create a temporary key",
    verb: "Create",
    intro: h("p", "It can spend $1, and expires in an hour."),
    request: () => [
      "POST",
      "/keys",
      { label: "playground", expires_in_ms: 36e5, budgets: [{ unit: "usd", limit: "1" }] },
    ],
    command: () => cli(["key", "create"], { label: "playground", expires: "1h", budget: "$1" }),
    done: useKey,
  }));
  return [
    heading("Playground", "A real request, through the same budgets, guardrails and cache as any other.", temporaryKey),
    h("div.columns", card("Request", input), card("Response", output)),
  ];
}

/** @type {(request: Json, result: Json, elapsedMs: number) => import("../dom.js").Child} */
function response(request, { status, headers, body }, elapsedMs) {
  const own = (/** @type {string} */ name) => headers[`x-quorate-${name}`];
  const text = body.choices?.[0]?.message?.content;
  return [
    status === 200
      ? h("pre", typeof text === "string" ? text : JSON.stringify(body, null, 2))
      : failure(`${status}: ${body.error?.message ?? JSON.stringify(body)}`),
    facts({
      Cost: own("cost-usd") && dollars(own("cost-usd")),
      Route: own("model") && `${request.model} → ${own("model")} at ${own("provider")}`,
      Attempts: own("attempts"),
      Cache: own("cache"),
      Tokens: body.usage && `${count(body.usage.prompt_tokens)} in, ${count(body.usage.completion_tokens)} out`,
      Duration: duration(elapsedMs),
      "In the log": link(headers["x-request-id"], href("requests", headers["x-request-id"])),
    }),
    copyable(curl(request)),
  ];
}
