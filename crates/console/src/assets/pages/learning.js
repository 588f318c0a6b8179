// The evidence of a learned route: its state, its saving, its curve of cost and quality, and its routers.

import { get, items, path } from "../api.js";
import { action } from "../change.js";
import { colour, lines } from "../charts.js";
import { h } from "../dom.js";
import { cli, count, dollars, percent, plural, sentence, targetNames, time } from "../format.js";
import { badge, card, facts, stat, table } from "../widgets.js";
import { limitsTable, newBudget } from "./budgets.js";

/** @import { Api } from "../api.js" */
/** @import { Child } from "../dom.js" */

const FILE_MEGABYTES_MAX = 32;

/** @type {(fraction: number) => string} */
const share = (fraction) => percent(fraction, 1);

/**
 * Returns the sections that a route's page has if the route learns.
 * @type {(route: Api["Route"]) => Promise<Child>}
 */
export async function evidence(route) {
  const [report, budgets] = await Promise.all([
    get(path("/learned-routes/{name}", route.name)),
    items("/budgets", { subject: `learning:${route.name}` }),
  ]);
  const state = [
    h("div.row", badge(report.state), report.shadow && badge("shadow_mode", "accent")),
    h("p.lead", report.summary),
    report.warnings.map((warning) => h("p.notice.warn", warning)),
  ];
  return [
    card(
      "Learned routing",
      state,
      budgets.length === 0 && newBudget(`learning:${route.name}`, "", "New budget for samples"),
      action("Train", "configure", () => training(route)),
    ),
    saving(report),
    card("Cost and quality", plot(report)),
    card("Targets", targets(report)),
    card("Samples", [samples(report), limitsTable(budgets)]),
    report.versions.length > 0 && card("Versions of the router", versions(report)),
  ];
}

/** @type {(report: Api["LearningReport"]) => Child} */
function saving({ shadow, totals, pacing_quality_min }) {
  const learningCost = Number(totals.learning_cost_usd);
  const net = (/** @type {string[]} */ [gain, loss], /** @type {string} */ saved) => {
    const amount = Number(saved) - learningCost;
    return stat(
      amount < 0 ? loss : gain,
      dollars(Math.abs(amount)),
      `${dollars(saved)} saved before the cost of learning`,
    );
  };
  const { saved_low_usd: low, saved_high_usd: high } = totals;
  return h(
    "div.stats",
    (!shadow || Number(totals.saved_usd) !== 0) && net(["Net saving", "Net loss"], totals.saved_usd),
    shadow && net(["Would have saved", "Would have lost"], totals.shadow_saved_usd),
    totals.routed_conversations > 0 &&
      stat(
        "Saving by the control group",
        low != null && high != null ? `${dollars(low)} to ${dollars(high)}` : "Not yet known",
        `${count(totals.control_conversations)} at the best target against ${plural(totals.routed_conversations, "routed conversation")}`,
      ),
    (pacing_quality_min != null || totals.paced_requests > 0) &&
      stat(
        "Moved by pacing",
        plural(totals.paced_requests, "request"),
        `${dollars(totals.paced_saved_usd)} of the saving`,
      ),
    stat("Cost of learning", dollars(learningCost), "For samples and their judge"),
    stat(
      "Cheaper target chosen",
      percent(totals.cheaper_requests, totals.requests),
      `Of ${plural(totals.requests, "request")} since learning began`,
    ),
  );
}

/** @type {(report: Api["LearningReport"]) => Child} */
function plot({ curve, expected, quality_min, pacing_quality_min, confidence, best_target }) {
  if (!expected) return h("p.empty", "The route has no router to plot.");
  const settings = [...curve];
  // Both axes end at a tenth, so that their labels are round.
  const highest = (/** @type {keyof Api["CurvePoint"]} */ name) =>
    Math.ceil(10 * Math.max(1, ...settings.map((it) => it[name]))) / 10;
  const lowest = Math.min(pacing_quality_min ?? quality_min, ...settings.map((it) => it.quality_low));
  const [right, bottom] = [highest("cost"), Math.max(Math.ceil(10 * lowest - 1) / 10, 0)];
  const along = (/** @type {keyof Api["CurvePoint"]} */ name, rows = settings) =>
    rows.map((it) => [it.cost / right, Math.max(it[name], 0)]);
  const level = (/** @type {number} */ floor) => [0, 1].map((x) => [x, floor]);
  const chosen = `Chosen: ${share(expected.quality)} of the quality for ${share(expected.cost)} of the cost`;
  /** @type {import("../charts.js").Line[]} */
  const series = [
    {
      name: `Interval, with ${share(confidence)} confidence at each edge`,
      colour: `color-mix(in srgb, ${colour(0)} 28%, transparent)`,
      shape: "area",
      points: [...along("quality_high"), ...along("quality_low").reverse()],
    },
    { name: "Expected quality", colour: colour(0), points: along("quality") },
    { name: `Floor: ${share(quality_min)}`, colour: colour(3), dashes: "6 4", points: level(quality_min) },
  ];
  if (pacing_quality_min != null) {
    const name = `Floor with pacing: ${share(pacing_quality_min)}`;
    series.push({ name, colour: colour(2), dashes: "2 4", points: level(pacing_quality_min) });
  }
  series.push({ name: chosen, colour: colour(1), shape: "dot", points: along("quality", [expected]) });
  const axes = { label: chosen, x: [0, right / 2, right].map(share), format: share, bottom };
  return [
    h(
      "p.muted",
      `Both are relative to sending every request to ${best_target}. `,
      "The route chooses the cheapest measured point whose whole interval keeps the floor.",
    ),
    lines({ ...axes, titles: { x: "Cost", y: "Quality" } }, highest("quality_high"), series),
  ];
}

