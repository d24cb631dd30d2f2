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
    const closeAnd = (/** @type {() => unknown} */ run) => () => {
      closeSheet(this);
      run();
    };
    const openSheet = (/** @type {string} */ name) => closeAnd(() => emit(document.body, "open-sheet", { name }));
    const picker = Object.assign(new PeoplePicker(), {
      chat,
      words: this.detail.words ?? "",
      commands: el(
        "ul",
        { class: "list" },
        entry("bookmark", t("Notes to yourself"), () => this.#open(chat.me.value?.user ?? "")),
        entry(
          "link",
          t("Invite by link"),
          closeAnd(() => inviteByLink(chat)),
        ),
        entry("link", t("I have a link"), closeAnd(askForLink)),
        entry("import", t("Import a chat"), openSheet("import")),
      ),
    });
    picker.addEventListener("choose", (event) => this.#open(/** @type {CustomEvent} */ (event).detail.user));
    this.replaceChildren(
      sheetBar(t("New chat")),
      el("div", { class: "sheet-body" }, picker),
      // The frequent commands stay in reach, however many people there are.
      el(
        "div",
        { class: "sheet-foot pair" },
        footButton("group", t("New group"), openSheet("new-group")),
        footButton(
          "story",
          t("New story"),
          closeAnd(() => emit(document.body, "new-story")),
        ),
      ),
    );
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

/** @param {string} image @param {string} label @param {() => void} run */
function footButton(image, label, run) {
  return el("button", { type: "button", class: "button", onclick: run }, icon(image), label);
}
