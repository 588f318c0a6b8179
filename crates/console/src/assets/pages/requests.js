// The request log of all nodes, and one request with the waterfall of its attempts.

import { can, get, path, recordOf } from "../api.js";
import { colour, meter } from "../charts.js";
import { h, update } from "../dom.js";
import { count, dollars, duration, epochMs, fullTime, groupName, logTime, sentence, subjectName } from "../format.js";
import { href, refined } from "../location.js";
import { objectLink } from "../objects.js";
import { periodFilter } from "../period.js";
import { loadChoices, picker } from "../picker.js";
import {
  badge,
  button,
  card,
  chips,
  facts,
  failure,
  filters,
  filterText,
  heading,
  link,
  live,
  pager,
  partial,
  stat,
  table,
} from "../widgets.js";
import { eraseButton } from "./erasure.js";
import { runLinks } from "./runs.js";

/** @import { Api } from "../api.js" */
/** @import { Child } from "../dom.js" */

const KINDS = {
  "": "Requests",
  hedge: "Lost hedges",
  shadow: "Shadow copies",
  cache: "Calls of the cache",
  job: "Settled jobs",
  feedback: "Feedback",
};
const PICKED = /** @type {const} */ (["key", "route", "model", "team"]);

/** @type {Record<string, (choice: Api["Record"]["routing_choice"]) => string>} */
const ROUTING_REASONS = {
  predicted: (choice) => `The router chose ${choice} as the cheapest target that keeps the quality floor.`,
  pacing: (choice) => `The router chose ${choice} by a lower quality floor, because a budget was being spent too fast.`,
  conversation: (choice) => `The conversation stayed on ${choice}, which served its previous turn.`,
  no_evidence: (choice) => `The route had no router yet, so it chose its best target, ${choice}.`,
  retreat: (choice) => `The route had discarded its router, so it chose its best target, ${choice}.`,
  not_text: (choice) => `The router reads only text chats, so the route chose its best target, ${choice}.`,
  unfamiliar: (choice) => `The request is unlike the router's examples, so the route chose its best target, ${choice}.`,
  no_saving: (choice) => `A cheaper target was good enough, but would not have lowered the bill against ${choice}.`,
  control: (choice) => `The conversation stayed on ${choice} as a part of the control group that measures the saving.`,
  fallback: (choice) => `The route chose ${choice}, but that target failed or was not allowed.`,
  shadow: (choice) => `The route would have chosen ${choice}. Shadow mode only records that choice.`,
};

/** @type {(row: Pick<Api["Record"], "status" | "error">) => HTMLElement} */
const result = ({ status, error }) =>
  badge([status, error?.replace(/^mcp/, "MCP")].filter(Boolean).join(" "), error ? "bad" : "good");

/** @type {(request: Pick<Api["Record"], "api">) => boolean} */
const isMcp = ({ api }) => api === "mcp";
/** @type {(request: Api["Record"]) => string | undefined} */
const serverName = ({ provider }) => provider?.replace("mcp:", "");
/** @type {(request: Api["Record"]) => Child} */
const serverLink = (request) => objectLink("mcp-server", serverName(request));
/**
 * A tool that the server may not have is named only in the attempt.
 * @type {(request: Api["Record"]) => string | null | undefined}
 */
