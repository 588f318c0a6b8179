// The vendors' bills, compared with the gateway's spend.

import { call, items } from "../api.js";
import { h } from "../dom.js";
import { cli, count, dollars, utcDay, words } from "../format.js";
import { href } from "../location.js";
import { badge, card, facts, failure, filters, heading, link, stat, table } from "../widgets.js";

/** @import { Api } from "../api.js" */

/** @type {Record<string, string>} */
const TONES = { agrees: "good", explained: "accent", differs: "bad", failed: "bad", partial: "warn" };

/** @type {import("../location.js").Page} */
export async function bills({ id, query: { from = "7d", rows = "open" } }) {
  if (!id) return list();
  const [report] = (await call("POST", "/bills/check", { bill: id, from })).items;
  return [
    heading(`Bill ${id}`, `${utcDay(report.from)} to ${utcDay(report.to)}, in UTC.`, status(report)),
    filters([
      {
        name: "from",
        label: "Period",
        options: [
          ["7d", "7 days"],
          ["30d", "30 days"],
        ],
      },
      {
        name: "rows",
        options: [
          ["open", "Differences"],
          ["all", "All"],
        ],
      },
    ]),
    report.warnings.map((warning) => h("p.notice.warn", warning)),
    report.error ? failure(`The bill cannot be checked: ${report.error}`) : comparison(report, rows === "all"),
  ];
}

/** @type {(result: Api["BillReport"] | Api["BillRow"]) => HTMLElement} */
const status = (result) => badge(result.status, TONES[result.status]);

/** @type {(usd: string) => string} */
const signed = (usd) => (Number(usd) === 0 ? "" : Number(usd) > 0 ? "+" : "−") + dollars(Math.abs(Number(usd)));

/** @returns {Promise<import("../dom.js").Child>} */
async function list() {
  const rows = table(
    [
      ["Name", (row) => (row.source === "file" ? row.name : link(row.name, href("bills", row.name)))],
      ["Source", (row) => row.source],
      ["Providers", (row) => row.providers.join(", "), "wrap"],
      ["Tolerance", (row) => `${row.tolerance_percent}% or ${dollars(row.tolerance_usd)}`],
      [
        "Checked",
        (row) =>
          row.source === "file"
            ? h("code", cli(["bill", "check", row.name], { file: "FILE" }))
            : row.daily
              ? "Daily"
              : "On request",
      ],
    ],
    await items("/bills"),
    ["Add ", h("code", "[[bills]]"), " to the configuration file of each node."],
  );
  return [heading("Bills", "Select a bill to compare it with the gateway's spend."), card("", rows)];
}

/** @type {(report: Api["BillReport"], showsAll: boolean) => import("../dom.js").Child} */
function comparison(report, showsAll) {
  const rows = table(
    [
      ["Day", (row) => utcDay(row.day)],
      ["Model", (row) => row.model],
      ["Status", status],
      ["Likely cause", (row) => row.causes.map(words).join(", ")],
      ["Billed", (row) => side(row.billed), "right"],
      ["Charged", (row) => side(row.charged), "right"],
      ["Difference", (row) => signed(row.difference_usd), "right"],
      ["Running sum", (row) => signed(row.running_difference_usd), "right"],
    ],
    report.rows.filter((row) => showsAll || row.status !== "agrees"),
    showsAll ? "Neither side has any spend in this period." : "No difference exceeds the tolerance.",
  );
  const causes = Object.entries(report.causes).map(([cause, sentence]) => [words(cause), sentence]);
  return [
    report.pending_from &&
      h("p.notice.warn", `The vendor has not finished billing the days from ${utcDay(report.pending_from)}.`),
    h(
      "div.stats",
      stat("Billed", dollars(report.billed_usd)),
      stat("Charged", dollars(report.charged_usd)),
      stat("Difference", signed(report.difference_usd)),
    ),
    card("", rows),
    causes.length > 0 && card("Causes", facts(Object.fromEntries(causes))),
  ];
}

/** @type {(side: Api["BillSide"]) => import("../dom.js").Child} */
const side = ({ usd, tokens, usd_per_million_tokens: price }) => [
  dollars(usd),
  price && [h("br"), h("small", `${count(tokens?.total)} tokens at $${price}/M`)],
];
