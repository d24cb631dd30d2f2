// Conversation list: its entries, and the number of unread messages.

import { unreadOf } from "./inbox.js";
import { isSilent } from "./kinds.js";
import { shownReaction } from "./lists/reactions.js";
import { live } from "./live.js";

/** @import { Conv, Conversation } from "./rookery.js" */
/** @import { Client } from "./chat.js" */
/** @import { Row } from "./kinds.js" */

export class List {
  #chat;
  /** @type {Map<string, Conversation>} */
  #items = new Map();
  conversations = live(/** @type {readonly Conversation[]} */ ([]));
  unread = live(0);

  /** @param {Client} chat */
  constructor(chat) {
    this.#chat = chat;
  }

  /** @param {Conv} conv @param {Row} [unsent] @returns {Conversation} */
  #item(conv, unsent) {
    const { people, drafts } = this.#chat.tables;
    const row = this.#chat.data.talk(conv);
    const talk = this.#chat.talk(conv);
    const last = unsent ?? row.last;
    const { muted_until: mutedUntil = 0, pinned = false, archived = false } = talk.state;
    const reaction = unsent ? undefined : shownReaction(row, this.#chat.data);
    const name = conv.slice(2);
    const person = people.get(conv[0] === "g" ? conv : name);
    return {
      conv,
      title: row.title ?? person?.name ?? name,
      unread: unreadOf(row),
      typing: talk.typing.peek(),
      draft: drafts.get(conv) ?? "",
      mutedUntil,
      pinned,
      archived,
      ...(talk.state.unread && { markedUnread: true }),
      avatar: person?.avatar ?? person?.icon,
      last: last && talk.project(last),
      ...(reaction && { reaction }),
      ...(this.#chat.requests.has(conv) && { request: true, avatar: undefined }),
    };
  }

  /** Computes entries again. @param {Iterable<Conv>} [convs] Default: all. */
  refresh(convs) {
    const { talks, outbox, deleted } = this.#chat.tables;
    /** @type {Map<Conv, Row>} */
    const unsent = new Map();
    for (const row of outbox.values()) if (!isSilent(row) && !deleted.has(row.mid ?? "")) unsent.set(row.conv, row);
    if (!convs) {
      this.#items.clear();
      convs = /** @type {Conv[]} */ ([...talks.keys(), ...unsent.keys()]);
    }
    for (const conv of convs) {
      if (talks.get(conv)?.at || unsent.has(conv)) this.#items.set(conv, this.#item(conv, unsent.get(conv)));
      else this.#items.delete(conv);
    }
    const items = [...this.#items.values()];
    const at = (/** @type {Conversation} */ { conv, last }) => Math.max(talks.get(conv)?.at ?? 0, last?.at ?? 0);
    items.sort((a, b) => +b.pinned - +a.pinned || at(b) - at(a));
    this.conversations.set(items);
    this.unread.set(totalUnread(items));
  }
}

/** Whether messages of a conversation are no reason to disturb the user. @param {Partial<Conversation>} item */
export const isQuiet = ({ archived, mutedUntil = 0 }) => !!archived || mutedUntil > Date.now();

/** Returns the number for the title and the icon of an app. @param {readonly Partial<Conversation>[]} items */
export const totalUnread = (items) =>
  items.reduce((sum, item) => sum + (isQuiet(item) ? 0 : item.unread || (item.markedUnread ? 1 : 0)), 0);
