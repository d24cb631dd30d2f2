// Sheet about a group: title, description, settings, invite link, and members.

import { pictureButton } from "./picture-button.js";
import { el, emit, LiveElement } from "../ui/element.js";
import { EncryptionCard } from "../encryption/encryption-card.js";
import { HistoryCard } from "../encryption/group-history.js";
import { addMembers } from "../encryption/large-groups.js";
import { GalleryCard } from "../media/gallery.js";
import { icon } from "../ui/icon.js";
import { InviteLinkPage, loadLinks, replaceLink } from "./invite-link-page.js";
import { confirmLeaveGroup } from "./group-exit.js";
import { MemberList } from "./member-list.js";
import { PeoplePicker } from "./people-picker.js";
import { largeButton, muteButton, profileHead } from "./profile-head.js";
import { reportButton } from "./report-button.js";
import { ask, closeSheet, isFilled, sheetBar } from "../ui/sheet.js";
import { refill, showPage } from "../ui/sheet-page.js";
import { t } from "../i18n/translation.js";
import { fullName } from "../ui/names.js";
import { toastGroupError } from "./blocks.js";

/** @typedef {import("../../client/rookery.js").Group} Group */
/** @typedef {Group["members"][number]} Member */

export class GroupSheet extends LiveElement {
  /** @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);
  /** @type {{ conv: `g:${string}`, page?: "encryption" }} */
  detail = { conv: "g:" };
  /** All above the members, whose search field must stay in the page. */
  #details = el("div");
  #body = el("div", { class: "sheet-body" }, this.#details);
  /** Number of open invitations into the group. Undefined until an admin's page has asked. @type {number | undefined} */
  #invitations;
  #members = new MemberList();
  #gallery = new GalleryCard();
  #encryption = new EncryptionCard();
  #history = new HistoryCard();

