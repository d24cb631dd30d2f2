// Sheet that creates, lists and revokes the user's invitations.

import { encryption } from "../encryption/encryption.js";
import { formatList, t } from "../i18n/translation.js";
import { fullDate } from "../ui/dates.js";
import { bdi, el, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { addressOf } from "../ui/pending-link.js";
import { qrPicture } from "../ui/qr-code.js";
import { ask, sheetBar } from "../ui/sheet.js";
import { refill, showPage } from "../ui/sheet-page.js";
import { reasonOf, toastError } from "../ui/toast.js";
import { chosenGroups, groupChoices } from "./group-choices.js";
import { linkButtons, shareOwnLink, storedInvitations, storeInvitations } from "./invite-links.js";

/** @import { Calls, Chat } from "../../client/rookery.js" */
/** @typedef {Calls["GET /v1/invitations"]["ok"]["invitations"][number]} Invitation */

const USES = [1, 5, 30, 100];
const DAYS = [1, 7, 30];

export class InvitationsSheet extends LiveElement {
  /** @type {Chat} */
  chat = /** @type {any} */ (undefined);
  #list = el("section", { class: "card", hidden: true });
  #body = el("div", { class: "sheet-body invitations" });

  connectedCallback() {
    const ownLink = el(
      "button",
      { type: "button", class: "item", onclick: () => void shareOwnLink(this.chat) },
      icon("link"),
      el(
        "span",
        { class: "item-text wrap" },
        el("b", { text: t("Share your link") }),
        el("small", { text: t("For people who have an account here.") }),
      ),
    );
    this.#body.append(this.#form(), this.#list, el("section", { class: "card" }, ownLink));
    this.#showHome();
  }

  #showHome() {
    this.replaceChildren(sheetBar(t("Invite people")), this.#body);
    void this.#loadList();
  }

  #form() {
    const error = el("p", { class: "error", role: "alert" });
    const button = el("button", { class: "button primary wide", text: t("Create invitation") });
    const form = el(
      "form",
      {},
      el("p", { text: t("With an invitation, people create their own account on this server.") }),
      el(
        "label",
        { class: "field" },
        el("span", { text: t("Note for yourself (optional)") }),
        el("input", { name: "note", maxLength: 40, autocomplete: "off", dir: "auto" }),
      ),
      el(
        "div",
        { class: "pair" },
        numberField("uses", t("Number of people"), USES, 1, (count) =>
          t("{count, plural, one {# person} other {# people}}", { count }),
        ),
        numberField("days", t("Valid for"), DAYS, 7, (count) =>
          t("{count, plural, one {# day} other {# days}}", { count }),
        ),
      ),
      groupChoices(this),
      el("p", { class: "note", text: t("Only the admins of a group can invite people into it.") }),
      error,
      button,
    );
    form.addEventListener("submit", async (event) => {
      event.preventDefault();
      button.disabled = true;
      error.textContent = "";
      await this.#create(new FormData(form)).catch((problem) => {
        error.textContent =
          problem.code === "too_large" ? t("You have too many open invitations. Revoke one first.") : reasonOf(problem);
      });
      button.disabled = false;
    });
    return form;
  }

  /** @param {FormData} fields */
  async #create(fields) {
    const invitation = await this.chat.call("POST /v1/invitations", {
      groups: chosenGroups(fields),
      uses: Number(fields.get("uses")),
      days: Number(fields.get("days")),
      note: String(fields.get("note")).trim() || undefined,
    });
    const { id, secret, uses, expires_at: until } = invitation;
    // A key that several people know proves nothing about one of them.
    const proof = uses === 1 ? await encryption.value?.createProof(id, until) : undefined;
    const address = addressOf({ kind: "invite", secret, proof });
    this.#showInvitation(invitation, address);
    storeInvitations(this.chat, { ...storedInvitations(this.chat), [id]: address });
  }

  async #loadList() {
    const known = Object.keys(storedInvitations(this.chat));
    try {
      const { invitations } = await this.chat.call("GET /v1/invitations", {});
      const addresses = storedInvitations(this.chat);
      for (const id of known)
        if (!invitations.some((each) => each.id === id && each.state === "open")) delete addresses[id];
      storeInvitations(this.chat, addresses);
      const rows = invitations
        .toSorted((a, b) => b.created_at - a.created_at)
        .map((each) => this.#row(each, addresses[each.id]));
      refill(this.#list, el("h3", { text: t("Your invitations") }), ...rows);
      this.#list.hidden = rows.length === 0;
    } catch (error) {
      refill(this.#list, el("p", { class: "note", text: reasonOf(error) }));
      this.#list.hidden = false;
    }
  }

  /** @param {Invitation} invitation @param {string} [address] */
  #row(invitation, address) {
    return el(
      "button",
      {
        type: "button",
        class: "item",
        "data-for": invitation.id,
        onclick: () => this.#showInvitation(invitation, address),
      },
      icon({ open: "link", used: "check", expired: "clock" }[invitation.state]),
      el(
        "span",
        { class: "item-text wrap" },
        el("b", {}, bdi(titleOf(invitation))),
        el("small", { text: stateText(invitation) }),
      ),
      icon("forward"),
    );
  }

  /** @param {Invitation} invitation @param {string} [address] */
  #showInvitation(invitation, address) {
    const isOpen = invitation.state === "open";
    const users = invitation.used_by;
    const page = el(
      "div",
      { class: "inset" },
      el("p", { text: stateText(invitation) }),
      ...(address
        ? [
            qrPicture(address, t("QR code of the invitation")),
            el("output", { class: "address", dir: "ltr", text: address }),
            linkButtons(address),
            el("p", {
              class: "note",
              text: t("Anyone who has this link can use it. Show the code, or send the link privately."),
            }),
          ]
        : [isOpen && el("p", { class: "note", text: t("The link can only be seen where it was created.") })]),
      users.length > 0 && el("p", { text: t("Joined: {users}", { users: formatList(users) }) }),
      isOpen &&
        el("button", {
          type: "button",
          class: "button danger plain",
          text: t("Revoke invitation"),
          onclick: () => void this.#revoke(invitation, back).catch(toastError),
        }),
    );
    const back = showPage(this, titleOf(invitation), () => this.#showHome(), page);
  }

  /** @param {Invitation} invitation @param {() => void} back */
  async #revoke({ id }, back) {
    const text = t("The link stops working. People who have joined keep their accounts.");
    const choices = [{ value: "revoke", label: t("Revoke"), danger: true }];
    if (!(await ask({ title: t("Revoke this invitation?"), text, choices }))) return;
    await encryption.value?.forgetProof(id);
    await this.chat.call("DELETE /v1/invitations/{id}", { id }).catch((error) => {
      if (error.code !== "not_found") throw error;
    });
    back();
  }
}
customElements.define("invitations-sheet", InvitationsSheet);

/** @param {Invitation} invitation */
const titleOf = ({ note, groups }) => note || formatList(groups.map(({ title }) => title)) || t("Invitation");

/** @param {Invitation} invitation */
function stateText({ state, uses, used_by: users, expires_at: until }) {
  if (state !== "open") return state === "used" ? t("Used") : t("Expired");
  return t("{count, plural, one {# person can join until {date}.} other {# people can join until {date}.}}", {
    count: uses - users.length,
    date: fullDate(until),
  });
}

/** @param {string} name @param {string} label @param {number[]} values @param {number} chosen @param {(value: number) => string} textOf */
function numberField(name, label, values, chosen, textOf) {
  const options = values.map((value) => el("option", { value, text: textOf(value), selected: value === chosen }));
  return el("label", { class: "field" }, el("span", { text: label }), el("select", { name }, ...options));
}
