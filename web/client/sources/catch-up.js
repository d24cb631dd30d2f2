// Catch-up: lets single conversations overtake a long backlog of the log. Runs in the tab with the socket.
//
// The log has the missed events of all conversations in one order. For a conversation that is open, or that has unsent messages,
// this file reads the missed messages from the history, oldest first, because their keys work in this order. They are stored like
// other pages of the history. The log brings them again, and only then announces and acknowledges them.

import { UNSENT, isSilent, isUnreadable } from "../model/row.js";
import { TIMER } from "../model/timer.js";
import { repeatedRow } from "./eras.js";

/** @import { Conv } from "../rookery.js" */
/** @import { Row } from "../model/row.js" */
/** @import { Frame } from "../rules/effects.js" */
/** @import { History } from "./history.js" */
/** @import { Host } from "./host.js" */
/**
 * Unsent messages that wait for the missed ones of their conversation.
 *
 * @typedef {{ heldIn(conv: Conv): string[], release(cids: string[]): void }} Outbox
 */
/**
 * Progress in a conversation, as numbers of the log.
 *
 * @typedef {object} Progress
 * @property {number} stored End of the messages that are stored ahead of the log.
 * @property {number} scanned End of the messages that were searched for settings.
 * @property {number} setting Newest of them that can be a timer or an invitation.
 * @property {number} timer Newest timer of a group, which only the log can judge.
 * @property {number} clear Newest of them in clear text.
 */

/** Number of missed events up to which the log alone is fast enough. */
export const SHORT_BACKLOG = 32;
/** Number of messages in a request, the maximum of the nodes. */
const PAGE = 200;
/** Number of events from which the share of a conversation in the backlog is estimated. */
const RECENT = 64;

/** Lasts from a login until the log has caught up, or until the connection is lost. */
export class CatchUp {
  #chat;
  #data;
  #head;
  #outbox;
  #signal;
  #isOver = false;
  #isRunning = false;
  /** Conversations that take turns for their next page. @type {Set<Conv>} */
  #wanted = new Set();
  /** Conversations that are wanted again after the next batch of the log. @type {Set<Conv>} */
  #postponed = new Set();
  /** @type {Map<Conv, Progress>} */
  #progress = new Map();
  /** Conversation that was opened last. It gets its new messages, too. @type {Conv | undefined} */
  #open;
  /** Conversation of each recent event of the log. @type {(string | undefined)[]} */
  #recent = [];

  /**
   * @param {Host & { history: History }} chat @param {number} head Newest event at the login. @param {Outbox} outbox
   * @param {AbortSignal} signal Aborted when this tab loses the socket.
   */
  constructor(chat, head, outbox, signal) {
    this.#chat = chat;
    this.#data = chat.data;
    this.#head = head;
    this.#outbox = outbox;
    this.#signal = signal;
  }

  get #position() {
    return this.#data.position?.n ?? 0;
  }

  /** A tab shows a conversation. @param {Conv} conv */
  opened(conv) {
    this.#open = conv;
    this.want(conv);
  }

  /** Reads the missed messages of a conversation, and then releases its unsent ones. @param {Conv} conv */
  want(conv) {
    // Settings and deletions of the user concern other conversations, so they keep their place in the log.
    if (conv === `u:${this.#chat.user}`) return;
    this.#wanted.add(conv);
    if (!this.#isRunning) void this.#run();
  }

  /** The log has stored a batch. @param {readonly Frame[]} events */
  advanced(events) {
    this.#recent = [...this.#recent, ...events.flatMap(({ n, d }) => (n ? [d?.conv] : []))].slice(-RECENT);
    const again = [...this.#postponed, ...(this.#open ? [this.#open] : [])];
    this.#postponed.clear();
    for (const conv of again) this.want(conv);
  }

  stop() {
    this.#isOver = true;
  }

  async #run() {
    this.#isRunning = true;
    // The set grows while it is read.
    for (const conv of this.#wanted) {
      if (this.#isOver) return;
      this.#wanted.delete(conv);
      await this.#readPage(conv).catch((error) => {
        // The log brings these messages in any case.
        if (error.retry) this.#postponed.add(conv);
        else if (!this.#isOver) console.warn("rookery: cannot read missed messages early:", error);
      });
    }
    this.#isRunning = false;
  }

  /** @param {Conv} conv */
  async #readPage(conv) {
    const progress = this.#progress.get(conv) ?? { stored: 0, scanned: 0, setting: 0, timer: 0, clear: 0 };
    this.#progress.set(conv, progress);
    // A message that is written during the request needs a later answer.
    const held = this.#outbox.heldIn(conv);
    // The log delivers a conversation with most of its events as fast as the history would.
    const isLeftToLog = this.#recent.filter((other) => other === conv).length > RECENT / 2;
    if (isLeftToLog && !held.length) return void this.#postponed.add(conv);
    const after = Math.max(this.#position, isLeftToLog ? progress.scanned : progress.stored);
    const page = await this.#chat.call("GET /v1/conversations/{conv}/messages", { conv, after, limit: PAGE });
    const rows = /** @type {Row[]} */ (page.messages);
    if (this.#isOver) return;
    // A node can have accepted a message whose reply was lost. Only its event takes it out of the outbox.
    if (page.n < this.#head || rows.some(({ cid = "" }) => held.includes(cid))) return void this.#postponed.add(conv);
    const end = page.next ?? rows.at(-1)?.n ?? after;
    const setting = rows.findLast((row) => isSilent(row) && !row.reply_to)?.n ?? 0;
    Object.assign(progress, { scanned: Math.max(progress.scanned, end), setting: Math.max(progress.setting, setting) });
    progress.clear = Math.max(progress.clear, rows.findLast((row) => row.kind && !isUnreadable(row))?.n ?? 0);
    if (!isLeftToLog) {
      const opened = rows.length ? await this.#store(conv, rows) : [];
      if (conv[0] === "g") progress.timer = opened.findLast(({ kind }) => kind === TIMER)?.n ?? progress.timer;
      progress.stored = end;
    }
    if (page.more) this.#wanted.add(conv);
    else if (await this.#mustWait(conv, progress)) this.#postponed.add(conv);
    else if (!this.#isOver) this.#outbox.release(held);
  }

  /** Whether an unsent message must wait for scanned messages that are not stored. @param {Conv} conv @param {Progress} progress */
  async #mustWait(conv, { stored, setting, timer, clear }) {
    const end = Math.max(this.#position, stored);
    if (end < setting || this.#position < timer) return true;
    if (end >= clear) return false;
    // After the first encrypted message, the encryption marks clear text and drops its edits. It answers whether this is the first.
    await this.#chat.options.seal?.ready;
    /** @type {Promise<boolean>[]} */
    const answers = [];
    this.#chat.emit("overtaking", conv, (/** @type {Promise<boolean>} */ answer) => answers.push(answer));
    return (await Promise.all(answers)).includes(true);
  }

  /** Returns the decrypted rows. @param {Conv} conv @param {Row[]} page */
  async #store(conv, page) {
    const { messages, history } = this.#chat;
    const repeated = await Promise.all(page.map((d) => repeatedRow(messages, this.#data, { ev: "message", d })));
    // The outbox shows an own message, and knows its id only after the reply.
    const isUnanswered = (/** @type {Row} */ { cid = "" }) => this.#data.tables.outbox.get(cid)?.seq === UNSENT;
    const rows = page.filter((row, i) => (row.n ?? 0) > this.#position && !repeated[i] && !isUnanswered(row));
    return this.#isOver ? [] : history.add(conv, rows, {}, this.#signal);
  }
}