const toolName = ({ model, attempts }) => model?.replace(/^.*?\//, "") ?? attempts?.[0]?.upstream_model;
/** @type {(request: Api["Record"]) => string} */
const callName = (request) => toolName(request) ?? request.operation ?? "";

/** @type {import("../location.js").Page} */
export async function requests({ id, query: { live: isLive, ...query } }) {
  if (id) return detail(id);
  const { range, fields, others: filter } = periodFilter(query, "", "datetime-local");
  const { search, key, route, model, team, failed, kind, cursor, ...others } = filter;
  const list = async () => {
    const page = await get("/requests", {
      ...filter,
      ...range,
      limit: filter.session ? 200 : 40,
      scan_ms: search ? undefined : 200,
    });
    const rows = table(
      [
        ["Time", (row) => link(logTime(row.ended_at), href("requests", row.request_id))],
        ["Status", (row) => badge(`${row.status ?? "failed"}`, row.error ? "bad" : "good")],
        ["Route", (row) => (isMcp(row) ? [badge("MCP"), " ", serverLink(row)] : row.route)],
        [
          "Served by, or why it failed",
          (row) =>
            row.error
              ? [isMcp(row) && `${callName(row)}: `, h("span.bad", reason(row))]
              : isMcp(row)
                ? callName(row)
                : row.cache?.endsWith("hit")
                  ? badge("cache", "accent")
                  : row.model && [
                      row.model,
                      " ",
                      row.attempts?.[1] && badge(`${row.attempts.length} attempts`, "warn"),
                    ],
          "wrap",
        ],
        ["Key", (row) => row.key && [groupName(row, "key"), h("br"), h("small", row.user ?? row.team)]],
        ["Tokens", (row) => !isMcp(row) && count(row.total_tokens), "right"],
        ["Cost", (row) => dollars(row.cost_usd), "right"],
        ["Duration", (row) => duration(Number(row.duration_ms)), "right"],
      ],
      page.items,
      page.searched_to ? "No match so far." : "No request matches.",
    );
    const paused =
      page.searched_to && h("p.notice", `Searched back to ${logTime(page.searched_to)}. Older requests may match too.`);
    if (kind === "feedback") return [partial(page), paused, card("", [scores(page.items), !isLive && pager(page)])];
    const timeline = filter.session && page.items.length > 0 && sessionTimeline(page.items);
    return [partial(page), paused, card(timeline ? "Timeline" : "", [timeline || rows, !isLive && pager(page)])];
  };
  const [rows, ...pickers] = await Promise.all([
    isLive ? live(1500, list) : list().catch(failure),
    ...PICKED.map((name) => pickerField(name, filter[name])),
  ]);
  return [
    heading(
      "Requests",
      filter.session
        ? "One session's model and tool calls. Further pages have earlier ones."
        : "Every node's requests, newest first.",
      isLive && badge("live"),
      h("a.button", { href: refined({ live: !isLive && 1 }) }, isLive ? "Pause" : "Live tail"),
    ),
    filters([
      {
        name: "failed",
        label: "Result",
        options: [
          ["", "Any"],
          ["true", "Failed"],
          ["false", "Served"],
        ],
      },
      { name: "kind", options: Object.entries(KINDS) },
      ...fields,
      ...pickers,
      { name: "search", label: "Request id" },
    ]),
    await chips(others),
    rows,
  ];
}

/** @type {(records: Api["Record"][]) => HTMLElement} */
const scores = (records) =>
  table(
    [
      ["Time", (row) => link(logTime(row.ended_at), href("requests", row.request_id))],
      ["Key", (row) => row.key && [groupName(row, "key"), h("br"), h("small", row.user ?? row.team)]],
      ["Score", (row) => row.score, "right"],
      ["Name", (row) => row.name],
      ["Comment", (row) => row.comment, "wrap"],
    ],
    records,
    "No feedback matches.",
  );

/** @type {(name: (typeof PICKED)[number], chosen?: string) => Promise<import("../widgets.js").Field>} */
async function pickerField(name, chosen) {
  const choices = await loadChoices(`/${name}s`);
  if (chosen && !choices?.options.some(([value]) => value === chosen))
    choices?.options.push([chosen, await filterText(name, chosen)]);
  return { name, control: (attributes, value) => picker(choices, value, "Any", attributes) };
}

/** @type {(request: Api["Record"]) => Child} */
const reason = ({ failure, error }) => sentence(failure?.summary ?? error?.replaceAll("_", " ") ?? "");

/** @type {(request: Api["Record"], target: "/requests/{request_id}") => HTMLElement} */
function whyItFailed(request, target) {
  const { limit, model, provider_code, has_provider_message } = request.failure ?? {};
  const isTooLarge = request.error === "request_exceeds_budget";
  const isUnknown = request.attempts?.at(-1)?.error === "model_unknown";
  const isFinal =
    !isUnknown &&
    request.route &&
    request.error === "provider_error" &&
    [400, 404, 422].includes(request.status ?? 0) &&
    request.attempts?.length === 1;
  const subject = limit?.subject.replace(/(?<=^key:)\d+/, () => request.key_label ?? `${request.key}`) ?? "";
  const runs = [request.run, ...(request.run_ancestors ?? []).map(({ id }) => id)];
  const run = runs.find((id) => limit?.subject === `key:${id}`);
  const render = (/** @type {Api["RecordDetails"]} */ { failure }) =>
    h("pre", { tabindex: -1 }, failure?.provider_message ?? "It has expired.");
  const show = async () => update(message, await get(target, { bodies: true }).then(render, failure));
  const message = h(
    "div.row",
    can("read_bodies") && button("Show the message", show),
    h(
      "small",
      `It can quote the prompt, so reading it ${can("read_bodies") ? "is written to the audit log" : "needs the permission for bodies"}.`,
    ),
  );
  return card("Why it failed", [
    h("p.lead", reason(request)),
    facts({
      Limit: run
        ? link(`The run's budget: ${limit?.text}`, href("keys", request.key ?? "", { tab: "runs", run }))
        : limit && link(`${subjectName(subject)}: ${limit.text}`, href("budgets", limit.budget)),
      "It resets": !isTooLarge && fullTime(limit?.resets_at),
      "What helps":
        isTooLarge &&
        !isMcp(request) &&
        "A request reserves the most that it can cost. Send a lower max_tokens or a shorter prompt, or raise the limit.",
      "Unknown model": isUnknown && [
        "The provider does not know ",
        objectLink("model", request.model),
        ". If it has retired the model, replace it, or give route ",
        objectLink("route", request.route),
        " another target.",
      ],
      Fallback: isFinal && [
        "This status usually means an error in the request, so the gateway tries another target only if route ",
        objectLink("route", request.route),
        " has one, and has “Fall back on any error” turned on.",
      ],
      "Requested model": model && h("code", model),
      ...(isMcp(request)
        ? { "MCP server": serverLink(request) }
        : { Provider: objectLink("provider", request.provider) }),
      "Provider's code": provider_code && h("code", provider_code),
      "Provider's message": has_provider_message && message,
      "Gateway's code": h("code", request.error),
    }),
  ]);
}

/** @type {(request: Api["RecordDetails"]) => Child} */
const eraseEndUser = ({ end_user, organisation }) =>
  end_user && eraseButton("Erase end user", { kind: "end-user", name: end_user, organisation: organisation ?? "-" });

/** @type {(id: string) => Promise<Child>} */
async function detail(id) {
  const target = path("/requests/{request_id}", id);
  const request = await recordOf(id);
  /** @type {(name: "route" | "model" | "provider" | "user" | "team" | "organisation" | "end_user" | "session", text?: Child) => Child} */
  const similar = (name, text = request[name]) =>
    request[name] && link(text, href("requests", "", { [name]: request[name] }));
  /** @type {<Row>(rows: Row[] | undefined, text: (row: Row) => string) => Child} */
  const list = (rows, text) => rows?.map(text).join("; ");
  const serving = facts({
    ...(isMcp(request)
      ? { "MCP server": serverLink(request), Tool: similar("model", toolName(request)) ?? toolName(request) }
      : { Route: similar("route"), Model: similar("model"), Provider: similar("provider") }),
    "Why this model": ROUTING_REASONS[request.routing_reason ?? ""]?.(request.routing_choice) ?? request.routing_reason,
    Router: request.routing_version && objectLink("route", request.route, `Version ${request.routing_version}`),
    Node: request.node,
    Operation: `${request.operation} (${request.api}${request.stream ? ", streamed" : ""})`,
    Cache: request.cache,
    Guardrails: list(request.guardrails, (row) => `${row.name} on the ${row.stage}: ${row.result}`),
    Prompt: request.prompt && `${request.prompt}, version ${request.prompt_version}`,
    Trace: request.trace_id,
  });
  const caller = facts({
    Key: request.key && link(groupName(request, "key"), href("keys", request.key)),
    Run: runLinks(request),
    User: similar("user"),
    Team: similar("team"),
    Organisation: similar("organisation"),
    "End user": similar("end_user"),
    Session: similar("session"),
    Tags: request.tags?.join(", "),
    Properties: list(Object.entries(request.properties ?? {}), (pair) => pair.join(" = ")),
    Feedback: list(request.feedback, (row) => `${row.score} ${row.comment ?? ""}`),
  });
  return [
    heading(
      `Request ${id}`,
      fullTime(request.started_at),
      result(request),
      request.session &&
        h("a.button", { href: href("requests", "", { session: request.session }) }, "Session timeline"),
    ),
    partial(request),
    request.error && whyItFailed(request, target),
    h(
      "div.stats",
      stat("Cost", dollars(request.cost_usd)),
      stat(
        "Duration",
        duration(Number(request.duration_ms)),
        request.first_token_ms && `First token after ${duration(request.first_token_ms)}`,
      ),
      !isMcp(request) && [
        stat("Input tokens", count(request.input_tokens), `${count(request.cached_input_tokens)} cached`),
        stat("Output tokens", count(request.output_tokens), `${count(request.reasoning_tokens)} for reasoning`),
      ],
    ),
    card("Attempts", waterfall(request)),
    h("div.columns", card("Serving", serving), card("Caller", caller, eraseEndUser(request))),
    can("read_bodies") && card("Bodies", bodies(target)),
  ];
}

/** @type {(whole: number) => import("../widgets.js").Column<Pick<Api["Record"], "api" | "error" | "cost_usd" | "duration_ms"> & {start_ms: number}>[]} */
const timelineColumns = (whole) => [
  [
    `0 to ${duration(whole)}`,
    (row) =>
      meter(
        [
          [row.start_ms, "transparent"],
          [Number(row.duration_ms), colour(row.error ? 3 : isMcp(row) ? 1 : 0)],
        ],
        whole,
      ),
    "wide",
  ],
  ["Start", (row) => duration(row.start_ms), "right"],
  ["Duration", (row) => duration(Number(row.duration_ms)), "right"],
  ["Cost", (row) => dollars(row.cost_usd), "right"],
];

/**
 * Returns the model and tool calls of a session in the order of their start.
 * @type {(records: Api["Record"][]) => HTMLElement}
 */
function sessionTimeline(records) {
  const first = Math.min(...records.map((row) => epochMs(row.started_at)));
  const rows = records.toReversed().map((row) => ({ ...row, start_ms: epochMs(row.started_at) - first }));
  const name = (/** @type {Api["Record"]} */ row) =>
    isMcp(row) ? [serverName(row), callName(row)].filter(Boolean).join("/") : (row.model ?? row.route ?? row.operation);
  return table(
    [
      ["Time", (row) => logTime(row.started_at)],
      ["Kind", (row) => (!isMcp(row) ? "Model" : row.operation === "tools/call" ? "Tool" : "MCP")],
      ["Call", (row) => link(name(row), href("requests", row.request_id))],
      ["Result", result],
      ...timelineColumns(Math.max(...rows.map((row) => row.start_ms + Number(row.duration_ms)))),
    ],
    rows.sort((a, b) => a.start_ms - b.start_ms),
    "",
  );
}

/** @type {(request: Api["RecordDetails"]) => HTMLElement} */
function waterfall(request) {
  // Another request can have the same id, but it is no part of this one.
  const records = [request, ...request.related.filter((record) => record.kind !== "request")];
  const attempts = records.flatMap(({ attempts = [], kind, started_at }) => {
    const offset = epochMs(started_at) - epochMs(request.started_at);
    return attempts.map((attempt) => ({ ...attempt, kind, start_ms: attempt.start_ms + offset }));
  });
  const whole = Math.max(Number(request.duration_ms), ...attempts.map((row) => row.start_ms + Number(row.duration_ms)));
  return table(
    [
      [
        isMcp(request) ? "Call" : "Model",
        (row) => [
          isMcp(request) && row.kind === "request" ? callName(request) : row.model,
          " ",
          row.kind !== "request" && badge(row.kind),
        ],
      ],
      ["Result", (row) => [result(row), " ", row.provider_code && h("code", row.provider_code)]],
      ...timelineColumns(whole),
    ],
    attempts,
    `No ${isMcp(request) ? "server" : "provider"} was called.`,
  );
}

/** @type {(target: "/requests/{request_id}") => HTMLElement} */
function bodies(target) {
  const render = (/** @type {Api["RecordDetails"]} */ { bodies }) =>
    bodies
      ? [
          bodies.truncated && h("p.notice.warn", "They were cut at the size limit."),
          h("h3", "Request"),
          h("pre", bodies.request),
          h("h3", "Response"),
          h("pre", bodies.response),
        ]
      : h("p.muted", "None were recorded. Turn on “Record bodies” in the settings of the key or the route.");
  const show = async () =>
    update(element, h("div.stack", { tabindex: -1 }, await get(target, { bodies: true }).then(render, failure)));
  const element = h(
    "div",
    h("div.spread", h("p.muted", "Reading them is written to the audit log."), button("Show the bodies", show)),
  );
  return element;
}
