// A streamed conversation with one route, or with two side by side, and what each answer cost.

import { call, can, get, path, recordOf, session, usableRoutes } from "../api.js";
import { streamChat } from "../chat.js";
import { h, update } from "../dom.js";
import { count, dollars, duration, epochMs } from "../format.js";
import { controls } from "../forms/controls.js";
import { clearErrors, markInvalid } from "../forms/errors.js";
import { shapeOf } from "../forms/schema.js";
import { go, href } from "../location.js";
import { curl } from "../snippets.js";
import { button, card, copyable, failure, field, form, heading, link, toast } from "../widgets.js";

/** @import { Api, Json } from "../api.js" */
/** @import { Child } from "../dom.js" */
/** @typedef {{messages: Api["PromptMessage"][], log: HTMLElement}} Conversation */

const TEMPORARY_KEY = { label: "playground", expires_in_ms: 36e5, budgets: [{ unit: "usd", limit: "1" }] };
const [TEXT, NUMBER] = [{ type: "string" }, { type: "number" }];
const SETTINGS = shapeOf({
  type: "object",
  required: ["route"],
  properties: {
    route: TEXT,
    other: TEXT,
    system: TEXT,
    template: TEXT,
    variables: { type: "object" },
    temperature: NUMBER,
    max_tokens: NUMBER,
    key: TEXT,
    version: TEXT,
    top_p: NUMBER,
    reasoning_effort: { enum: ["none", "minimal", "low", "medium", "high"] },
    seed: NUMBER,
    stop: { type: "array" },
  },
});

/**
 * It outlives a visit to another page, such as an answer's record. Each route has its own conversation.
 * @type {{settings: Json, conversations: Map<string, Conversation>, routes?: string, temporaryKey?: Api["Key"], running?: AbortController}}
 */
const state = { settings: {}, conversations: new Map() };

/** @type {(route: string) => Conversation} */
function conversationWith(route) {
  const conversation = state.conversations.get(route) ?? {
    messages: [],
    log: h("div.chat", { role: "log", "aria-label": route, tabindex: 0 }),
  };
  state.conversations.set(route, conversation);
  return conversation;
}

/** @returns {string[]} */
const chosenRoutes = () => [...new Set([state.settings.route, state.settings.other])].filter(Boolean);

/**
 * Adds an empty field for each variable of the chosen template, or one with its default.
 * @returns {Promise<void>}
 */
async function loadVariables() {
  const { template, version } = state.settings;
  if (!template || !can("read_cluster")) return;
  const [released = "latest"] = Object.keys((await get(path("/prompts/{name}", template))).labels.production ?? {});
  const { variables, defaults } = await get(path("/prompts/{name}/versions/{version}", template, version ?? released));
  state.settings.variables = Object.fromEntries(variables.map((name) => [name, defaults[name] ?? ""]));
}

/** @type {(routes: string[]) => Promise<HTMLElement>} */
async function settingsForm(routes) {
  // A client completes the name of a prefix route, so it must be typed.
  const choices = routes.some((name) => name.endsWith("*"))
    ? undefined
    : Object.fromEntries(routes.map((name) => [name, name]));
  const when = (/** @type {Json} */ settings) => settings.template;
  /** @type {Record<string, import("../forms/slot.js").Layout>} */
  const fields = {
    route: { choices, hint: choices ? "" : `Such as ${routes.slice(0, 8).join(", ")}.` },
    other: { label: "Compare with", choices, unset: "No other route", hint: "Other routes begin a new conversation." },
    system: { label: "System message", input: "lines" },
    template: {
      label: "Prompt template",
      from: "/prompts",
      onChange: (settings) => delete settings.version,
    },
    version: { label: "Template version", unset: "The one that clients get", when },
    variables: can("read_cluster") ? { when, item: { unset: "Empty" } } : { isRare: true },
    temperature: { unset: "The model's default" },
    max_tokens: { label: "Output limit in tokens", unset: "The model's default" },
    key: {
      label: "Key that pays",
      input: "secret",
      isRequired: !can("write_keys"),
      hint: can("write_keys") ? "Without one, the playground creates a key that can spend $1 within an hour." : "",
    },
  };
  const drawn = await controls(SETTINGS, { fields }, state.settings);
  drawn.element.addEventListener("change", ({ target }) => {
    if (can("read_cluster") && /** @type {Element} */ (target).closest("[data-path=template], [data-path=version]"))
      loadVariables().then(
        () => drawn.form.redraw(),
        (error) => toast(error.message),
      );
  });
  return drawn.element;
}

/** @type {import("../location.js").Page} */
export async function playground({ query }) {
  const routes = await usableRoutes();
  const summary = "Real requests, through the same budgets, guardrails and cache as any other.";
  if (!routes.length)
    return [
      heading("Playground", summary),
      card("", h("p.empty", "There is no model to ask yet. ", link("Get started", href("start")))),
    ];
  const { settings } = state;
  settings.route = query.route ?? settings.route ?? routes[0];
  if (query.template) {
    Object.assign(settings, { template: query.template, version: query.version });
    await loadVariables();
  }
  history.replaceState(null, "", href("playground"));
  const [options, columns] = [await settingsForm(routes), h("div.columns.narrow")];
  const drawColumns = () => {
    // A comparison is fair only if both routes have had the same questions.
    if (state.routes !== `${chosenRoutes()}`) state.conversations.clear();
    state.routes = `${chosenRoutes()}`;
    if (columns.dataset.routes !== `${chosenRoutes()}`)
      update(
        columns,
        chosenRoutes().map((route) => card(route, conversationWith(route).log)),
      );
    columns.dataset.routes = chosenRoutes();
  };
  options.onchange = drawColumns;
  drawColumns();
  const restart = () => {
    state.running?.abort();
    state.conversations.clear();
    go();
  };
  return [
    heading("Playground", summary, button("New conversation", restart)),
    h("div.workbench", h("div.stack", columns, card("", composer(options))), card("Settings", options)),
  ];
}

