// File keeper: gives each stored message its own copy of its file, because nodes delete files after some weeks. Loads one file at
// a time, in the tab with the socket. It stops after a failed write, because a browser evicts all data of a page from a full disk.

import { filesOf } from "../media/files.js";
import { openFile } from "../media/open.js";
import { fileOf, statedSize } from "../model/file.js";
import { attachmentOf, isSilent, timeOf } from "../model/row.js";
import { timerDelay } from "../timer-delay.js";
import { Projector } from "../views/projector.js";

/** @import { Conv, Message } from "../rookery.js" */
/** @import { Change } from "../storage/data.js" */
/** @import { Local } from "../views/projector.js" */
/** @import { Host as MediaHost } from "../media/host.js" */
/** @typedef {MediaHost & Local & { requests: { has(conv: Conv): boolean } }} Host */

/** Interval in which postponed files are considered again, in milliseconds. */
const CHECK_EVERY = 600_000;
/** Pause after a download that has found no connection. It doubles up to the interval above. */
const RETRY_AFTER = 5_000;
/** Rows of the table `self` that can allow a postponed file. The application has `keepFiles` for its own setting. */
const SETTINGS = ["blocked", "keepFiles"];

export class FileKeeper {
  #host;
  #signal;
  #files;
  /** Conversations and times of messages to consider. The last one comes first. @type {[Conv, string][]} */
  #due = [];
  #isRunning = false;
  /** Ids of loaded files that the storage has not kept. They are not loaded again and again. @type {Set<string>} */
  #refused = new Set();
  #retryAfter = RETRY_AFTER;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #retryTimer;

  /** @param {Host} host @param {AbortSignal} signal Aborted when this tab loses the socket. */
  constructor(host, signal) {
    this.#host = host;
    this.#signal = signal;
    this.#files = filesOf(host);
    const timer = setInterval(() => this.checkAll(), CHECK_EVERY);
    let lackedSpace = false;
    const end = this.#files.lacksSpace.subscribe((lacksSpace) => {
      const isFreed = lackedSpace && !lacksSpace;
      lackedSpace = lacksSpace;
      if (!isFreed) return;
      this.#refused.clear();
      this.checkAll();
    });
    signal.addEventListener("abort", () => {
      clearInterval(timer);
      clearTimeout(this.#retryTimer);
      end();
    });
  }

  /** Follows the writes of all tabs. @param {Change[]} changes */
  changed(changes) {
    for (const { table, row } of changes) {
      if (table !== "outbox" && row?.mid && attachmentOf(row))
        this.#due.push([row.conv, timeOf(isSilent(row) ? row.reply_to : row.mid)]);
    }
    if (
      changes.some(
        ({ table, key, row }) => (table === "requests" && !row) || (table === "self" && SETTINGS.includes(`${key}`)),
      )
    )
      this.checkAll();
    void this.#run();
  }

  /** Looks for all stored messages without a copy. */
  checkAll() {
    const check = async () => {
      await this.#findMissing();
      await this.#run();
      // An uploaded file has its message by now, unless that is unsent.
      const isSettled = !this.#isRunning && !this.#signal.aborted && !this.#host.tables.outbox.size;
      if (isSettled) await this.#files.copies.dropOrphans();
    };
    check().catch((error) => console.warn("rookery: cannot look for missing files:", error));
  }

  async #findMissing() {
    const { messages } = this.#host;
    if (this.#signal.aborted) return;
    const [visual, others] = await Promise.all([messages.keysOfKind("visual"), messages.keysOfKind("file")]);
    if (this.#signal.aborted) return;
    /** Number of files without an owner, by conversation and time. @type {Map<string, number>} */
    const missing = new Map();
    const count = (/** @type {string} */ key, /** @type {number} */ by) =>
      missing.set(key, (missing.get(key) ?? 0) + by);
    for (const [conv, place] of [...visual, ...others]) count(`${timeOf(place)}${conv}`, 1);
    for (const { conv, mid, exceeds } of await this.#files.copies.owners())
      if (!exceeds) count(`${timeOf(mid)}${conv}`, -1);
    const keys = [...missing].flatMap(([key, left]) => (left > 0 ? key : [])).sort();
    const waiting = this.#due.map(([conv, time]) => time + conv);
    this.#due = [...new Set([...keys, ...waiting])].map((key) => [
      /** @type {Conv} */ (key.slice(10)),
      key.slice(0, 10),
    ]);
  }

  async #run() {
    if (this.#isRunning) return;
    this.#isRunning = true;
    let hasFailed = false;
    for (let next; !this.#signal.aborted && (next = this.#due.pop());) {
      await this.#keepAt(...next).catch((error) => {
        hasFailed ||= !!error?.retry;
        // The next check repeats it.
        if (!error?.retry && !this.#signal.aborted) console.warn("rookery: cannot keep a file:", error);
      });
    }
    this.#isRunning = false;
    if (!hasFailed || this.#signal.aborted) return;
    clearTimeout(this.#retryTimer);
    this.#retryTimer = setTimeout(() => this.checkAll(), timerDelay(this.#retryAfter));
    this.#retryAfter = Math.min(2 * this.#retryAfter, CHECK_EVERY);
  }

  /** @param {Conv} conv @param {string} time */
  async #keepAt(conv, time) {
    const entries = await this.#host.messages.entriesAt(conv, [time]);
    for (const message of new Projector(this.#host, conv).projectAll(entries)) await this.#keep(message);
  }

  /** @param {Message} message */
  async #keep(message) {
    const { data, link, options, requests } = this.#host;
    const { copies, lacksSpace } = this.#files;
    const file = !message.erased && fileOf(message);
    if (!file || !file.id || this.#signal.aborted) return;
    const owner = await copies.owner(file.id, message);
    if (owner && !owner.exceeds) return;
    // A content that is on this device becomes the copy of this message.
    if (await this.#files.opened(file.id, message)) return;
    const isUnwanted =
      lacksSpace.value ||
      this.#refused.has(file.id) ||
      requests.has(message.conv) ||
      data.blocked.includes(message.from);
    if (isUnwanted || !["live", "catching-up"].includes(link.value.state)) return;
    const answer = await options.keepFiles?.(file);
    const sizeMax = typeof answer === "number" ? answer : Number.MAX_SAFE_INTEGER;
    if (!answer || sizeMax < statedSize(file) || sizeMax <= (owner?.exceeds ?? 0)) return;
    await openFile(this.#host, message, { signal: this.#signal, sizeMax }).catch(async (error) => {
      const isTooLarge = error.reasonCode === "unpacked_too_large";
      if (!isTooLarge && error.reasonCode !== "file_expired" && error.reasonCode !== "file_damaged") throw error;
      await copies.giveUp(file.id ?? "", message, isTooLarge ? sizeMax : undefined);
    });
    this.#retryAfter = RETRY_AFTER;
    if (!(await copies.owner(file.id, message))) this.#refused.add(file.id);
  }
}
