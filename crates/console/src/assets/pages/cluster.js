// Who leads, how far the others lag, and how many may fail. Every change shows its plan first.

import { call, get, items, path, withQuery } from "../api.js";
import { action, changeButton, inform } from "../change.js";
import { h } from "../dom.js";
import { cli, count, duration, fullTime, percent, words } from "../format.js";
import { openEditor } from "../forms/editor.js";
import { layoutOf } from "../objects.js";
import { badge, card, copyable, facts, failure, filterText, heading, live, stat, table } from "../widgets.js";

/** @import { Api } from "../api.js" */
/** @import { Child } from "../dom.js" */

/** The names of the events' actors, which for keys take a call each. */
const actors = new Map();

/** @type {Record<string, string>} */
const EFFECTS = {
  Drain:
    "The node finishes its requests and takes no new ones, so that you can stop it safely. Undrain returns it to service.",
  Replace: "A new node with this name will take its place.",
  Remove: "The node leaves the cluster for good.",
};

/** @type {import("../location.js").Page} */
export async function cluster() {
  const addNode = action(
    "Add a node",
    "manage_secrets",
    () => ({
      title: "Create a join token",
      verb: "Create",
      intro: h("p", "One node can join with it within 30 minutes."),
      request: () => ["POST", "/tokens", {}],
      command: () => cli(["token", "create"]),
      done: ({ token }) =>
        inform("Join token", [
          h("p", "It is shown only once. Save it as join-token on the new machine, and start the node."),
          copyable(token ?? ""),
          copyable("quorate serve --config node.toml --join-token-file join-token"),
        ]),
    }),
    "primary",
  );
  return [
    heading(
      "Cluster",
      "Every node serves requests. The voters agree on keys, routes and budgets, and learners follow them.",
      addNode,
    ),
    await Promise.all([live(1000, state), settings().catch(failure)]),
  ];
}

/** @returns {Promise<void>} */
export const editSettings = () =>
  openEditor({
    title: "Edit the cluster's settings",
    operation: "put /cluster/settings",
    layout: layoutOf("cluster"),
    load: () => get("/cluster/settings"),
    object: "cluster",
    sendsCleared: true,
    save: (send, body) => send("PUT", "/cluster/settings", body),
  });

/** @returns {Promise<Child>} */
async function settings() {
  const { bounds, without_quorum } = await get("/cluster/settings");
  return card(
    "Settings that tenants and keys inherit",
    facts({ "Cost bounds": words(bounds?.mode ?? "strict"), "Without quorum": words(without_quorum ?? "closed") }),
    changeButton("Edit", "configure", editSettings),
  );
}

/**
 * A single node tolerates no failure, and that is its normal state.
 * @type {(status: Api["Cluster"]) => boolean}
 */
const isHealthy = ({ verdict, members, tolerance }) =>
  verdict === "healthy" || (verdict === "no_tolerance" && members.length === 1 && tolerance === 0);

/** @type {(status: Api["Cluster"]) => HTMLElement} */
export const healthText = (status) =>
  isHealthy(status) ? h("span.good", "Healthy") : h("span.warn", words(status.verdict));

/** @returns {Promise<Child>} */
async function state() {
  const [status, nodes, events] = await Promise.all([
    get("/cluster"),
    items("/nodes"),
    items("/cluster/events", { limit: 10 }),
  ]);
  for (const { by } of events) {
    if (!actors.has(by)) actors.set(by, /^key \d+$/.test(by) ? await filterText("key", by.slice(4)) : by);
  }
  const voters = nodes.filter((node) => node.role !== "learner");
  const quorum = Math.floor(voters.length / 2) + 1;
  const zones = [...new Set(nodes.map((node) => node.zone))];
  const critical = zones.filter(
    (zone) => voters.filter((node) => node.zone !== zone && node.is_reachable).length < quorum,
  );
  const zoneNote = critical.length
    ? `No quorum without ${critical.map((zone) => zone ?? "the nodes with no zone").join(" or ")}`
    : "Survives the loss of any zone";
  return [
    !isHealthy(status) && h("p.notice.warn", status.sentence),
    h(
      "div.stats",
      stat("Health", healthText(status), `As node ${status.node} sees it`),
      stat(
        "Leader",
        nodes.find((node) => node.id === status.leader)?.name ?? "None",
        `Term ${status.term}, log entry ${count(status.applied)}`,
      ),
      nodes.length === 1
        ? stat("Nodes", 1, "With three, one of them may fail")
        : stat("Failure tolerance", Math.max(status.tolerance, 0), `A quorum is ${quorum} of ${voters.length} voters`),
      zones.some(Boolean)
        ? stat("Zones", zones.filter(Boolean).length, zoneNote)
        : stat("Zones", "Not set", "Set node.zone to spread the voters"),
    ),
    h(
      "div.nodes",
      nodes.map((node) => nodeCard(node, status)),
    ),
    card(
      "Membership events",
      table(
        [
          ["Time", (event) => fullTime(event.at)],
          ["Event", (event) => event.what, "wrap"],
          ["By", (event) => actors.get(event.by)],
          ["Reason", (event) => event.reason, "wrap"],
        ],
        events,
        "None yet.",
      ),
    ),
  ];
}