/** @type {(options: HTMLElement) => HTMLElement} */
function composer(options) {
  const stop = Object.assign(
    button("Stop", () => state.running?.abort()),
    { disabled: true },
  );
  const submit = async (/** @type {Record<string, string>} */ { message }) => {
    clearErrors(options);
    if (markInvalid(options)) return;
    if (!message && !state.settings.template) throw new Error("Write a message first.");
    const key = state.settings.key || (await temporaryKey());
    state.running?.abort();
    state.running = new AbortController();
    const { signal } = state.running;
    [element.message.value, stop.disabled] = ["", false];
    const results = await Promise.all(chosenRoutes().map((route) => ask(route, message, key, signal)));
    if (!results.includes(true)) element.message.value ||= message;
    stop.disabled = true;
  };
  const element = form(
    "stack",
    submit,
    field({ name: "message", type: "textarea", hint: "Enter sends, and Shift+Enter begins a new line." }),
    h("div.row.end", stop, h("button.primary", { disabled: !session.caller.has_quorum }, "Send")),
  );
  element.message.onkeydown = (/** @type {KeyboardEvent} */ event) => {
    if (event.key !== "Enter" || event.shiftKey || event.isComposing) return;
    event.preventDefault();
    element.requestSubmit();
  };
  return element;
}

/** @returns {Promise<string>} */
async function temporaryKey() {
  if (!state.temporaryKey || epochMs(state.temporaryKey.expires_at) <= Date.now() + 6e4)
    state.temporaryKey = await call("POST", "/keys", TEMPORARY_KEY);
  return state.temporaryKey.secret ?? "";
}

/** @type {(model: string, messages: Api["PromptMessage"][]) => object} */
function requestFor(model, messages) {
  const { route, other, key, system, template, version, variables, ...parameters } = state.settings;
  const selector = { [/^\d+$/.test(version) ? "version" : "label"]: version };
  return {
    model,
    messages: [...(system ? [{ role: "system", content: system }] : []), ...messages],
    prompt: template && { id: template, variables, ...selector },
    ...parameters,
  };
}

/**
 * Adds a turn to a route's conversation, and returns whether it was answered. The model never sees a failed turn.
 * @type {(route: string, message: string, key: string, signal: AbortSignal) => Promise<boolean>}
 */
async function ask(route, message, key, signal) {
  const { messages, log } = conversationWith(route);
  /** @type {Conversation["messages"]} */
  const question = message ? [{ role: "user", content: message }] : [];
  const request = requestFor(route, [...messages, ...question]);
  /** @type {import("../chat.js").Reply} */
  const reply = { text: "", reasoning: "", headers: {} };
  const [reasoning, answer, figures] = [h("p.muted"), h("p.answer", "…"), h("small")];
  const turn = h("div.turn", { "aria-busy": "true" }, message && h("p.question", message), reasoning, answer);
  const scroll = () => log.scrollTo(0, log.scrollHeight);
  const show = () => {
    [reasoning.textContent, answer.textContent] = [reply.reasoning, reply.text];
    scroll();
  };
  log.append(turn);
  scroll();
  const began = performance.now();
  const problem = await streamChat(key, request, signal, reply, show).catch((error) =>
    signal.aborted ? h("p.notice", "Stopped.") : failure(error),
  );
  const timing = [
    duration(performance.now() - began),
    reply.firstTokenMs && `first token after ${duration(reply.firstTokenMs)}`,
  ];
  if (!problem && reply.text) messages.push(...question, { role: "assistant", content: reply.text });
  const cut = reply.finishReason === "length" && h("p.notice", "It ended at the output limit.");
  turn.append(problem || cut || "", figures, h("details", h("summary", "As a command"), copyable(curl(request))));
  turn.ariaBusy = null;
  show();
  figuresOf(reply.headers, timing).then((content) => {
    update(figures, content);
    scroll();
  });
  return !problem;
}

/**
 * Returns an answer's cost and timing. A stream's headers cannot have its cost, so that comes from its record.
 * @type {(headers: Record<string, string>, timing: unknown[]) => Promise<Child>}
 */
async function figuresOf(headers, timing) {
  const id = headers["x-request-id"];
  const record = id ? await recordOf(id).catch(() => null) : null;
  const parts = [
    record ? dollars(record.cost_usd) : "Cost unknown",
    ...timing,
    record && `${count(record.input_tokens)} tokens in, ${count(record.output_tokens)} out`,
    headers["x-quorate-cache"]?.endsWith("hit") ? "from the cache" : headers["x-quorate-model"],
    ...[...(record?.guardrails ?? [])]
      .filter(({ found }) => found?.length)
      .map(({ name, stage, result }) => `${stage} ${result} by ${name}`),
  ];
  return [parts.filter(Boolean).join(" · "), record && [" · ", link("Details", href("requests", id))]];
}
