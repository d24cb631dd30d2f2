// Talk: the messages of one conversation that are loaded, and the user's actions in it.
//
// The view is the result of its reads, followed by all changes since their start. Both reach it through `insert`.

import { contentFieldsIn } from "./content-fields.js";
import { clear, deleteMessage } from "./deletion/actions.js";
import { Deletions, isDeletion } from "./deletion/rules.js";
import { TIMER, isTtl, replaces, timerIn } from "./disappearing/timer.js";
import { History } from "./history.js";
import { Refusal } from "./http.js";
import { unreadOf } from "./inbox.js";
import { UNSENT, isBefore, isSameEra, isSilent, isStarred, letterOf, sharedBy, stateOf } from "./kinds.js";
import { Pins } from "./lists/pins.js";
import { live } from "./live.js";
import * as actions from "./message-actions.js";
import { press } from "./presses.js";

/** @import * as rookery from "./rookery.js" */
/** @import { Draft, FileOptions, Message } from "./rookery.js" */
/** @import { Change } from "./data.js" */
/** @import { Row } from "./kinds.js" */
/** @import { Live } from "./live.js" */

/** Number of messages that are loaded at once. */
const PAGE = 50;
/** Maximum number of unread messages that are loaded to find the first one. */
const UNREAD_MAX = 5_000;
/** Time after which a typing user counts as stopped. All times are in milliseconds. */
const TYPING_FOR = 10_000;
/** Interval in which the others learn that the user is still typing. */
const TYPING_EVERY = 4_000;
/** Pause in typing after which the draft is stored. */
const DRAFT_AFTER = 400;
const DAY = 86_400_000;

/** Message: its stored row, and the last form that the user has seen. @typedef {{ row: Row, item?: Message }} Entry */

/** Whether a message arrived before another one. @param {Row} row @param {Row} other */
const isOlder = (row, other) => (isSameEra(row, other) ? (row.n ?? Infinity) < (other.n ?? 0) : row.at < other.at);

/** @implements {rookery.Talk} */
export class Talk extends History {
  /** @type {Entry[]} Loaded messages in their order. */
  entries = [];
  /** The same entries by `mid`. @type {Map<string | undefined, Entry>} */
  known = new Map();
  /** `mid` of messages that are followed by a gap. @type {Set<string | undefined>} */
  gaps = new Set();
  /** While the conversation is opened: `seq` of the last message that the user had read. */
  #lineAfter = Infinity;
  /** Number of messages to load before any is shown. With a part of the unread ones, `firstUnread` would be wrong. */
  #awaited = 0;
  #isOpen = false;
  /** Whether a failure has ended the first load. The view follows all changes nevertheless. */
  #isPartial = false;
  /** @type {Promise<unknown>} */
  loading = Promise.resolve();
  #typedAt = 0;
  /** Users who are typing, with the timer that ends it. @type {Map<string, ReturnType<typeof setTimeout>>} */
  #typists = new Map();
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #typingTimer;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #draftTimer;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #expiryTimer;

  /** @type {Live<readonly Message[]>} */
  messages = live(/** @type {readonly Message[]} */ ([]), (isWatched) => this.#open(isWatched));
  /** @type {Live<Message | undefined>} */
  firstUnread = live(/** @type {Message | undefined} */ (undefined));
  /** @type {Live<readonly string[]>} */
  typing = live(/** @type {readonly string[]} */ ([]));
  /** @type {Live<number | undefined>} */
  timer = live(/** @type {number | undefined} */ (undefined), (isWatched) => {
    this.#showTimer();
    if (isWatched) void this.chat.ready.then(() => this.#showTimer());
  });

  /** @type {Pins} */
  #pins = new Pins(this);
  pins = this.#pins.shown;

  get #talk() {
    return this.chat.data.talk(this.conv);
  }

  // Loading

  /** @param {boolean} isWatched */
  #open(isWatched) {
    if (isWatched && this.chat.link.value.state === "catching-up") this.chat.share({ opened: this.conv });
    if (!this.#isOpen || this.#isPartial) {
      this.#isOpen = true;
      this.#isPartial = false;
      this.loading = this.#load();
    } else if (isWatched) {
      this.#lineAfter = this.#talk.readUpTo;
      this.#show();
      this.#lineAfter = Infinity;
    }
  }

