// Conversation list: its entries, and the number of unread messages.

import { live } from "../live.js";
import { isBlocked, isSilent } from "../model/row.js";
import { isMentioned, totalOf, unreadOf } from "../model/summary.js";
import { withdrawalKey } from "../model/withdrawal.js";
import { timerDelay } from "../timer-delay.js";
import { callLineOf, shownCalls } from "./call-lines.js";
import { Projector } from "./projector.js";
import { ShownSummaries } from "./shown-summaries.js";

/** @import { Conv, Conversation } from "../rookery.js" */
/** @import { CallRecord } from "../model/call-record.js" */
/** @import { Row } from "../model/row.js" */
/** @import { Summary } from "../model/summary.js" */
/** @import { Local } from "./projector.js" */

export class List {
  #host;
  /** @type {Map<string, Conversation>} */
  #items = new Map();
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #expiryTimer;
  #summaries;
  conversations = live(/** @type {readonly Conversation[]} */ ([]));
  unread = live(0);

  /** @param {Local & { requests: { has(conv: Conv): boolean }, talk(conv: Conv): { typing: { peek(): readonly string[] } } }} host */
  constructor(host) {
    this.#host = host;
    this.#summaries = new ShownSummaries(host, (conv) => this.refresh([conv]));
  }

  /** @param {Conv} conv @param {Row | undefined} unsent @param {CallRecord[]} calls Those with a line. @returns {Conversation} */
  #item(conv, unsent, calls) {
    const { data } = this.#host;
    const { people, drafts, nicknames } = data.tables;
    const projector = new Projector(this.#host, conv);
    const [summary, { state }] = [this.#summaries.get(conv), projector];
    const last = unsent ?? summary.last;
    const call = unsent ? undefined : calls.findLast(({ at }) => at >= (last?.at ?? 0));
    const { muted_until: mutedUntil = 0, pinned = false, archived = false } = state;
    const reaction = unsent || call ? undefined : shownReaction(summary, data);
    const name = conv.slice(2);
    const person = people.get(conv[0] === "g" ? conv : name);
    const nickname = conv[0] === "u" && nicknames.get(name)?.name;
    const unseen = totalOf(summary, "unseen");
    return {
      conv,
      title: nickname || (summary.title ?? person?.name ?? name),
      unread: unreadOf(summary) + calls.filter(({ isUnread }) => isUnread).length,
      ...(isMentioned(summary) && { mentioned: true }),
      ...(unseen && { unseen }),
      typing: this.#host.talk(conv).typing.peek(),
      draft: drafts.get(conv) ?? "",
      mutedUntil,
      ...(typeof state.muted_except === "string" && { mutedExcept: state.muted_except }),
      pinned,
      archived,
      ...(state.unread && { markedUnread: true }),
      avatar: person?.avatar ?? person?.icon,
      last: call ? callLineOf(call, projector.context) : last && projector.project(last),
      ...(reaction && { reaction }),
      ...(this.#host.requests.has(conv) && { request: true, avatar: undefined }),
    };
  }

  /** Computes entries again. @param {Iterable<Conv>} [convs] Default: all. */
  refresh(convs) {
    const { data, messages } = this.#host;
    const { deletions } = messages;
    /** @type {Map<Conv, Row>} */
    const unsent = new Map();
    for (const row of data.tables.outbox.values()) {
      // A late write of another tab can have stored a withdrawn row again.
      const isDeleted = deletions.hasId(row.mid ?? "") || data.tables.self.has(withdrawalKey(row.cid));
      if (!isSilent(row) && !isDeleted) unsent.set(row.conv, row);
    }
    const allCalls = shownCalls(this.#host);
    if (!convs) {
      this.#items.clear();
      convs = [...messages.conversations, ...unsent.keys(), ...allCalls.map(({ conv }) => conv)];
    }
    for (const conv of convs) {
      const calls = allCalls.filter((call) => call.conv === conv);
      if (messages.summary(conv).at || unsent.has(conv) || calls.length)
        this.#items.set(conv, this.#item(conv, unsent.get(conv), calls));
      else this.#items.delete(conv);
    }
    const items = [...this.#items.values()];
    const at = (/** @type {Conversation} */ { conv, last }) => Math.max(messages.summary(conv).at, last?.at ?? 0);
    items.sort((a, b) => +b.pinned - +a.pinned || at(b) - at(a));
    this.conversations.set(items);
    this.unread.set(totalUnread(items));
    this.#hideOnTime(items);
  }

  /** Without a connection, no write takes a disappearing message out of the list. @param {readonly Conversation[]} items */
  #hideOnTime(items) {
    clearTimeout(this.#expiryTimer);
    const endOf = (/** @type {Conversation} */ { conv, last }) =>
      Math.min((!last?.erased && last?.expiresAt) || Infinity, this.#summaries.nextEnd(conv));
    const timed = items.filter((item) => endOf(item) < Infinity);
    if (!timed.length) return;
    const next = timed.reduce((first, item) => Math.min(first, endOf(item)), Infinity);
    const hide = () => this.refresh(timed.map(({ conv }) => conv));
    this.#expiryTimer = setTimeout(hide, timerDelay(next - Date.now()));
    // A program in Node.js must end after `close`.
    Object(this.#expiryTimer).unref?.();
  }
}

/** Returns the reaction of a summary while no message is newer. @param {Summary} summary @param {Local["data"]} data */
function shownReaction({ conv, reaction, last }, data) {
  const isNewest = reaction && last && reaction.at >= last.at;
  return isNewest && !isBlocked({ conv, from: reaction.from }, data) ? reaction : undefined;
}

/** Whether messages of a conversation are no reason to disturb the user. @param {Partial<Conversation>} item */
export const isQuiet = ({ archived, mutedUntil = 0 }) => !!archived || mutedUntil > Date.now();

/** Returns the choice of what passes a group's present mute. An archived group has none. @param {Partial<Conversation>} item */
export const exceptionOf = ({ archived, mutedUntil = 0, mutedExcept }) =>
  !archived && mutedUntil > Date.now() ? mutedExcept : undefined;

/** Returns the number for the title and the icon of an app. @param {readonly Partial<Conversation>[]} items */
export const totalUnread = (items) =>
  items.reduce((sum, item) => sum + (isQuiet(item) ? 0 : item.unread || (item.markedUnread ? 1 : 0)), 0);
