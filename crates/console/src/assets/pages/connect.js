// Connects a provider: its form, the connection test, and the choice of its models.

import { call, get, hasStatus, items, path } from "../api.js";
import { changeButton, inform, openDialog } from "../change.js";
import { h, update } from "../dom.js";
import { count, exactDollars, plural, sentence } from "../format.js";
import { checkbox } from "../forms/inputs.js";
import { go } from "../location.js";
import { createObject, layoutOf } from "../objects.js";
import { button, failure, field, form, toast } from "../widgets.js";

/** @import { Api, Json } from "../api.js" */
/** @import { Child } from "../dom.js" */
/** @import { Figure } from "../format.js" */
/** @typedef {Pick<Api["ProviderTest"], "ok" | "message" | "models">} Test */
/**
 * A model that can be added, with the user's input and what has been saved of it.
 * @typedef {Pick<Api["VendorModel"], "id"> & Partial<Api["VendorModel"] & OfferState>} Offer
 */
/**
 * @typedef {object} OfferState
 * @property {boolean} isFree
 * @property {boolean} isServed
 * @property {boolean} isListed
 * @property {boolean} isChosen
 * @property {boolean} hasContext
 * @property {HTMLElement} row
 * @property {Api["Model"]} saved
 * @property {Api["Route"]} route
 */

const POPULAR_VENDORS = ["openai", "anthropic", "gemini", "azure", "bedrock", "mistral", "openrouter"];
const ROWS_MAX = 100;

/** @type {(price?: {input?: Figure, output?: Figure}) => string} */
export const priceText = ({ input, output, ...others } = {}) =>
  Number(input) || Number(output)
    ? `${exactDollars(input)} in, ${exactDollars(output)} out`
    : input === undefined || Object.values(others).some(Number)
      ? ""
      : "Free";

/** @type {(provider: Api["Provider"]) => Promise<Api["ProviderTest"]>} */
const runTest = ({ revision, created_at, updated_at, ...definition }) => call("POST", "/provider-test", definition);

/** @type {(result: Test) => HTMLElement} */
const verdict = ({ ok, message }) => h(`p.notice.${ok ? "good" : ok === false ? "bad" : "warn"}`, sentence(message));

/** @type {[string, (provider: Api["Provider"]) => Promise<Child>]} */
export const CONNECTION_TEST = ["Test the connection", (provider) => runTest(provider).then(verdict)];

/** @type {(provider: Api["Provider"]) => Child} */
export const testProvider = (provider) =>
  changeButton(CONNECTION_TEST[0], "configure", async () =>
    inform("Connection test", verdict(await runTest(provider))),
  );

/** @type {(style?: string) => Child} */
export function newProvider(style) {
  const create = async () => {
    const vendors = await items("/vendors");
    const names = [
      ...POPULAR_VENDORS.map((name) => [name, name]),
      ...vendors.filter((one) => one.self_hosted).map(({ name }) => [name, `${name} (self-hosted)`]),
      ...vendors.filter((one) => !one.self_hosted).map(({ name }) => [name, name]),
    ];
    const { fields = {} } = layoutOf("provider");
    const onChange = (/** @type {Json} */ provider, before = "") => {
      const vendor = vendors.find(({ name }) => name === provider.vendor);
      if (!provider.name || provider.name === before) provider.name = provider.vendor;
      const isRequired = !vendor || vendor.needs_base_url;
      const hint = isRequired
        ? "The address at which the nodes reach it."
        : "Leave it empty, unless you use a proxy or a regional address.";
      Object.assign(fields.base_url, { isRequired, hint, unset: vendor?.base_url ?? "https://llm.example.com/v1" });
      fields.auth.isRare = !/azure|bedrock|vertex/.test(provider.vendor);
    };
    const hint = "For a server of your own, choose a self-hosted kind. Its models need no price.";
    fields.vendor = { unset: fields.vendor.unset, choices: Object.fromEntries(names), hint, onChange };
    const initial = { vendor: POPULAR_VENDORS[0] };
    onChange(initial);
    await createObject("provider", {
      title: "Connect a provider",
      verb: "Save and pick models",
      layout: { fields },
      initial,
      test: CONNECTION_TEST,
      done: ({ name }) => pickModels(name),
    });
  };
  return changeButton("Connect a provider", "configure", create, style);
}

/** @type {(provider: string, style?: string) => Child} */
export const addModels = (provider, style) =>
  changeButton("Add models", "configure", () => pickModels(provider), style);

/**
 * Returns the models that a provider lists, and those of the catalogue, without the ones that were added already.
 * @type {(provider: Api["Provider"]) => Promise<{test: Test, models: Offer[]}>}
 */
async function offersOf(provider) {
  const [test, catalogue, vendors, added] = await Promise.all([
    runTest(provider).catch(({ message }) => ({ ok: false, message, models: [] })),
    provider.vendor ? items(path("/vendors/{name}/models", provider.vendor)) : [],
    items("/vendors"),
    items("/models", { search: provider.name }),
  ]);
  const isFree = vendors.some(({ name, self_hosted }) => name === provider.vendor && self_hosted);
  // Ollama also sells hosted models, for which the server requires a price.
  const isSold = (/** @type {string} */ id) =>
    provider.vendor === "ollama" && (provider.base_url?.includes("ollama.com") || /[:-]cloud$/.test(id));
  /** @type {Map<string, Offer>} */
  const offers = new Map(
    test.models.map((model) => [model.id, { ...model, isFree: isFree && !isSold(model.id), isServed: true }]),
  );
  for (const model of isFree ? [] : catalogue)
    offers.set(model.id, {
      ...offers.get(model.id),
      ...model,
      isListed: true,
      hasContext: Boolean(model.context_tokens),
    });
  for (const model of added) if (model.provider === provider.name) offers.delete(model.upstream_model);
  const rank = (/** @type {Offer} */ model) => (model.isServed ? 0 : 2) + (model.chat && !model.deprecated ? 0 : 1);
  return { test, models: [...offers.values()].sort((a, b) => rank(a) - rank(b) || a.id.localeCompare(b.id)) };
}

