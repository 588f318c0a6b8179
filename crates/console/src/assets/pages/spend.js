// Spend over time. Each row leads one level deeper, down to its requests.

import { get, getFile } from "../api.js";
import { bars, colour, meter } from "../charts.js";
import { h, update } from "../dom.js";
import {
  afterCacheCost,
  count,
  dollars,
  epochMs,
  groupName,
  groupOf,
  percent,
  sentence,
  timeFormat,
  words,
} from "../format.js";
import { href, refined } from "../location.js";
import { periodFilter } from "../period.js";
import {
  button,
  card,
  chips,
  failure,
  filters,
  heading,
  link,
  pager,
  partial,
  stat,
  table,
  toast,
} from "../widgets.js";

/** @import { Api } from "../api.js" */
/** @import { Child } from "../dom.js" */
/** @import { Figure } from "../format.js" */
/** @typedef {"cost_usd" | "requests" | "total_tokens"} Metric */

/** In the order of the drill-down. */
const GROUPS = ["team", "model", "key", "user", "route", "provider", "organisation", "tag", "operation"];
const HOURS_KEPT_MS = 60 * 864e5;
const SERIES_MAX = 5;

/** @type {import("../location.js").Page} */
export async function spend({ query: { group_by: chosen, metric: wanted, cursor, ...query } }) {
  const metric = wanted === "requests" || wanted === "total_tokens" ? wanted : "cost_usd";
  const { range, fields, others: filter } = periodFilter(query, "this_month", "date");
  const selection = { ...filter, ...range };
  const unfiltered = GROUPS.filter((name) => !filter[name]);
  const group_by = chosen ?? unfiltered[0] ?? "model";
  const report = await get("/spend", { ...selection, group_by, cursor, limit: 25, compare: true }).catch((error) => ({
    error,
  }));
  if ("error" in report) return [heading("Spend", ""), filters(fields), await chips(filter), failure(report.error)];
  const { total } = report;
  const previous = /** @type {Api["PreviousPeriod"]} */ (report.previous);
  const assumed = Number(total.assumed_cost_usd);
  const deeper = (/** @type {Api["Spend"]} */ row) =>
    refined({ [group_by]: groupOf(row, group_by), group_by: unfiltered.find((name) => name !== group_by) });
  const rows = table(
    [
      [
        words(group_by),
        (row) => (groupOf(row, group_by) ? link(groupName(row, group_by), deeper(row)) : `No ${group_by}`),
      ],
      ["Share", (row) => meter([[Number(row[metric]), colour(0)]], Number(total[metric])), "wide"],
      [
        "Requests",
        (row) =>
          groupOf(row, group_by)
            ? link(count(row.requests), href("requests", "", { ...selection, [group_by]: groupOf(row, group_by) }))
            : count(row.requests),
        "right",
      ],
      ["Failed", (row) => percent(row.errors, row.requests), "right"],
      ["Tokens", (row) => count(row.total_tokens), "right"],
      ["Spend", (row) => dollars(row.cost_usd), "right"],
      assumed > 0 && ["Assumed", (row) => dollars(row.assumed_cost_usd), "right"],
      ["Period before", (row) => dollars(row.previous?.cost_usd), "right"],
      ["Change", (row) => change(row.cost_usd, row.previous?.cost_usd), "right"],
      total.charge_usd !== total.cost_usd && ["With mark-up", (row) => dollars(row.charge_usd), "right"],
    ],
    report.items,
    "No requests in this period.",
  );
  const download = async () => {
    const url = URL.createObjectURL(await getFile("/spend", { ...selection, group_by, format: "csv" }));
    h("a", {
      href: url,
      download: `spend-by-${group_by}-${report.from.slice(0, 10)}.csv`,
    }).click();
    URL.revokeObjectURL(url);
  };
  // Days in a time zone are summed from hours, so the chart can take longer than the rest.
  const overTime = total.requests > 0 && h("div", card("Loading the chart…", h("div.chart")));
  if (overTime)
    chart(report, selection, metric)
      .catch(failure)
      .then((drawn) => update(overTime, drawn));
  const compared = (/** @type {Metric} */ name, /** @type {typeof count} */ format) =>
    Number(previous.total[name])
      ? `${change(total[name], previous.total[name])} from ${format(previous.total[name])} in the period before`
      : "None in the period before";
  return [
    heading(
      "Spend",
      `${rangeText(report, range.time_zone)}, compared with ${rangeText(previous, range.time_zone)}. Select a row to break it down.`,
      button("Download CSV", () => download().catch((error) => toast(error.message))),
    ),
    filters([
      ...fields,
      { name: "group_by", value: group_by, options: GROUPS.map((name) => [name, words(name)]) },
      {
        name: "metric",
        options: [
          ["cost_usd", "Spend"],
          ["requests", "Requests"],
          ["total_tokens", "Tokens"],
        ],
      },
    ]),
    await chips(filter),
    partial(report),
    report.notice && h("p.notice", sentence(report.notice)),
    h(
      "div.stats",
      stat("Spend", dollars(total.cost_usd), compared("cost_usd", dollars)),
      assumed > 0 &&
        stat("Assumed", dollars(assumed), `${percent(assumed, total.cost_usd)} of the spend had no usage report`),
      stat("Requests", count(total.requests), compared("requests", count)),
      stat("Per request", dollars(Number(total.cost_usd) / (total.requests || 1))),
      stat("Saved by the cache", dollars(total.net_saved_usd), afterCacheCost(total.cache_cost_usd)),
    ),
    overTime,
    card("", [rows, pager(report)]),
  ];
}

