// The controls of single values: texts, numbers, durations, switches and choices.

import { h } from "../dom.js";
import { exactDuration } from "../format.js";
import { picker } from "../picker.js";
import { optionsOf } from "../widgets.js";
import { managedNote } from "./managed.js";

/** @import { Json } from "../api.js" */
/** @import { Attributes, Child } from "../dom.js" */
/** @import { Slot } from "./slot.js" */

/** @type {(slot: Slot) => string} */
export const idOf = (slot) => `form-${encodeURIComponent(slot.path)}`;

/** @type {(slot: Slot) => Attributes} */
export const attributesOf = (slot) => ({
  id: idOf(slot),
  required: slot.isRequired,
  "aria-describedby": slot.hint || managedNote(slot) ? `${idOf(slot)}-hint` : null,
});

/** @type {(slot: Slot) => Child} */
export function hintOf(slot) {
  const note = managedNote(slot);
  return (slot.hint || note) && h("small", { id: `${idOf(slot)}-hint` }, note && h("div.warn", note), slot.hint);
}

/**
 * Returns a control with its label and hint. An error finds its field by `data-path`.
 * @type {(slot: Slot, ...content: Child[]) => HTMLElement}
 */
export const labelled = (slot, ...content) =>
  h("div.field", { "data-path": slot.path }, h("label", { for: idOf(slot) }, slot.label), content, hintOf(slot));

/**
 * Returns a select that draws the form again, because other fields may depend on it.
 * @type {(slot: Slot, options: string[][], value: string, choose: (value: string) => void, attributes?: Attributes) => HTMLSelectElement}
 */
export function select(slot, options, value, choose, attributes = attributesOf(slot)) {
  const onchange = () => {
    choose(element.value);
    slot.form.redraw();
  };
  const element = h("select", { ...attributes, onchange }, optionsOf(options, value));
  return element;
}

/** @type {(label: Child, checked: boolean, change: (checked: boolean) => void, attributes?: Attributes) => HTMLElement} */
export function checkbox(label, checked, change, attributes = {}) {
  const input = h("input", { ...attributes, type: "checkbox", checked, onchange: () => change(input.checked) });
  return h("label.check", input, label);
}

/** @type {(slot: Slot, value: Json) => string} */
function textOf(slot, value) {
  if (slot.isDuration && typeof value === "number") return exactDuration(value);
  // A date stands for the end of its day in UTC.
  if (slot.layout.input === "date" && /T/.test(value) && Date.parse(value))
    return new Date(Date.parse(value) - 1).toISOString().slice(0, 10);
  return `${value ?? ""}`;
}

/**
 * Returns a text box. The server reads units and separators, such as `128k` and `10 minutes`.
 * @type {(slot: Slot) => HTMLElement}
 */
export function textInput(slot) {
  const { input, unset } = slot.layout;
  const value = textOf(slot, slot.value);
  const isMultiline = input === "lines" || value.includes("\n");
  const oninput = () => {
    const text = isMultiline ? element.value : element.value.trim();
    // The server refuses 1.000 as ambiguous.
    const isNumber =
      slot.shape.type === "number" &&
      !slot.isDuration &&
      /^-?(\d{1,15}|\d*\.\d+)$/.test(text) &&
      !/^[1-9]\d{0,2}\.\d{3}$/.test(text);
    slot.set(isNumber ? Number(text) : text || (slot.parent?.shape.item ? "" : undefined));
    checkUnit();
  };
  const checkUnit = () => {
    const lacksUnit = slot.isDuration && /^[\d\s.,]+$/.test(element.value) && Number(element.value) !== 0;
    element.setCustomValidity(lacksUnit ? "Add a unit, such as seconds, minutes or hours." : "");
  };
  const attributes = { ...attributesOf(slot), placeholder: unset ?? textOf(slot, slot.default), oninput };
  const isSecret = input === "secret" && !value.startsWith("${");
  const element = isMultiline
    ? h("textarea", { ...attributes, rows: 3 }, value)
    : h("input", {
        ...attributes,
        value,
        type: isSecret ? "password" : input === "date" && "date",
        autocomplete: isSecret ? "new-password" : "off",
        // Typing replaces a mask, and does not add to it.
        onfocus: () => element.value.startsWith("***") && element.select(),
      });
  checkUnit();
  return element;
}

/** @type {(slot: Slot) => HTMLElement} */
export function switchInput(slot) {
  if (slot.shape.isNullable) {
    const choose = (/** @type {string} */ value) => slot.set(value ? value === "true" : undefined);
    const options = Object.entries({ "": "Default", true: "Yes", false: "No" });
    return labelled(slot, select(slot, options, `${slot.value ?? ""}`, choose));
  }
  const attributes = { ...attributesOf(slot), required: false };
  const box = checkbox(slot.label, slot.value ?? slot.default, (checked) => slot.set(checked), attributes);
  return h("div.field", { "data-path": slot.path }, box, hintOf(slot));
}

/** @type {(slot: Slot) => string[][]} */
export function choicesOf(slot) {
  const { choices = {}, only } = slot.layout;
  const known = slot.shape.choices ?? slot.shape.item?.choices ?? [];
  return (only ?? [...new Set([...Object.keys(choices), ...known])]).map((one) => [one, slot.choiceName(one)]);
}

/** @type {(slot: Slot) => HTMLElement} */
export function choiceInput(slot) {
  const unset = slot.default ? [] : [["", slot.layout.unset ?? (slot.isRequired ? "Choose…" : "Default")]];
  const choose = (/** @type {string} */ value) => slot.set(value || undefined);
  return labelled(slot, select(slot, [...unset, ...choicesOf(slot)], slot.value ?? slot.default ?? "", choose));
}

/** @type {(slot: Slot) => HTMLElement} */
export function objectPicker(slot) {
  const { from = "", unset = slot.isRequired ? "Choose…" : "None" } = slot.layout;
  const oninput = (/** @type {{target: HTMLInputElement}} */ { target }) => slot.set(target.value.trim() || undefined);
  const onchange = (/** @type {Event} */ { target }) => target instanceof HTMLSelectElement && slot.form.redraw();
  return labelled(
    slot,
    picker(slot.form.lists.get(from), slot.value ?? "", unset, { ...attributesOf(slot), oninput, onchange }),
  );
}

/** @type {(text: string) => Json} */
function valueOfText(text) {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

/**
 * Returns a text box for a value of any type, such as `0.2`, `true`, `high` or a JSON object.
 * @type {(slot: Slot) => HTMLElement}
 */
export function anyInput(slot) {
  const oninput = () => {
    const text = element.value.trim();
    slot.set(valueOfText(text));
    element.setCustomValidity(/^[[{]/.test(text) && slot.value === text ? "This is not valid JSON." : "");
  };
  const isPlainText = typeof slot.value === "string" && valueOfText(slot.value) === slot.value;
  const value = isPlainText ? slot.value : JSON.stringify(slot.value);
  const element = h("input", { ...attributesOf(slot), value, autocomplete: "off", oninput });
  return labelled(slot, element);
}
