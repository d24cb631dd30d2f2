// Message list: the messages of a conversation as an application sees them. Those of the timeline come first, and the unsent
// ones follow.

import { live } from "../live.js";
import { isEqual } from "../messages/row-changes.js";
import { isStarred, project, stateOf } from "../model/projection.js";
import { END, hasReceivedSeq, isSameEra, isSilent, timeOf } from "../model/row.js";
import { firstUnreadOf, unreadOf } from "../model/summary.js";
import { canBeUnread, isUnreadAt } from "../model/unread.js";
import { timerDelay } from "../timer-delay.js";
import { callLineOf, shownCalls, withCallLines } from "./call-lines.js";
import { GapLines } from "./gap-lines.js";
import { unsentRelations } from "./projector.js";
import { PAGE, Timeline } from "./timeline.js";

/** @import { Conv, Message } from "../rookery.js" */
/** @import { Live } from "../live.js" */
/** @import { Touched } from "../messages/notices.js" */
/** @import { Context } from "../model/projection.js" */
/** @import { Row } from "../model/row.js" */
/** @import { History } from "../sources/history.js" */
/** @import { OutboxRow } from "../storage/data.js" */
/** @import { Local, Projector } from "./projector.js" */
/** @import { Loaded } from "./timeline.js" */
/** Message with what it was computed from, apart from its entry. @typedef {{ message: Message, unsent: Row[], isQuoteDeleted: boolean }} Item */

/** Maximum number of unread messages that are loaded to find the first one. */
const UNREAD_MAX = 5_000;

export class MessageList {
  /** @type {Live<readonly Message[]>} */
  messages;
  /** @type {Live<Message | undefined>} */
  firstUnread = live(/** @type {Message | undefined} */ (undefined));
  /** End of the first load. @type {Promise<unknown>} */
  loading = Promise.resolve();
  /** Set from the first load on. @type {Timeline | undefined} */
  timeline;
  /** Stands for the present opening. Missing until an application uses the messages. @type {object | undefined} */
  #opening;
  /** Whether a failure has ended the first load. The list follows all changes nevertheless. */
  #isPartial = false;
  /** Whether a connection has become live since the last load began. */
  #hasReconnected = false;
  /** While the conversation is opened: `seq` of the last message that the user had read. */
  #lineAfter = Infinity;
  /** Number of messages to load before any is shown. With a part of the unread ones, `firstUnread` would be wrong. */
  #awaited = 0;
  /** While the conversation loads: id of the first unread message that was stored. @type {string | undefined} */
  #sought;
  /** Value of `completeFrom` at the last write. */
  #completeFrom = Infinity;
  /** Rows of the outbox by `cid`. One that has left it stays until the timeline has its stored form. @type {Map<string, OutboxRow>} */
  #unsent = new Map();
  /** @type {WeakMap<Loaded, Item>} */
  #items = new WeakMap();
  /** Unsent messages as they were last shown, by key. @type {Map<string, Message>} */
  #written = new Map();
  #gapLines = new GapLines();
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #expiryTimer;
  #conv;
  #host;
  #projector;

  /**
   * @param {Conv} conv @param {Local & { history: History, ready: Promise<void> }} host @param {Projector} projector
   * @param {() => void} onWatch Called before the first subscription.
   */
  constructor(conv, host, projector, onWatch) {
    this.#conv = conv;
    this.#host = host;
    this.#projector = projector;
    this.messages = live(/** @type {readonly Message[]} */ ([]), (isWatched) => {
      if (isWatched) onWatch();
      this.#open(isWatched);
    });
  }