  async #load() {
    await this.chat.ready;
    const unread = Math.min(unreadOf(this.#talk), UNREAD_MAX);
    const wanted = Math.max(unread + PAGE / 2, PAGE);
    this.#awaited = unread > PAGE ? unread : 0;
    this.#lineAfter = this.#talk.readUpTo;
    try {
      while (this.entries.length < wanted && (await this.#earlier(wanted - this.entries.length)));
    } catch {
      // Without a connection, the stored part is shown.
      this.#isPartial = true;
    }
    this.#awaited = 0;
    this.#show();
    this.#lineAfter = Infinity;
  }

  /** Loads the messages that a failure has left out. */
  resume() {
    if (this.#isPartial && this.messages.isWatched) this.#open(false);
  }

  async earlier(count = PAGE) {
    this.#open(false);
    await this.loading;
    return this.#earlier(count);
  }

  /** @param {number} count */
  async #earlier(count) {
    const { data } = this.chat;
    const [first] = this.entries;
    return data.recent.during(async () => {
      const rows = await this.rowsBefore(first?.row, count);
      if (data !== this.chat.data) return false;
      const hasNew = rows.some(({ mid }) => !this.known.has(mid));
      this.insert(rows);
      // An admin can share messages whose times contradict their order. The same rows would then return for ever.
      return hasNew || (rows.length > 0 && this.entries[0] !== first);
    });
  }

  /** @param {string} mid */
  find(mid) {
    return actions.findMessage(this, mid);
  }

  /** @param {Message} message */
  around(message) {
    return this.chat.data.recent.during(() => actions.loadAround(this, message));
  }

  // Showing

  /**
   * Shows the result of a read, and then the changes that concern the loaded part.
   *
   * @param {Row[]} read The caller runs in `RecentRows.during` since before that read. @param {Change[]} [changes]
   */
  insert(read, changes = this.chat.data.recent.changes) {
    this.#place(read);
    /** @type {Row[]} */
    const rows = [];
    /** @type {Row[]} */
    const missed = [];
    const first = this.entries[0]?.row;
    for (const { table, row, isOld, isMissed } of changes) {
      if (row?.conv !== this.conv) continue;
      if (table === "notes") this.note(row);
      this.#refresh(row.reply_to);
      if (table !== "messages") continue;
      // A shared message has no number, but can lie between the user's own ones.
      const isBetween = first && isBefore(first, row);
      // The next read begins before the first entry, so it would skip all between an older one and the floor.
      const isLater = first ? !isOlder(row, first) : (row.n ?? Infinity) >= this.floor;
      const isInside = isOld ? isMissed && isBetween : isLater || isBetween;
      if (this.known.has(row.mid)) rows.push(row);
      else if (isInside) (isMissed ? missed : rows).push(row);
    }
    this.#place([...rows, ...missed]);
    this.#show();
    if (missed.length) this.#showNotes(missed).catch((error) => console.warn("rookery: cannot show reactions:", error));
  }

  /** Shows the edits and reactions that were stored before their messages. @param {Row[]} rows */
  async #showNotes(rows) {
    for (const { mid } of await this.withNotes(rows)) this.#refresh(mid);
    this.#show();
  }

  /** Adds messages in their places, or replaces them. @param {Row[]} rows */
  #place(rows) {
    const entries = [];
    const deletions = new Deletions(this.chat.data);
    for (const row of rows) {
      if (deletions.has(row)) continue;
      const entry = this.known.get(row.mid);
      if (entry) Object.assign(entry, { row, item: undefined });
      else {
        entries.push({ row });
        this.known.set(row.mid, entries[entries.length - 1]);
      }
    }
    if (entries.length) this.entries = this.entries.concat(entries).sort((a, b) => (isBefore(a.row, b.row) ? -1 : 1));
  }

  /** Shows all messages, and hides those whose time is over. */
  #show() {
    if (this.entries.length < this.#awaited) return;
    const { user, tables } = this.chat;
    if (this.#lineAfter < Infinity) {
      const first = this.entries.find(
        ({ row }) =>
          row.from !== user && !row.change && !isSilent(row) && !sharedBy(row) && row.seq > this.#readUpTo(row),
      );
      this.firstUnread.set(first && this.#item(first));
    }
    const unsent = [];
    const deletions = new Deletions(this.chat.data);
    for (const row of tables.outbox.values()) {
      if (row.mid && deletions.hasId(row.mid)) continue;
      // A page of the cluster can have the message before its confirmation.
      if (row.conv === this.conv && !isSilent(row) && !this.known.has(row.mid)) unsent.push({ row });
    }
    let nextExpiry = Infinity;
    const items = this.entries.concat(unsent).map((entry) => {
      const item = this.#item(entry);
      if (item.expiresAt && !item.erased) nextExpiry = Math.min(nextExpiry, item.expiresAt);
      return item;
    });
    const old = this.messages.peek();
    if (items.length !== old.length || items.some((item, i) => item !== old[i])) this.messages.set(items);
    clearTimeout(this.#expiryTimer);
    if (nextExpiry < Infinity)
      this.#expiryTimer = setTimeout(() => this.#show(), Math.min(nextExpiry - Date.now(), DAY));
    // A program in Node.js must end after `close`.
    Object(this.#expiryTimer).unref?.();
  }

  /** Returns the `seq` up to which the user had read the era of a message when the conversation was opened. @param {Row} row */
  #readUpTo(row) {
    if (isSameEra(row, this.chat.data)) return this.#lineAfter;
    const { past, pastUnread } = this.#talk;
    return (pastUnread ? past?.[row.era ?? 0]?.readUpTo : undefined) ?? Infinity;
  }

  /** @param {Entry} entry @returns {Message} */
  #item(entry) {
    const { row, item } = entry;
    // A disappearing message is computed again when its time is over.
    if (item && (item.erased || !item.expiresAt || item.expiresAt > Date.now())) return item;
    return (entry.item = { ...this.project(row), gapAfter: this.gaps.has(row.mid) });
  }

  /** Shows the stored timer, or the user's unsent change of it. */
  #showTimer() {
    let { timer } = this.#talk;
    for (const row of this.chat.tables.outbox.values()) {
      const found = row.conv === this.conv && !row.refusal && timerIn(row);
      if (found && (!found.isRepeated || replaces(this.conv, found.timer, timer))) ({ timer } = found);
    }
    this.timer.set(timer?.ttl_s);
  }

  /** Computes a message again. @param {string | undefined} mid */
  #refresh(mid) {
    const entry = this.known.get(mid);
    if (entry) entry.item = undefined;
  }

