// The common fields of each kind of object, in their order and in people's words. All others are folded away.

import { can, session } from "../api.js";
import { ALERT_KINDS } from "../format.js";
import { BASE_MODEL } from "./base_model.js";
import { LIMITS } from "./limit.js";
import { toolAccess } from "./tools.js";

/** @import { Api, Json } from "../api.js" */
/** @import { Layout } from "./slot.js" */

const HIDDEN = { isHidden: true };
const NAME = { hint: "Use letters, digits and . _ : / @ + - without spaces. It cannot be changed later." };
/** @type {Layout} */
const MODELS = { label: "Models", from: "/routes", unset: "All models", hint: "" };
/** @type {Layout} */
const GUARDRAILS = { from: "/guardrails", hint: "", item: { label: "Guardrail" } };
/** @type {Layout} */
const TIER = {
  isRare: true,
  fields: { times: { label: "Other tokens" }, cached_times: { label: "Cached input" } },
};
/** @type {Layout} */
const FALLBACK = { from: "/models", isOrdered: true, item: { label: "Model" } };

/** @type {Record<string, string>} */
export const STRATEGIES = {
  ordered: "In order: the later targets are fallbacks",
  weighted: "By weight",
  least_latency: "The fastest first",
  least_busy: "The least busy first",
  cheapest: "The cheapest first",
  consistent: "The same target for a whole conversation",
  learned: "Learned: the cheapest that is good enough",
};
/** @type {(route: Api["Route"]) => boolean} */
export const learns = ({ strategy, learning }) => strategy === "learned" || Boolean(learning?.shadow);
/** @type {Record<string, string>} */
export const DETECTORS = {
  pii: "Personal data",
  secrets: "Credentials",
  words: "Listed words",
  patterns: "Regular expressions",
  webhook: "What your webhook flags",
  presidio: "What Presidio flags",
  openai_moderation: "What OpenAI's moderation flags",
  bedrock: "What a Bedrock guardrail flags",
};
/** @type {Record<string, string>} */
export const OAUTH_GRANTS = {
  authorization_code: "Each user's own login",
  client_credentials: "The gateway's client credentials",
  token_exchange: "An exchange of the caller's JWT",
};
/** A role can hand out those up to itself. */
const ROLES = {
  client: "Client: calls models",
  member: "Member: manages one user's keys",
  viewer: "Viewer: reads usage",
  team_admin: "Team admin: leads a team",
  org_admin: "Organisation admin",
  operator: "Operator: runs the nodes",
  scim: "SCIM: provisions users",
  admin: "Admin: may do everything",
};

/** @type {(...kinds: string[]) => (object: Json) => boolean} */
const kindIs =
  (...kinds) =>
  (object) =>
    kinds.includes(object.kind);
const isExternal = kindIs("webhook", "presidio", "openai_moderation", "bedrock");
const isClient = (/** @type {Json} */ { role = "client" }) => role === "client";

/** @type {(unset: string) => Layout} */
const bounds = (unset) => ({
  label: "Cost bounds",
  isRare: true,
  hint: "",
  fields: {
    mode: {
      unset,
      hint: "With Estimate, searches, code, image tools and documents need less budget to start, but can exceed it. Only an admin can choose it, or undo Strict.",
    },
  },
});

/** @type {(unset: string) => Layout} */
const withoutQuorum = (unset) => ({
  isRare: true,
  unset,
  hint: "For keys that set no mode of their own. A node that is cut off serves Grant only within the budgets, and Open beyond them. It may then accept a revoked key.",
});

/** @returns {Record<string, Layout>} */
const tenant = () => ({
  name: NAME,
  display_name: { hint: "" },
  team: { from: "/teams", hint: "" },
  budgets: LIMITS,
  allowed_models: MODELS,
  mcp: toolAccess("Those given to its organisation or its keys"),
  organisation: { from: "/organisations", isRare: true },
  guardrails: { ...GUARDRAILS, isRare: true },
  markup: { label: "Mark-up", isRare: true },
  bounds: bounds("Inherited"),
  without_quorum: withoutQuorum("Inherited"),
  disabled_by: HIDDEN,
});

