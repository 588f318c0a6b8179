// The response cache, guardrails and prompt templates.

import { can, get, path } from "../api.js";
import { action, editColumn, given } from "../change.js";
import { colour, meter } from "../charts.js";
import { h } from "../dom.js";
import { cli, commaList, count, dollars, percent, words } from "../format.js";
import { go, href } from "../location.js";
import { badge, card, facts, filters, heading, link, listing, partial, stat, table, tabs } from "../widgets.js";

/** @import { Json } from "../api.js" */
/** @import { Child } from "../dom.js" */

/** @type {import("../location.js").Page} */
export async function content({ id, query }) {
  if (id) return prompt(id, query.version);
  const [tab, links] = tabs(["cache", "guardrails", "prompts"]);
  const [create, body] = await (tab === "cache" ? cache() : tab === "guardrails" ? guardrails() : prompts());
  return [
    heading(
      "Cache and content",
      "What is answered from the cache, what is screened, and the prompts that clients share.",
      create,
    ),
    links,
    body,
  ];
}

/** @type {(route?: string) => Child} */
const purge = (route) =>
  action(route ? "Purge" : "Purge everything", "operate", () => ({
    title: `Purge the cache${route ? ` of ${route}` : ""}`,
    verb: "Purge",
    request: () => ["POST", "/cache/purge", route ? { route } : { all: true }],
    command: () => (route ? cli(["cache", "purge"], { route }) : cli(["cache", "purge", "--all"])),
  }));

/** @returns {Promise<Child[]>} */
async function cache() {
  const report = await get("/spend", { from: "7d", group_by: "route", limit: 200 });
  const { cache_hits, requests, saved_usd } = report.total;
  const rows = table(
    [
      ["Route", (row) => link(row.route, href("requests", "", { route: row.route, cache: "hit,semantic-hit" }))],
      ["Hit rate", (row) => meter([[row.cache_hits, colour(1)]], row.requests), "wide"],
      ["Hits", (row) => `${count(row.cache_hits)} (${percent(row.cache_hits, row.requests)})`, "right"],
      ["Saved", (row) => dollars(row.saved_usd), "right"],
      can("operate") && ["Actions", (row) => purge(row.route), "right"],
    ],
    [...report.items].filter((row) => row.cache_hits),
    ["No hits in 7 days. Turn the cache on with ", h("code", "quorate route set NAME --cache-ttl 10m")],
  );
  return [
    purge(),
    [
      partial(report),
      h(
        "div.stats",
        stat("Hits in 7 days", count(cache_hits)),
        stat("Of all requests", percent(cache_hits, requests)),
        stat("Saved", dollars(saved_usd)),
      ),
      card("", rows),
    ],
  ];
}

/** @returns {Promise<Child[]>} */
async function guardrails() {
  const create = action(
    "New guardrail",
    "configure",
    () => ({
      title: "New guardrail",
      verb: "Create",
      intro: h("p", "It takes effect once a route, key, team or organisation lists it under guardrails."),
      fields: [
        { name: "name", required: true },
        {
          name: "kind",
          label: "Finds",
          options: [
            ["pii", "Personal data"],
            ["secrets", "Credentials"],
            ["words", "The words below"],
          ],
        },
        { name: "words", hint: "Separated by commas" },
        { name: "action", options: ["mask", "pseudonymize", "block", "observe"].map((name) => [name, words(name)]) },
      ],
      request: (values) => ["POST", "/guardrails", given({ ...values, words: commaList(values.words) })],
      command: ({ name, kind, action, words }) =>
        cli(["guardrail", "create", name], { kind, action, word: commaList(words) }),
    }),
    "primary",
  );
  return [
    create,
    await listing(
      "/guardrails",
      [
        ["Guardrail", (row) => row.name],
        ["Kind", (row) => row.kind],
        ["Action", (row) => badge(row.action, row.action === "block" ? "bad" : "accent")],
        ["Screens", (row) => (row.applies_to === "both" ? "Input and output" : words(row.applies_to))],
        ["See", (row) => link("Requests with findings", href("requests", "", { guardrail: row.name }))],
        editColumn("guardrail"),
      ],
      "There are no guardrails yet.",
      20,
    ),
  ];
}

