// Talk: one conversation for an application, with its views and the user's actions in it.

import * as actions from "./message-actions.js";
import { clear, deleteMessage, isExpired, sendExpiredAgain } from "./deletion-actions.js";
import { Refusal } from "../network/http.js";
import { live } from "../live.js";
import { canAddress } from "../model/addressees.js";
import { contentFieldsIn, outboxFieldsOf } from "../model/content-fields.js";
import { sendRequestOf, withQuote } from "../model/draft.js";
import { permits } from "../model/roles.js";
import { PIN, isSilent } from "../model/row.js";
import { totalOf } from "../model/summary.js";
import { TIMER, isTtl, replaces, timerIn } from "../model/timer.js";
import { isWithdrawalChange } from "../model/withdrawal.js";
import { waitsForFiles } from "../outbox/order.js";
import { remove, reportRead, unreportedRead } from "../outbox/rows.js";
import { press } from "./presses.js";
import { firstUnseen, see } from "./unseen-messages.js";
import { deleteCallLine, readCallLines } from "../views/call-lines.js";
import { FollowedMessages } from "../views/followed-messages.js";
import { MessageList } from "../views/message-list.js";
import { Pins } from "../views/pins.js";
import { Projector } from "../views/projector.js";
import { PAGE } from "../views/timeline.js";

/** @import * as rookery from "../rookery.js" */
/** @import { Conv, Draft, FileOptions, Message } from "../rookery.js" */
/** @import { Client } from "../chat.js" */
/** @import { Live } from "../live.js" */
/** @import { Touched } from "../messages/notices.js" */
/** @import { Row } from "../model/row.js" */
/** @import { Change } from "../storage/data.js" */
/**
 * Part of the chat that this module uses.
 *
 * @typedef {Pick<Client, "call" | "data" | "emit" | "failure" | "history" | "leader" | "link" | "list"
 *   | "messages" | "name" | "nodes" | "notify" | "on" | "options" | "ready" | "requestFromLeader" | "requestPromptly" | "requestWithRetry"
 *   | "requests" | "send" | "share" | "signedIn" | "storageState" | "tables" | "tabs" | "talk" | "talks" | "user">} Host
 */

/** Time after which a typing user counts as stopped. All times are in milliseconds. */
const TYPING_FOR = 10_000;
/** Interval in which the others learn that the user is still typing. */
const TYPING_EVERY = 4_000;
/** Pause in typing after which the draft is stored. */
const DRAFT_AFTER = 400;

/** @implements {rookery.Talk} */
export class Talk {
  #typedAt = 0;
  /** Users who are typing, with the timer that ends it. @type {Map<string, ReturnType<typeof setTimeout>>} */
  #typists = new Map();
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #typingTimer;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #draftTimer;
  /** With `keepOrder`: end of the last file that has not reached the outbox yet. @type {Promise<unknown> | undefined} */
  #lateFile;
  #projector;
  /** @type {Pins} */
  #pins;
  /** @type {FollowedMessages} */
  #followed;

  /** @type {Live<readonly string[]>} */
  typing = live(/** @type {readonly string[]} */ ([]));
  /** @type {Live<number | undefined>} */
  timer = live(/** @type {number | undefined} */ (undefined), (isWatched) => {
    this.#showTimer();
    if (isWatched) void this.chat.ready.then(() => this.#showTimer());
  });

  /** @param {Host} chat @param {Conv} conv */
  constructor(chat, conv) {
    this.chat = chat;
    this.conv = conv;
    this.#projector = new Projector(chat, conv);
    this.view = new MessageList(conv, chat, this.#projector, () => {
      if (chat.link.value.state === "catching-up") chat.share({ opened: conv });
    });
    this.messages = this.view.messages;
    this.firstUnread = this.view.firstUnread;
    this.#pins = new Pins(this, chat);
    this.pins = this.#pins.shown;
    this.#followed = new FollowedMessages(this);
  }

  // Reading

  get summary() {
    return this.#projector.summary;
  }

  /** Settings of the conversation, also those that are not sent yet. */
  get state() {
    return this.#projector.state;
  }

  /** @param {Row} row @param {readonly Row[]} [relations] */
  project(row, relations) {
    return this.#projector.project(row, relations);
  }

  async earlier(count = PAGE) {
    return !!(await this.view.withTimeline((timeline) => timeline.earlier(count)));
  }

  /** @param {string} mid */
  async find(mid) {
    const { chat, conv } = this;
    await chat.signedIn;
    const stored = await chat.messages.entry(conv, mid);
    const row = stored?.row ?? (await chat.history.find(mid));
    return row && this.project(row, stored?.relations ?? (await chat.messages.relations(conv, mid)));
  }

  /** Like `find`, without a request that would tell the nodes the id. @param {string} mid */
  async findStored(mid) {
    await this.chat.signedIn;
    const stored = await this.chat.messages.entry(this.conv, mid);
    return stored && this.project(stored.row, stored.relations);
  }