/** @type {(report: Api["LearningReport"]) => Child} */
const targets = (report) =>
  table(
    [
      ["Model", (row) => row.model],
      ["Length of responses", (row) => `${row.output_ratio.toFixed(2)} × ${report.best_target}`, "right"],
      ["Prompt cache hits", (row) => row.cache_hit_rate != null && share(row.cache_hit_rate), "right"],
    ],
    report.targets,
    "",
  );

/** @type {(report: Api["LearningReport"]) => Child} */
const samples = ({ examples, ratings, totals, checked_share }) =>
  facts({
    "Traffic that samples check": share(checked_share),
    "Unfamiliar requests": count(totals.unfamiliar_requests),
    "Judged samples": count(totals.samples),
    "Failed samples": h(totals.failed_samples ? "span.bad" : "span", count(totals.failed_samples)),
    "Last failure": totals.last_failure && sentence(totals.last_failure),
    Stored: `${plural(examples, "example")} and ${plural(ratings, "rating")}`,
  });

/** @type {(report: Api["LearningReport"]) => Child} */
function versions(report) {
  const rollBack = (/** @type {number} */ version) =>
    action(version > (report.version ?? version) ? "Use" : "Roll back", "configure", () => ({
      title: `Use version ${version} for ${report.route}`,
      verb: "Use this version",
      intro: h("p", "No newer version replaces it until you train the route again, or the route retreats."),
      request: () => ["POST", path("/learned-routes/{name}/rollback", report.route), { version }],
      command: () => cli(["route", "rollback", report.route], { to: `${version}` }),
    }));
  const use = (/** @type {Api["RouterSummary"]} */ { version, usable }) => {
    if (version === report.version) return [badge("in_use", "good"), report.pinned && [" ", badge("pinned", "warn")]];
    return usable ? rollBack(version) : badge("for_other_targets");
  };
  return table(
    [
      ["Version", (row) => row.version],
      ["Fitted", (row) => time(row.created_at)],
      ["Examples", (row) => count(row.examples), "right"],
      ["Cost", ({ expected }) => expected && share(expected.cost), "right"],
      ["Quality", ({ expected }) => expected && share(expected.quality), "right"],
      ["At least", ({ expected }) => expected && share(expected.quality_low), "right"],
      ["State", use, "right"],
    ],
    report.versions,
    "",
  );
}

/** @type {(route: Api["Route"]) => import("../change.js").Change<"POST", "/learned-routes/{name}/train">} */
function training(route) {
  const { name } = route;
  /** @type {HTMLInputElement} */
  let input;
  const scores = Object.fromEntries(targetNames(route).map((model) => [model, 1]));
  return {
    title: `Train route ${name}`,
    verb: "Train",
    intro: [
      h("p", "A file has 200 to 10,000 lines like this one, with prompts that resemble your traffic:"),
      h("pre", JSON.stringify({ prompt: "What is 2 + 2?", scores })),
    ],
    fields: [
      {
        name: "examples",
        hint: "They replace those of an earlier file. Without a file, the router is fitted to the stored examples.",
        control: (attributes) => (input = h("input", { ...attributes, type: "file" })),
      },
    ],
    async request() {
      const file = input.files?.[0];
      return ["POST", path("/learned-routes/{name}/train", name), { examples: file && (await readText(file)) }];
    },
    command: () => cli(["route", "train", name], { examples: input.files?.[0]?.name }),
  };
}

/**
 * Reads UTF-8, or UTF-16 with a byte order mark, as the CLI does.
 * @type {(file: File) => Promise<string>}
 */
async function readText(file) {
  if (file.size > FILE_MEGABYTES_MAX << 20) throw new Error(`The file is larger than ${FILE_MEGABYTES_MAX} MiB.`);
  // A browser refuses to read a file that has changed since it was chosen.
  const buffer = await file.arrayBuffer().catch(() => null);
  if (!buffer) throw new Error("The file has changed or cannot be read. Choose it again.");
  const encoding = { 255: "utf-16le", 254: "utf-16be" }[new Uint8Array(buffer)[0]];
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(buffer);
  } catch {
    throw new Error("The file is not text in UTF-8 or UTF-16.");
  }
}
