// Sheet about one message: the people who have voted, have not voted, and have reacted and read.

import { recipientsOf } from "../../client/internal.js";
import { t, tNodes } from "../i18n/translation.js";
import { unnamedVotesOf } from "../messages/kinds/poll.js";
import { previewNodes } from "../messages/message-nodes.js";
import { canSend } from "../messages/permissions.js";
import { followMessage } from "../messages/present-message.js";
import { avatar } from "../ui/avatar.js";
import { exactTime } from "../ui/dates.js";
import { bdi, el, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { compareNames, fullName, isKnownBot, isRequest, plainName } from "../ui/names.js";
import { closeSheet, sheetBar } from "../ui/sheet.js";
import { refill } from "../ui/sheet-page.js";
import { reasonOf, toastError } from "../ui/toast.js";

/** @import { Chat, GroupTalk, Message } from "../../client/rookery.js" */
/** @import { Client } from "../../client/internal.js" */

/** Interval in which the readers are loaded, in milliseconds. No event tells of a single member of a group. */
const READERS_EVERY = 10_000;
/** Number of people whom the lists of choices, or those of readers, show together at first. A group can have a thousand. */
const FIRST = 48;
/** Least number of people in a list at first, and the number that its button adds. */
const [FIRST_MIN, STEP] = [3, 100];

/**
 * List of people.
 *
 * @typedef {object} Section
 * @property {string} key Tells the list from others with the same title.
 * @property {string} title
 * @property {readonly string[]} users
 * @property {boolean} [unencrypted]
 * @property {HTMLElement} [action] Button in the user's own row.
 */

export class MessageInfoSheet extends LiveElement {
  /** @type {Chat} */
  chat = /** @type {any} */ (undefined);
  /** @type {{ message: Message }} */
  detail = /** @type {any} */ (undefined);
  /** @type {Message | undefined} */
  #message;
  #choices = el("div");
  #readers = el("div");
  /** Number of rows in each list that the user has extended. @type {Map<string, number>} */
  #limits = new Map();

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
    const { group } = /** @type {Partial<GroupTalk>} */ (talk);
    if (group && message.poll) this.watch(group, () => this.#message && this.#showChoices(this.#message));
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
    const options = (poll?.options ?? []).map(({ text: title, users }, index) => ({
      key: `option ${index}`,
      title,
      users,
      unencrypted: poll?.unencrypted,
    }));
    refill(
      this.#choices,
      el(
        "div",
        { class: "subject" },
        el("p", { dir: "auto" }, ...text),
        el("p", { class: "note", text: exactTime(at) }),
        poll?.closed && el("p", { class: "note" }, ...this.#closingNodes(poll.closed)),
      ),
      ...this.#sections([
        ...options,
        { key: "not voted", title: t("Not voted"), users: this.#nonVoters(message) },
        ...reactions.map(({ emoji, ...rest }) => ({ ...rest, key: `reaction ${emoji}`, title: emoji, action: remove })),
      ]),
    );
  }

  /** @param {{ by?: string }} closed */
  #closingNodes({ by }) {
    if (!by) return [t("Poll closed")];
    if (by === this.chat.me.value?.user) return [t("You closed this poll")];
    return tNodes("{name} closed this poll", { name: bdi(this.#nameOf(by)) });
  }

  /** Returns the present participants who have no vote in a poll, by name. @param {Message} message */
  #nonVoters(message) {
    const voters = new Set(message.poll?.options.flatMap(({ users }) => users));
    // The voters of an import can be any of the participants.
    if (!message.poll || unnamedVotesOf(message) || [...voters].some((user) => user.startsWith("~"))) return [];
    const { group } = /** @type {Partial<GroupTalk>} */ (this.chat.talk(message.conv));
    const pair = [...new Set([this.chat.me.value?.user ?? "", message.conv.slice(2)])].map((user) => ({ user }));
    return (group?.value.members ?? pair)
      .filter(({ user }) => !voters.has(user) && !isKnownBot(this.chat, user))
      .sort((a, b) => compareNames(plainName(a), plainName(b)))
      .map(({ user }) => user);
  }

  async #showReaders() {
    const message = this.#message;
    if (!message || message.state === "received" || message.sharedBy) return;
    const note = (/** @type {string} */ text) => el("p", { class: "note padded", text });
    try {
      const recipients = await recipientsOf(this.chat, message);
      if (!recipients) return this.#readers.replaceChildren(note(t("The readers of this message are not known.")));
      const titles = { read: t("Read by"), delivered: t("Delivered to"), sent: t("Not delivered yet") };
      const nodes = this.#sections(
        Object.entries(titles).map(([key, title]) => {
          return { key, title, users: recipients.filter(({ state }) => state === key).map(({ user }) => user) };
        }),
      );
      if (!recipients.length && message.conv[0] === "g")
        nodes.push(note(t("All other members joined after this message.")));
      if (recipients.some(({ state }) => state === "delivered"))
        nodes.push(note(t("People who have turned off read receipts never appear as readers.")));
      // A screen reader would lose its place in new elements.
      if (nodes.map((node) => node.textContent).join("") !== this.#readers.textContent) refill(this.#readers, ...nodes);
    } catch (error) {
      this.#readers.replaceChildren(note(reasonOf(error)));
    }
  }

  /** @param {Section[]} sections @returns {HTMLElement[]} */
  #sections(sections) {
    const filled = sections.filter(({ users }) => users.length);
    const first = Math.max(FIRST_MIN, Math.floor(FIRST / filled.length));
    return filled.flatMap((section) => {
      const { title, users, unencrypted } = section;
      const values = { title: bdi(title), count: users.length };
      const heading = unencrypted
        ? tNodes("{title} · {count, number}, not all encrypted", values)
        : tNodes("{title} · {count, number}", values);
      return [el("h3", { class: "heading" }, ...heading), this.#list(section, this.#limits.get(section.key) ?? first)];
    });
  }

  /** @param {Section} section @param {number} limit @returns {HTMLElement} */
  #list(section, limit) {
    const { key, title, action } = section;
    const me = this.chat.me.value?.user ?? "";
    // The row with the button must not be among the hidden ones.
    const isMeHidden = action && section.users.indexOf(me) >= limit;
    const users = isMeHidden ? [me, ...section.users.filter((user) => user !== me)] : section.users;
    const showMore = () => {
      this.#limits.set(key, limit + STEP);
      const longer = this.#list(section, limit + STEP);
      list.replaceWith(longer);
      const next = /** @type {HTMLElement} */ (longer.children[limit]);
      Object.assign(next, { tabIndex: -1 }).focus({ preventScroll: true });
    };
    const more = el(
      "button",
      { type: "button", class: "item accent", "data-for": key, onclick: showMore },
      icon("down"),
      el("span", { class: "item-text", text: t("Show more people") }),
    );
    const rows = users.slice(0, limit).map((user) => this.#row(user, action));
    const list = el("ul", { class: "list", "aria-label": title }, ...rows, users.length > limit && el("li", {}, more));
    return list;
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
