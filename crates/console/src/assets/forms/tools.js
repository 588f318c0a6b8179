// The controls that name an MCP server or one of its tools.

import { can, items, path, session } from "../api.js";
import { h, update } from "../dom.js";
import { loadChoices } from "../picker.js";
import { attributesOf, labelled } from "./inputs.js";

/** @import { Layout } from "./slot.js" */

/**
 * Returns a text box that suggests servers, and the tools of the one that is typed. It takes any other text too,
 * because a server may be down, or list its tools only to its users.
 * @type {(value: string, attributes: import("../dom.js").Attributes) => import("../dom.js").Child}
 */
export function toolInput(value, attributes) {
  const list = h("datalist", { id: `${attributes.id}-suggestions` });
  const input = h("input", { ...attributes, value, list: list.id, placeholder: "server or server/tool" });
  /** @type {string | undefined} */
  let suggestedFor;
  const suggest = async () => {
    const [server] = input.value.trim().split("/");
    if (server === suggestedFor) return;
    suggestedFor = server;
    const option = (/** @type {string} */ value) => h("option", { value });
    const show = (/** @type {string[]} */ entries) => server === suggestedFor && update(list, entries.map(option));
    if (!can("read_cluster")) return show(session.caller.mcp ?? []);
    const servers = (await loadChoices("/mcp-servers", server))?.options.map(([name]) => name) ?? [];
    show(servers);
    if (!servers.includes(server)) return;
    const tools = await items(path("/mcp-servers/{name}/tools", server));
    show([...servers, ...tools.map(({ name }) => `${server}/${name}`)]);
  };
  for (const event of ["focus", "input"]) input.addEventListener(event, () => suggest().catch(() => {}));
  return [input, list];
}

/** @type {(unset: string) => Layout} */
export const toolAccess = (unset) => ({
  label: "MCP tools",
  unset,
  hint: "A key may use what is on every list that it, its team and its organisation have. An empty list allows nothing.",
  item: {
    label: "Server or tool",
    control(slot) {
      const oninput = (/** @type {{target: HTMLInputElement}} */ { target }) => slot.set(target.value.trim());
      return labelled(slot, toolInput(slot.value ?? "", { ...attributesOf(slot), oninput }));
    },
  },
});