  /** Takes deleted messages out of the loaded ones. */
  #dropDeleted() {
    const deletions = new Deletions(this.chat.data);
    /** @type {Entry[]} */
    const kept = [];
    for (const entry of this.entries) {
      const { mid, reply_to: target } = entry.row;
      // An application shows the quote of a changed message anew.
      if (target && deletions.mayHave(target, this.conv)) entry.item = undefined;
      if (!deletions.has(entry.row)) {
        kept.push(entry);
        continue;
      }
      this.known.delete(mid);
      if (this.firstUnread.peek()?.mid === mid) this.firstUnread.set(undefined);
      const before = kept.at(-1);
      if (!this.gaps.delete(mid) || !before) continue;
      this.gaps.add(before.row.mid);
      before.item = undefined;
    }
    this.entries = kept;
  }

  /** Shows changed rows of this conversation. @param {Change[]} changes */
  changed(changes) {
    // Typing must not take longer with many loaded messages.
    if (changes.every(({ table }) => table === "drafts")) return;
    this.#pins.changed(changes);
    if (this.timer.isWatched) this.#showTimer();
    if (!this.#isOpen) return;
    if (changes.some(isDeletion)) this.#dropDeleted();
    const { context } = this;
    const isAllNew = changes.some(({ key }) => key === "clockAhead" || key === "blocked");
    for (const entry of this.entries) {
      const { row, item } = entry;
      if (isAllNew || item?.state !== stateOf(row, context) || item.starred !== isStarred(row, context))
        entry.item = undefined;
    }
    this.insert([], changes);
    if (changes.some(({ hasOlder, isMissed }) => hasOlder || (isMissed && !this.entries.length)))
      this.earlier().catch((error) => console.warn("rookery: cannot show earlier messages:", error));
  }

  /** Another user is typing, or has stopped. @param {string} user @param {boolean} on */
  setTyping(user, on) {
    clearTimeout(this.#typists.get(user));
    const wasOn = this.#typists.delete(user);
    if (on)
      this.#typists.set(
        user,
        setTimeout(() => this.setTyping(user, false), TYPING_FOR),
      );
    if (on === wasOn) return;
    this.typing.set([...this.#typists.keys()]);
    this.chat.list.refresh([this.conv]);
  }

  /** Forgets everything that is loaded: the user or the log has changed. @override */
  reset() {
    super.reset();
    this.#pins.reset();
    this.entries = [];
    this.known.clear();
    this.gaps.clear();
    this.#isOpen = this.#isPartial = false;
    this.messages.set([]);
    this.timer.set(undefined);
    if (this.timer.isWatched) void this.chat.ready.then(() => this.#showTimer());
    if (this.messages.isWatched) this.#open(true);
  }

  // Writing

  /** @param {string | Draft} text */
  send(text) {
    this.write("");
    return this.post(text);
  }

  /** @param {string | Draft} draft @param {object} [more] Further fields of the stored row. */
  post(draft, more) {
    const fields = this.chat.options.seal && contentFieldsIn(Object(draft));
    return this.chat.send({ ...letterOf(this.conv, draft), ...fields, ...more });
  }

  /** @param {Blob | Message} file @param {FileOptions} [options] @returns {Promise<Message>} */
  sendFile(file, options) {
    return this.#queued(async () => (await import("./media/send.js")).sendFile(this, file, options));
  }

  /** @param {string} question @param {readonly string[]} options @param {boolean} [many] */
  poll(question, options, many) {
    return this.#queued(() => actions.sendPoll(this, question, options, many));
  }

  /** @param {Message} message @param {readonly number[]} options */
  vote(message, options) {
    return this.#queued(() => actions.vote(this, message, options));
  }

  /** @param {Message} message @param {string} emoji */
  react(message, emoji) {
    return this.#queued(() => actions.react(this, message, emoji));
  }

  /** @param {Message} message @param {string} text @param {rookery.ContentFields} [fields] */
  edit(message, text, fields) {
    return this.#queued(() => actions.edit(this, message, text, fields));
  }

  /** @param {Message} message @param {string} data */
  press(message, data) {
    return press(this.chat, message, data);
  }

  /** @param {Message} message */
  erase(message) {
    return actions.erase(this, message);
  }

  /** @param {Message} message */
  deleteForMe(message) {
    return this.#queued(() => deleteMessage(this, message));
  }

  clear() {
    return this.#queued(() => clear(this, false));
  }

  delete() {
    return this.#queued(() => clear(this, true));
  }

  /** @param {Message} message @param {{ unencrypted?: boolean }} [options] */
  again(message, options) {
    return this.#queued(() => actions.sendAgain(this, message, options));
  }

  /** @param {Message} message */
  discard(message) {
    return actions.discard(this, message);
  }

  /** @param {Message} message @param {boolean} on */
  star(message, on) {
    return this.#queued(() => actions.setStarred(this, message, on));
  }

  /** @param {Message} message @param {boolean} on */
  pin(message, on) {
    return this.#queued(() => actions.pin(this, message, on));
  }

  /** @param {Parameters<typeof actions.changeSettings>[1]} settings */
  set(settings) {
    return this.#queued(() => actions.changeSettings(this, settings));
  }

  /** @param {number} seconds */
  setTimer(seconds) {
    const message = "the time must be 0, or 5 to 2,592,000 whole seconds";
    if (!isTtl(seconds)) return Promise.reject(new Refusal({ code: "bad_request", message }));
    return this.#queued(() => this.sendTimer({ ttl_s: seconds }));
  }

  /**
   * Runs an action that waits in the outbox. The end of the chat rejects it, but ends no program that ignores the promise.
   *
   * @template T @param {() => Promise<T>} action @returns {Promise<T>}
   */
  #queued(action) {
    const result = (async () => action())().catch((error) => {
      if (this.chat.failure) void Promise.allSettled([result]);
      throw error;
    });
    return result;
  }

  /** Sends a change of the timer, or repeats a setting. @param {object} body */
  async sendTimer(body) {
    const letter = letterOf(this.conv, { kind: TIMER, body: JSON.stringify(body) });
    try {
      await this.chat.send(letter);
    } catch (error) {
      // The user sees no row from which to send it again. After the end of the chat, the next start sends it.
      if (!this.chat.failure) await this.chat.data.commit([{ table: "outbox", key: letter.cid, conv: this.conv }]);
      throw error;
    }
  }

  accept() {
    return this.chat.requests.accept(this.conv);
  }

  /** @param {Message} [upTo] */
  read(upTo) {
    const { last, received, readUpTo, pastUnread } = this.#talk;
    let seq = received;
    if (upTo) {
      const at = this.entries.findIndex(({ row }) => row.mid === upTo.mid);
      // The user's own messages to another one have numbers of their own.
      const isCounted = (/** @type {Entry} */ { row }) =>
        isSameEra(row, this.chat.data) && (this.conv[0] === "g" || row.from !== this.chat.user);
      const isLater = (/** @type {Entry} */ entry) =>
        isCounted(entry) && entry.row.from !== this.chat.user && !entry.row.change;
      // Silent messages after the last one have numbers, too, which would keep a badge.
      const isLast = at >= 0 && !this.entries.slice(at + 1).some(isLater) && (!last || this.known.has(last.mid));
      if (!isLast || this.gaps.size) seq = this.entries.slice(0, at + 1).findLast(isCounted)?.row.seq ?? 0;
    }
    const cid = `read ${this.conv}`;
    const reported = Math.max(readUpTo, this.chat.tables.outbox.get(cid)?.read ?? 0);
    if (seq > reported || pastUnread) {
      this.chat.enqueue({ conv: this.conv, cid, read: Math.max(seq, reported), seq: UNSENT, at: Date.now(), from: "" });
    }
  }

  /** @param {string} text */
  write(text) {
    this.#saveDraft(text);
    if (!this.chat.requests.has(this.conv)) this.#reportTyping(text);
  }

  get draft() {
    return this.chat.tables.drafts.get(this.conv) ?? "";
  }

  get draftReplyTo() {
    return this.chat.tables.replies.get(this.conv);
  }

  set draftReplyTo(mid) {
    if (mid !== this.draftReplyTo) void this.chat.data.commit([{ table: "replies", key: this.conv, row: mid }]);
  }

  /** @param {string} text */
  #saveDraft(text) {
    clearTimeout(this.#draftTimer);
    const store = () => {
      if ((this.chat.tables.drafts.get(this.conv) ?? "") !== text) {
        this.chat.data.commit([{ table: "drafts", key: this.conv, row: text || undefined }]);
      }
    };
    if (text) this.#draftTimer = setTimeout(store, DRAFT_AFTER);
    else store();
  }

  /** @param {string} text */
  #reportTyping(text) {
    clearTimeout(this.#typingTimer);
    const report = (/** @type {boolean} */ on) => {
      this.#typedAt = on ? Date.now() : 0;
      this.chat.notify("typing", { to: this.conv, on });
      // The encryption then begins the keys that the message will need.
      if (on) this.chat.emit("composing", this.conv);
    };
    if (text ? Date.now() - this.#typedAt > TYPING_EVERY : this.#typedAt) report(!!text);
    if (text) this.#typingTimer = setTimeout(() => report(false), TYPING_EVERY);
  }
}
