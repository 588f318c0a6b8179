// The audit log.

import { h } from "../dom.js";
import { fullTime, subjectName } from "../format.js";
import { badge, heading, listing } from "../widgets.js";

/** @type {import("../location.js").Page} */
export async function audit() {
  return [
    heading("Audit log", ["Every change, in a hash chain that ", h("code", "quorate audit verify"), " checks."]),
    await listing(
      "/audit",
      [
        ["Time", (row) => fullTime(row.at)],
        ["Actor", (row) => subjectName(row.actor_label ?? row.actor)],
        [
          "Action",
          (row) => badge(row.action, ["delete", "revoke", "deactivate"].includes(row.action) ? "bad" : "accent"),
        ],
        ["Object", (row) => (row.object_label ?? row.object).replace(/^login \d+$/, "login")],
        ["Details", details, "wrap"],
      ],
      "Nothing has been changed yet.",
      25,
    ),
  ];
}

/** @type {(entry: import("../api.js").Json) => import("../dom.js").Child} */
function details({ before, after, reason }) {
  const names = Object.keys({ ...before, ...after });
  const change = (/** @type {string} */ name) =>
    `${name}: ${[before, after]
      .filter(Boolean)
      .map((side) => JSON.stringify(side[name]))
      .join(" → ")}`;
  const summary = names.length > 3 ? `${names.length} fields` : names.join(", ");
  return [
    reason && h("p", reason),
    names.length > 0 && h("details", h("summary", summary), h("pre", names.map(change).join("\n"))),
  ];
}
