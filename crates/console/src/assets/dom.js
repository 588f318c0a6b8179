// Builds elements. A string always becomes a text node, so no data is ever parsed as markup.

/** @typedef {Node | string | number | null | undefined | false | Children} Child */
/** @typedef {Child[]} Children */
/** @typedef {Record<string, any>} Attributes */

/**
 * Creates an element from a tag with classes, such as `p.muted`. A plain object among the children has its attributes.
 * @param {string} selector
 * @param {...(Child | Attributes)} content
 * @returns {any}
 */
export function h(selector, ...content) {
  const [tag, ...classes] = selector.split(".");
  const isSvg = ["svg", "path", "rect", "title"].includes(tag);
  const element = isSvg ? document.createElementNS("http://www.w3.org/2000/svg", tag) : document.createElement(tag);
  for (const name of classes.filter(Boolean)) element.classList.add(name);
  for (const item of content) {
    if (item?.constructor !== Object) element.append(...nodes(item));
    else for (const [name, value] of Object.entries(item)) set(element, name, value);
  }
  return element;
}

/** @type {(element: HTMLElement | SVGElement, name: string, value: any) => void} */
function set(element, name, value) {
  if (typeof value === "function") element.addEventListener(name.slice(2), value);
  else if (name === "style") Object.assign(element.style, value);
  else if (value !== false && value != null) element.setAttribute(name, value === true ? "" : value);
}

/** @type {(child: unknown) => (Node | string)[]} */
export function nodes(child) {
  if (Array.isArray(child)) return child.flatMap(nodes);
  if (child === false || child == null) return [];
  return [child instanceof Node ? child : String(child)];
}

/**
 * Replaces an element's content, and keeps the keyboard's focus and the scroll position of tables.
 * @type {(parent: Element, content: Child) => void}
 */
export function update(parent, content) {
  const all = (/** @type {string} */ selector) => /** @type {HTMLElement[]} */ ([...parent.querySelectorAll(selector)]);
  const focusable = "a, button, input, select, textarea, [tabindex]";
  const focused = all(focusable).findIndex((element) => element.matches(":focus"));
  const offsets = all(".scroll").map((element) => element.scrollLeft);
  parent.replaceChildren(...nodes(content));
  all(focusable)[focused]?.focus({ preventScroll: true });
  for (const [index, element] of all(".scroll").entries()) element.scrollLeft = offsets[index] ?? 0;
}
