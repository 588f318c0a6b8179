// The batches and background responses that hold budget.

import { can, path } from "../api.js";
import { action, given } from "../change.js";
import { h } from "../dom.js";
import { cli, count, dollars, time, words } from "../format.js";
import { href } from "../location.js";
import { badge, link, listing } from "../widgets.js";

/** @import { Api } from "../api.js" */
/** @import { Child } from "../dom.js" */

export const JOBS_SUMMARY = "A job holds the most that it can cost, until its results show what it used.";

/** @returns {Promise<Child>} */
export function jobs() {
  return listing(
    "/jobs",
    [
      ["Job", (job) => link(job.id, href("requests", job.request_id))],
      ["Kind", (job) => words(job.kind)],
      ["Provider", (job) => job.provider],
      ["Provider's id", (job) => (job.provider_id ? h("code", job.provider_id) : badge("unknown"))],
      ["Owner", (job) => job.team ?? job.user ?? job.organisation ?? link("Its key", href("keys", job.key ?? ""))],
      ["Requests", (job) => count(job.requests), "right"],
      ["Held", (job) => dollars(job.held_usd), "right"],
      ["Opened", (job) => time(job.opened_at)],
      ["Deadline", (job) => time(job.deadline)],
      can("operate") && ["Actions", (job) => [job.provider_id && cancel(job), " ", resolve(job)], "right"],
    ],
    "No batch or background response is running.",
  );
}

/** @type {(job: Api["Job"]) => Child} */
function cancel({ id }) {
  return action("Cancel job", "operate", () => ({
    title: `Cancel job ${id}`,
    verb: "Cancel job",
    intro: h(
      "p",
      "It costs the work that was done. If its provider reports no usage, it is held until you resolve it.",
    ),
    request: () => ["POST", path("/jobs/{id}/cancel", id), {}],
    command: () => cli(["job", "cancel", id]),
  }));
}

/** @type {(job: Api["Job"]) => Child} */
function resolve({ id }) {
  return action("Resolve", "operate", () => ({
    title: `Resolve job ${id}`,
    verb: "Resolve",
    intro: h("p", "Only a job whose results the gateway cannot find or read needs this. Fill in one of the two."),
    fields: [
      { name: "provider_id", label: "Provider's id", hint: "The gateway then reads the job's results." },
      { name: "spent", hint: "The dollars that the provider billed for it." },
    ],
    request: ({ provider_id, spent }) => ["POST", path("/jobs/{id}/resolve", id), given({ provider_id, spent })],
    command: ({ provider_id, spent }) => cli(["job", "resolve", id], given({ "provider-id": provider_id, spent })),
  }));
}
