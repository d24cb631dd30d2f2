// Emoji picker: search, skin tone, recent emoji and the categories.

import { t } from "../i18n/translation.js";
import { el } from "../ui/element.js";
import { addRecentEmoji, emojiChoices, saveEmojiChoices } from "../ui/emoji-choices.js";
import { icon } from "../ui/icon.js";
import { toastError } from "../ui/toast.js";
import { buttonGrid } from "./button-grid.js";
import { loadEmoji } from "./list.js";
import { findEmoji, TONES, withTone } from "./rules.js";

/** @import { Emoji } from "./rules.js" */

const CATEGORIES = [
  { group: "smileys_emotion", sign: "😀", title: t("Smileys") },
  { group: "people_body", sign: "👋", title: t("People") },
  { group: "animals_nature", sign: "🐻", title: t("Animals and nature") },
  { group: "food_drink", sign: "🍔", title: t("Food and drink") },
  { group: "travel_places", sign: "🚗", title: t("Travel and places") },
  { group: "activities", sign: "⚽", title: t("Activities") },
  { group: "objects", sign: "💡", title: t("Objects") },
  { group: "symbols", sign: "🔣", title: t("Symbols") },
  { group: "flags", sign: "🏁", title: t("Flags") },
];

export class EmojiPicker {
  #chat;
  #choose;
  /** @type {Emoji[] | undefined} */
  #list;
  #category = CATEGORIES[0];
  search = el("input", {
    type: "search",
    placeholder: t("Search emoji"),
    "aria-label": t("Search emoji"),
    autocomplete: "off",
    maxLength: 100,
    oninput: () => this.#show(),
    onkeydown: (/** @type {KeyboardEvent} */ event) => this.#handleSearchKey(event),
  });
  #tone = el(
    "select",
    { "aria-label": t("Skin tone"), title: t("Skin tone"), onchange: () => this.#changeTone() },
    ...TONES.map((tone) => el("option", { text: `✋${tone}` })),
  );
  #tabs = CATEGORIES.map((category) =>
    el("button", {
      type: "button",
      text: category.sign,
      title: category.title,
      "aria-label": category.title,
      onclick: () => {
        this.#category = category;
        this.#show();
      },
    }),
  );
  #categories = buttonGrid("emoji-categories", t("Categories"), this.#tabs);
  #status = el("p", { class: "picker-note", role: "status" });
  #body = el("div", { class: "picker-body" });
  element = el(
    "div",
    { class: "emoji-picker" },
    el("div", { class: "picker-bar" }, el("label", { class: "search-field" }, icon("search"), this.search), this.#tone),
    this.#categories,
    this.#status,
    this.#body,
  );

  /** @param {import("../../client/rookery.js").Chat} chat @param {(emoji: string, click: MouseEvent) => void} choose */
  constructor(chat, choose) {
    this.#chat = chat;
    this.#choose = choose;
    this.#tone.selectedIndex = emojiChoices(chat)?.tone ?? 0;
    void this.#load();
  }

  async #load() {
    this.#status.textContent = t("Loading…");
    try {
      this.#list = await loadEmoji();
      this.#show();
    } catch (error) {
      console.warn("cannot load the emoji:", error);
      const again = el("button", { type: "button", class: "link", text: t("Try again"), onclick: () => this.#load() });
      this.#status.replaceChildren(t("The emoji could not be loaded."), " ", again);
    }
  }

  #show() {
    if (!this.#list) return;
    const text = this.search.value.trim();
    const nodes = text ? this.#section(t("Search results"), findEmoji(this.#list, text)) : this.#page(this.#list);
    this.#categories.hidden = text !== "";
    for (const [index, tab] of this.#tabs.entries()) tab.ariaPressed = String(CATEGORIES[index] === this.#category);
    this.#status.textContent = nodes.length ? "" : t("No emoji found");
    this.#body.replaceChildren(...nodes);
    this.#body.scrollTop = 0;
  }

  /** Returns the chosen category. The first one begins with the recent emoji. @param {Emoji[]} list */
  #page(list) {
    const used = this.#category === CATEGORIES[0] ? (emojiChoices(this.#chat)?.recent ?? []) : [];
    const recent = used.flatMap((each) => list.find(({ emoji }) => emoji === each) ?? []);
    const members = list.filter(({ group }) => group === this.#category.group);
    return [...this.#section(t("Recently used"), recent), ...this.#section(this.#category.title, members)];
  }

  /** @param {string} title @param {Emoji[]} entries */
  #section(title, entries) {
    if (!entries.length) return [];
    const buttons = entries.map((entry) => {
      const text = withTone(entry, this.#tone.selectedIndex);
      const onclick = (/** @type {MouseEvent} */ click) => {
        this.#choose(text, click);
        addRecentEmoji(this.#chat, entry.emoji).catch(toastError);
      };
      return el("button", { type: "button", text, title: entry.name, "aria-label": entry.name, onclick });
    });
    return [el("p", { text: title, "aria-hidden": true }), buttonGrid("emoji-grid", title, buttons)];
  }

  #changeTone() {
    const { scrollTop } = this.#body;
    saveEmojiChoices(this.#chat, { tone: this.#tone.selectedIndex }).catch(toastError);
    this.#show();
    this.#body.scrollTop = scrollTop;
  }

  /** @param {KeyboardEvent} event */
  #handleSearchKey(event) {
    const first = this.#body.querySelector("button");
    if (event.key === "ArrowDown") first?.focus();
    else if (event.key === "Enter" && this.search.value.trim()) first?.click();
    else return;
    event.preventDefault();
  }
}