  connectedCallback() {
    const { chat } = this;
    const members = () => this.#talk.group.value.members;
    const nameOf = (/** @type {string} */ user) =>
      fullName(chat, user, members().find((member) => member.user === user)?.name || user);
    this.#gallery.context = { chat, talk: this.#talk, me: chat.me.value?.user ?? "", group: true, nameOf };
    this.#gallery.back = () => this.#showHome();
    Object.assign(this.#history, { chat, conv: this.detail.conv });
    Object.assign(this.#encryption, { conv: this.detail.conv, talk: this.#talk, back: () => this.#showHome() });
    this.#body.append(Object.assign(this.#members, { chat, talk: this.#talk }));
    this.addEventListener("add-people", () => this.#openAddPeople(members()));
    this.addEventListener("member-removed", () => void this.#offerNewLink());
    this.#showHome();
    const show = () => this.#show();
    this.watch(this.#talk.group, show);
    this.watch(this.chat.conversations, show);
    if (this.detail.page === "encryption" && this.#encryption.isConnected) this.#encryption.open();
  }

  get #talk() {
    return this.chat.talk(this.detail.conv);
  }

  #showHome() {
    this.replaceChildren(sheetBar(t("Group info")), this.#body);
    this.#invitations = undefined;
    this.#show();
  }

  #show() {
    const { conv } = this.detail;
    const group = this.#talk.group.value;
    const admin = group.myRole === "admin";
    const count = group.members.length;
    const lines = [
      group.myRole === "gone"
        ? t("You are not a member of this group")
        : t("{count, plural, one {Group · {count} member} other {Group · {count} members}}", { count }),
    ];
    const head = profileHead(
      { title: group.title, id: conv.slice(2), avatar: group.icon, group: true, lines },
      muteButton(this.chat, conv),
      largeButton("search", t("Search"), () => {
        closeSheet(this);
        emit(document.body, "open-sheet", { name: "search", conv });
      }),
      admin && largeButton("edit", t("Edit"), () => this.#openEdit()),
    );
    if (group.myRole === "gone")
      return refill(this.#details, head, this.#gallery, el("section", { class: "card" }, reportButton(this, conv)));
    refill(
      this.#details,
      head,
      group.status
        ? el(
            "section",
            { class: "card" },
            el("h4", { text: t("Description") }),
            el("p", { text: group.status, dir: "auto" }),
          )
        : null,
      this.#gallery,
      this.#encryption,
      this.#history,
      admin ? this.#settingsCard(group) : restrictionCard(group),
      el(
        "section",
        { class: "card" },
        el(
          "button",
          {
            type: "button",
            class: "item danger",
            "data-for": "leave",
            onclick: async () => (await confirmLeaveGroup(this.chat, this.#talk)) && closeSheet(this),
          },
          icon("leave"),
          el("span", { class: "item-text" }, el("b", { text: t("Leave group") })),
        ),
        reportButton(this, conv),
      ),
    );
  }

  /** @param {Group} group */
  #settingsCard({ post, control, link }) {
    if (this.#invitations === undefined) {
      this.#invitations = 0;
      this.#countInvitations().catch(() => {
        // The page of the link reports the failure.
      });
    }
    const isAnnouncement = post === "admins";
    /** @param {"post" | "control"} name @param {boolean} checked @param {boolean} [disabled] */
    const switchOf = (name, checked, disabled) => {
      const change = () => this.#attempt(() => this.#talk.update({ [name]: input.checked ? "admins" : "all" }));
      const input = el("input", {
        type: "checkbox",
        class: "switch",
        checked,
        disabled,
        "data-for": name,
        onchange: change,
      });
      return input;
    };
    const count = this.#invitations;
    const offText = count
      ? t("{count, plural, one {Off, but # invitation is open} other {Off, but # invitations are open}}", { count })
      : t("Off");
    return el(
      "section",
      { class: "card" },
      settingRow(
        "megaphone",
        t("Only admins can send messages"),
        t("Everyone can still react and vote."),
        switchOf("post", isAnnouncement),
      ),
      settingRow(
        "key",
        t("Only admins can call, pin and set timers"),
        t("Everyone can still join a call."),
        switchOf("control", isAnnouncement || control === "admins", isAnnouncement),
      ),
      el(
        "button",
        { type: "button", class: "item", "data-for": "invite", onclick: () => this.#openInvite() },
        icon("link"),
        el(
          "span",
          { class: "item-text wrap" },
          el("b", { text: t("Invite link") }),
          el("small", { text: link ? t("Everyone with the link can join.") : offText }),
        ),
        icon("forward"),
      ),
    );
  }

  /** @param {readonly Member[]} members */
  #openAddPeople(members) {
    const picker = Object.assign(new PeoplePicker(), {
      chat: this.chat,
      many: true,
      without: new Set(members.map(({ user }) => user)),
    });
    const add = el("button", { type: "button", class: "button primary wide", text: t("Add"), disabled: true });
    picker.addEventListener("choose", () => {
      add.disabled = !picker.chosen.size;
      add.textContent =
        picker.chosen.size > 1 ? t("{count, plural, other {Add # people}}", { count: picker.chosen.size }) : t("Add");
    });
    const back = showPage(this, t("Add people"), () => this.#showHome(), picker);
    this.append(el("footer", { class: "sheet-foot" }, add));
    add.addEventListener("click", async () => {
      add.disabled = true;
      await this.#attempt(async () => (await addMembers(this.#talk, [...picker.chosen.keys()])) && back());
      add.disabled = false;
    });
  }

  #openEdit() {
    const group = this.#talk.group.value;
    const title = el("input", { value: group.title, required: true, maxLength: 80 });
    const status = el("textarea", { value: group.status ?? "", rows: 3, maxLength: 300 });
    const picture = pictureButton({
      chat: this.chat,
      title: group.title,
      id: this.detail.conv.slice(2),
      group: true,
      avatar: group.icon,
      save: (next) => this.#talk.update({ icon: next }),
    });
    const back = showPage(
      this,
      t("Edit group"),
      () => this.#showHome(),
      el("div", { class: "profile-head" }, picture),
      el(
        "form",
        {
          onsubmit: async (/** @type {Event} */ event) => {
            event.preventDefault();
            if (!isFilled(title)) return;
            const next = { title: title.value, status: status.value.trim() };
            // Members see a line for each change.
            const changes = {
              ...(next.title !== group.title && { title: next.title }),
              ...(next.status !== (group.status ?? "") && { status: next.status }),
            };
            if (!Object.keys(changes).length || (await this.#attempt(() => this.#talk.update(changes)))) back();
          },
        },
        el("label", { class: "field" }, el("span", { text: t("Group name") }), title),
        el("label", { class: "field" }, el("span", { text: t("Description") }), status),
        el("button", { class: "button primary wide", text: t("Save") }),
      ),
    );
    title.focus();
  }

  #openInvite() {
    const page = Object.assign(new InviteLinkPage(), { chat: this.chat, talk: this.#talk });
    showPage(this, t("Invite link"), () => this.#showHome(), page);
  }

  /** The link can be off while invitations still let people in. */
  async #countInvitations() {
    const { invitations } = await loadLinks(this.chat, this.#talk);
    this.#invitations = invitations.filter(({ uses_left: uses }) => uses > 0).length;
    this.#show();
  }

  /** A removed member can use the link again with a new account. */
  async #offerNewLink() {
    if (!this.#talk.group.value.link) return;
    const answer = await ask({
      title: t("Replace the invite link?"),
      text: t(
        "The removed account cannot return by this link. But whoever has the link can join with another account.",
      ),
      cancel: t("Keep the link"),
      choices: [{ value: "replace", label: t("Replace") }],
    });
    if (answer && (await this.#attempt(() => replaceLink(this.chat, this.#talk)))) this.#openInvite();
  }

  /**
   * Carries out a change, and shows why it failed.
   *
   * @param {() => Promise<unknown>} change
   */
  async #attempt(change) {
    try {
      await change();
      return true;
    } catch (error) {
      toastGroupError(this.chat, error);
      this.#show();
      return false;
    }
  }
}
customElements.define("group-sheet", GroupSheet);

/** @param {string} image @param {string} title @param {string} text @param {HTMLElement} input */
const settingRow = (image, title, text, input) =>
  el(
    "label",
    { class: "item" },
    icon(image),
    el("span", { class: "item-text wrap" }, el("b", { text: title }), el("small", { text })),
    input,
  );

/** Tells a member what only admins can do. @param {Group} group */
function restrictionCard({ post, control }) {
  const hint =
    post === "admins"
      ? [icon("megaphone"), t("Only admins can send messages in this group.")]
      : control === "admins" && [icon("key"), t("Only admins can call, pin and set timers")];
  return hint && el("section", { class: "card" }, el("p", { class: "hint" }, ...hint));
}
