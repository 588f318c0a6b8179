// Routes, models and providers, with their health on all nodes.

import { can, get, items, mayUse, path } from "../api.js";
import { changeButton } from "../change.js";
import { h } from "../dom.js";
import { count, duration, exactDuration, percent, time, words } from "../format.js";
import { learns, STRATEGIES } from "../forms/layouts.js";
import { href } from "../location.js";
import { createObject, editAndDelete, objectLink, settingsCard } from "../objects.js";
import { snippets } from "../snippets.js";
import { badge, card, failure, heading, link, listing, partial, stat, table, tabs } from "../widgets.js";
import { limitsCard } from "./budgets.js";
import { addModels, CONNECTION_TEST, newProvider, priceText, testProvider } from "./connect.js";
import { evidence } from "./learning.js";
import { monthTotals } from "./spend.js";

/** @import { Json } from "../api.js" */
/** @import { Child } from "../dom.js" */
/** @import { Column } from "../widgets.js" */
/** @typedef {{report: Json, of: (name: string) => Json}} Health */

const FOLLOWS_CATALOGUE =
  "Prices and limits from the catalogue follow it until you change them, also to another provider or model.";

/** @type {(by: string) => Promise<Health>} */
async function loadHealth(by) {
  const report = can("read_cluster") ? await get("/health", { by: by === "provider" && by }) : { items: [] };
  const rows = new Map([...report.items].map((row) => [row[by], row]));
  return { report, of: (name) => rows.get(name) ?? {} };
}

/** @type {(health: Json) => Child} */
export const healthBadge = ({ state, credentials_rejected }) =>
  credentials_rejected ? badge("key_rejected", "bad") : state && badge(state === "unused" ? "no_recent_calls" : state);

/** @type {(ms?: number) => string} */
const latency = (ms) => (ms == null ? "–" : duration(ms));

/** @type {(route: Json) => Child} */
const strategy = (route) => [
  STRATEGIES[route.strategy]?.split(":")[0],
  route.learning?.shadow && [" ", badge("learns_in_shadow_mode", "accent")],
];

/** @type {(kind: string, health: Health) => Column[]} */
function columns(kind, { of }) {
  /** @type {Column[]} */
  const status = [
    ["Health", (row) => healthBadge(of(row.name))],
    [
      "Failed",
      ({ name }) => of(name).requests > 0 && `${count(of(name).errors)} of ${count(of(name).requests)}`,
      "right",
    ],
    ["Latency (p95)", (row) => latency(of(row.name).latency_p95_ms), "right"],
  ];
  const target = (/** @type {Json} */ { model }) => h("li", model, " ", healthBadge(of(model)));
  /** @type {Record<string, Column[]>} */
  const byKind = {
    route: [
      ["Targets", (route) => h("ul.field", route.targets.map(target))],
      ["Strategy", (route) => route.targets.length > 1 && strategy(route)],
      ["Cache", (route) => route.cache && exactDuration(route.cache.ttl_ms)],
      ["Guardrails", (route) => route.guardrails?.join(", ")],
    ],
    model: [
      ...status,
      ["Price per million tokens", (model) => priceText(model.price), "right"],
      ["Context", (model) => model.context_tokens && count(model.context_tokens), "right"],
    ],
    provider: [...status, ["Vendor", (provider) => provider.vendor], ["Address", (provider) => provider.base_url]],
  };
  return [
    [
      words(kind),
      (row) => [
        objectLink(kind, row.name),
        kind === "route" && !mayUse(row.name) && [" ", badge("not_allowed_for_you")],
      ],
    ],
    ...byKind[kind],
  ];
}

/** @type {(style?: string) => Child} */
export const newRoute = (style) =>
  changeButton("New route", "configure", () => createObject("route", { initial: { targets: [{}] } }), style);

