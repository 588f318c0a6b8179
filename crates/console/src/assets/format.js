// Formats numbers, times, names and command lines.

import { h } from "./dom.js";

/** @import { Api } from "./api.js" */
/** @import { Child } from "./dom.js" */

/**
 * A number, or a decimal text as the API writes dollars.
 * @typedef {number | string | null | undefined} Figure
 */

const compact = new Intl.NumberFormat("en", { notation: "compact", maximumFractionDigits: 1 });

/** @type {(value: Figure) => string} */
export const count = (value) =>
  Number(value) < 1e6
    ? Number(value).toLocaleString("en", { maximumFractionDigits: 1 })
    : compact.format(Number(value));

/** @type {(value: Figure) => string} */
export function dollars(value) {
  const size = Math.abs(Number(value));
  const digits = size > 0 && size < 0.01 ? { maximumSignificantDigits: 2 } : {};
  return Number(value).toLocaleString("en", { style: "currency", currency: "USD", ...digits });
}

/**
 * Says what was subtracted from the cache's saving, if anything was.
 * @type {(cost: string) => string | undefined}
 */
export const afterCacheCost = (cost) => (Number(cost) ? `after ${dollars(cost)} for embedding and judging` : undefined);

/**
 * Formats a limit or a price, which must not be rounded.
 * @type {(value: Figure) => string}
 */
export const exactDollars = (value) =>
  Number(value)
    .toLocaleString("en", { style: "currency", currency: "USD", maximumFractionDigits: 9 })
    .replace(/\.00$/, "");

/** @type {(unit: string, value: Figure) => string} */
export const amount = (unit, value) => (unit === "usd" ? dollars(value) : count(value));

/** @type {(part: Figure, whole: Figure) => string} */
export const percent = (part, whole) => `${count(Number(whole) ? (100 * Number(part)) / Number(whole) : 0)}%`;

/** @type {(ms: number) => string} */
export const duration = (ms) =>
  ms < 1e3
    ? `${count(ms < 10 ? ms : Math.round(ms))} ms`
    : ms < 12e4
      ? `${count(ms / 1e3)} s`
      : `${count(ms / 6e4)} min`;

/** @type {(options: Intl.DateTimeFormatOptions) => (at?: string | number | null) => string} */
export const timeFormat = (options) => (at) =>
  at ? new Date(at).toLocaleString("en", { hourCycle: "h23", ...options }) : "";

/** @type {(at?: string | null) => number} */
export const epochMs = (at) => Date.parse(at ?? "");

export const clock = timeFormat({ timeStyle: "medium" });
export const time = timeFormat({ month: "short", day: "numeric", hour: "2-digit", minute: "2-digit" });
export const fullTime = timeFormat({ dateStyle: "medium", timeStyle: "medium" });
export const utcDay = timeFormat({ month: "short", day: "numeric", timeZone: "UTC" });

/** @type {(name: string) => string} */
export const words = (name) => name.charAt(0).toUpperCase() + name.slice(1).replaceAll("_", " ");

/**
 * Makes a sentence of the API's message, and shows what that has between backticks as code.
 * @type {(text: string) => Child[]}
 */
