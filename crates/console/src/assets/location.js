// The console's place and filters, which live in the fragment of the URL: `#/requests/ID?team=search`.

/** @typedef {Record<string, string | number | boolean | null | undefined>} Query */
/** @typedef {{page: string, id: string, query: Record<string, string>}} Place */
/** @typedef {(place: Place) => Promise<import("./dom.js").Child>} Page */

/** @returns {Place} */
export function here() {
  const [path, search] = location.hash.slice(2).split(/\?(.*)/);
  const [page, id = ""] = path.split("/");
  const query = Object.fromEntries(new URLSearchParams(search));
  // Unlike `decodeURIComponent`, this accepts any text.
  return { page: page || "overview", id: new URLSearchParams(`id=${id}`).get("id") ?? "", query };
}

/** @type {(query: Query) => string} */
export function queryString(query) {
  const given = Object.entries(query).filter(([, value]) => value !== "" && value !== false && value != null);
  return given.length ? `?${new URLSearchParams(given.map(([name, value]) => [name, String(value)]))}` : "";
}

/** @type {(page: string, id?: string | number, query?: Query) => string} */
export const href = (page, id = "", query = {}) =>
  `#/${page}${id === "" ? "" : `/${encodeURIComponent(id)}`}${queryString(query)}`;

/**
 * Returns this page's URL with some filters changed, at the start of its list.
 * @type {(changes: Query) => string}
 */
export const refined = (changes) => href(here().page, here().id, { ...here().query, cursor: "", ...changes });

/**
 * Goes to a URL, or draws the page again if it is the current one.
 * @type {(target?: string) => void}
 */
export function go(target = location.hash) {
  if (target === location.hash) dispatchEvent(new Event("hashchange"));
  else location.hash = target;
}
