// The steps from an empty cluster to a first request, each marked when it is done.

import { can, items } from "../api.js";
import { h } from "../dom.js";
import { href } from "../location.js";
import { badge, card, copyable, heading } from "../widgets.js";
import { newBudget } from "./budgets.js";
import { newKey } from "./keys.js";
import { curl } from "./playground.js";
import { newProvider, newRoute } from "./routing.js";

/** @import { Child } from "../dom.js" */

/** @type {import("../location.js").Page} */
export async function start() {
  /** @type {(path: string, search?: string) => Promise<import("../api.js").Json>} */
  const first = async (path, search) => (await items(path, { limit: 1, search }))[0];
  // Records may be turned off.
  const [provider, route, key, budget, request] = await Promise.all([
    can("configure") && first("/providers"),
    first("/routes"),
    first("/keys", "client active"),
    first("/budgets"),
    first("/requests").catch(() => null),
  ]);
  const example = copyable(curl({ model: route?.name ?? "ROUTE", messages: [{ role: "user", content: "Hello" }] }));
  /** @type {[string, unknown, Child, string, Child?][]} */
  const steps = [
    ["Connect a provider", provider, newProvider(), "OpenAI, Anthropic, Gemini, Bedrock, or a server of your own."],
    ["Add a route", route, newRoute(), "Clients ask for a route. Give it two targets, and it fails over."],
    ["Create a key", key, newKey(), "Applications get keys of their own, and never see the provider's."],
    ["Set a budget", budget, newBudget(""), "For a key, a user, a team or an organisation. It is never overspent."],
    [
      "Send a request",
      request,
      h("a.button", { href: href("playground") }, "Open the playground"),
      "Point an OpenAI, Anthropic or Gemini SDK at the client port of any node (8080 by default).",
      example,
    ],
  ];
  const own = steps.filter(([, , action]) => action);
  return [
    heading("Getting started", `${own.filter(([, done]) => done).length} of ${own.length} steps are done.`),
    own.map(([title, done, action, text, more], at) =>
      card(`${at + 1}. ${title}`, [h("p.muted", text), more], badge(done ? "done" : "to_do"), action),
    ),
  ];
}
