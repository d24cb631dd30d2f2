// Sheets that collect messages of all conversations: the starred ones, and the calls.

import { affectsErasure, isDeletion, LATE_FILE, recentCalls, starredMessages } from "../../client/internal.js";
import { t } from "../i18n/translation.js";
import { asWritten } from "../messages/imported-messages.js";
import { authorPrefix, previewNodes } from "../messages/message-nodes.js";
import { callOf } from "../messages/kinds/call.js";
import { talkAvatar } from "../ui/avatar.js";
import { exactTime, shortTime } from "../ui/dates.js";
import { el, emit, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { fullName, fullTitle, importedName } from "../ui/names.js";
import { closeSheet, sheetBar } from "../ui/sheet.js";
import { toastError } from "../ui/toast.js";
import { emptyState, skeleton } from "../ui/placeholders.js";

/** @import { Chat, Message } from "../../client/rookery.js" */
/** @import { Change, Client } from "../../client/internal.js" */

/**
 * @typedef {object} Collection
 * @property {string} title
 * @property {[icon: string, heading: string, hint: string]} empty
 * @property {typeof recentCalls} find
 * @property {(message: Message) => { icon: string, label: string, run: () => void }} action Button beside a message.
 */

/** Number of messages that are added at once. */
const PAGE = 50;
/** Kinds of the messages that can change a list. */
const KINDS = ["call", ".state", ".edit", LATE_FILE];

class CollectionSheet extends LiveElement {
  /** @type {Chat} */
  chat = /** @type {any} */ (undefined);
  #collection;
  #count = PAGE;
  /** Number of the search whose result is shown. */
  #turn = 0;
  /** Time at which the first shown message disappears. */
  #expiresAt = Infinity;
  #body = el("div", { class: "sheet-body", tabIndex: -1, "aria-busy": true }, skeleton());

  /** @param {Collection} collection */
  constructor(collection) {
    super();
    this.#collection = collection;
  }

  connectedCallback() {
    this.replaceChildren(sheetBar(this.#collection.title), this.#body);
    const chat = /** @type {Client} */ (this.chat);
    this.watch({ subscribe: (listener) => chat.on("changed", listener) }, (/** @type {Change[]} */ changes) => {
      const isRelevant =
        changes.some(isDeletion) ||
        changes.some(affectsErasure) ||
        changes.some(({ table, row }) => table === "calls" || KINDS.includes(row?.kind));
      // Changes are announced before their write begins.
      if (isRelevant) queueMicrotask(() => this.#refresh());
    });
    this.repeat(1_000, () => this.#expiresAt <= Date.now() && this.#refresh());
    this.#refresh();
  }

  #refresh() {
    this.#expiresAt = Infinity;
    this.#show().catch(toastError);
  }

  async #show() {
    const { title, find, empty } = this.#collection;
    const turn = ++this.#turn;
    const { messages, hasMore, isPartial } = await find(this.chat, this.#count);
    if (turn !== this.#turn) return;
    this.#expiresAt = Math.min(...messages.map(({ expiresAt = Infinity }) => expiresAt));
    const more = () => {
      this.#count += PAGE;
      this.#refresh();
    };
    const nodes = [
      messages.length > 0 &&
        el("ul", { class: "list", "aria-label": title }, ...messages.map((each) => this.#row(each))),
      hasMore && el("button", { type: "button", class: "item accent", text: t("Show more"), onclick: more }),
      !!isPartial &&
        el("p", { class: "note padded", text: t("Without a connection, only messages on this device are found.") }),
    ].filter((node) => node !== false);
    const [name, heading, hint] = empty;
    if (this.#body.contains(document.activeElement)) this.#body.focus({ preventScroll: true });
    this.#body.replaceChildren(...nodes);
    if (!nodes.length) this.#body.append(emptyState(name, heading, hint));
    this.#body.ariaBusy = "false";
  }

  /** @param {Message} message */
  #row(message) {
    const { chat } = this;
    const { conv, mid, from, at } = asWritten(message);
    const me = chat.me.value?.user ?? "";
    const nameOf = (/** @type {string} */ user) => (user.startsWith("~") ? importedName(user) : fullName(chat, user));
    const title = conv === `u:${me}` ? t("Notes to yourself") : fullTitle(chat, conv);
    const picture = chat.conversations.value.find((each) => each.conv === conv)?.avatar;
    const author = conv === `u:${from}` || message.change ? [] : authorPrefix(from === me ? t("You") : nameOf(from));
    const { icon: name, label, run } = this.#collection.action(message);
    const open = () => {
      closeSheet(this);
      emit(document.body, "open-talk", { conv, mid });
    };
    const time = el("time", { text: shortTime(at), title: exactTime(at) });
    const texts = el(
      "span",
      { class: "item-text" },
      el("span", { class: "top" }, el("b", { text: title, dir: "auto" }), time),
      el(
        "small",
        { class: callOf(message)?.isMissed ? "missed" : "", dir: "auto" },
        ...author,
        ...previewNodes(message, nameOf, me),
      ),
    );
    const image = talkAvatar(chat, { conv, title, avatar: picture, size: 44 });
    return el(
      "li",
      {},
      el("button", { type: "button", class: "item found", onclick: open }, image, texts),
      el(
        "button",
        { type: "button", class: "icon-button", title: label, "aria-label": label, onclick: run },
        icon(name),
      ),
    );
  }
}

export class StarredSheet extends CollectionSheet {
  constructor() {
    super({
      title: t("Starred messages"),
      empty: ["star", t("No starred messages"), t("Star a message in its menu to find it here.")],
      find: starredMessages,
      action: (message) => ({
        icon: "star",
        label: t("Remove star"),
        run: () => void this.chat.talk(message.conv).star(message, false).catch(toastError),
      }),
    });
  }
}
customElements.define("starred-sheet", StarredSheet);

export class CallsSheet extends CollectionSheet {
  constructor() {
    super({
      title: t("Calls"),
      empty: ["phone", t("No calls yet"), t("Start a call with the phone button in a chat.")],
      find: recentCalls,
      action: (message) => {
        const { isVideo: video, isMissed } = callOf(message) ?? {};
        const run = () => {
          closeSheet(this);
          emit(document.body, "start-call", { conv: message.conv, video });
        };
        return { icon: video ? "video" : "phone", label: isMissed ? t("Call back") : t("Call again"), run };
      },
    });
  }
}
customElements.define("calls-sheet", CallsSheet);
