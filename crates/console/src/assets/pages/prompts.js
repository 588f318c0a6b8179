// Prompt templates, with their versions and labels.

import { can, get, path } from "../api.js";
import { action, changeButton } from "../change.js";
import { h } from "../dom.js";
import { cli, words } from "../format.js";
import { go, href } from "../location.js";
import { createObject, editAndDelete, objectHref, objectLink } from "../objects.js";
import { card, facts, filters, heading, listing, table } from "../widgets.js";

/** @import { Child } from "../dom.js" */

/** @type {(weights: Record<string, number>) => string} */
const versionsText = (weights) =>
  Object.entries(weights)
    .map(([number, weight], _, all) => `v${number}${all.length > 1 ? ` (weight ${weight})` : ""}`)
    .join(", ");

/** @type {import("../location.js").Page} */
export async function prompts({ id, query }) {
  if (id) return prompt(id, query.version);
  const create = () => createObject("prompt", { initial: { messages: [{ role: "system" }] } });
  return [
    heading(
      "Prompts",
      "Clients name a template, so that you can change it without deploying them.",
      changeButton("New prompt", "configure", create, "primary"),
    ),
    await listing(
      "/prompts",
      [
        ["Prompt", (row) => objectLink("prompt", row.name)],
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
  const load = async () => {
    // The revision is read first, so that it is never newer than the messages.
    const summary = await get(path("/prompts/{name}", name));
    return { ...summary, ...(await get(path("/prompts/{name}/versions/{version}", name, selected))) };
  };
  const template = await load();
  const { versions, latest, labels, description, version, messages, variables, defaults, model } = template;
  const released = labels.production ?? { [`${latest}`]: 1 };
  const edit = editAndDelete("prompt", template, "configure", {
    intro: h(
      "p",
      `Saving adds a version. Clients get it ${labels.production ? "once it has the label production" : "at once"}.`,
    ),
    load: async () => ({ ...(await load()), labels: [] }),
    done: () => go(objectHref("prompt", name)),
  });
  const tryIt = h("a.button", { href: href("playground", "", { template: name, version, route: model }) }, "Try it");
  const variable = (/** @type {string} */ one) => (one in defaults ? `${one} (by default ${defaults[one]})` : one);
  const before = versions[versions.indexOf(version) - 1];
  const changes = before && (await get(path("/prompts/{name}/diff/{from}/{to}", name, before, version)));
  const setLabel = action("Label this version", "configure", () => ({
    title: `Point a label to version ${version}`,
    verb: "Save",
    fields: [{ name: "label", value: "production", required: true }],
    request: ({ label }) => ["PUT", path("/prompts/{name}/labels/{label}", name, label), { version }],
    command: ({ label }) => cli(["prompt", "label", name, label, version]),
  }));
  const rollBack = (/** @type {[string, unknown]} */ [label]) =>
    action("Roll back", "configure", () => ({
      title: `Roll ${label} back`,
      verb: "Roll back",
      request: () => ["POST", path("/prompts/{name}/labels/{label}/rollback", name, label)],
      command: () => cli(["prompt", "rollback", name, label]),
    }));
  const diffLine = (/** @type {string} */ line) =>
    h(line[0] === "+" ? "span.good" : line[0] === "-" ? "span.bad" : "span", `${line}\n`);
  return [
    heading(`Prompt ${name}`, description, tryIt, setLabel, edit),
    h(
      "p.notice",
      `Clients get ${versionsText(released)}.`,
      !released[version] && " To release this version, give it the label production.",
    ),
    filters([{ name: "version", value: `${version}`, options: versions.map(String) }], "Show"),
    card(`Version ${version}`, [
      facts({ Variables: variables.map(variable).join(", "), Model: model }),
      messages.map((message) => [h("h3", words(message.role)), h("pre", message.content)]),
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
