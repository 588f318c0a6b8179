// A place in the object that a form edits. Only the user's input writes to one, so saving keeps every other field.

import { words } from "../format.js";

/** @import { Json } from "../api.js" */
/** @import { Shape } from "./schema.js" */
/**
 * How to present a field. The schema decides which fields exist, so one without a layout still has a control.
 * @typedef {object} Layout
 * @property {string} [label]
 * @property {string} [hint] By default, the schema's description.
 * @property {string} [unset] The meaning of no value.
 * @property {"secret" | "lines" | "date"} [input]
 * @property {boolean} [isRequired]
 * @property {boolean} [isHidden] The server or another control sets it.
 * @property {boolean} [isRare] It is folded away, like the fields that have no layout.
 * @property {boolean} [isOrdered]
 * @property {import("../picker.js").ChoicePath} [from] The API's list of choices.
 * @property {Record<string, string>} [choices] The choices with their names. The schema may have more.
 * @property {string[]} [only] The choices that are open to this user.
 * @property {Json} [initial] The value with which it is turned on or added.
 * @property {(parent: Json) => unknown} [when] Whether it applies, given the fields beside it.
 * @property {(parent: Json, before: Json) => void} [onChange] Adjusts the fields beside it.
 * @property {(slot: Slot) => import("../dom.js").Child} [control]
 * @property {Record<string, Layout>} [fields] In their order.
 * @property {Layout} [item]
 */
/**
 * @typedef {object} FormState
 * @property {Json} draft
 * @property {Set<string>} unfolded The paths of the open sections.
 * @property {Map<string, import("../picker.js").Choices | null>} lists
 * @property {import("./managed.js").Files} files
 * @property {(focusPath?: string) => void} redraw
 */

export class Slot {
  /**
   * @param {FormState} form @param {Shape} shape @param {Layout} layout
   * @param {Slot} [parent] @param {string | number} [key]
   */
  constructor(form, shape, layout, parent, key = "") {
    this.form = form;
    this.shape = shape;
    this.layout = layout;
    this.parent = parent;
    this.key = key;
  }

  /**
   * The path as the API's errors write it, such as `targets[0].model`.
   * @returns {string}
   */
  get path() {
    const above = this.parent?.path;
    return typeof this.key === "number" ? `${above}[${this.key}]` : above ? `${above}.${this.key}` : this.key;
  }

  /** @returns {string} */
  get label() {
    if (typeof this.key === "number") return `${this.layout.label ?? this.parent?.label} ${this.key + 1}`;
    return this.layout.label ?? (this.parent?.shape.type === "map" ? this.key : fieldName(this.key));
  }

  /** @returns {string} */
  get hint() {
    const [paragraph] = (this.shape.description ?? "").split("\n\n");
    return this.layout.hint ?? paragraph.replace(/\s*See\s+`?docs\/.*/s, "").replaceAll("`", "");
  }

  /** @returns {boolean} */
  get isRequired() {
    return this.layout.isRequired ?? this.shape.isRequired ?? typeof this.key === "number";
  }

  /** @returns {boolean} */
  get isDuration() {
    return this.parent?.shape.type !== "map" && `${this.key}`.endsWith("_ms");
  }

  /** @returns {boolean} */
  get applies() {
    return !this.layout.when || Boolean(this.layout.when(this.parent?.value ?? {}));
  }

  /** @returns {Json} */
  get value() {
    return (this.parent ? this.parent.value?.[this.key] : this.form.draft) ?? undefined;
  }

  /** @returns {Json} */
  get default() {
    return this.shape.default ?? this.parent?.default?.[this.key] ?? undefined;
  }

  /**
   * Writes the value, and clears the fields beside it that stop applying.
   * @param {Json} value
   * @returns {void}
   */
  set(value) {
    const parent = /** @type {Slot} */ (this.parent);
    if (parent.value === undefined) parent.set({});
    const [before, applied] = [this.value, parent.fields().filter((slot) => slot.applies)];
    parent.value[this.key] = value;
    this.layout.onChange?.(parent.value, before);
    for (const slot of applied.filter((slot) => !slot.applies)) delete parent.value[slot.key];
  }

  /**
   * Returns the same place with another shape or layout.
   * @type {(shape: Shape, layout?: Layout) => Slot}
   */
  as(shape, layout = {}) {
    return new Slot(this.form, shape, { ...this.layout, ...layout }, this.parent, this.key);
  }

  /** @returns {Slot[]} */
  fields() {
    const [shapes, layouts] = [this.shape.fields ?? {}, this.layout.fields ?? {}];
    return Object.keys({ ...layouts, ...shapes })
      .filter((name) => shapes[name] && !layouts[name]?.isHidden)
      .map((name) => new Slot(this.form, shapes[name], layouts[name] ?? { isRare: true }, this, name));
  }

  /** @returns {Slot[]} */
  entries() {
    const { from, input, item } = this.layout;
    const keys = Array.isArray(this.value) ? [...this.value.keys()] : Object.keys(this.value ?? {});
    return keys.map(
      (key) => new Slot(this.form, this.shape.item ?? { type: "text" }, { from, input, ...item }, this, key),
    );
  }

  /** @type {(choice: string) => string} */
  choiceName(choice) {
    const isKeyword = this.shape.choices || this.shape.variants || this.shape.item?.choices;
    return new Map(Object.entries(this.layout.choices ?? {})).get(choice) ?? (isKeyword ? fieldName(choice) : choice);
  }
}

/** @type {(name: string) => string} */
export const fieldName = (name) =>
  words(
    name
      .replace(/_ms$/, "")
      .replace(/(.*)_max$/, "maximum_$1")
      .replace(/(.*)_min$/, "minimum_$1"),
  ).replace(/\b(api|arn|aws|ca|eu|http1|json|smtp|tls|url|us|usd)\b/gi, (word) => word.toUpperCase());

/** @type {(value: Json) => boolean} */
export const isEmpty = (value) => value == null || value === false || value.length === 0;
