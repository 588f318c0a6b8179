// Formats numbers, times and command lines.

const compact = new Intl.NumberFormat("en", { notation: "compact", maximumFractionDigits: 1 });

/** @type {(value: number | string) => string} */
export const count = (value) =>
  Number(value) < 1e6
    ? Number(value).toLocaleString("en", { maximumFractionDigits: 1 })
    : compact.format(Number(value));

/** @type {(value: number | string) => string} */
export function dollars(value) {
  const digits = Number(value) > 0 && Number(value) < 0.01 ? { maximumSignificantDigits: 2 } : {};
  return Number(value).toLocaleString("en", { style: "currency", currency: "USD", ...digits });
}

/** @type {(unit: string, value: number | string) => string} */
export const amount = (unit, value) => (unit === "usd" ? dollars(value) : count(value));

/** @type {(part: number, whole: number) => string} */
export const percent = (part, whole) => `${count(whole ? (100 * part) / whole : 0)}%`;

/** @type {(ms: number) => string} */
export const duration = (ms) =>
  ms < 1e3
    ? `${count(ms < 10 ? ms : Math.round(ms))} ms`
    : ms < 12e4
      ? `${count(ms / 1e3)} s`
      : `${count(ms / 6e4)} min`;

/** @type {(options: Intl.DateTimeFormatOptions) => (at: string | number | null) => string} */
const timeFormat = (options) => (at) => (at ? new Date(at).toLocaleString("en", { hourCycle: "h23", ...options }) : "");

export const clock = timeFormat({ timeStyle: "medium" });
export const time = timeFormat({ month: "short", day: "numeric", hour: "2-digit", minute: "2-digit" });
export const fullTime = timeFormat({ dateStyle: "medium", timeStyle: "medium" });
export const utcDay = timeFormat({ month: "short", day: "numeric", timeZone: "UTC" });

/** @type {(name: string) => string} */
export const words = (name) => name.charAt(0).toUpperCase() + name.slice(1).replaceAll("_", " ");

/** @type {(text: string) => string[]} */
export const commaList = (text) =>
  text
    .split(",")
    .map((item) => item.trim())
    .filter(Boolean);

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
 * @type {(at: string) => string}
 */
export const logTime = (at) => (new Date(at).toDateString() === new Date().toDateString() ? clock(at) : fullTime(at));
