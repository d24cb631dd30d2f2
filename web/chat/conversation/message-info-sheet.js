// Sheet about one message: the people who have voted, reacted and read.

import { recipientsOf } from "../../client/internal.js";
import { t, tNodes } from "../i18n/translation.js";
import { previewNodes } from "../messages/message-nodes.js";
import { canSend } from "../messages/permissions.js";
import { followMessage } from "../messages/present-message.js";
import { avatar } from "../ui/avatar.js";
import { exactTime } from "../ui/dates.js";
import { bdi, el, LiveElement } from "../ui/element.js";
import { fullName, isRequest } from "../ui/names.js";
import { closeSheet, sheetBar } from "../ui/sheet.js";
import { reasonOf, toastError } from "../ui/toast.js";

/** @import { Chat, GroupTalk, Message } from "../../client/rookery.js" */
/** @import { Client } from "../../client/internal.js" */

/** Interval in which the readers are loaded, in milliseconds. No event tells of a single member of a group. */
const READERS_EVERY = 10_000;

export class MessageInfoSheet extends LiveElement {
  /** @type {Chat} */
  chat = /** @type {any} */ (undefined);
  /** @type {{ message: Message }} */
  detail = /** @type {any} */ (undefined);
  /** @type {Message | undefined} */
  #message;
  #choices = el("div");
  #readers = el("div");

  connectedCallback() {
    const { message } = this.detail;
    const talk = this.chat.talk(message.conv);
    const body = el("div", { class: "sheet-body", tabIndex: 0 }, this.#choices, this.#readers);
    this.replaceChildren(sheetBar(t("Message info")), body);
    this.#show(message);
    this.onDisconnect(followMessage(talk, message, (present) => this.#show(present)));
    // Check marks change without a write to their message.
    this.watch(talk.messages, (messages) => {
      const state = messages.findLast(({ key }) => key === message.key)?.state;
      if (!this.#message || !state || state === this.#message.state || this.#message.state === "received") return;
      this.#message = { ...this.#message, state };
      void this.#showReaders();
    });
    this.repeat(READERS_EVERY, () => void this.#showReaders());
  }

  /** @param {Message | undefined} message */
  #show(message) {
    const old = this.#message;
    this.#message = message;
    if (!message) return closeSheet(this);
    if (JSON.stringify(message) !== JSON.stringify(old)) this.#showChoices(message);
    if (message.state !== old?.state) void this.#showReaders();
  }

  /** @param {Message} message */
  #showChoices(message) {
    const { poll, reactions, at } = message;
    const text = previewNodes(message, (user) => this.#nameOf(user), this.chat.me.value?.user ?? "");
    const remove = el("button", {
      type: "button",
      class: "button plain",
      text: t("Remove"),
      onclick: () => {
        this.chat.talk(message.conv).react(message, "").catch(toastError);
        closeSheet(this);
      },
    });
    remove.hidden = !canSend(this.chat.talk(message.conv), ".reaction");
    this.#choices.replaceChildren(
      el(
        "div",
        { class: "subject" },
        el("p", { dir: "auto" }, ...text),
        el("p", { class: "note", text: exactTime(at) }),
      ),
      ...(poll?.options ?? []).flatMap(({ text: option, users }) => this.#section(option, users, poll?.unencrypted)),
      ...reactions.flatMap(({ emoji, users, unencrypted }) => this.#section(emoji, users, unencrypted, remove)),
    );
  }

  async #showReaders() {
    const message = this.#message;
    if (!message || message.state === "received" || message.sharedBy) return;
    const note = (/** @type {string} */ text) => el("p", { class: "note padded", text });
    try {
      const recipients = await recipientsOf(this.chat, message);
      if (!recipients) return this.#readers.replaceChildren(note(t("The readers of this message are not known.")));
      const titles = { read: t("Read by"), delivered: t("Delivered to"), sent: t("Not delivered yet") };
      const nodes = Object.entries(titles).flatMap(([wanted, title]) => {
        const users = recipients.filter(({ state }) => state === wanted).map(({ user }) => user);
        return this.#section(title, users);
      });
      if (!recipients.length && message.conv[0] === "g")
        nodes.push(note(t("All other members joined after this message.")));
      if (recipients.some(({ state }) => state === "delivered"))
        nodes.push(note(t("People who have turned off read receipts never appear as readers.")));
      // A screen reader would lose its place in new elements.
      if (nodes.map((node) => node.textContent).join("") !== this.#readers.textContent)
        this.#readers.replaceChildren(...nodes);
    } catch (error) {
      this.#readers.replaceChildren(note(reasonOf(error)));
    }
  }

  /**
   * @param {string} title @param {readonly string[]} users @param {boolean} [unencrypted]
   * @param {HTMLElement} [action] Button in the user's own row. @returns {HTMLElement[]}
   */
  #section(title, users, unencrypted, action) {
    if (!users.length) return [];
    const values = { title: bdi(title), count: users.length };
    const heading = unencrypted
      ? tNodes("{title} · {count, number}, not all encrypted", values)
      : tNodes("{title} · {count, number}", values);
    return [
      el("h3", { class: "heading" }, ...heading),
      el("ul", { class: "list", "aria-label": title }, ...users.map((user) => this.#row(user, action))),
    ];
  }

  /** @param {string} user @param {HTMLElement} [action] */
  #row(user, action) {
    const isMe = user === this.chat.me.value?.user;
    const title = this.#nameOf(user);
    // Reading a profile can cause a request, and a group can have a thousand members.
    const picture = isRequest(this.chat, `u:${user}`)
      ? undefined
      : /** @type {Client} */ (this.chat).tables.people.get(user)?.avatar;
    return el(
      "li",
      { class: "item" },
      avatar({ title, id: user, avatar: picture, size: 40 }),
      el("span", { class: "item-text" }, el("b", {}, isMe ? t("You") : bdi(title))),
      isMe && action,
    );
  }

  /** @param {string} user */
  #nameOf(user) {
    if (user.startsWith("~")) return user.slice(1);
    const { group } = /** @type {Partial<GroupTalk>} */ (this.chat.talk(this.detail.message.conv));
    return fullName(this.chat, user, group?.value.members.find((member) => member.user === user)?.name);
  }
}
customElements.define("message-info-sheet", MessageInfoSheet);