  /**
   * Calls `show` with the stored form of a message, and again after each change, until the returned function is called.
   * A deleted message is undefined.
   *
   * @param {string} mid @param {(message: Message | undefined) => void} show
   * @param {Message} [known] Stands in for a message that is not stored, while there is no connection.
   */
  follow(mid, show, known) {
    return this.#followed.add({ mid, show, last: known });
  }

  /** Like `follow`, with `findStored`. @param {string} mid @param {(message: Message | undefined) => void} show */
  followStored(mid, show) {
    return this.#followed.add({ mid, show, isLocal: true });
  }

  /** @param {Message} message */
  async around({ mid = "" }) {
    const { chat, conv } = this;
    await chat.ready;
    let row = await chat.messages.find(conv, mid);
    if (!row) {
      row = await chat.history.find(mid);
      if (row?.conv !== conv || isSilent(row)) return;
      await chat.messages.ingest([{ type: "page", conv, rows: [row] }]);
    }
    await this.view.withTimeline((timeline) => timeline.around(row));
  }

  /** Shows the stored timer, or the user's unsent change of it. */
  #showTimer() {
    let { timer } = this.summary;
    for (const row of this.#projector.unsent) {
      const found = !row.refusal && timerIn(row);
      if (found && (!found.isRepeated || replaces(this.conv, found.timer, timer))) ({ timer } = found);
    }
    this.timer.set(timer?.ttl_s);
  }

  /** Follows a write. @param {Touched | undefined} touched Its messages. @param {Change[]} changes For all other tables. */
  changed(touched, changes) {
    // Typing must not take longer with many loaded messages.
    if (!touched && changes.every(({ table }) => table === "drafts" || table === "edits")) return;
    this.#pins.changed(touched, changes);
    this.#followed.changed(touched, changes);
    if (this.timer.isWatched) this.#showTimer();
    const affectsAll = (/** @type {Change} */ change) =>
      change.key === "clockAhead" || change.key === "blocked" || isWithdrawalChange(change);
    this.view.changed(touched, touched?.isWhole || changes.some(affectsAll));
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

  /** Forgets everything that is loaded: the user has changed. */
  reset() {
    this.#pins.reset();
    this.view.reset();
    this.timer.set(undefined);
    if (this.timer.isWatched) void this.chat.ready.then(() => this.#showTimer());
  }

  // Writing

  /** @param {string | Draft} text */
  send(text) {
    this.write("");
    return this.post(text);
  }

  /** @param {string | Draft} draft @param {{ cid?: string, key?: string, progress?: number }} [more] Further fields of the stored row. */
  post(draft, more) {
    if (!this.#lateFile || !waitsForFiles(Object(draft))) return this.#post(draft, more);
    const sent = this.#postInTurn(async () => [draft, more]);
    // As for each message, a caller may ignore this promise.
    void Promise.allSettled([sent]);
    return sent;
  }

  /** @param {Parameters<Talk["post"]>} given @returns {Promise<Message>} */
  #post(...[given, more]) {
    const draft = withQuote(this.conv, given);
    const fields = this.chat.options.seal && outboxFieldsOf(Object(draft));
    const request = sendRequestOf(this.conv, draft);
    // Only a bot that the author could see may get the message.
    const show = (/** @type {object} */ bots) => Object.assign(request, { bots });
    if (canAddress(this.conv, request)) this.chat.emit("writing-to-bots", this.conv, show);
    return this.chat.send({ ...request, ...fields, ...more }, !!more?.cid);
  }

  /** Posts a message whose draft takes some time. With `keepOrder`, later ones wait for it. @param {() => Promise<Parameters<Talk["post"]>>} compose */
  async #postInTurn(compose) {
    const posted = Promise.resolve(this.#lateFile).then(async () => [this.#post(...(await compose()))]);
    const turn = Promise.allSettled([posted]).then(() => {
      if (this.#lateFile === turn) this.#lateFile = undefined;
    });
    if (this.chat.options.keepOrder) this.#lateFile = turn;
    return (await posted)[0];
  }

  /** @param {Blob | Message} file @param {FileOptions} [options] */
  sendFile(file, options) {
    return this.sendLateFile(async () => [file, options]);
  }

  /** Gives a file its place before it is complete, such as a recording. @param {() => Promise<Parameters<Talk["sendFile"]>>} complete @returns {Promise<Message>} */
  sendLateFile(complete) {
    // An import in each turn would put a frame between the rows of an album, and a reload would lose the later ones.
    const loading = import("../media/send.js");
    void Promise.allSettled([loading]);
    const compose = async () => (await loading).draftOfFile(this.chat, ...(await complete()));
    return this.#queued(() => this.#postInTurn(compose));
  }

  /** @param {string} question @param {readonly string[]} options @param {boolean} [many] */
  poll(question, options, many) {
    return this.#queued(() => actions.sendPoll(this, question, options, many));
  }

  /** @param {Message} message @param {readonly number[]} options */
  vote(message, options) {
    return this.#queued(() => actions.vote(this, message, options));
  }

  /** @param {Message} message */
  closePoll(message) {
    return this.#queued(() => actions.closePoll(this, message));
  }

  /** @param {Message} message @param {string} emoji */
  react(message, emoji) {
    return this.#queued(() => actions.react(this, message, emoji));
  }

  /** @param {Message} message @param {string} text @param {Parameters<rookery.Talk["edit"]>[2]} [fields] */
  edit(message, text, fields) {
    return this.#queued(() => actions.edit(this, message, text, fields));
  }

  /** @param {Message} message @param {string} data */
  press(message, data) {
    return press(this.chat, message, data);
  }

  /** @param {Message} message */
  erase(message) {
    return this.#queued(() => actions.erase(this, message));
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

  /** @param {Message} message @param {{ unencrypted?: boolean, confirmed?: boolean }} [options] */
  again(message, options) {
    return this.#queued(() =>
      isExpired(message) ? sendExpiredAgain(this, message) : actions.sendAgain(this, message, options),
    );
  }

  /** @param {Message} message */
  discard(message) {
    if (isExpired(message)) return this.deleteForMe(message).then(() => false);
    if (deleteCallLine(this.chat, message)) return Promise.resolve(true);
    return actions.discard(this, message);
  }

  /** @param {Message} message @param {boolean} on */
  star(message, on) {
    return this.#queued(() => actions.setStarred(this, message, on));
  }

  /** @param {Message} message @param {boolean} on */
  pin(message, on) {
    return this.#permitted(PIN, () => actions.pin(this, message, on));
  }

  /** @param {Parameters<typeof actions.changeSettings>[1]} settings */
  set(settings) {
    return this.#queued(() => actions.changeSettings(this, settings));
  }

  /** @param {number} seconds */
  setTimer(seconds) {
    const message = "the time must be 0, or 5 to 2,592,000 whole seconds";
    if (!isTtl(seconds)) return Promise.reject(new Refusal({ code: "bad_request", message }));
    return this.#permitted(TIMER, () => this.sendTimer({ ttl_s: seconds }));
  }

  /**
   * Refuses an action whose message the nodes would accept, and all members would drop.
   *
   * @template T @param {string} kind @param {() => Promise<T>} action @returns {Promise<T>}
   */
  #permitted(kind, action) {
    if (permits(this.summary.roles, this.chat.user, kind)) return this.#queued(action);
    const message = "only admins can post in this group: ask an admin for this change";
    return Promise.reject(new Refusal({ code: "forbidden", message }));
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
    const request = sendRequestOf(this.conv, { kind: TIMER, body: JSON.stringify(body) });
    try {
      await this.chat.send(request);
    } catch (error) {
      // The user sees no row from which to send it again. After the end of the chat, the next start sends it.
      if (!this.chat.failure) await remove(this.chat, { cid: request.cid, conv: this.conv });
      throw error;
    }
  }

  accept() {
    return this.chat.requests.accept(this.conv);
  }

  /** @param {Message} [upTo] */
  read(upTo) {
    const { received, readUpTo } = this.summary;
    const seq = upTo ? this.view.seqReadAt(upTo) : received;
    const reported = Math.max(readUpTo, unreportedRead(this.chat.data, this.conv));
    readCallLines(this.chat, this.conv);
    if (!upTo) this.see();
    if (seq > reported || totalOf(this.summary, "earlier"))
      void reportRead(this.chat, this.conv, Math.max(seq, reported));
  }

  /** @param {readonly Message[]} [messages] */
  see(messages) {
    see(this, messages).catch((error) => console.warn("rookery: cannot mark messages as seen:", error));
  }

  firstUnseen() {
    return firstUnseen(this);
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

  /** Group message that the draft answers privately. It has a key of its own, because a `draftReplyTo` reaches the nodes. */
  get draftQuote() {
    const [conv, mid] = this.chat.tables.replies.get(`quote ${this.conv}`)?.split(" ") ?? [];
    return contentFieldsIn({ quote: { conv, mid } }).quote;
  }

  set draftQuote(quote) {
    const row = quote && `${quote.conv} ${quote.mid}`;
    if (quote?.mid !== this.draftQuote?.mid)
      void this.chat.data.commit([{ table: "replies", key: `quote ${this.conv}`, row }]);
  }

  get draftEdit() {
    return this.chat.tables.edits.get(this.conv);
  }

  set draftEdit(edit) {
    const { conv, draftEdit: old } = this;
    if (edit?.mid !== old?.mid || edit?.body !== old?.body)
      void this.chat.data.commit([{ table: "edits", key: conv, conv, row: edit }]);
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
