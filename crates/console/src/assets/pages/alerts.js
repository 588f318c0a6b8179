// The alerts that have fired, and the receivers that get them.

import { can, get, items, path, session } from "../api.js";
import { action, changeButton, inform } from "../change.js";
import { h } from "../dom.js";
import { ALERT_KINDS, cli, sentence, time, words } from "../format.js";
import { href } from "../location.js";
import { createObject, editAndDelete, objectLink, settingsCard } from "../objects.js";
import { badge, card, heading, link, listing, table, tabs } from "../widgets.js";
import { subjectOf } from "./budgets.js";

/** @import { Api } from "../api.js" */
/** @import { Child } from "../dom.js" */
/** @import { Column } from "../widgets.js" */

const NO_RECEIVER = "There is no receiver yet, so alerts appear only in this console.";

/** @type {(kind: string) => string} */
const kindName = (kind) => ALERT_KINDS[kind] ?? words(kind);

/** @type {(alert: Api["Alert"]) => Child} */
function about(alert) {
  const name = alert.subject.replace(/^\w+:/, "");
  if (["route_retreated", "samples_failing"].includes(alert.kind)) return objectLink("route", name, `Route ${name}`);
  return alert.kind === "mcp_tool_changed" ? objectLink("mcp-server", name, subjectOf(alert)) : subjectOf(alert);
}

/** @type {Column<Api["Alert"]>[]} */
export const ALERT_COLUMNS = [
  ["Time", (row) => time(row.at)],
  ["Alert", (row) => [kindName(row.kind), " ", row.state !== "event" && badge(row.state)]],
  ["About", about, "fold"],
  ["Message", (row) => sentence(row.message), "wrap"],
];

/** @type {Column<Api["Receiver"]>[]} */
const RECEIVER_COLUMNS = [
  ["Receiver", (row) => objectLink("receiver", row.name)],
  ["Sends by", (row) => words(row.kind) + (row.to?.length ? ` to ${row.to.join(", ")}` : "")],
  ["Alerts of", (row) => (row.team ? `Team ${row.team}` : "The whole cluster")],
  ["Kinds", (row) => row.only?.map(kindName).join(", ") || "All", "wrap"],
];

/** @type {import("../location.js").Page} */
export async function alerts({ id }) {
  if (id) return receiver(id);
  const seesReceivers = can("write_tenants") || can("read_cluster");
  const [tab, links] = tabs(seesReceivers ? ["alerts", "receivers"] : ["alerts"]);
  const [list, receivers] = await Promise.all([
    tab === "alerts"
      ? listing("/alerts", ALERT_COLUMNS, "No alert has fired.")
      : listing("/receivers", RECEIVER_COLUMNS, "Get alerts by email, in Slack or at a webhook."),
    seesReceivers ? get("/receivers", { limit: 1 }) : null,
  ]);
  const inFiles = receivers?.file_receivers.map(({ name }) => name) ?? [];
  return [
    heading(
      "Alerts",
      "Budgets that run low, unusual spend, and failing providers or nodes.",
      testAlert("operate", "/alerts/test", ["alerts", "test"], "Every receiver of the cluster gets it."),
      newReceiver(session.caller.owner.team, "primary"),
    ),
    receivers &&
      receivers.items.length + inFiles.length === 0 &&
      h("p.notice", can("read_cluster") ? NO_RECEIVER : "Add a receiver to get these alerts yourself."),
    links,
    list,
    tab === "receivers" && inFiles.length > 0 && h("p.notice", `This node's file also has: ${inFiles.join(", ")}.`),
  ];
}

/** @type {(team?: string | null, style?: string) => Child} */
function newReceiver(team, style) {
  const create = async () => {
    const needsServer = can("configure") && !(await items("/receivers")).some((one) => one.smtp && !one.team);
    await createObject("receiver", { initial: { kind: "email", team, to: [""], smtp: needsServer ? {} : undefined } });
  };
  return changeButton("New receiver", "write_tenants", create, style);
}

/** @type {(permission: string, target: "/alerts/test" | "/receivers/{name}/test", command: string[], intro: string) => Child} */
const testAlert = (permission, target, command, intro) =>
  action("Send a test alert", permission, () => ({
    title: "Send a test alert",
    verb: "Send",
    intro: h("p", intro),
    request: () => ["POST", target],
    command: () => cli(command),
    done: showDeliveries,
  }));

/** @type {(result: {deliveries: Api["TestDelivery"][]}) => void} */
function showDeliveries({ deliveries }) {
  const delivered = deliveries.filter((one) => one.delivered).length;
  /** @type {Column<Api["TestDelivery"]>[]} */
  const columns = [
    ["Receiver", (row) => row.receiver],
    ["Result", (row) => badge(row.delivered ? "delivered" : "not_delivered")],
    ["Details", (row) => sentence(row.detail), "wrap"],
  ];
  inform(
    delivered ? `Delivered to ${delivered} of ${deliveries.length}` : "Nothing was delivered",
    table(columns, deliveries, NO_RECEIVER),
  );
}

/** @type {(name: string) => Promise<Child>} */
async function receiver(name) {
  const object = await get(path("/receivers/{name}", name));
  const permission = object.team ? "write_tenants" : "configure";
  return [
    heading(
      `Receiver ${name}`,
      "It gets a message when an alert fires, and another when it is resolved.",
      testAlert(permission, path("/receivers/{name}/test", name), ["receiver", "test", name], `Only ${name} gets it.`),
      editAndDelete("receiver", object, permission),
    ),
    await settingsCard("receiver", object),
  ];
}

/** @type {(team: string) => Promise<Child>} */
export async function teamAlerts(team) {
  const [fired, receivers] = await Promise.all([
    get("/alerts", { team, limit: 5 }),
    can("write_tenants") && items("/receivers", { team }),
  ]);
  return card(
    "Alerts",
    [
      table(ALERT_COLUMNS, fired.items, "No alert has fired."),
      receivers && table(RECEIVER_COLUMNS, receivers, "The team has no receiver of its own."),
    ],
    fired.next_cursor && link("All its alerts", href("alerts", "", { team })),
    newReceiver(team),
  );
}
