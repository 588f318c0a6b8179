// The steps from an empty cluster to a first answer, each marked when it is done.

import { can, items, session, usableRoutes } from "../api.js";
import { h } from "../dom.js";
import { href } from "../location.js";
import { snippets } from "../snippets.js";
import { badge, card, heading } from "../widgets.js";
import { addModels, newProvider } from "./connect.js";
import { newKey } from "./keys.js";
import { newTenant } from "./tenants.js";

/** @import { ListPath } from "../api.js" */
/** @import { Child } from "../dom.js" */

/** @type {import("../location.js").Page} */
export async function start() {
  /** @type {(path: ListPath, query?: import("../location.js").Query) => Promise<unknown>} */
  const first = async (path, query) => (await items(path, { limit: 1, ...query }))[0];
  const [provider, [route], key, team, request] = await Promise.all([
    can("configure") && first("/providers"),
    usableRoutes(),
    first("/keys", { search: "client active" }),
    first("/budgets", { search: "team:" }),
    // Records may be turned off.
    first("/requests", { failed: "false", scan_ms: 200 }).catch(() => null),
  ]);
  /** @type {[title: string, isDone: unknown, action: (style: string) => Child, text: string, more?: Child][]} */
  const steps = [
    ["Connect a provider", provider, newProvider, "OpenAI, Anthropic, Gemini, Bedrock, or a server of your own."],
    ["Pick its models", route, (style) => addModels("", style), "Prices and limits come from the built-in catalogue."],
    [
      "Create a key",
      key,
      (style) => newKey({ style, staysHere: true }),
      "Applications get keys of their own, and never see the provider's.",
    ],
    [
      "Get a first answer",
      request,
      (style) => h(`a.button.${style}`, { href: href("playground") }, "Open the playground"),
      "Ask in the playground, or from your own code.",
      route && snippets(route, session.clientKey),
    ],
    [
      "Give a team a budget",
      team,
      (style) => newTenant("team", style),
      "Its members then make their own keys, and cannot overspend.",
    ],
  ];
  const own = steps.filter(([, , action]) => action(""));
  const next = own.findIndex(([, isDone]) => !isDone);
  return [
    heading("Getting started", `${own.filter(([, isDone]) => isDone).length} of ${own.length} steps are done.`),
    own.map(([title, isDone, action, text, more], at) =>
      card(
        `${at + 1}. ${title}`,
        [h("p.muted", text), more],
        badge(isDone ? "done" : "to_do"),
        action(at === next ? "primary" : ""),
      ),
    ),
  ];
}
