// The dialogs that confirm an action, such as a revocation. Each shows the command that does the same.

import { call, can, session } from "./api.js";
import { h } from "./dom.js";
import { keyName, quoted } from "./format.js";
import { go } from "./location.js";
import { button, copyable, field, form, toast, valuesOf } from "./widgets.js";

/** @import { Api, Json, Method, Path } from "./api.js" */
/** @import { Child } from "./dom.js" */
/**
 * @template {Method} M
 * @template {Path<M>} P
 * @typedef {object} Change
 * @property {string} title
 * @property {string} verb The text of the confirming button.
 * @property {Child} [intro]
 * @property {(import("./widgets.js").Field | false)[]} [fields]
 * @property {(values: Record<string, string>) => [M, P, Json?] | Promise<[M, P, Json?]>} request Its method, path and body.
 * @property {(values: Record<string, string>) => string} command
 * @property {(result: Api["Responses"][M][P]) => void} [done] By default the page is drawn again.
 * @property {boolean} [isRefused]
 */

export const REASON = { name: "reason", placeholder: "Optional, for the audit log" };

/**
 * Returns a button that begins a change, if the user has the permission.
 * @type {(text: string, permission: string, begin: () => Promise<unknown>, style?: string) => Child}
 */
export function changeButton(text, permission, begin, style) {
  const onclick = async () => {
    if (element.ariaBusy) return;
    element.ariaBusy = "true";
    await begin().catch((error) => toast(error.message));
    element.ariaBusy = null;
  };
  const element = button(text, onclick, style);
  element.disabled = !session.caller.has_quorum;
  return can(permission) && element;
}

/** @type {<M extends Method, P extends Path<M>>(text: string, permission: string, describe: () => Change<M, P> | Promise<Change<M, P>>, style?: string) => Child} */
export const action = (text, permission, describe, style) =>
  changeButton(text, permission, async () => confirm(await describe()), style);

/** @type {(title: string, content: Child) => HTMLDialogElement} */
export function openDialog(title, content) {
  const dialog = h(
    "dialog",
    { "aria-label": title, onclose: () => dialog.remove() },
    h("div.stack", h("h2", title), content),
  );
  document.body.append(dialog);
  dialog.showModal();
  return dialog;
}

/** @type {<M extends Method, P extends Path<M>>(change: Change<M, P>) => void} */
function confirm({ title, verb, intro, fields = [], request, command, done = () => go(), isRefused }) {
  const submit = async (/** @type {Record<string, string>} */ values) => {
    const [method, target, body] = await request(values);
    const result = await call(method, target, body, values.reason);
    dialog.close();
    done(result);
    // A dialog with the result speaks for itself.
    if (!document.querySelector("dialog[open]")) toast(`${title}: done`);
    const { withdrawn } = /** @type {Pick<Api["Key"], "withdrawn">} */ (result);
    if (withdrawn?.by === "may_go_on") {
      inform(
        "Not yet on every node",
        h("p.notice.warn", `The unreachable nodes ${withdrawn.silent_nodes} may accept the key until they reconnect.`),
      );
    }
  };
  const controls = [...fields, REASON].map((one) => one && field(one));
  const preview = copyable("");
  const buttons = h(
    "div.row.end",
    button("Cancel", () => dialog.close()),
    h("button.primary", { disabled: isRefused }, verb),
  );
  const element = form(
    "stack",
    submit,
    [intro, controls, h("details", h("summary", "The same on the command line"), preview)],
    buttons,
  );
  const showCommand = () => {
    const values = valuesOf(element);
    preview.children[0].textContent = command(values) + (values.reason && ` --reason=${quoted(values.reason)}`);
  };
  element.oninput = showCommand;
  showCommand();
  const dialog = openDialog(title, element);
}

/** @type {(title: string, content: Child, target?: string) => void} */
export function inform(title, content, target) {
  const dialog = openDialog(title, [
    content,
    h(
      "div.row.end",
      button("Done", () => dialog.close(), "primary"),
    ),
  ]);
  dialog.addEventListener("close", () => go(target));
}

/**
 * Shows the keys that a stopped key or account created, if any of them stop too or keep working.
 * @type {(stopped: Api["Key"] | Api["Account"]) => void}
 */
export function listCreatedKeys({ dependent_keys = [], running_keys = [] }) {
  const list = (/** @type {string} */ text, /** @type {Api["KeySummary"][]} */ keys) =>
    keys.length > 0 && h("p", `${text}: ${keys.map(keyName).join(", ")}.`);
  if (dependent_keys.length + running_keys.length === 0) go();
  else
    inform("Keys that it created", [list("These stop too", dependent_keys), list("These keep working", running_keys)]);
}

/**
 * Drops the empty values of a form, and the reason, which goes in a header.
 * @type {(values: Record<string, string>) => Record<string, string>}
 */
export const given = (values) =>
  Object.fromEntries(
    Object.entries(values).filter(([name, value]) => name !== "reason" && value?.length !== 0 && value != null),
  );
