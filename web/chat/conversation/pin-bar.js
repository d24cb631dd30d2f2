// Bar with one pinned message, above the conversation. A click goes to this message, and shows the next one.

import { mayPin, Pins } from "../../client/lists/pins.js";
import { t } from "../i18n/translation.js";
import { previewNodes } from "../messages/message-nodes.js";
import { el, emit, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { fullName, isRequest } from "../ui/names.js";
import { toastError } from "../ui/toast.js";

/** @import { Chat, GroupTalk, Message, Talk } from "../../client/rookery.js" */
/** @import { Client } from "../../client/chat.js" */

export class PinBar extends LiveElement {
  #chat;
  #talk;
  #pins;
  /** @type {Message[]} */
  #messages = [];
  #index = 0;
  /** Number of the refresh whose result is shown. */
  #turn = 0;
  #title = el("b");
  #text = el("small", { dir: "auto" });

  /** @param {Chat} chat @param {Talk & Partial<GroupTalk>} talk */
  constructor(chat, talk) {
    super();
    this.#chat = /** @type {Client} */ (chat);
    this.#talk = talk;
    this.#pins = new Pins(talk);
  }

  connectedCallback() {
    const chat = this.#chat;
    const refresh = () => void this.#refresh();
    const texts = el("span", { class: "item-text" }, this.#title, this.#text);
    this.replaceChildren(
      el("button", { type: "button", class: "item", onclick: () => this.#go() }, icon("pin"), texts),
    );
    this.watch(chat.conversations, () => this.#show());
    this.watch({ subscribe: (listener) => chat.on("changed", listener) }, (/** @type {any} */ changes) => {
      if (this.#pins.apply(changes)) refresh();
    });
    this.watch(chat.link, ({ state }) => state === "live" && refresh());
    if (this.#talk.group) this.watch(this.#talk.group, refresh);
    this.repeat(1_000, () => this.#messages.some(({ expiresAt = Infinity }) => expiresAt <= Date.now()) && refresh());
    this.#pins.load().then(refresh, (error) => console.warn("cannot read the pinned messages:", error));
  }

  /** Returns the entry for the menu of a message, if the user can pin. @param {Message} message */
  menuEntry(message) {
    const group = this.#talk.group?.value;
    if (isRequest(this.#chat, message.conv) || group?.myRole === "gone" || !mayPin(this.#chat.user, group)) return;
    const isPinned = this.#pins.mids.includes(message.mid ?? "");
    return {
      label: isPinned ? t("Unpin") : t("Pin for everyone"),
      icon: "pin",
      run: () => void this.#pins.set(message, !isPinned).catch(toastError),
    };
  }

  async #refresh() {
    const turn = ++this.#turn;
    const messages = await this.#pins.messages();
    if (turn !== this.#turn) return;
    if (messages[0]?.mid !== this.#messages[0]?.mid || this.#index >= messages.length) this.#index = 0;
    this.#messages = messages;
    this.#show();
  }

  #show() {
    const chat = this.#chat;
    const message = isRequest(chat, this.#talk.conv) ? undefined : this.#messages[this.#index];
    const total = this.#messages.length;
    this.hidden = !message;
    this.#title.textContent =
      total > 1
        ? t("Pinned message {place, number} of {total, number}", { place: this.#index + 1, total })
        : t("Pinned message");
    this.#text.replaceChildren(...(message ? previewNodes(message, (user) => fullName(chat, user), chat.user) : []));
  }

  #go() {
    const { conv, mid } = this.#messages[this.#index];
    emit(this, "open-talk", { conv, mid });
    this.#index = (this.#index + 1) % this.#messages.length;
    this.#show();
  }
}
customElements.define("pin-bar", PinBar);
