// The filters for a range of time: calendar periods in a time zone, recent hours, or two dates.

import { LOCAL_ZONE, TIME_ZONES } from "./format.js";

const PERIODS = {
  today: "Today",
  yesterday: "Yesterday",
  this_week: "This week",
  last_week: "Last week",
  this_month: "This month",
  last_month: "Last month",
  "1h": "Last hour",
  "24h": "Last 24 hours",
  "7d": "Last 7 days",
  "30d": "Last 30 days",
  custom: "Between two dates",
};

/**
 * Splits a page's query into the API's parameters for its range, the fields that change it, and the other filters.
 * @param {Record<string, string>} query
 * @param {string} usual The period by default. If it is empty, the range has no bounds.
 * @param {"date" | "datetime-local"} type
 * @returns {{range: Record<string, string>, fields: import("./widgets.js").Field[], others: Record<string, string>}}
 */
export function periodFilter({ period: chosen, from, to, time_zone = "UTC", ...others }, usual, type) {
  const isAge = (/** @type {string} */ text) => /^\d+[hd]$/.test(text);
  const period = chosen ?? (isAge(from) ? from : from || to ? "custom" : usual || "any");
  const bounds = period === "custom" ? { from, to } : isAge(period) ? { from: period } : period !== "any" && { period };
  const dates = Object.entries({ from, to }).map(([name, value]) => ({
    name,
    type: value?.length === 10 ? "date" : type,
  }));
  return {
    range: /** @type {Record<string, string>} */ ({ ...bounds, time_zone }),
    fields: [
      { name: "period", value: period, options: Object.entries(usual ? PERIODS : { any: "Any time", ...PERIODS }) },
      ...(period === "custom" ? dates : []),
      ...(period === "any" ? [] : [{ name: "time_zone", options: [...new Set(["UTC", LOCAL_ZONE, ...TIME_ZONES])] }]),
    ],
    others,
  };
}
