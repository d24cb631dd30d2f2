// Bot bar, above the input: *Start* in a new chat with a bot, and in a group the bots that will get the begun message.

import { addresseesOf } from "../../client/internal.js";
import { formatList, t } from "../i18n/translation.js";
import { el } from "../ui/element.js";

/** @import { ConversationState } from "../../e2ee/seal.js" */
/** @import { ComposeBox } from "./compose-box.js" */

export class BotBar {
  #box;
  #start = el("button", { type: "button", class: "button primary", text: t("Start"), hidden: true });
  #notice = el("p", { role: "status" });
  element = el("div", { class: "bot-bar" }, this.#start, this.#notice);
  /** @type {ConversationState["bots"]} */
  bots;

  /** @param {ComposeBox} box */
  constructor(box) {
    this.#box = box;
    this.#start.addEventListener("click", () => box.command("/start"));
  }

  /** @param {string} text Text of the input. @param {string} [answered] Author of the message that it answers. */
  update(text, answered) {
    const { chat, context, isOpen } = this.#box;
    const { conv, messages } = context.talk;
    const isNew = () => !messages.value.length && !chat.conversations.value.find((each) => each.conv === conv)?.last;
    const awaitsStart = !!(isOpen && conv[0] === "u" && this.bots?.[conv.slice(2)] && isNew());
    this.#start.toggleAttribute("hidden", !awaitsStart);
    this.#box.closest("talk-view")?.classList.toggle("awaits-start", awaitsStart);
    const names = conv[0] === "g" ? addresseesOf(this.bots, text.trim(), answered).map(context.nameOf) : [];
    const notice = names.length ? t("This message also goes to {name}.", { name: formatList(names) }) : "";
    if (this.#notice.textContent !== notice) this.#notice.textContent = notice;
  }
}
