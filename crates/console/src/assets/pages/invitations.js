// Invites a person to a team, and the page on which they accept.

import { call, path, session } from "../api.js";
import { action, changeButton, inform } from "../change.js";
import { h, update } from "../dom.js";
import { cli, time, words } from "../format.js";
import { openEditor } from "../forms/editor.js";
import { href } from "../location.js";
import { badge, card, copyable, form, heading, link, table } from "../widgets.js";

/** @import { Api } from "../api.js" */
/** @import { Child } from "../dom.js" */

const ROLES = { member: "Member: makes their own keys", team_admin: "Team admin: leads the team" };

/** @type {(team: string) => Child} */
export const invite = (team) =>
  changeButton("Invite a member", "write_tenants", () =>
    openEditor({
      title: `Invite a member to ${team}`,
      verb: "Create the link",
      operation: "post /invitations",
      initial: { team, role: "member" },
      layout: {
        fields: {
          user: {
            label: "Email address",
            hint: "It becomes their user name. You get a link to send them, which replaces any earlier one.",
          },
          team: { isHidden: true },
          role: { choices: ROLES, only: Object.keys(ROLES), hint: "" },
          expires_in_ms: { label: "The link works for", unset: "7 days", hint: "" },
        },
      },
      save: (send, body) => send("POST", "/invitations", body),
      done: ({ user, token, expires_at }) =>
        inform(`Send this link to ${user}`, [
          h("p", `It works once, until ${time(expires_at)}. This is the only time it is shown.`),
          copyable(location.origin + location.pathname + href("join", "", { token })),
        ]),
    }),
  );

/** @type {(invitations: Api["Invitation"][]) => Child} */
export function openInvitations(invitations) {
  const open = invitations.filter(({ state }) => state !== "used");
  const withdraw = (/** @type {Api["Invitation"]} */ { id, user }) =>
    action("Withdraw", "write_tenants", () => ({
      title: `Withdraw the invitation of ${user}`,
      verb: "Withdraw",
      request: () => ["DELETE", path("/invitations/{id}", id)],
      command: () => cli(["invitation", "delete", id]),
    }));
  /** @type {import("../widgets.js").Column<Api["Invitation"]>[]} */
  const columns = [
    ["Invited", (row) => row.user],
    ["Invitation", (row) => badge(row.state)],
    ["Role", (row) => words(row.role)],
    ["Expires", (row) => time(row.expires_at)],
    ["Actions", withdraw, "right"],
  ];
  return open.length > 0 && table(columns, open, "");
}

/**
 * Accepts only on a click, because mail scanners open links.
 * @type {import("../location.js").Page}
 */
export async function join({ query: { token = "" } }) {
  const accept = async () => {
    const { user, team, secret } = await call("POST", "/invitations/accept", { token });
    session.key = "";
    sessionStorage.clear();
    history.replaceState(null, "", "#/");
    update(content, [
      heading(`Welcome to ${team}`, `You are logged in as ${user}.`),
      card("Your login key", [
        h(
          "p",
          "Keep it in your password manager, because it is shown only now. It logs you in again for as long as your inviter has access, and cannot call models.",
        ),
        copyable(secret),
      ]),
      h("a.button.primary", { href: href("keys") }, "Continue to your keys"),
    ]);
  };
  const content = h(
    "div.stack",
    heading("Join a team on Quorate", "You can then make your own keys for the team's models."),
    session.caller && h("p.notice.warn", "You are logged in already. Accepting replaces that login in this browser."),
    form("stack", accept, null, h("button.primary", "Accept the invitation")),
    h("p", "Have you accepted it already? ", link("Log in", href("login"))),
  );
  return h("main.login", h("img", { src: "icon.svg", alt: "", width: 44 }), content);
}
