// The `@` button: leads to each mention of the user, and each reply to the user, that has not been on the screen.

import { formatNumber, t } from "../i18n/translation.js";
import { el, LiveElement, updateChildren } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { toastError } from "../ui/toast.js";

/** @import { Chat, Message, Talk } from "../../client/rookery.js" */
/**
 * Messages on the screen.
 *
 * @typedef {object} View
 * @property {(mid: string) => Promise<void>} reveal
 * @property {() => void} look Calls `see` with the visible messages, if the user is looking.
 */

/** Time before the button appears, in milliseconds. A message that arrives in view is seen by then. */
const SHOWN_AFTER = 400;

export class MentionButton extends LiveElement {
  #chat;
  #talk;
  #view;
  #count = 0;
  #timer = 0;
  #badge = el("span", { class: "badge" });
  #button = el("button", { type: "button", class: "jump-mention", hidden: true }, icon("mention"), this.#badge);

  /** @param {Chat} chat @param {Talk} talk @param {View} view */
  constructor(chat, talk, view) {
    super();
    this.#chat = chat;
    this.#talk = talk;
    this.#view = view;
    this.#button.addEventListener("click", () => void this.#step().catch(toastError));
    this.append(this.#button);
  }

  connectedCallback() {
    this.watch(this.#chat.conversations, (all) => {
      const count = all.find(({ conv }) => conv === this.#talk.conv)?.unseen ?? 0;
      if (count === this.#count) return;
      const isFirst = !this.#count;
      this.#count = count;
      if (isFirst) this.#timer = window.setTimeout(() => this.#appear(), SHOWN_AFTER);
      if (!count) clearTimeout(this.#timer);
      this.#show();
      // A reply can be on the screen before the author of its quote is known.
      if (count) queueMicrotask(() => this.#view.look());
    });
    this.onDisconnect(() => clearTimeout(this.#timer));
  }

  /** @param {() => readonly Message[]} visible Measures the screen, which most conversations never need. */
  see(visible) {
    if (this.#count) this.#talk.see(visible());
  }

  #appear() {
    this.#button.hidden = false;
  }

  #show() {
    const count = this.#count;
    if (!count) this.#button.hidden = true;
    updateChildren(this.#badge, [new Text(formatNumber(count))]);
    this.#button.title = t("Go to the next mention or reply");
    this.#button.ariaLabel = t("Go to the next mention or reply, {count, number, ::group-off} left", { count });
  }

  async #step() {
    const message = await this.#talk.firstUnseen();
    if (!message?.mid || !this.isConnected) return;
    await this.#view.reveal(message.mid);
    // A message that is higher than the screen, or that has no row, must not hold up the later ones.
    this.#talk.see([message]);
  }
}
customElements.define("mention-button", MentionButton);
