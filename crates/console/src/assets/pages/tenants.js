// Teams, users, organisations, and the accounts of single sign-on.

import { can, names, path, session } from "../api.js";
import { action, editColumn, given } from "../change.js";
import { h } from "../dom.js";
import { cli, time, words } from "../format.js";
import { go, href } from "../location.js";
import { badge, heading, link, listing, tabs } from "../widgets.js";

/** @import { Child } from "../dom.js" */

/** @type {import("../location.js").Page} */
export async function teams() {
  const [tab, links] = tabs(["teams", "users", "organisations", "accounts"]);
  const title = (/** @type {Child} */ create) =>
    heading("Teams and users", "A key spends the budgets of its user, its team and its organisation.", create);
  if (tab === "accounts") return [title(null), links, await accounts()];
  const { owner } = session.caller;
  const kind = tab.slice(0, -1);
  const short = kind === "organisation" ? "org" : kind;
  const permission = kind === "organisation" || (kind === "team" && owner.team) ? "configure" : "write_tenants";
  const create = action(
    `New ${kind}`,
    permission,
    async () => ({
      title: `New ${kind}`,
      verb: "Create",
      fields: [
        { name: "name", required: true, hint: "Letters, digits and . _ : / @ + -" },
        kind === "user" && { name: "team", value: owner.team, suggestions: await names("/teams") },
        kind !== "organisation" && {
          name: "organisation",
          value: owner.organisation,
          suggestions: await names("/organisations"),
        },
        { name: "description" },
      ],
      request: (values) => ["POST", `/${tab}`, given(values)],
      command: ({ name, ...rest }) => cli([short, "create", name], given(rest)),
      done: () => go(href("teams", "", { tab })),
    }),
    "primary",
  );
  const related = (/** @type {{name: string}} */ { name }) => [
    link("Keys", href("keys", "", { search: `${short}:${name}` })),
    " · ",
    link("Budgets", href("budgets", "", { search: `${short}:${name}` })),
    " · ",
    link("Spend", href("spend", "", { [kind]: name })),
  ];
  const list = await listing(
    `/${tab}`,
    [
      ["Name", (row) => row.name],
      kind === "user" && ["Team", (row) => row.team],
      kind !== "organisation" && ["Organisation", (row) => row.organisation],
      ["Description", (row) => row.description, "wrap"],
      ["See", related],
      editColumn(kind, permission),
    ],
    `There are no ${tab} in your scope.`,
  );
  return [title(create), links, list];
}

/** @returns {Promise<Child>} */
function accounts() {
  const toggle = (/** @type {{user: string, active: boolean}} */ { user, active }) => {
    const verb = active ? "deactivate" : "activate";
    return action(words(verb), "provision", () => ({
      title: `${words(verb)} ${user}`,
      verb: words(verb),
      intro: active && h("p", "All of the user's keys, logins and tokens stop working on every node."),
      request: () => ["PUT", path`/accounts/${user}`, { active: !active }],
      command: () => cli(["account", verb, user]),
    }));
  };
  return listing(
    "/accounts",
    [
      ["User", (row) => row.user],
      ["State", (row) => badge(row.active ? "active" : "deactivated")],
      ["Managed by SCIM", (row) => (row.scim ? "Yes" : "No")],
      ["Since", (row) => time(row.created_at)],
      can("provision") && ["Actions", toggle, "right"],
    ],
    "A user gets an account at the first single sign-on, or through SCIM.",
  );
}