export const sentence = (text) =>
  (text.replace(/^[a-z]+\b(?![.:/-])/, words) + (/[.!?]$/.test(text) ? "" : "."))
    .split(/`([^`]+)`/)
    .map((part, index) => (index % 2 ? h("code", part) : part));

/** @type {(number: Figure, noun: string) => string} */
export const plural = (number, noun) =>
  `${Number(number).toLocaleString("en")} ${noun}${Number(number) === 1 ? "" : "s"}`;

/**
 * Formats a duration without rounding, so that the API reads the same value back.
 * @type {(span: number | string) => string}
 */
export function exactDuration(span) {
  const ms = Number(span);
  const units = Object.entries({ day: 864e5, hour: 36e5, minute: 6e4, second: 1e3 });
  const [unit, size] = units.find(([, size]) => ms > 0 && ms % size === 0) ?? [];
  return size ? `${ms / size} ${unit}${ms === size ? "" : "s"}` : `${ms} ms`;
}

/** @type {(key: {id: number | string, label?: string | null, role?: string}) => string} */
export const keyName = ({ id, label, role = "client" }) =>
  label || `${role === "client" ? "Unnamed" : words(role)} key …${`${id}`.slice(-4)}`;

/** @type {(owner: Api["Owner"]) => string} */
export const ownerName = ({ user, team, organisation }) => user ?? team ?? organisation ?? "";

/** @type {(route: Api["Route"]) => string[]} */
export const targetNames = ({ targets }) =>
  targets.map((target) => (typeof target === "string" ? target : target.model));

/**
 * Turns a subject such as `team:search` into words.
 * @type {(subject: string) => string}
 */
export const subjectName = (subject) =>
  subject
    .replace(/^end-user:(.*)\/\*$/, "Each end user of $1")
    .replace(/^(user|key):\*/, "Each $1")
    .replace(/^(?:team|org):(.*?)\/(user|key):\*/, "Each $2 of $1")
    .replace(/^key:(\d{10,})(?=$|\/)/, (_, id) => keyName({ id }))
    .replace(/^learning:/, "Samples of route ")
    .replace(/^mcp:/, subject.includes("/") ? "Tool " : "MCP server ")
    .replace(/^([a-z-]+):/, (_, kind) => `${words(kind === "org" ? "organisation" : kind.replace("-", " "))} `)
    .replace("/model:", " on ");

/**
 * Returns a row's value of a field that its report is grouped by. The query decides which fields those are.
 * @type {(row: Record<string, unknown>, field: string) => string}
 */
export const groupOf = (row, field) => `${row[field] ?? ""}`;

/**
 * Returns the name of a report's row, which for a key is its label.
 * @type {(row: Api["Spend"] | Api["Record"], field: string) => string}
 */
export function groupName(row, field) {
  const group = groupOf(row, field);
  return !group ? `No ${field}` : field === "key" ? keyName({ id: group, label: row.key_label }) : group;
}

/** @type {(budget: Pick<Api["Budget"], "unit" | "limit" | "window"> & Partial<Pick<Api["Budget"], "bucket">>) => string} */
export function limitText({ unit, limit, window, bucket }) {
  if (unit === "permits") return `${plural(limit, "request")} at once`;
  const period = bucket ?? window ?? "lifetime";
  const size = unit === "usd" ? exactDollars(limit) : plural(limit, unit.slice(0, -1));
  return `${size} ${period === "lifetime" ? "in total" : period === "hour" ? "an hour" : `a ${period}`}`;
}

export const TIME_ZONES = Intl.supportedValuesOf("timeZone");
export const LOCAL_ZONE = Intl.DateTimeFormat().resolvedOptions().timeZone;

/** @type {Record<string, string>} */
export const ALERT_KINDS = {
  budget_threshold: "Budget nearly or fully spent",
  budget_forecast: "Budget will not last",
  answers_cut: "Budget often cuts answers",
  increase_requested: "Request for more budget",
  many_near_limit: "Many are near a default limit",
  spend_anomaly: "Unusual spend",
  model_retiring: "Model retires",
  model_unknown: "Provider does not know a model",
  price_fall: "Prices await approval",
  price_source_failed: "Prices cannot be loaded",
  unknown_usage: "Unknown usage counter",
  mcp_tool_changed: "MCP tool awaits approval",
  route_retreated: "Learned route went back to its dearest target",
  samples_failing: "Learned route cannot check its quality",
};

/**
 * Quotes a word for a POSIX shell.
 * @type {(word: string | number) => string}
 */
export const quoted = (word) =>
  /^[\w@+:./,-]+$/.test(`${word}`) ? `${word}` : `'${`${word}`.replaceAll("'", "'\\''")}'`;

/**
 * Returns a `quorate` command. An empty option is left out, and a list repeats its option.
 * @type {(command: (string | number)[], options?: Record<string, string | string[] | undefined>) => string}
 */
export function cli(command, options = {}) {
  const flags = Object.entries(options).flatMap(([name, values]) =>
    [values].flat().flatMap((value) => (value ? `--${name}${value.startsWith("-") ? "=" : " "}${quoted(value)}` : [])),
  );
  return ["quorate", ...command.map(quoted), ...flags].join(" ");
}

/**
 * Formats a log entry's time, with its date unless that is today.
 * @type {(at?: string | null) => string}
 */
export const logTime = (at) =>
  new Date(epochMs(at)).toDateString() === new Date().toDateString() ? clock(at) : fullTime(at);
