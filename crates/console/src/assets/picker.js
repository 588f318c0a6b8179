// Chooses one object of a list of the API. A long list gets a search box.

import { get, hasStatus } from "./api.js";
import { h, update } from "./dom.js";
import { keyName, ownerName } from "./format.js";
import { optionsOf, toast } from "./widgets.js";

/** @typedef {`/${import("./objects.js").Kind | "key" | "vendor"}s`} ChoicePath */
/** @typedef {{path: ChoicePath, options: string[][], isComplete: boolean}} Choices */

const CHOICES_MAX = 100;

/**
 * Returns the first choices of a list, or `null` if the user's role may not read it.
 * @type {(path: ChoicePath, search?: string) => Promise<Choices | null>}
 */
export async function loadChoices(path, search = "") {
  const isKeys = path === "/keys";
  try {
    const page = await get(path, { limit: CHOICES_MAX, search: isKeys ? `client ${search}` : search });
    const options = page.items.map((item) => {
      if ("name" in item) return [item.name, item.name];
      const notes = [ownerName(item.owner), item.state !== "active" && item.state].filter(Boolean);
      return [`${item.id}`, keyName(item) + (notes.length ? ` (${notes.join(", ")})` : "")];
    });
    options.sort((a, b) => a[1].localeCompare(b[1]));
    return { path, options, isComplete: !page.next_cursor };
  } catch (error) {
    if (hasStatus(error, 403)) return null;
    throw error;
  }
}

/**
 * Returns a select, or a text box if the choices are unknown.
 * @type {(choices: Choices | null | undefined, value: string, unset: string, attributes: import("./dom.js").Attributes) => HTMLElement}
 */
export function picker(choices, value, unset, attributes) {
  if (!choices) return h("input", { ...attributes, value, placeholder: unset, autocomplete: "off" });
  const select = h("select", attributes, optionsOf([["", unset], ...choices.options], value));
  if (choices.isComplete) return select;
  const narrow = async () => {
    const text = search.value;
    const found = await loadChoices(choices.path, text).catch((error) => toast(error.message));
    if (!found || text !== search.value) return;
    const chosen = [select.value, select.selectedOptions[0].text];
    // The chosen object stays, with its name, whatever the search finds.
    const options = [...new Map(/** @type {[string, string][]} */ ([["", unset], chosen, ...found.options]))];
    update(select, optionsOf(options, select.value));
    choices.options = options.slice(1);
  };
  const label = `Search ${choices.path.slice(1)}`;
  const search = h("input", { type: "search", "aria-label": label, placeholder: label, oninput: narrow });
  return h("div.inline", search, select);
}
