// Sheet that begins a conversation: with a person, in a group, or with oneself.

import { askForLink } from "../account/sign-in-help.js";
import { t } from "../i18n/translation.js";
import { el, emit } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { inviteByLink } from "../people/invite-links.js";
import { PeoplePicker } from "../people/people-picker.js";
import { closeSheet, sheetBar } from "../ui/sheet.js";

export class NewTalkSheet extends HTMLElement {
  /** @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);
  /** `words`: entered at the beginning. @type {{ words?: string }} */
  detail = {};

  connectedCallback() {
    const { chat } = this;
    const picker = Object.assign(new PeoplePicker(), {
      chat,
      words: this.detail.words ?? "",
      lead: el(
        "ul",
        { class: "list" },
        entry("group", t("New group"), () => {
          closeSheet(this);
          emit(document.body, "open-sheet", { name: "new-group" });
        }),
        entry("story", t("New story"), () => {
          closeSheet(this);
          emit(document.body, "new-story");
        }),
        entry("link", t("Invite by link"), () => {
          closeSheet(this);
          void inviteByLink(chat);
        }),
        entry("link", t("I have a link"), () => {
          closeSheet(this);
          void askForLink();
        }),
        entry("bookmark", t("Notes to yourself"), () => this.#open(chat.me.value?.user ?? "")),
        entry("import", t("Import a chat"), () => {
          closeSheet(this);
          emit(document.body, "open-sheet", { name: "import" });
        }),
      ),
    });
    picker.addEventListener("choose", (event) => this.#open(/** @type {CustomEvent} */ (event).detail.user));
    this.replaceChildren(sheetBar(t("New chat")), el("div", { class: "sheet-body" }, picker));
  }

  /** @param {string} user */
  #open(user) {
    closeSheet(this);
    emit(document.body, "open-talk", { conv: `u:${user}` });
  }
}
customElements.define("new-talk-sheet", NewTalkSheet);

/**
 * @param {string} image
 * @param {string} label
 * @param {() => void} run
 */
function entry(image, label, run) {
  return el(
    "li",
    {},
    el(
      "button",
      { type: "button", class: "item", onclick: run },
      el("span", { class: "round-icon" }, icon(image)),
      el("span", { class: "item-text" }, el("b", { text: label })),
    ),
  );
}
