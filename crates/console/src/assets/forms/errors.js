// Puts an error at the field that it is about.

import { h } from "../dom.js";
import { sentence } from "../format.js";

const CONTROLS = "input, select, textarea";

/** @type {(root: Element) => void} */
export function clearErrors(root) {
  for (const element of root.querySelectorAll(".error")) element.remove();
  for (const element of root.querySelectorAll("[aria-invalid]")) element.ariaInvalid = null;
}

/** @type {(field: Element, message: string, control?: HTMLElement | null) => void} */
function showAt(field, message, control = /** @type {HTMLElement | null} */ (field.querySelector(CONTROLS))) {
  const error = h("p.error.bad", { role: "alert" }, sentence(message));
  field.append(error);
  for (let fold = field.closest("details"); fold; fold = fold.parentElement?.closest("details") ?? null)
    fold.open = true;
  control?.setAttribute("aria-invalid", "true");
  control?.focus();
  field.addEventListener("input", () => clearErrors(field), { once: true });
  error.scrollIntoView({ block: "center" });
}

/**
 * Marks the fields that the browser finds invalid, and returns whether there are any.
 * @type {(root: Element) => boolean}
 */
export function markInvalid(root) {
  const invalid = /** @type {HTMLInputElement[]} */ ([...root.querySelectorAll(`:is(${CONTROLS}):invalid`)]);
  for (const control of invalid.toReversed()) {
    const message = control.validity.valueMissing ? "This is required." : control.validationMessage;
    showAt(control.closest("[data-path]") ?? root, message, control);
  }
  return invalid.length > 0;
}

/**
 * Shows an error of the API at the field that its message names, and returns whether there is one.
 * @type {(root: Element, message: string) => boolean}
 */
export function placeError(root, message) {
  const fields = new Map([...root.querySelectorAll("[data-path]")].map((one) => [one.getAttribute("data-path"), one]));
  const [, parent, missing] = message.match(/(?:(\S+): )?missing field `(\w+)`/) ?? [];
  const candidates = [
    [`${parent}.${missing}`, message],
    [missing, message],
    // The usual form is "PATH: cause".
    ...[...message.matchAll(/(?<=^|: )(\S+): /g)].map((at) => [at[1], message.slice(at.index + at[0].length)]),
    ...(message.match(/(?<=`)[\w.]+(?=`)|\w+([._]\w+)+/g) ?? []).map((path) => [path, message]),
    [/already exists/.test(message) ? "name" : "", message],
  ];
  const [path, cause] = candidates.find(([path]) => fields.has(path)) ?? [];
  const field = fields.get(path);
  if (field) showAt(field, cause);
  return Boolean(field);
}