  /** @param {boolean} isWatched */
  #open(isWatched) {
    if (!this.#opening || this.#isPartial) {
      this.#isPartial = false;
      this.loading = this.#load((this.#opening = {}));
    } else if (isWatched && this.#lineAfter === Infinity) {
      this.#lineAfter = this.#projector.summary.readUpTo;
      this.#show();
      this.#lineAfter = Infinity;
    }
  }

  /** @param {object} opening */
  async #load(opening) {
    await this.#host.ready;
    if (opening !== this.#opening) return;
    const { messages, history, data } = this.#host;
    const timeline = (this.timeline ??= new Timeline(this.#conv, { messages, history, data }, () => this.#show()));
    const { summary } = this.#projector;
    const unread = Math.min(unreadOf(summary), UNREAD_MAX);
    const wanted = Math.max(unread + PAGE / 2, PAGE);
    this.#awaited = unread > PAGE ? unread : 0;
    this.#lineAfter = summary.readUpTo;
    this.#sought = unread < UNREAD_MAX ? firstUnreadOf(summary) : undefined;
    this.#hasReconnected = false;
    let isPartial = false;
    try {
      while (timeline.entries.length < wanted && (await timeline.earlier(wanted - timeline.entries.length)));
      // Own and erased messages can lie between the unread ones.
      while (this.#isSeeking && timeline.entries.length < UNREAD_MAX && (await timeline.earlier(4 * PAGE)));
    } catch {
      // Without a connection, the stored part is shown.
      isPartial = true;
    }
    if (opening !== this.#opening) return;
    this.#awaited = 0;
    this.#sought = undefined;
    this.#show();
    this.#lineAfter = Infinity;
    this.#isPartial = isPartial;
    // A request that was lost with the old connection can time out after the new one is live.
    if (this.#hasReconnected) this.resume();
  }

  /** Whether the first unread message is older than the loaded ones. */
  get #isSeeking() {
    return !!this.#sought && timeOf(this.#sought) < (this.timeline?.entries.at(0)?.time ?? END);
  }

  /** Loads the messages that a failure has left out. A running load is retried once if it fails. */
  resume() {
    this.#hasReconnected = true;
    if (this.#isPartial && this.messages.isWatched) this.#open(false);
  }

  /** Runs an action after the first load, and again if the list has begun anew meanwhile. @template T @param {(timeline: Timeline) => Promise<T>} action */
  async withTimeline(action) {
    const { data } = this.#host;
    for (;;) {
      this.#open(false);
      const opening = this.#opening;
      await this.loading;
      const result = opening === this.#opening && this.timeline ? await action(this.timeline) : undefined;
      if (opening === this.#opening || !this.#opening || data !== this.#host.data) return result;
    }
  }

  /** Forgets all that is loaded. */
  reset() {
    this.timeline?.close();
    this.timeline = this.#opening = undefined;
    this.#unsent.clear();
    this.#written.clear();
    this.#awaited = 0;
    this.#sought = undefined;
    this.#lineAfter = this.#completeFrom = Infinity;
    this.messages.set([]);
    this.firstUnread.set(undefined);
    if (this.messages.isWatched) this.#open(true);
  }

  /** Follows a write. @param {Touched} [touched] @param {boolean} [isAllNew] Whether each message can look different. */
  changed(touched, isAllNew) {
    if (!this.#opening) return;
    const before = this.#completeFrom;
    this.#completeFrom = this.#host.messages.completeFrom(this.#conv);
    // A new device has begun its log later than the pages that it had loaded.
    if (this.#completeFrom > before) {
      this.reset();
      return this.#open(false);
    }
    if (isAllNew) this.#items = new WeakMap();
    if (touched) this.timeline?.touch(touched);
    this.#show();
  }

  /** Returns the `seq` up to which the user has read, after reading up to a message. @param {Message} message */
  seqReadAt(message) {
    const { last, received } = this.#projector.summary;
    const { isLoaded, isNewest, seq } = this.#placeOf(message);
    // The timeline can be loading anew.
    if (!isLoaded && message.mid && message.mid === last?.mid) return received;
    // Silent messages after the last one have numbers, too, which would keep a badge.
    return isNewest && (!last || this.timeline?.get(last.mid)) ? received : seq;
  }

  /** Locates a message in the timeline. `seq` is the newest number up to it, and `isNewest` says that it leaves nothing unread there. @param {Message} message */
  #placeOf({ mid, state, at }) {
    const { user, data } = this.#host;
    const { timeline } = this;
    const rows = timeline?.entries.map(({ row }) => row) ?? [];
    // The line of a call can be no stored message.
    const isCallLine = !mid && state === "received";
    const end = (isCallLine ? rows.findLastIndex((row) => row.at <= at) : rows.findIndex((row) => row.mid === mid)) + 1;
    const isCounted = (/** @type {Row} */ row) => isSameEra(row, data) && hasReceivedSeq(row, user);
    const isLater = (/** @type {Row} */ row) => isCounted(row) && row.from !== user && !row.change && !row.erased;
    const isNewest = end > 0 && !timeline?.hasGaps && !rows.slice(end).some(isLater);
    return { isLoaded: end > 0, isNewest, seq: rows.slice(0, end).findLast(isCounted)?.seq ?? 0 };
  }

  /** Shows all messages, and hides those whose time is over. */
  #show() {
    const { timeline } = this;
    const entries = timeline?.entries ?? [];
    const { unsent, context } = this.#projector;
    if (!timeline?.isReading) this.#unsent.clear();
    for (const row of unsent) this.#unsent.set(row.cid, row);
    for (const { cid } of context.withdrawals ?? []) this.#unsent.delete(cid);
    if (entries.length < this.#awaited) return;
    const waiting = [...this.#unsent.values()];
    const { deletions } = this.#host.messages;
    const relations = waiting.filter(isSilent);
    const stored = entries.map((entry) => {
      const { reply_to: target } = entry.row;
      // An application shows the quote of a changed message anew.
      const isQuoteDeleted = !!target && deletions.mayHave(target, this.#conv);
      return this.#message(entry, context, unsentRelations(relations, entry.row), isQuoteDeleted);
    });
    this.#showFirstUnread(entries, stored);
    // A page of the cluster can have the message before its confirmation.
    const keys = new Set(waiting.length ? stored.map(({ key }) => key) : []);
    const isShown = (/** @type {Row} */ row) =>
      !isSilent(row) && !timeline?.get(row.mid) && !deletions.hasId(row.mid ?? "");
    const written = this.#withKnown(
      waiting.filter(isShown).map((row) => project(row, unsentRelations(relations, row), context)),
    );
    const { summary } = this.#projector;
    const cleared = (/** @type {number} */ era) => deletions.clearedUpTo(this.#conv, era);
    const withGaps = timeline
      ? this.#gapLines.addTo(stored, timeline, summary, context, cleared, this.#host.data)
      : stored;
    const calls = shownCalls(this.#host, this.#conv).map((record) => callLineOf(record, context));
    const all = [
      ...withCallLines(withGaps, calls, !!timeline?.isAtStart),
      ...new Map(written.flatMap((each) => (keys.has(each.key) ? [] : [[each.key, each]]))).values(),
    ];
    const old = this.messages.peek();
    if (all.length !== old.length || all.some((message, i) => message !== old[i])) this.messages.set(all);
    const nextExpiry = all.reduce(
      (at, { erased, expiresAt = at }) => (erased ? at : Math.min(at, expiresAt)),
      Infinity,
    );
    clearTimeout(this.#expiryTimer);
    if (nextExpiry < Infinity) this.#expiryTimer = setTimeout(() => this.#show(), timerDelay(nextExpiry - Date.now()));
    // A program in Node.js must end after `close`.
    Object(this.#expiryTimer).unref?.();
  }

  /** Keeps the objects of unsent messages that look the same: most steps of the outbox show nothing. @param {Message[]} messages */
  #withKnown(messages) {
    const known = messages.map((message) => {
      const old = this.#written.get(message.key);
      // The message that a reply quotes can have been deleted.
      return old && !message.replyTo && !message.refusal && isEqual(old, message) ? old : message;
    });
    this.#written = new Map(known.map((message) => [message.key, message]));
    return known;
  }

  /** @param {readonly Loaded[]} entries @param {readonly Message[]} messages */
  #showFirstUnread(entries, messages) {
    if (this.#lineAfter === Infinity) {
      const { mid } = this.firstUnread.peek() ?? {};
      if (mid && !this.timeline?.get(mid)) this.firstUnread.set(undefined);
      return;
    }
    const { user, data } = this.#host;
    if (this.#isSeeking) return;
    const opened = { ...this.#projector.summary, readUpTo: this.#lineAfter };
    const isUnread = (/** @type {Loaded} */ { row }, /** @type {number} */ i) =>
      !messages[i].erased && canBeUnread(row, user, data) && isUnreadAt(row, opened, data.era);
    this.firstUnread.set(messages[entries.findIndex(isUnread)]);
  }

  /** Returns the same object while nothing about a message changes. @param {Loaded} entry @param {Context} context @param {Row[]} unsent @param {boolean} isQuoteDeleted */
  #message(entry, context, unsent, isQuoteDeleted) {
    const { row, relations, gapAfter = false } = entry;
    const item = this.#items.get(entry);
    if (item?.isQuoteDeleted === isQuoteDeleted && isCurrent(item, row, context, unsent)) return item.message;
    const message = { ...project(row, [...relations, ...unsent], context), gapAfter };
    this.#items.set(entry, { message, unsent, isQuoteDeleted });
    return message;
  }
}

/** @param {Item} item @param {Row} row @param {Context} context @param {Row[]} unsent */
function isCurrent({ message, unsent: old }, row, context, unsent) {
  const { erased, expiresAt, state, starred } = message;
  return (
    (erased || !expiresAt || expiresAt > Date.now()) &&
    state === stateOf(row, context) &&
    starred === isStarred(row, context) &&
    old.length === unsent.length &&
    old.every((relation, i) => relation === unsent[i])
  );
}
