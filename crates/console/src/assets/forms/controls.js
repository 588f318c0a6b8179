// Draws a form from a shape: objects, lists, maps and unions, down to the controls of single values.

import { h, update } from "../dom.js";
import { loadChoices } from "../picker.js";
import { button } from "../widgets.js";
import {
  anyInput,
  checkbox,
  choiceInput,
  choicesOf,
  hintOf,
  idOf,
  labelled,
  objectPicker,
  select,
  switchInput,
  textInput,
} from "./inputs.js";
import { isEmpty, Slot } from "./slot.js";

/** @import { Json } from "../api.js" */
/** @import { Child } from "../dom.js" */
/** @import { Shape } from "./schema.js" */
/** @import { FormState, Layout } from "./slot.js" */

const CHECKBOXES_MAX = 24;

/**
 * Returns the controls that edit `draft` in place. The element fires `change` whenever it is drawn again.
 * @type {(shape: Shape, layout: Layout, draft: Json, files?: FormState["files"]) => Promise<{element: HTMLElement, form: FormState}>}
 */
export async function controls(shape, layout, draft, files = []) {
  const element = h("div.stack");
  /** @type {FormState} */
  const form = {
    draft,
    files,
    unfolded: new Set(),
    lists: new Map(),
    redraw(focusPath) {
      update(element, fields(new Slot(form, shape, layout)));
      if (focusPath)
        element.querySelector(`[data-path="${CSS.escape(focusPath)}"] :is(input, select, textarea)`)?.focus();
      element.dispatchEvent(new Event("change", { bubbles: true }));
    },
  };
  await Promise.all([...new Set(listsIn(layout))].map(async (path) => form.lists.set(path, await loadChoices(path))));
  form.redraw();
  return { element, form };
}

/** @type {(layout: Layout) => import("../picker.js").ChoicePath[]} */
const listsIn = ({ from, fields = {}, item, isHidden }) =>
  isHidden ? [] : [...(from ? [from] : []), ...[...Object.values(fields), ...(item ? [item] : [])].flatMap(listsIn)];

/** @type {(slot: Slot) => Child} */
function control(slot) {
  const { shape, layout } = slot;
  if (layout.control) return layout.control(slot);
  if (shape.expanded) return expandable(slot, shape.expanded);
  if (shape.type === "object") return object(slot);
  if (shape.type === "list") return list(slot);
  if (shape.type === "map") return map(slot);
  if (shape.type === "union") return union(slot);
  if (shape.type === "boolean") return switchInput(slot);
  if (shape.type === "any") return anyInput(slot);
  if (layout.from) return objectPicker(slot);
  return shape.choices || layout.choices ? choiceInput(slot) : labelled(slot, textInput(slot));
}

/** @type {(slot: Slot, title: string, content: Child) => HTMLElement} */
function folded({ form, path }, title, content) {
  const ontoggle = () => form.unfolded[element.open ? "add" : "delete"](path);
  const element = h(
    "details",
    { open: form.unfolded.has(path), ontoggle },
    h("summary", title),
    h("div.stack", content),
  );
  return element;
}

/** @type {(slot: Slot, legend: Child, ...content: Child[]) => HTMLElement} */
const group = (slot, legend, ...content) =>
  h("fieldset", { "data-path": slot.path }, h("legend", legend), hintOf(slot), content);

/**
 * Returns an object's common fields, and the others folded away.
 * @type {(slot: Slot) => Child}
 */
function fields(slot) {
  const all = slot.fields().filter((field) => field.applies || !isEmpty(field.value));
  const rare = all.filter((field) => field.layout.isRare && !field.isRequired);
  if (rare.length === 0 || !slot.layout.fields) return all.map(control);
  const common = all.filter((field) => !rare.includes(field));
  return [common.map(control), folded(slot, slot.parent ? "More" : "More settings", rare.map(control))];
}

/** @type {(slot: Slot) => Child} */
function object(slot) {
  if (typeof slot.key === "number")
    return h("div.stack", { "data-path": slot.path, role: "group", "aria-label": slot.label }, fields(slot));
  if (!slot.shape.isNullable || slot.isRequired) return group(slot, slot.label, h("div.nested", fields(slot)));
  const turn = (/** @type {boolean} */ isOn) => {
    slot.set(isOn ? blank(slot.shape, slot.layout) : undefined);
    slot.form.redraw();
  };
  const isOn = slot.value !== undefined;
  return group(slot, checkbox(slot.label, isOn, turn, { id: idOf(slot) }), isOn && h("div.nested", fields(slot)));
}

/** @type {(shape?: Shape, layout?: Layout) => Json} */
const blank = (shape, layout) =>
  structuredClone(layout?.initial) ?? (shape?.type === "list" ? [] : shape?.fields || shape?.item ? {} : "");

/**
 * Returns a button that replaces a value, and then moves the focus to a path.
 * @type {(slot: Slot, text: string, name: string, value: () => Json, focusPath?: string) => HTMLElement}
 */
