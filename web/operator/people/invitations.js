// Invitations: the open and the used ones of operators and users, and the form for a new one.

import { pathOf, reason, request } from "../admin-api.js";
import { byId, el } from "../element.js";
import { dateAndTime, list } from "../format.js";
import { button, buttonRow, Dialog } from "./dialog.js";
import { linkCard } from "./link-card.js";

/** @import { Invitation } from "./answers.js" */

/** Titles of the groups in the newest invitation. The form begins with them. @type {string[]} */
let newestTitles = [];

/** Returns the invitations of all pages. */
async function loadAll() {
  /** @type {Invitation[]} */
  const invitations = [];
  for (let after = ""; ;) {
    const page = await request("GET", `/admin/invitations?all=true${after}`);
    invitations.push(...page.invitations);
    if (!page.next) return { invitations };
    after = `&after=${page.next}`;
  }
}

/** Shows the open invitations, and then the ended ones that people have used. */
export async function loadInvitations() {
  const answer = await loadAll().catch(reason);
  byId("invitations-error").textContent = typeof answer === "string" ? answer : "";
  if (typeof answer === "string") return;
  const open = answer.invitations.filter(({ state }) => state === "open");
  const ended = answer.invitations.filter(({ state, used_by }) => state !== "open" && used_by.length);
  byId("invitations").replaceChildren(...[...open, ...ended].map(invitationRow));
  byId("no-invitations").hidden = open.length + ended.length > 0;
  const own = answer.invitations.filter(({ by }) => !by);
  newestTitles = own.at(-1)?.groups.map(({ title }) => title) ?? [];
  const titles = new Set(own.flatMap(({ groups }) => groups.map(({ title }) => title)));
  byId("group-titles").replaceChildren(...[...titles].map((value) => el("option", { value })));
}

/** @param {Invitation} invitation */
function invitationRow({ id, by, note, groups, uses, used_by, expires_at, state }) {
  const validity = state === "open" ? `until ${dateAndTime(expires_at)}` : "ended";
  const users = el("small", { text: list(used_by.map((user) => `@${user}`)) });
  const name = note || `Invitation ${id}`;
  return el(
    "li",
    { class: "row" },
    el(
      "span",
      { class: "names" },
      el("bdi", { text: name }),
      by ? el("small", { text: `By @${by}` }) : "",
      groups.length ? el("small", { text: `Joins ${list(groups.map(({ title }) => title))}` }) : "",
      el("small", { text: `${used_by.length} of ${uses} used · ${validity}` }),
      used_by.length ? el("details", {}, el("summary", { class: "quiet", text: "Used by" }), users) : "",
    ),
    state !== "open" ? "" : button("Revoke", () => askToRevoke(id, name, by), { "aria-label": `Revoke ${name}` }),
  );
}

/** @param {string} id @param {string} name @param {string} [by] */
function askToRevoke(id, name, by) {
  const dialog = new Dialog();
  dialog.confirm({
    title: `Revoke “${name}”?`,
    texts: ["The link stops working. People who have used it keep their accounts."],
    label: "Revoke",
    action: async () => {
      await request("DELETE", pathOf("invitations", id) + (by ? `?by=${by}` : "")).finally(loadInvitations);
      dialog.close();
      byId("invitations-title").focus();
    },
    cancel: dialog.close,
  });
}

export function openInvitationForm() {
  const dialog = new Dialog();
  const note = el("input", { autocomplete: "off" });
  const titles = newestTitles.length ? newestTitles : [""];
  const groups = titles.map((value) => el("input", { autocomplete: "off", list: "group-titles", value }));
  const uses = el("input", { type: "number", required: "", min: 1, max: 1_000, value: 1 });
  const days = el("input", { type: "number", required: "", min: 1, max: 90, value: 7 });
  const submit = (/** @type {Event} */ event) => {
    event.preventDefault();
    dialog.run(() =>
      createInvitation(dialog, {
        note: note.value.trim() || undefined,
        groups: groups.map(({ value }) => value.trim()).filter(Boolean),
        uses: uses.valueAsNumber,
        days: days.valueAsNumber,
      }),
    );
  };
  dialog.show(
    "Invite people",
    el(
      "form",
      { onsubmit: submit },
      el("div", { class: "line" }, el("label", {}, "Number of people", uses), el("label", {}, "Days valid", days)),
      ...groups.map((group) => el("label", {}, "Group to join (optional)", group)),
      el("p", {
        class: "quiet",
        text: "The first person creates the group, and is its admin. Invitations with the same title lead to the same group.",
      }),
      el("label", {}, "Note for operators (optional)", note),
      buttonRow(button("Cancel", dialog.close), el("button", { class: "primary", text: "Create link" })),
    ),
  );
}

/** @param {Dialog} dialog @param {{ note?: string, groups: string[], uses: number, days: number }} body */
async function createInvitation(dialog, body) {
  // A request without an answer may have created the invitation, too.
  const link = await request("POST", "/admin/invitations", { body }).finally(loadInvitations);
  const people = body.uses === 1 ? "One person" : `Up to ${body.uses} people`;
  dialog.show(
    "Invitation",
    el("p", { text: `${people} can create an account with this link. Send it, or let them scan the code.` }),
    linkCard(link),
    buttonRow(button("Done", dialog.close)),
  );
}
