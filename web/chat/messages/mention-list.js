// Completion of `@` and the beginning of a name, above the input of a group.

import { fold } from "../../client/internal.js";
import { t } from "../i18n/translation.js";
import { avatar } from "../ui/avatar.js";
import { bdi, el } from "../ui/element.js";

/** @typedef {{ user: string, name?: string }} Member */

const MOST = 6;
/** Unfinished mention. Chinese and Japanese have no space before it, and their keyboards write a wide `@`. */
const BEGUN = /(?<![\p{sc=Latin}\w@./-])[@＠]([\p{L}\p{M}\p{N}._-]*)$/u;

/** Whether a text begins a name of a member. Chinese and Japanese names have no spaces. @param {string} typed @param {Member} member */
function beginsName(typed, { user, name = "" }) {
  const text = fold(typed);
  return fold(` ${user} ${name}`).includes(/^[\p{sc=Han}\p{sc=Hiragana}]/u.test(text) ? text : ` ${text}`);
}

export class MentionList {
  /** @type {Member[]} */
  #found = [];
  #chosen = 0;
  #start = 0;

  /**
   * @param {HTMLTextAreaElement} input
   * @param {() => readonly Member[]} members
   */
  constructor(input, members) {
    this.input = input;
    this.members = members;
    this.element = el("ul", {
      class: "mentions",
      role: "listbox",
      id: "mentions",
      "aria-label": t("Members"),
      hidden: true,
    });
    input.setAttribute("aria-autocomplete", "list");
    input.setAttribute("aria-controls", "mentions");
    input.addEventListener("blur", () => this.#close());
  }

  /** Looks for a name before the cursor. Called after each change of the input. */
  update() {
    const { value, selectionStart, selectionEnd } = this.input;
    const before = BEGUN.exec(value.slice(0, selectionStart));
    if (!before || selectionStart !== selectionEnd || document.activeElement !== this.input) {
      this.#close();
      return;
    }
    const typed = before[1] ?? "";
    this.#start = selectionStart - typed.length - 1;
    this.#found = this.members()
      .filter((member) => beginsName(typed, member))
      .slice(0, MOST);
    this.#chosen = 0;
    this.#show();
  }

  /**
   * Moves in the list, or takes a name.
   *
   * @param {KeyboardEvent} event
   * @returns {boolean} Whether the key was for the list.
   */
  key({ key }) {
    const count = this.#found.length;
    if (!count) return false;
    if (key === "ArrowDown") this.#chosen = (this.#chosen + 1) % count;
    else if (key === "ArrowUp") this.#chosen = (this.#chosen + count - 1) % count;
    else if (key === "Enter" || key === "Tab") {
      this.#take(this.#chosen);
      return true;
    } else if (key === "Escape") {
      this.#close();
      return true;
    } else return false;
    this.#show();
    return true;
  }

  /** @param {number} index */
  #take(index) {
    const member = this.#found[index];
    if (!member) return;
    const { input } = this;
    input.setRangeText(`@${member.user} `, this.#start, input.selectionStart, "end");
    this.#close();
    input.dispatchEvent(new Event("input", { bubbles: true }));
  }

  #close() {
    this.#found = [];
    this.#show();
  }

  #show() {
    this.element.hidden = !this.#found.length;
    this.element.replaceChildren(
      ...this.#found.map(({ user, name = user }, index) =>
        el(
          "li",
          {
            role: "option",
            id: `mention-${index}`,
            class: "item",
            "aria-selected": index === this.#chosen,
            // The input keeps the focus, and the keyboard of a phone stays open.
            onpointerdown: (/** @type {Event} */ event) => event.preventDefault(),
            onclick: () => this.#take(index),
          },
          avatar({ title: name, id: user, size: 32 }),
          el("span", { class: "item-text" }, el("b", {}, bdi(name)), el("small", {}, bdi(`@${user}`))),
        ),
      ),
    );
    if (this.#found.length) this.input.setAttribute("aria-activedescendant", `mention-${this.#chosen}`);
    else this.input.removeAttribute("aria-activedescendant");
  }
}

/**
 * Members that a text mentions.
 *
 * @param {import("../../client/rookery.js").Talk} talk
 * @param {string} text
 */
export function mentionsIn(talk, text) {
  const { group } = /** @type {Partial<import("../../client/rookery.js").GroupTalk>} */ (talk);
  const words = text.toLowerCase().split(/[^\w@.-]+/u);
  return (group?.value.members ?? [])
    .map(({ user }) => user)
    .filter((user) => words.some((word) => word.replace(/[._-]+$/, "") === `@${user}` || word === `@${user}`));
}
