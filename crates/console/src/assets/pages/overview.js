// The last day at a glance, and the requests that are coming in.

import { can, get, items, session } from "../api.js";
import { bars, colour, meter } from "../charts.js";
import { h } from "../dom.js";
import { amount, clock, count, dollars, duration, percent, time, words } from "../format.js";
import { href } from "../location.js";
import { badge, card, heading, link, live, partial, stat, table } from "../widgets.js";

/** @import { Child } from "../dom.js" */

const LATEST_REQUESTS = 48;

/** @type {import("../location.js").Page} */
export async function overview() {
  const { scope } = session.caller;
  const parts = await Promise.all([
    live(5000, totals),
    live(2000, traffic),
    live(5000, breakdown),
    live(10000, limits),
  ]);
  return [heading("Overview", `The last 24 hours of ${scope === "cluster" ? "the whole cluster" : scope}.`), parts];
}

/** @returns {Promise<Child>} */
async function totals() {
  const [spend, cluster] = await Promise.all([get("/spend", { from: "24h" }), can("read_cluster") && get("/cluster")]);
  const { cost_usd, saved_usd, requests, errors, total_tokens, output_tokens } = spend.total;
  return [
    partial(spend),
    h(
      "div.stats",
      stat("Spend", dollars(cost_usd), `${dollars(saved_usd)} saved by the cache`),
      stat("Requests", count(requests), `${percent(errors, requests)} failed`),
      stat("Tokens", count(total_tokens), `${percent(output_tokens, total_tokens)} output`),
      cluster &&
        stat(
          "Cluster",
          h(cluster.verdict === "healthy" ? "span.good" : "span.warn", words(cluster.verdict)),
          link(`${Math.max(cluster.tolerance, 0)} of ${cluster.members.length} nodes may fail`, href("cluster")),
        ),
    ),
  ];
}

/** @returns {Promise<Child>} */
async function traffic() {
  const latest = (await items("/requests", { limit: LATEST_REQUESTS })).reverse();
  if (!latest.length)
    return card("Live traffic", h("p.empty", "No request has come in yet. ", link("Get started", href("start"))));
  const kinds = latest.map((request) =>
    request.error ? 3 : request.attempts.length > 1 ? 2 : request.cache?.endsWith("hit") ? 1 : 0,
  );
  const series = ["Served", "From the cache", "Served after a retry", "Failed"].map((name, kind) => ({
    name,
    colour: colour(kind),
    values: latest.map((request, at) => (kinds[at] === kind ? request.duration_ms : 0)),
  }));
  const label = `Duration of the latest ${latest.length} requests`;
  return card(
    "Live traffic",
    bars({ label, x: latest.map((request) => clock(request.ended_at)), format: duration }, series),
    link(label, href("requests", "", { live: 1 })),
  );
}

/** @returns {Promise<Child>} */
async function breakdown() {
  const { team, user } = session.caller.owner;
  const top = async (/** @type {string} */ group_by) => {
    const { items, total } = await get("/spend", { from: "24h", group_by, limit: 4 });
    const rows = table(
      [
        [
          words(group_by),
          (row) =>
            row[group_by]
              ? link(row[group_by], href("spend", "", { [group_by]: row[group_by], from: "24h" }))
              : `No ${group_by}`,
        ],
        ["Share", (row) => meter([[Number(row.cost_usd), colour(0)]], Number(total.cost_usd)), "wide"],
        ["Requests", (row) => count(row.requests), "right"],
        ["Spend", (row) => dollars(row.cost_usd), "right"],
      ],
      items,
      "Nothing was spent.",
    );
    return card(`Spend by ${group_by}`, rows);
  };
  return h("div.columns", await Promise.all([top("model"), top(team || user ? "key" : "team")]));
}

/** @returns {Promise<Child>} */
async function limits() {
  const [usage, alerts] = await Promise.all([get("/usage", { limit: 100 }), items("/alerts", { limit: 4 })]);
  const fullest = [...usage.items]
    .filter((row) => !row.bucket)
    .sort((a, b) => b.used / b.limit - a.used / a.limit)
    .slice(0, 4);
  const budgets = table(
    [
      ["Subject", (row) => link(row.subject, href("budgets", row.budget))],
      [
        "Used",
        (row) => meter([[Number(row.used), colour(row.used / row.limit >= 0.9 ? 3 : 0)]], Number(row.limit)),
        "wide",
      ],
      ["Amount", (row) => `${amount(row.unit, row.used)} of ${amount(row.unit, row.limit)}`, "right"],
    ],
    fullest,
    "No budget is set.",
  );
  const fired = table(
    [
      ["Time", (alert) => time(alert.at)],
      ["Kind", (alert) => badge(alert.kind, "warn")],
      ["Subject", (alert) => alert.subject],
    ],
    alerts,
    "No alert has fired.",
  );
  return h(
    "div.columns",
    card(
      usage.next_cursor ? "Fullest of the first 100 budgets" : "Fullest budgets",
      budgets,
      link("All budgets", href("budgets")),
    ),
    card("Latest alerts", fired, link("All alerts", href("alerts"))),
  );
}