/** @type {import("../location.js").Page} */
export async function routing({ id }) {
  const [tab, links] = tabs(can("read_cluster") ? ["routes", "models", "providers"] : ["routes"]);
  const kind = tab.slice(0, -1);
  if (id) return kind === "route" ? route(id) : upstream(kind, id);
  const health = await loadHealth(kind === "provider" ? kind : "model");
  const style = (/** @type {string} */ own) => (own === kind ? "primary" : "");
  const whenEmpty = [`There are no ${tab} yet.`, can("configure") && " Connect a provider, and pick its models."];
  return [
    heading(
      "Routes and models",
      "Clients name a route, which leads to models at providers.",
      newProvider(style("provider")),
      addModels("", style("model")),
      newRoute(style("route")),
    ),
    links,
    partial(health.report),
    await listing(`/${tab}`, columns(kind, health), whenEmpty, 25),
    health.report.items.length > 0 &&
      h("small", `Health covers the last ${exactDuration(health.report.window_ms)} on all nodes.`),
  ];
}

/** @type {(name: string) => Promise<Child>} */
async function route(name) {
  const [object, health, totals] = await Promise.all([
    get(path`/routes/${name}`),
    loadHealth("model"),
    monthTotals({ route: name }),
  ]);
  const targets = [...object.targets].map(({ model }) => ({ name: model }));
  return [
    heading(
      `Route ${name}`,
      "Clients send this as the model's name.",
      h("a.button", { href: href("playground", "", { route: name }) }, "Try it"),
      editAndDelete("route", object),
    ),
    totals,
    learns(object) && can("read_cluster") && (await evidence(object).catch(failure)),
    can("read_cluster") && card("Targets", table(columns("model", health).slice(0, 4), targets, "")),
    await settingsCard("route", object),
    card("Call it", snippets(name)),
  ];
}

/**
 * Returns the page of a model or a provider.
 * @type {(kind: string, name: string) => Promise<Child>}
 */
async function upstream(kind, name) {
  const isProvider = kind === "provider";
  const [object, health, related, limits] = await Promise.all([
    get(path`/${kind}s/${name}`),
    loadHealth(kind),
    isProvider ? modelsAt(name) : routesTo(name),
    limitsCard([`${kind}:${name}`]),
  ]);
  const own = health.of(name);
  const { requests = 0, errors = 0, last_error: error } = own;
  const failures = link("See the failed requests", href("requests", "", { [kind]: name, failed: true }));
  return [
    heading(
      `${words(kind)} ${name}`,
      [healthBadge(own), !isProvider && [" at ", objectLink("provider", object.provider)]],
      isProvider && testProvider(object),
      editAndDelete(
        kind,
        object,
        "configure",
        isProvider ? { test: CONNECTION_TEST } : { intro: object.catalogue && h("p", FOLLOWS_CATALOGUE) },
      ),
    ),
    partial(health.report),
    own.credentials_rejected &&
      h("p.notice.warn", "The provider rejects its API key. Edit the provider to replace the key."),
    h(
      "div.stats",
      stat(
        "Error rate",
        requests ? percent(errors, requests) : "–",
        `Of ${count(requests)} calls in the last ${exactDuration(health.report.window_ms)}`,
      ),
      stat("Median latency", latency(own.latency_p50_ms)),
      stat("95th percentile", latency(own.latency_p95_ms)),
      stat("99th percentile", latency(own.latency_p99_ms)),
    ),
    error &&
      h(
        "p.notice",
        `The last error was ${[error.status, error.code].filter(Boolean).join(" ")}, on ${time(error.at)}. `,
        failures,
      ),
    related,
    await settingsCard(kind, object),
    limits,
  ];
}

/** @type {(provider: string) => Promise<Child>} */
async function modelsAt(provider) {
  const [models, health] = await Promise.all([items("/models", { search: provider }), loadHealth("model")]);
  const own = models.filter((model) => model.provider === provider);
  return card("Models", table(columns("model", health), own, "It has no models yet."), addModels(provider));
}

/** @type {(model: string) => Promise<Child>} */
async function routesTo(model) {
  const [routes, health] = await Promise.all([items("/routes", { search: model }), loadHealth("model")]);
  const own = routes.filter((route) => [...route.targets].some((target) => target.model === model));
  return card("Routes", table(columns("route", health), own, "No route has it as a target yet."), newRoute());
}