/** @type {(report: Api["SpendReport"], filter: Record<string, string>, metric: Metric) => Promise<HTMLElement>} */
async function chart({ items, from, to, group_by: [group_by] }, filter, metric) {
  const days = (epochMs(to) - epochMs(from)) / 864e5;
  const interval =
    days < 3 && Date.now() - epochMs(from) < HOURS_KEPT_MS
      ? "hour"
      : days < 100
        ? "day"
        : days < 360
          ? "week"
          : "month";
  const top = items.filter((row) => groupOf(row, group_by) && row.requests).slice(0, SERIES_MAX);
  const [all, parts] = await Promise.all([
    get("/spend", { ...filter, interval }),
    get("/spend", { ...filter, interval, group_by, [group_by]: top.map((row) => groupOf(row, group_by)).join() }),
  ]);
  const starts = (all.starts ?? []).map(epochMs);
  const values = (/** @type {Api["Spend"][]} */ rows) =>
    starts.map((start) => Number(rows.find((row) => epochMs(row.start) === start)?.[metric] ?? 0));
  const series = top.map((group, at) => ({
    name: groupName(group, group_by),
    colour: colour(at),
    values: values(parts.items.filter((row) => groupOf(row, group_by) === groupOf(group, group_by))),
  }));
  const rest = values(all.items).map((sum, at) =>
    Math.max(
      series.reduce((left, { values }) => left - values[at], sum),
      0,
    ),
  );
  if (items.length > top.length)
    series.push({
      name: items.some((row) => groupOf(row, group_by) && row.requests && !top.includes(row))
        ? "Other"
        : `No ${group_by}`,
      colour: colour(SERIES_MAX),
      values: rest,
    });
  const label = `By ${interval} (${filter.time_zone})`;
  const tick = timeFormat({
    month: "short",
    day: "numeric",
    timeZone: filter.time_zone,
    ...(interval === "hour" && { hour: "2-digit", minute: "2-digit" }),
  });
  return card(label, bars({ label, x: starts.map(tick), format: metric === "cost_usd" ? dollars : count }, series));
}

/** @type {(now: Figure, before: Figure) => string} */
function change(now, before) {
  const growth = Number(now) - Number(before);
  return Number(before) ? `${growth < 0 ? "−" : "+"}${percent(Math.abs(growth), before)}` : "";
}

/** @type {(range: {from: string, to: string}, timeZone: string) => string} */
const rangeText = ({ from, to }, timeZone) =>
  new Intl.DateTimeFormat("en", { dateStyle: "medium", timeZone }).formatRange(epochMs(from), epochMs(to) - 1);

/**
 * Returns this month's figures of an object, such as `{team: "search"}`.
 * @type {(filter: Record<string, string>, hasTokens?: boolean) => Promise<Child>}
 */
export function monthTotals(filter, hasTokens = true) {
  const query = { ...filter, period: "this_month" };
  const render = (/** @type {Api["SpendReport"]} */ report) => {
    const { cost_usd, requests, errors, total_tokens } = report.total;
    return [
      partial(report),
      h(
        "div.stats",
        stat("Spend this month (UTC)", dollars(cost_usd), link("Report", href("spend", "", query))),
        stat("Requests", count(requests), link("List them", href("requests", "", query))),
        stat(
          "Failed",
          percent(errors, requests),
          errors > 0 && link("See why", href("requests", "", { ...query, failed: true })),
        ),
        hasTokens && stat("Tokens", count(total_tokens)),
      ),
    ];
  };
  return get("/spend", query).then(render, failure);
}

/** @type {(group_by: string, query: Record<string, string>, noun?: string) => Promise<Child>} */
export async function topSpenders(group_by, query, noun = group_by) {
  const { items, total } = await get("/spend", { ...query, group_by, limit: noun === "tool" ? 10 : 4 });
  const name = (/** @type {Api["Spend"]} */ row) =>
    groupOf(row, group_by)
      ? link(
          noun === "tool" ? groupOf(row, group_by).replace(/^.*?\//, "") : groupName(row, group_by),
          href("spend", "", { ...query, [group_by]: groupOf(row, group_by) }),
        )
      : `No ${noun}`;
  const rows = table(
    [
      [words(noun), name],
      ["Share", (row) => meter([[Number(row.cost_usd), colour(0)]], Number(total.cost_usd)), "wide"],
      ["Requests", (row) => count(row.requests), "right"],
      ["Spend", (row) => dollars(row.cost_usd), "right"],
    ],
    items,
    "Nothing was spent.",
  );
  return card(`Spend by ${noun}`, rows);
}