function editButton(slot, text, name, value, focusPath) {
  const edit = () => {
    slot.set(value());
    slot.form.redraw(focusPath);
  };
  return Object.assign(button(text, edit, "small"), { ariaLabel: name });
}

/** @type {(slot: Slot) => Child} */
function list(slot) {
  const { unset = slot.shape.isNullable && "Default" } = slot.layout;
  if (!unset) return group(slot, slot.label, listEntries(slot));
  const isSet = Array.isArray(slot.value);
  const options = Object.entries({ "": unset, some: "Only these" });
  const mode = select(slot, options, isSet ? "some" : "", (some) => slot.set(some ? [] : undefined));
  return labelled(slot, mode, isSet && h("div.nested", listEntries(slot)));
}

/** @type {(slot: Slot) => Child} */
function listEntries(slot) {
  const { from = "", isOrdered, item } = slot.layout;
  const values = () => [...(slot.value ?? [])];
  const known = slot.form.lists.get(from);
  const options = known?.options ?? choicesOf(slot);
  if (!isOrdered && (known ? known.isComplete && options.length <= CHECKBOXES_MAX : options.length > 0)) {
    const unknown = values().filter((value) => !options.some(([option]) => option === value));
    const boxes = [...options, ...unknown.map((value) => [value, value])].map(([value, name]) =>
      checkbox(name, values().includes(value), (isOn) =>
        slot.set(isOn ? [...values(), value] : values().filter((other) => other !== value)),
      ),
    );
    return h("div.checks", boxes.length ? boxes : h("span.muted", `There are no ${from.slice(1)} yet.`));
  }
  const rows = slot.entries().map((entry, at) => {
    const name = entry.label.toLowerCase();
    const movedUp = () => values().toSpliced(at - 1, 2, slot.value[at], slot.value[at - 1]);
    return h(
      "div.entry",
      control(entry),
      isOrdered && at > 0 && editButton(slot, "Move up", `Move up ${name}`, movedUp, `${slot.path}[${at - 1}]`),
      editButton(slot, "Remove", `Remove ${name}`, () => values().toSpliced(at, 1)),
    );
  });
  const text = item?.label ? `Add ${item.label.toLowerCase()}` : "Add";
  const longer = () => [...values(), blank(slot.shape.item, item)];
  const name = item?.label ? text : `Add to ${slot.label}`;
  return [rows, h("div", editButton(slot, text, name, longer, `${slot.path}[${rows.length}]`))];
}

/** @type {(slot: Slot) => Child} */
function map(slot) {
  const without = (/** @type {Slot} */ { key }) =>
    Object.fromEntries(Object.entries(slot.value).filter(([other]) => other !== key));
  const rows = slot.entries().map((entry) =>
    h(
      "div.entry",
      control(entry),
      editButton(slot, "Remove", `Remove ${entry.key}`, () => without(entry)),
    ),
  );
  const add = () => {
    const key = name.value.trim();
    if (!key) return name.focus();
    if (!Object.hasOwn(slot.value ?? {}, key)) slot.set({ ...slot.value, [key]: blank(slot.shape.item) });
    slot.form.redraw(`${slot.path}.${key}`);
  };
  const name = h("input", {
    placeholder: "Name",
    "aria-label": `New name in ${slot.label}`,
    oninput: () => name.setCustomValidity(name.value && "Press Add to give this name a value, or clear it."),
    onkeydown: (/** @type {KeyboardEvent} */ event) => {
      if (event.key !== "Enter") return;
      event.preventDefault();
      add();
    },
  });
  const addButton = Object.assign(button("Add", add), { ariaLabel: `Add to ${slot.label}` });
  return group(slot, slot.label, rows, h("div.inline", name, addButton));
}

/** @type {(slot: Slot) => Child} */
function union(slot) {
  const variants = slot.shape.variants ?? [];
  const current = variants.find((variant) => variant.matches(slot.value));
  const options = [["", slot.layout.unset ?? "Default"], ...variants.map(({ name }) => [name, slot.choiceName(name)])];
  const choose = (/** @type {string} */ name) =>
    slot.set(structuredClone(variants.find((variant) => variant.name === name)?.initial));
  return [
    labelled(slot, select(slot, options, current?.name ?? "", choose)),
    current?.shape && h("div.nested", fields(slot.as(current.shape))),
  ];
}

/** @type {(slot: Slot, expanded: Shape) => Child} */
function expandable(slot, expanded) {
  if (typeof slot.value === "object") return control(slot.as(expanded, { unset: undefined }));
  const isList = expanded.type === "list";
  const text = isList ? "Add another" : "In detail";
  const expand = editButton(slot, text, `${text}: ${slot.label}`, () => (isList ? [slot.value ?? "", ""] : {}));
  return labelled(slot, h("div.inline", textInput(slot), expand));
}