/** @type {(weights: Record<string, number>) => string} */
const versionsText = (weights) =>
  Object.entries(weights)
    .map(([number, weight], _, all) => `v${number}${all.length > 1 ? ` (weight ${weight})` : ""}`)
    .join(", ");

/** @returns {Promise<Child[]>} */
async function prompts() {
  const push = action(
    "Push a prompt",
    "configure",
    () => ({
      title: "Push a prompt",
      verb: "Push",
      fields: [
        { name: "name", required: true, hint: "An existing name gets a new version." },
        {
          name: "system",
          label: "System message",
          type: "textarea",
          required: true,
          hint: "Write variables as {{name}}.",
        },
      ],
      request: ({ name, system }) => [
        "PUT",
        path`/prompts/${name}`,
        { messages: [{ role: "system", content: system }] },
      ],
      command: ({ name, system }) => cli(["prompt", "push", name], { system }),
      done: ({ name }) => go(href("content", name)),
    }),
    "primary",
  );
  return [
    push,
    await listing(
      "/prompts",
      [
        ["Prompt", (row) => link(row.name, href("content", row.name))],
        ["Latest", (row) => `v${row.latest}`],
        [
          "Labels",
          (row) =>
            Object.entries(row.labels)
              .map(([label, weights]) => `${label}: ${versionsText(weights)}`)
              .join("; "),
        ],
        ["Description", (row) => row.description, "wrap"],
      ],
      "There are no prompt templates yet.",
    ),
  ];
}

/** @type {(name: string, selected?: string) => Promise<Child>} */
async function prompt(name, selected = "latest") {
  const [{ versions, labels, description }, { version, messages, variables, model }] = await Promise.all([
    get(path`/prompts/${name}`),
    get(path`/prompts/${name}/versions/${selected}`),
  ]);
  const before = versions[versions.indexOf(version) - 1];
  const changes = before && (await get(path`/prompts/${name}/diff/${before}/${version}`));
  const setLabel = action(
    "Label this version",
    "configure",
    () => ({
      title: `Point a label to version ${version}`,
      verb: "Save",
      fields: [{ name: "label", value: "production", required: true }],
      request: ({ label }) => ["PUT", path`/prompts/${name}/labels/${label}`, { version }],
      command: ({ label }) => cli(["prompt", "label", name, label, version]),
    }),
    "primary",
  );
  const rollBack = (/** @type {string[]} */ [label]) =>
    action("Roll back", "configure", () => ({
      title: `Roll ${label} back`,
      verb: "Roll back",
      request: () => ["POST", path`/prompts/${name}/labels/${label}/rollback`],
      command: () => cli(["prompt", "rollback", name, label]),
    }));
  const diffLine = (/** @type {string} */ line) =>
    h(line[0] === "+" ? "span.good" : line[0] === "-" ? "span.bad" : "span", `${line}\n`);
  return [
    heading(`Prompt ${name}`, description, setLabel),
    filters([{ name: "version", value: `${version}`, options: versions.map(String) }], "Show"),
    card(`Version ${version}`, [
      facts({ Variables: variables.join(", "), Model: model }),
      messages.map((/** @type {Json} */ message) => [h("h3", words(message.role)), h("pre", message.content)]),
    ]),
    changes && card(`Changes since version ${before}`, h("pre", changes.diff.trimEnd().split("\n").map(diffLine))),
    card(
      "Labels",
      table(
        [
          ["Label", (pair) => pair[0]],
          ["Points to", (pair) => versionsText(pair[1])],
          can("configure") && ["Actions", rollBack, "right"],
        ],
        Object.entries(labels),
        "It has none.",
      ),
    ),
  ];
}
