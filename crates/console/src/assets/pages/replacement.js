// Names the models that retire, and replaces a model in all routes after showing what that changes.

import { call, can, items } from "../api.js";
import { changeButton, openDialog, REASON } from "../change.js";
import { h } from "../dom.js";
import { cli, dollars, plural, sentence } from "../format.js";
import { go } from "../location.js";
import { objectHref } from "../objects.js";
import { button, copyable, field, form, stat, toast, valuesOf } from "../widgets.js";

/** @import { Api } from "../api.js" */
/** @import { Child } from "../dom.js" */

/** @type {() => Promise<Api["Retirement"][]>} */
export const loadRetirements = async () => (can("read_cluster") ? items("/retirements") : []);

/** @type {(retirement: Api["Retirement"]) => Child} */
export const retirementNotice = ({ model, message, successor }) =>
  h("p.notice.warn", sentence(message), " ", replaceButton(model, successor, "Replace it"));

/** @type {(model: string, successor?: string | null, text?: string) => Child} */
export const replaceButton = (model, successor, text = "Replace") =>
  changeButton(text, "configure", () => openReplacement(model, successor ?? ""));

/** @type {(plan: Api["Replacement"]) => Child} */
const comparison = ({ old, new: successor, routes, traffic, warnings }) => [
  h("p", `This changes ${plural(routes.length, "route")}: ${routes.join(", ")}. The audit log can undo it.`),
  traffic
    ? h(
        "div.stats",
        stat(
          `Cost of ${old}`,
          dollars(traffic.cost_usd),
          `${plural(traffic.requests, "request")} in ${traffic.days} days`,
        ),
        stat(
          `At the prices of ${successor}`,
          traffic.new_cost_usd == null ? "–" : dollars(traffic.new_cost_usd),
          traffic.new_cost_usd == null ? "Tokens do not decide this cost" : "For the same tokens",
        ),
      )
    : h("p", "Records are off, so the costs cannot be compared."),
  warnings.map((warning) => h("p.notice.warn", sentence(warning))),
  h("details", h("summary", "The same on the command line"), copyable(cli(["model", "replace", old, successor]))),
];

/** @type {(old: string, successor: string) => Promise<void>} */
async function openReplacement(old, successor) {
  const preview = h("div.stack");
  const confirm = h("button.primary", "Compare");
  /** The name whose comparison is shown. Only that one can be confirmed. */
  let compared = "";
  const show = (/** @type {string} */ name, /** @type {Child} */ content) => {
    compared = name;
    confirm.textContent = name ? "Replace" : "Compare";
    preview.replaceChildren(h("div.stack", content));
  };
  const submit = async (/** @type {Record<string, string>} */ values) => {
    const isPreview = values.new !== compared;
    const result = await call("POST", "/replace-model", { old, new: values.new, dry_run: isPreview }, values.reason);
    if (isPreview) return show(values.new, comparison(result));
    dialog.close();
    toast(`Replaced in ${plural(result.routes.length, "route")}`);
    go(objectHref("model", result.new));
  };
  const hint = "The name of a model, or PROVIDER/MODEL from the catalogue.";
  const element = form(
    "stack",
    submit,
    [field({ name: "new", label: "New model", value: successor, hint, required: true }), preview, field(REASON)],
    h(
      "div.row.end",
      button("Cancel", () => dialog.close()),
      confirm,
    ),
  );
  element.oninput = () => valuesOf(element).new !== compared && show("", null);
  const dialog = openDialog(`Replace model ${old}`, element);
  if (successor) element.requestSubmit();
}
