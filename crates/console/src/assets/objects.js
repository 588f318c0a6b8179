// Links to the named objects of the catalogue, and creates, shows, edits and deletes them.

import { can, get, path } from "./api.js";
import { action, changeButton } from "./change.js";
import { h } from "./dom.js";
import { cli } from "./format.js";
import { openEditor } from "./forms/editor.js";
import { LAYOUTS } from "./forms/layouts.js";
import { loadSchemas, requestShape } from "./forms/schema.js";
import { describe } from "./forms/summary.js";
import { go, href } from "./location.js";
import { card, facts, link } from "./widgets.js";

/** @import { Json } from "./api.js" */
/** @import { Child } from "./dom.js" */
/** @import { Editor } from "./forms/editor.js" */

/**
 * The kinds that are a tab of a page. Any other has a page of its own.
 * @type {Record<string, string>}
 */
const PAGES = {
  provider: "routing",
  model: "routing",
  route: "routing",
  user: "teams",
  organisation: "teams",
  receiver: "alerts",
};

/** @type {(kind: string, name?: string) => string} */
export const objectHref = (kind, name = "") =>
  PAGES[kind] ? href(PAGES[kind], name, { tab: `${kind}s` }) : href(kind === "mcp-server" ? "mcp" : `${kind}s`, name);

/** @type {(kind: string, name: string, text?: Child) => Child} */
export function objectLink(kind, name, text = name) {
  const isReadable = can("read_cluster") || !["provider", "model", "guardrail", "prompt", "mcp-server"].includes(kind);
  return name && isReadable ? link(text, objectHref(kind, name)) : text;
}

/**
 * Returns a kind's name in subjects and commands.
 * @type {(kind: string) => string}
 */
export const shortKind = (kind) => ({ organisation: "org", "mcp-server": "mcp" })[kind] ?? kind;

/** @type {(kind: string) => string} */
export const kindText = (kind) => (kind === "mcp-server" ? "MCP server" : kind);

/** @type {(kind: string, ...hidden: string[]) => import("./forms/slot.js").Layout} */
export const layoutOf = (kind, ...hidden) => ({
  fields: { ...LAYOUTS[kind](), ...Object.fromEntries(hidden.map((name) => [name, { isHidden: true }])) },
});

/** @type {(kind: string, options?: Partial<Editor>) => Promise<void>} */
export const createObject = (kind, options) =>
  openEditor({
    title: `New ${kindText(kind)}`,
    operation: `post /${kind}s`,
    layout: layoutOf(kind),
    save: (send, body) => send("POST", `/${kind}s`, body),
    done: ({ name }) => go(objectHref(kind, name)),
    ...options,
  });

/** @type {(kind: string, name: string, options?: Partial<Editor>) => Promise<void>} */
export const editObject = (kind, name, options) =>
  openEditor({
    title: `Edit ${kindText(kind)} ${name}`,
    operation: `put /${kind}s/{name}`,
    layout: layoutOf(kind, "name"),
    load: () => get(path`/${kind}s/${name}`),
    // With `completed`, a model's unchanged prices keep following the catalogue. Only `null` removes `mcp`.
    save: (send, body, { revision, completed, mcp }) =>
      send("PUT", path`/${kind}s/${name}?expected_revision=${revision}`, { mcp: mcp && null, ...body, completed }),
    ...options,
  });

/** @type {(kind: string, object: Json, permission?: string, options?: Partial<Editor>) => Child} */
export const editAndDelete = (kind, { name, revision }, permission = "configure", options = {}) => [
  changeButton("Edit", permission, () => editObject(kind, name, options), "primary"),
  action(
    "Delete",
    permission,
    () => ({
      title: `Delete ${kindText(kind)} ${name}`,
      verb: "Delete",
      intro: h("p", "This cannot be undone."),
      request: () => ["DELETE", path`/${kind}s/${name}?expected_revision=${revision}`],
      command: () => cli([shortKind(kind), "delete", name]),
      done: () => go(objectHref(kind)),
    }),
    "danger",
  ),
];

/** @type {(kind: string, object: Json, hidden?: string[], more?: Record<string, Child>) => Promise<Child>} */
export async function settingsCard(kind, object, hidden = [], more = {}) {
  await loadSchemas();
  const settings = describe(requestShape(`post /${kind}s`), layoutOf(kind, "name", "budgets", ...hidden), object);
  return card("Settings", facts({ ...settings, ...more }));
}
