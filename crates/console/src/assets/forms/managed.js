// Says which configuration files manage a field (docs/apply.md).

import { get } from "../api.js";

/** @typedef {import("../api.js").Api["ManagingFile"][]} Files */

/**
 * Returns the files that manage an object such as `team search`, with the fields named as in its form. A failed call
 * gives none, because a form works without them.
 * @type {(object: string) => Promise<Files>}
 */
export async function managingFiles(object) {
  const { files } = await get("/managed-fields", { object }).catch(() => ({ files: [] }));
  const inForm = (/** @type {string} */ field) =>
    object.startsWith("key ") ? field.replace(/^(user|team|organisation)$/, "owner.$1") : field;
  return files.map(({ source, fields }) => ({ source, fields: fields.map(inForm) }));
}

/** @type {(files: Files, matches: (field: string) => boolean) => string} */
export const sourcesOf = (files, matches) =>
  new Intl.ListFormat("en").format(files.filter(({ fields }) => fields.some(matches)).map(({ source }) => source));

/**
 * Returns the note beside a field, which is empty if no file manages it.
 * @type {(slot: import("./slot.js").Slot) => string}
 */
export function managedNote({ form, path, shape, value }) {
  // Such a control stands for the fields below it, which have none of their own.
  const isClosed = shape.type === "any" || (value === undefined && (shape.isNullable || shape.type === "map"));
  const sources = sourcesOf(form.files, (field) => field === path || (isClosed && field.startsWith(`${path}.`)));
  return sources && `Managed by ${sources}. Applying the file overwrites a change made here.`;
}
