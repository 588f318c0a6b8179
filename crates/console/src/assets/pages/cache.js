// The response cache: which routes use it, and what it saved.

import { can, get } from "../api.js";
import { action, changeButton } from "../change.js";
import { h } from "../dom.js";
import { afterCacheCost, cli, count, dollars, exactDuration, groupOf, percent } from "../format.js";
import { href } from "../location.js";
import { editObject, layoutOf, objectLink } from "../objects.js";
import { badge, failure, heading, link, listing, partial, stat } from "../widgets.js";

/** @import { Api } from "../api.js" */
/** @import { Child } from "../dom.js" */

/** @type {(route?: string) => Child} */
const purge = (route) =>
  action(route ? "Purge" : "Purge everything", "operate", () => ({
    title: `Purge the cache${route ? ` of ${route}` : ""}`,
    verb: "Purge",
    request: () => ["POST", "/cache/purge", route ? { route } : { all: true }],
    command: () => (route ? cli(["cache", "purge"], { route }) : cli(["cache", "purge", "--all"])),
  }));

/** @type {(route: Api["Route"]) => Child} */
function configure(route) {
  const { fields = {} } = layoutOf("route", "name", "targets", "strategy", "guardrails");
  const initial = route.cache ? {} : { cache: fields.cache.initial };
  const edit = () => editObject("route", route.name, { title: `Cache of ${route.name}`, layout: { fields }, initial });
  return changeButton(route.cache ? "Change" : "Turn on", "configure", edit);
}

/** @type {import("../location.js").Page} */
export async function cache() {
  const report = await get("/spend", { from: "7d", group_by: "route" }).catch(failure);
  const rows = report instanceof HTMLElement ? [] : report.items;
  const cached = rows.filter((row) => row.cache_hits || Number(row.cache_cost_usd));
  const usage = new Map(cached.map((row) => [groupOf(row, "route"), row]));
  const hits = (/** @type {Api["Spend"] | undefined} */ row) =>
    row &&
    link(
      `${count(row.cache_hits)} (${percent(row.cache_hits, row.requests)})`,
      href("requests", "", { route: groupOf(row, "route"), cache: "hit,semantic-hit" }),
    );
  return [
    heading("Cache", "A route can answer a repeated request without calling the provider.", purge()),
    report instanceof HTMLElement ? report : [partial(report), savings(report.total)],
    await listing(
      "/routes",
      [
        ["Route", (route) => objectLink("route", route.name)],
        ["Cache", ({ cache }) => (cache ? [badge("on", "good"), ` for ${exactDuration(cache.ttl_ms)}`] : badge("off"))],
        ["Hits", ({ name }) => hits(usage.get(name)), "right"],
        ["Saved", ({ name }) => usage.has(name) && dollars(usage.get(name)?.net_saved_usd), "right"],
        can("operate") && ["Actions", (route) => [route.cache && purge(route.name), configure(route)], "right"],
      ],
      "There are no routes yet.",
    ),
  ];
}

/** @type {(total: Api["Spend"]) => HTMLElement} */
const savings = ({ cache_hits, requests, net_saved_usd, cache_cost_usd }) =>
  h(
    "div.stats",
    stat("Hits in 7 days", count(cache_hits)),
    stat("Of all requests", percent(cache_hits, requests)),
    stat("Saved", dollars(net_saved_usd), afterCacheCost(cache_cost_usd)),
  );