/**
 * Returns a model's checkbox. Once it is chosen, it asks for what neither the catalogue nor the server knows.
 * @type {(model: Offer) => HTMLElement}
 */
function offerRow(model) {
  const ask = (/** @type {string} */ name, /** @type {string} */ label, /** @type {string} */ placeholder) =>
    Object.assign(field({ name, label, placeholder, required: true }), {
      oninput: (/** @type {{target: HTMLInputElement}} */ { target }) =>
        Object.assign(model, { [name]: target.value.trim() }),
    });
  const questions = [
    !model.context_tokens && ask("context_tokens", "Context window", "In tokens, such as 32k"),
    !model.isListed &&
      !model.isFree && [
        ask("input", "Input price", "$ per million tokens"),
        ask("output", "Output price", "$ per million tokens"),
      ],
  ];
  const details = h("div.inline");
  const choose = (/** @type {boolean} */ isChosen) => {
    model.isChosen = isChosen;
    update(details, isChosen && questions);
  };
  const notes = [
    model.isServed ? "Listed by the provider" : "From the catalogue",
    model.deprecated && "Deprecated",
    model.isFree ? "Free" : priceText(model),
    model.context_tokens && `${count(model.context_tokens)} tokens`,
  ];
  return h(
    "div.field",
    h("div.spread", checkbox(model.id, false, choose), h("small", notes.filter(Boolean).join(" · "))),
    details,
  );
}

/**
 * Adds a model, and a route of its name.
 * @type {(provider: string, model: Offer) => Promise<string>}
 */
async function addModel(provider, model) {
  const { id, isListed, isFree, context_tokens, input, output } = model;
  const short = id
    .replace(/^\/.*\//, "")
    .replace(/[^\w.:/@+-]+/g, "-")
    .replace(/^[^a-z\d]+/i, "");
  const name = `${provider}/${short}`;
  // No response is longer than the context window, so clients under a budget need not send a limit.
  const unlisted = { context_tokens, output_tokens_max: context_tokens, price: isFree ? undefined : { input, output } };
  model.saved ??= await call("POST", "/models", {
    name,
    provider,
    upstream_model: id,
    ...(!isListed ? unlisted : !model.hasContext && { context_tokens }),
  });
  model.route ??= await addRoute(short, name);
  return model.route.name;
}

/**
 * Adds a route to one model. If its name is taken, it gets the model's.
 * @type {(name: string, model: string) => Promise<Api["Route"]>}
 */
function addRoute(name, model) {
  const retry = (/** @type {Error} */ error) =>
    hasStatus(error, 409) && name !== model ? addRoute(model, model) : Promise.reject(error);
  return call("POST", "/routes", { name, targets: [model] }).catch(retry);
}

/** @type {(wanted: string) => Promise<void>} */
async function pickModels(wanted) {
  const providers = wanted ? [await get(path("/providers/{name}", wanted))] : await items("/providers");
  if (!providers.length) throw new Error("Connect a provider first.");
  /** @type {Offer[]} */
  let models = [];
  const [status, list] = [h("div", { role: "status" }), h("div.offers")];
  const filter = () => {
    const words = `${element.filter.value}`.toLowerCase().split(/\s+/);
    const matches = models.filter(({ id }) => words.every((word) => id.toLowerCase().includes(word)));
    const shown = new Set([...models.filter((model) => model.isChosen), ...matches.slice(0, ROWS_MAX)]);
    for (const model of shown) model.row ??= offerRow(model);
    update(list, [
      [...shown].map((model) => model.row),
      matches.length > ROWS_MAX && h("small", `Search to see ${matches.length - ROWS_MAX} more.`),
      !matches.length && h("p.empty", "There is no such model to add. You can enter one by hand."),
    ]);
  };
  const load = async () => {
    const provider = providers[element.provider.selectedIndex];
    models = [];
    update(list, h("p.empty", "Asking the provider for its models…"));
    const offers = await offersOf(provider).catch((error) => update(list, failure(error)));
    if (!offers || provider.name !== element.provider.value) return;
    update(status, verdict(offers.test));
    models = offers.models;
    filter();
  };
  const add = async (/** @type {Record<string, string>} */ { provider }) => {
    const chosen = models.filter((model) => model.isChosen);
    const routes = [];
    if (!chosen.length) throw new Error("Choose at least one model.");
    for (const model of chosen) routes.push(await addModel(provider, model));
    dialog.close();
    toast(`Added ${plural(chosen.length, "model")}. Clients can now ask for ${routes.join(", ")}.`);
  };
  const byHand = async () => {
    await createObject("model", {
      initial: { provider: element.provider.value },
      done: ({ name }) => addRoute(name, name).finally(() => go()),
    });
    dialog.close();
  };
  const element = form(
    "stack",
    add,
    [
      h(
        "p",
        "Each model also gets a route of its name, so that clients can ask for it. Prices are per million tokens.",
      ),
      Object.assign(field({ name: "provider", options: providers.map(({ name }) => name) }), { onchange: load }),
      status,
      Object.assign(field({ name: "filter", label: "Search models", type: "search" }), { oninput: filter }),
      list,
    ],
    h(
      "div.row.end",
      changeButton("Enter one by hand", "configure", byHand),
      button("Cancel", () => dialog.close()),
      h("button.primary", "Add"),
    ),
  );
  const dialog = openDialog("Pick models", element);
  dialog.addEventListener("close", () => go());
  await load();
}