/** @type {(node: Api["Node"], status: Api["Cluster"]) => HTMLElement} */
function nodeCard(node, status) {
  /** @type {Partial<Api["Member"]>} */
  const member = status.members.find((member) => member.node === node.id) ?? {};
  const isOwn = node.id === status.node;
  const disk = isOwn ? status.disk : member.disk;
  // Without a leader, only this node's own contacts tell.
  const isReachable = node.is_reachable ?? (isOwn || (member.silent_ms ?? Infinity) < status.revocation_bound_ms);
  const isServing = node.standing.state === "serving";
  const change = (/** @type {string} */ verb) =>
    planned(words(verb), node, [path("/nodes/{node}/{action}", node.name, verb), {}], ["node", verb, node.name]);
  return h(
    `section.card.${node.role}`,
    { "aria-label": node.name },
    h(
      "div.spread",
      h("h2", node.name),
      h("div.row", badge(node.role), badge(isReachable ? node.standing.state : "unreachable")),
    ),
    facts({
      Drain: node.standing.sentence,
      Replacement: node.is_to_be_replaced && "Waits for a new node with this name",
      Zone: node.zone,
      Lag: node.lag === null ? "Unknown" : `${count(node.lag)} entries`,
      "Last contact": isOwn ? "This node" : member.silent_ms == null ? "None" : `${duration(member.silent_ms)} ago`,
      "Requests in flight": member.requests,
      "Budgets with grants": node.budgets_held,
      "Disk used": disk && percent(disk.used_permille, 1000),
      "Peer address": node.peer_address,
      Release: node.release,
    }),
    h(
      "div.row",
      change(isServing ? "drain" : "undrain"),
      change("replace"),
      !(isServing && isReachable)
        ? change("remove")
        : node.role === "voter" &&
            planned(
              "Make leader",
              node,
              ["/cluster/transfer-leader", { to: node.name }],
              ["cluster", "transfer-leader", "--to", node.name],
            ),
    ),
  );
}

/**
 * Returns a button that fetches a plan, and applies exactly that plan.
 * @type {(verb: string, node: Api["Node"], request: ["/nodes/{node}/{action}" | "/cluster/transfer-leader", object], command: string[]) => Child}
 */
function planned(verb, node, [target, body], command) {
  return action(verb, "operate", async () => {
    const { plan } = await call("POST", withQuery(target, { dry_run: true }), body);
    const [before, during, after] = [plan.tolerance.before, plan.tolerance.during, plan.tolerance.after].map((spare) =>
      spare < 0 ? "no quorum" : spare,
    );
    const summary = facts({
      Voters: `${plan.voters_before.join(", ")} → ${plan.voters_after.join(", ")}`,
      Quorum: `${plan.quorum_before} → ${plan.quorum_after}`,
      "Failure tolerance": `${before} now, ${during} during the change, ${after} after it`,
      "Requests to finish": plan.in_flight?.requests,
    });
    const checks = plan.checks.map((check) => h("li", badge(check.verdict), " ", check.text));
    return {
      title: `${verb}: ${node.name}`,
      verb: "Apply this plan",
      intro: [EFFECTS[verb] && h("p", EFFECTS[verb]), summary, h("ul.field", checks)],
      isRefused: plan.is_refused,
      request: () => [
        "POST",
        withQuery(target, { expected_revision: plan.revision, expected_voters: plan.voters_after.join() }),
        body,
      ],
      command: () => cli(command),
    };
  });
}