/** @type {Record<string, () => Record<string, Layout>>} */
export const LAYOUTS = {
  cluster: () => ({
    bounds: { ...bounds("Default (strict)"), isRare: false },
    without_quorum: { ...withoutQuorum("Default (closed)"), isRare: false },
    price_source: {
      label: "Load prices on a schedule",
      isRare: false,
      hint: "A higher price applies by itself, and a lower one waits for approval.",
      fields: {
        urls: { label: "Addresses of price files", hint: "", item: { label: "Address" } },
        interval_ms: { label: "Every", unset: "6 hours", hint: "" },
      },
    },
  }),
  organisation: () => ({ ...tenant(), mcp: toolAccess("Those given to its teams or keys") }),
  team: tenant,
  user: () => ({ ...tenant(), allowed_models: { ...MODELS, unset: "All that their team may use" } }),

  provider: () => ({
    vendor: {
      from: "/vendors",
      unset: "Another OpenAI-compatible service",
      hint: "",
      // One vendor must not get the key of another.
      onChange: (provider) =>
        Object.assign(provider, { dialect: undefined, base_url: undefined, credential: undefined }),
    },
    name: NAME,
    credential: {
      label: "API key",
      input: "secret",
      hint: `Paste the key, or write \${env:NAME} to let each node read it from its environment. Your own server may need none.`,
      item: { label: "API key" },
    },
    base_url: { label: "Address", unset: "The vendor's own", hint: "" },
    auth: {
      label: "Cloud authentication",
      unset: "None",
      isRare: true,
      hint: "Use a cloud identity in place of an API key.",
    },
    dialect: { label: "API format", choices: { openai: "OpenAI" }, isRare: true },
    background_share: {
      isRare: true,
      hint: "The part of its limits that background keys get when capacity is short. The default is 0.2.",
    },
    media_hosts: { isRare: true, hint: "The gateway fetches images and documents from these hosts for the provider." },
    headers: { input: "secret", isRare: true },
    when_client_leaves: {
      label: "After a client disconnects",
      choices: { read_on_ms: "Keep reading" },
      fields: { read_on_ms: { label: "Keep reading for" } },
      isRare: true,
      hint: "Reading on gets the usage of a stream whose client has disconnected.",
    },
    health_check: { isRare: true, hint: "Each node calls the provider regularly, and avoids it while it fails." },
    proxy: {
      isRare: true,
      unset: "The node's own",
      hint: `A URL such as http://proxy:3128, or direct for none. Write \${env:NAME} for a URL with a password.`,
    },
  }),

  model: () => ({
    name: { hint: "Routes refer to the model by this name." },
    provider: { from: "/providers", hint: "" },
    upstream_model: { label: "Name at the provider" },
    base_model: BASE_MODEL,
    price: {
      isRequired: true,
      hint: "In US dollars per million tokens. An empty price is the catalogue's, or free on your own server.",
      fields: {
        input: { hint: "" },
        output: { hint: "" },
        cached_input: { isRare: true },
        service_tiers: {
          isRare: true,
          fields: { batch: TIER, flex: TIER, priority: TIER, fast: TIER, ultrafast: TIER },
        },
      },
    },
    context_tokens: {
      label: "Context window",
      hint: "In tokens, such as 128k. The catalogue knows it for the models that it lists.",
    },
    takes: { label: "Capabilities", unset: "All", isRare: true },
  }),

  route: () => ({
    name: { hint: "Clients send this as the model's name." },
    targets: {
      isOrdered: true,
      hint: "If a target is down, overloaded or rejects its key, the next one is its fallback.",
      item: { label: "Target", fields: { model: { from: "/models", hint: "" } } },
    },
    strategy: {
      choices: STRATEGIES,
      hint: "",
      // A learned route samples nothing without a judge, so the form asks for one.
      onChange(route) {
        if (route.strategy === "learned") route.learning ??= {};
        else if (Object.keys(route.learning ?? {}).length === 0) route.learning = undefined;
      },
    },
    quality_min: {
      label: "Quality floor",
      unset: "0.95",
      hint: "The share of its best target's quality that the route keeps, such as 0.95 or 95%.",
      when: (route) => learns(route) || route.learning,
    },
    learning: {
      label: "Learning settings",
      hint: "They apply with the learned strategy, or in shadow mode.",
      fields: {
        judge_route: { from: "/routes" },
        sample_rate: { hint: "The share of requests that also goes to the other targets, such as 0.02 or 2%." },
        shadow: { label: "Shadow mode" },
        pacing_quality_min: { label: "Floor with pacing", unset: "No pacing" },
      },
    },
    fall_back_on_any_error: {
      hint: "Also try the fallbacks if a provider rejects a request as invalid.",
    },
    cache: {
      hint: "Answers a repeated request without calling the provider.",
      initial: { ttl_ms: 600_000 },
      fields: {
        ttl_ms: { label: "Keep responses for", hint: "" },
        scope: { label: "Share them within one", hint: "" },
        semantic: { isRare: true, fields: { embedding_route: { from: "/routes" }, judge_route: { from: "/routes" } } },
      },
    },
    guardrails: GUARDRAILS,
    fallbacks: {
      label: "Special fallbacks",
      isRare: true,
      fields: { context_window: FALLBACK, content_policy: FALLBACK, budget: FALLBACK },
    },
    shadow: { isRare: true, fields: { model: { from: "/models" } } },
  }),

  "mcp-server": () => ({
    name: { hint: "Up to 32 letters, digits, hyphens and single underscores. It cannot be changed later." },
    url: { label: "Address", hint: "Its Streamable HTTP endpoint, such as https://mcp.example.com/mcp." },
    credential: {
      label: "Shared token",
      input: "secret",
      hint: `Paste the bearer token, or write \${env:NAME} to let each node read it from its environment.`,
      when: ({ oauth }) => !oauth,
    },
    oauth: {
      label: "OAuth",
      hint: "It replaces the shared token. Changing the address, or anything here but the secret, ends users' logins.",
      initial: { grant: "authorization_code" },
      fields: {
        grant: { label: "Tokens come from", choices: OAUTH_GRANTS, hint: "" },
        client_id: { hint: "For users' logins, the gateway registers itself if this is empty." },
        client_secret: { input: "secret", hint: "" },
        token_url: { hint: "By default the server names it. A token exchange needs it." },
        authorization_url: {
          hint: "The page at which users log in. Set it together with the token URL.",
          when: ({ grant }) => grant === "authorization_code",
        },
        scopes: { isRare: true, item: { label: "Scope" } },
      },
    },
    price: { label: "Price per call", unset: "Free", hint: "In US dollars. It counts against the caller's budgets." },
    prices: { label: "Prices of single tools", hint: "" },
    pin_tools: { label: "Pin definitions", hint: "A new or changed tool is hidden until an admin approves it." },
    guardrails: GUARDRAILS,
    headers: { input: "secret", isRare: true },
    region: { isRare: true },
    zero_retention: { isRare: true },
    send_caller: {
      label: "Tell the server who calls",
      hint: "It gets the user and the team in headers.",
      isRare: true,
    },
    forward_headers: { label: "Headers from the caller", isRare: true, item: { label: "Header" } },
  }),

  key: () => {
    const { owner, role } = session.caller;
    const roles = Object.keys(ROLES);
    return {
      label: { hint: "Lists and reports show the key by this name." },
      owner: {
        isHidden: Boolean(owner.user),
        hint: "The key spends its owners' budgets.",
        fields: {
          team: { from: "/teams", hint: "" },
          user: { from: "/users", hint: "" },
          organisation: { from: "/organisations", hint: "", isRare: true, isHidden: !can("configure") },
        },
      },
      role: { choices: ROLES, only: roles.slice(0, roles.indexOf(role) + 1), isRare: role === "member", hint: "" },
      budgets: { ...LIMITS, hint: "These apply in addition to the limits of its owners.", when: isClient },
      allowed_models: { ...MODELS, unset: "All that its owners may use" },
      mcp: toolAccess("Those given to its owners, if any"),
      expires_at: {
        label: "Expires",
        input: "date",
        unset: "Never",
        hint: "It works until the end of this day in UTC, or for ever without a date.",
      },
      class: { isRare: true, hint: "At a provider's limit, background requests wait and interactive ones go first." },
      allowed_addresses: { label: "Client addresses", isRare: true, item: { label: "Address" } },
      guardrails: { ...GUARDRAILS, isRare: true },
      passthrough: { from: "/providers", isRare: true },
      read_bodies: { isRare: true, hint: "Whether the key's role may read recorded prompts and responses." },
      bounds: bounds("Inherited"),
      without_quorum: {
        isRare: true,
        hint: "Whether a node that is cut off serves the key. Closed takes the mode of its team, organisation or cluster, and Always closed does not.",
      },
      expires_in_ms: HIDDEN,
      created_by: HIDDEN,
      stopped_by: HIDDEN,
    };
  },

  guardrail: () => ({
    name: NAME,
    kind: { label: "Finds", choices: DETECTORS, hint: "" },
    words: { when: kindIs("words"), hint: "", item: { label: "Word" } },
    patterns: { when: kindIs("patterns"), hint: "", item: { label: "Pattern" } },
    provider: { when: isExternal, from: "/providers", isRequired: true },
    bedrock_id: { when: kindIs("bedrock"), isRequired: true },
    bedrock_version: { when: kindIs("bedrock"), isRequired: true },
    action: {
      hint: "",
      choices: {
        mask: "Mask it",
        pseudonymize: "Replace it, and restore it in the response",
        block: "Block the request",
        observe: "Only record it",
      },
    },
    applies_to: {
      label: "Screens",
      choices: { both: "Requests and responses", input: "Requests", output: "Responses" },
      hint: "",
    },
    entities: { isRare: true, when: kindIs("pii", "presidio", "openai_moderation"), item: { label: "Entity" } },
    label: { isRare: true, when: kindIs("words", "patterns") },
    language: { isRare: true, when: kindIs("presidio") },
    model: { isRare: true, when: kindIs("openai_moderation") },
    score_min: { isRare: true, when: kindIs("presidio", "openai_moderation") },
    region: { isRare: true, when: isExternal },
    zero_retention: { isRare: true, when: isExternal },
    only_new_messages: { isRare: true, when: isExternal },
    fail_open: { isRare: true, when: isExternal },
    stream_window_chars: { label: "Stream window in characters", isRare: true, when: isExternal },
    timeout_ms: { isRare: true, when: isExternal },
  }),

  prompt: () => ({
    name: {},
    messages: {
      isOrdered: true,
      hint: "They go before the client's messages. Write a variable as {{name}}.",
      item: {
        label: "Message",
        initial: { role: "user" },
        fields: { role: { hint: "" }, content: { label: "Text", input: "lines", hint: "" } },
      },
    },
    defaults: {},
    model: { from: "/routes" },
    labels: {
      label: "Release as",
      hint: "Clients get the version with the label production, or the latest if no version has it.",
    },
    description: { isRare: true, hint: "", onChange: (prompt) => (prompt.description ??= "") },
  }),

  receiver: () => ({
    name: NAME,
    kind: { label: "Sends by", choices: { email: "Email", slack: "Slack", webhook: "Webhook" }, hint: "" },
    to: { label: "Recipients", when: kindIs("email"), hint: "", item: { label: "Recipient" } },
    smtp: {
      label: "Own mail server",
      when: kindIs("email"),
      hint: "Without one, it uses the mail server of the cluster's email receiver.",
      fields: {
        host: { hint: "" },
        port: {},
        security: { choices: { starttls: "STARTTLS", tls: "TLS", none: "None" }, hint: "" },
        username: { hint: "" },
        password: { input: "secret", hint: "" },
        from: { label: "Sender", hint: "" },
      },
    },
    smtp_oauth: {
      label: "Logs in with OAuth",
      unset: "No, with the password",
      choices: { entra: "Microsoft 365", google: "Google" },
      when: (receiver) => receiver.kind === "email" && Boolean(receiver.smtp) && !receiver.team,
      hint: "The password is then the application's secret, or the content of Google's credential file.",
    },
    url: { label: "URL", input: "secret", isRequired: true, when: kindIs("slack", "webhook"), hint: "" },
    secret: { label: "Signing secret", isRequired: true, input: "secret", when: kindIs("webhook") },
    team: {
      label: "Alerts of",
      from: "/teams",
      unset: can("configure") ? "The whole cluster" : undefined,
      isRequired: !can("configure"),
      hint: "",
    },
    only: { label: "Only these alerts", choices: ALERT_KINDS, isRare: true, hint: "With none chosen, it gets all." },
  }),
};
