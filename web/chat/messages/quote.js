// Quote: the answered message, in a bubble and above the input.

import { t } from "../i18n/translation.js";
import { tintOf } from "../ui/avatar.js";
import { bdi, el, emit, LiveElement } from "../ui/element.js";
import { fullTitle } from "../ui/names.js";
import { previewNodes } from "./message-nodes.js";
import { authorOf } from "./message-text.js";
import { thumbnailOf } from "./thumbnail.js";

/** @import { Message, Quote } from "../../client/rookery.js" */
/** @import { Talk } from "../../client/internal.js" */
/** @import { Context } from "./message-row.js" */

/** Fills an element of the class `quote`. @param {HTMLElement} quote @param {(Node | string)[]} title @param {Message | undefined} message @param {Context} context */
export function fillQuote(quote, title, message, context) {
  const text = message
    ? previewNodes(message, context.nameOf, context.me)
    : [t("The original message is not available")];
  const thumbnail = message && thumbnailOf(message, context);
  quote.classList.toggle("with-thumbnail", !!thumbnail);
  quote.replaceChildren(el("b", {}, ...title), el("span", { dir: "auto" }, ...text), thumbnail ?? "");
  return quote;
}

/** Quote in a bubble. Its row renders again when a loaded original changes. The quote itself follows any other one. */
export class MessageQuote extends LiveElement {
  #mid;
  #context;
  #isLoaded;
  #button = el("button", { type: "button", class: "quote", "data-for": "quote" }, el("b"), el("span"));

  /** @param {Message} reply @param {Message | undefined} original @param {Context} context */
  constructor({ key, replyTo = "" }, original, context) {
    super();
    this.#mid = replyTo;
    this.#context = context;
    this.#isLoaded = !!original;
    this.#button.addEventListener("click", () => emit(this, "open-message", { mid: replyTo, from: key }));
    this.append(this.#button);
    if (original) this.#show(original);
  }

  connectedCallback() {
    const talk = /** @type {Talk} */ (this.#context.talk);
    if (!this.#isLoaded) this.onDisconnect(talk.follow(this.#mid, (original) => this.#show(original)));
  }

  /** @param {Message | undefined} original */
  #show(original) {
    const { me, nameOf } = this.#context;
    const author = original && authorOf(original);
    const name = !author ? t("Reply", {}, "noun") : author === me ? t("You") : bdi(nameOf(author));
    fillQuote(this.#button, [name], original, this.#context);
    if (author) this.#button.classList.add(`tint-${tintOf(author)}`);
  }
}
customElements.define("message-quote", MessageQuote);

/** Adds the name of its group to the title of a quote. @param {(Node | string)[]} title @param {Message} message @param {Context} context */
export const withGroup = (title, { conv }, { chat }) => [...title, " · ", bdi(fullTitle(chat, conv))];

/** Quote of a private reply. Its content comes from this device's copy of the group, never from the sender or a node. */
export class GroupQuote extends LiveElement {
  #quote;
  #context;

  /** @param {Quote} quote @param {Context} context */
  constructor(quote, context) {
    super();
    this.#quote = quote;
    this.#context = context;
    // Keeps the height of the row until the store has answered.
    this.append(el("span", { class: "quote" }, el("b", { text: "\u00a0" }), el("span", { text: "\u00a0" })));
  }

  connectedCallback() {
    const { conv, mid } = this.#quote;
    const group = /** @type {Talk} */ (this.#context.chat.talk(conv));
    this.onDisconnect(group.followStored(mid, (original) => this.#show(original)));
  }

  /** @param {Message | undefined} original */
  #show(original) {
    const context = this.#context;
    if (!original) {
      const title = [t("Reply to a group message")];
      return this.replaceChildren(fillQuote(el("span", { class: "quote" }), title, undefined, context));
    }
    const author = authorOf(original);
    const button =
      this.querySelector("button") ??
      el("button", { type: "button", "data-for": "quote", onclick: () => emit(this, "open-talk", { ...this.#quote }) });
    button.className = `quote tint-${tintOf(author)}`;
    const name = author === context.me ? t("You") : bdi(context.nameOf(author));
    fillQuote(button, withGroup([name], original, context), original, context);
    if (!button.parentNode) this.replaceChildren(button);
  }
}
customElements.define("group-quote", GroupQuote);
