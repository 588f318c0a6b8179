// The request log of all nodes, and one request with the waterfall of its attempts.

import { can, get, hasStatus, path } from "../api.js";
import { colour, meter } from "../charts.js";
import { h, update } from "../dom.js";
import { count, dollars, duration, fullTime, logTime } from "../format.js";
import { href, refined } from "../location.js";
import {
  badge,
  button,
  card,
  chips,
  facts,
  failure,
  filters,
  heading,
  link,
  live,
  pager,
  partial,
  stat,
  table,
} from "../widgets.js";

/** @import { Json } from "../api.js" */
/** @import { Child } from "../dom.js" */

/** @type {(row: Json) => HTMLElement} */
const result = ({ status, error }) => badge([status, error].filter(Boolean).join(" "), error ? "bad" : "good");

/** @type {import("../location.js").Page} */
export async function requests({ id, query: { live: isLive, ...query } }) {
  if (id) return detail(id);
  const { search, route, team, failed, cursor, ...others } = query;
  const list = async () => {
    const page = await get("/requests", { ...query, limit: 40, scan_ms: search ? undefined : 200 });
    const rows = table(
      [
        ["Time", (row) => link(logTime(row.ended_at), href("requests", row.request_id))],
        ["Status", result],
        ["Route", (row) => row.route],
        [
          "Served by",
          (row) =>
            row.cache?.endsWith("hit")
              ? badge("cache", "accent")
              : row.model && [
                  row.model,
                  " ",
                  row.attempts.length > 1 && badge(`${row.attempts.length} attempts`, "warn"),
                ],
        ],
        ["Caller", (row) => row.user ?? row.team ?? (row.key && `key ${row.key}`)],
        ["Tokens", (row) => count(row.total_tokens), "right"],
        ["Cost", (row) => dollars(row.cost_usd), "right"],
        ["Duration", (row) => duration(row.duration_ms), "right"],
      ],
      page.items,
      page.searched_to ? "No match so far." : "No request matches.",
    );
    const paused =
      page.searched_to && h("p.notice", `Searched back to ${logTime(page.searched_to)}. Older requests may match too.`);
    return [partial(page), paused, card("", [rows, !isLive && pager(page)])];
  };
  return [
    heading(
      "Requests",
      "Every node's requests, newest first.",
      isLive && badge("live"),
      h("a.button", { href: refined({ live: !isLive && 1 }) }, isLive ? "Pause" : "Live tail"),
    ),
    filters([
      { name: "search", label: "Request id", type: "search" },
      { name: "route" },
      { name: "team" },
      {
        name: "failed",
        label: "Result",
        options: [
          ["", "Any"],
          ["true", "Failed"],
          ["false", "Served"],
        ],
      },
    ]),
    chips(others),
    await (isLive ? live(1500, list) : list().catch(failure)),
  ];
}

/** @type {(id: string) => Promise<Child>} */
async function detail(id) {
  const target = path`/requests/${id}`;
  const request = await get(target).catch(async (error) => {
    if (!hasStatus(error, 404)) throw error;
    // A record appears a moment after its response.
    await new Promise((resolve) => setTimeout(resolve, 1500));
    return get(target);
  });
  const similar = (/** @type {string} */ name) =>
    request[name] && link(request[name], href("requests", "", { [name]: request[name] }));
  const list = (/** @type {Json[]} */ rows, /** @type {(row: Json) => string} */ text) => rows.map(text).join("; ");
  const serving = facts({
    Route: similar("route"),
    Model: similar("model"),
    Provider: similar("provider"),
    Node: request.node,
    Operation: `${request.operation} (${request.api}${request.stream ? ", streamed" : ""})`,
    Cache: request.cache,
    Guardrails: list(request.guardrails, (row) => `${row.name} on the ${row.stage}: ${row.result}`),
    Prompt: request.prompt && `${request.prompt}, version ${request.prompt_version}`,
    Trace: request.trace_id,
  });
  const caller = facts({
    Key: request.key && link(request.key, href("keys", request.key)),
    User: similar("user"),
    Team: similar("team"),
    Organisation: similar("organisation"),
    "End user": similar("end_user"),
    Session: similar("session"),
    Tags: request.tags.join(", "),
    Properties: list(Object.entries(request.properties), (pair) => pair.join(" = ")),
    Feedback: list(request.feedback, (row) => `${row.score} ${row.comment ?? ""}`),
  });
  return [
    heading(`Request ${id}`, fullTime(request.started_at), result(request)),
    partial(request),
    h(
      "div.stats",
      stat("Cost", dollars(request.cost_usd)),
      stat(
        "Duration",
        duration(request.duration_ms),
        request.first_token_ms && `First token after ${duration(request.first_token_ms)}`,
      ),
      stat("Input tokens", count(request.input_tokens), `${count(request.cached_input_tokens)} cached`),
      stat("Output tokens", count(request.output_tokens), `${count(request.reasoning_tokens)} for reasoning`),
    ),
    card("Attempts", waterfall(request)),
    h("div.columns", card("Serving", serving), card("Caller", caller)),
    can("read_bodies") && card("Bodies", bodies(target)),
  ];
}

/** @type {(request: Json) => HTMLElement} */
function waterfall(request) {
  // Another request can have the same id, but it is no part of this one.
  const records = [request, ...request.related.filter((/** @type {Json} */ record) => record.kind !== "request")];
  const attempts = records.flatMap(({ attempts, kind, started_at }) => {
    const offset = Date.parse(started_at) - Date.parse(request.started_at);
    return [...attempts].map((attempt) => ({ ...attempt, kind, start_ms: attempt.start_ms + offset }));
  });
  const whole = Math.max(request.duration_ms, ...attempts.map((row) => row.start_ms + row.duration_ms));
  return table(
    [
      ["Model", (row) => [row.model, " ", row.kind !== "request" && badge(row.kind)]],
      ["Result", result],
      [
        `0 to ${duration(whole)}`,
        (row) =>
          meter(
            [
              [row.start_ms, "transparent"],
              [row.duration_ms, colour(row.error ? 3 : 0)],
            ],
            whole,
          ),
        "wide",
      ],
      ["Start", (row) => duration(row.start_ms), "right"],
      ["Duration", (row) => duration(row.duration_ms), "right"],
      ["Cost", (row) => dollars(row.cost_usd), "right"],
    ],
    attempts,
    "No provider was called.",
  );
}

/** @type {(target: string) => HTMLElement} */
function bodies(target) {
  const render = (/** @type {Json} */ { bodies }) =>
    bodies
      ? [
          bodies.truncated && h("p.notice.warn", "They were cut at the size limit."),
          h("h3", "Request"),
          h("pre", bodies.request),
          h("h3", "Response"),
          h("pre", bodies.response),
        ]
      : h("p.muted", "None were recorded. Set record_bodies on the key or the route.");
  const show = async () =>
    update(element, h("div.stack", { tabindex: -1 }, await get(target, { bodies: true }).then(render, failure)));
  const element = h(
    "div",
    h("div.spread", h("p.muted", "Reading them is written to the audit log."), button("Show the bodies", show)),
  );
  return element;
}
