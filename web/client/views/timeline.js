// Timeline: the stored messages of a conversation in some ranges of time. It is always the result of reads: a notice only
// tells it where to read again.

import { isEqual } from "../messages/row-changes.js";
import { END, byOrder, isSameEra, placeOf, timeOf } from "../model/row.js";
import { NEWEST } from "../sources/history.js";

/** @import { Conv } from "../rookery.js" */
/** @import { Touched } from "../messages/notices.js" */
/** @import { Entry } from "../messages/reader.js" */
/** @import { MessageStore } from "../messages/store.js" */
/** @import { Row } from "../model/row.js" */
/** @import { History, Start } from "../sources/history.js" */
/** Range of times, which includes both ends. All messages in it are stored. @typedef {{ start: Start, end: string }} TimeRange */
/** The same object as long as the message, its relations and the gap after it stay the same. @typedef {Entry & { time: string, place: string, gapAfter?: boolean }} Loaded */

/** Number of messages that are loaded at once. */
export const PAGE = 50;
/** Pause after a failed read, in milliseconds. */
const READ_AGAIN = 1_000;

/** @param {readonly TimeRange[]} ranges @param {string} time */
const contains = (ranges, time) => ranges.some(({ start, end }) => start.time <= time && time <= end);

export class Timeline {
  /** Messages in their order. @type {readonly Loaded[]} */
  entries = [];
  /** @type {Map<string | undefined, Loaded>} */
  #byMid = new Map();
  /** Oldest first, with a gap after each. The last one has all future messages. @type {TimeRange[]} */
  #ranges = [{ start: NEWEST, end: END }];
  /** Parts that the next read covers. @type {{ times: Set<string>, ranges: TimeRange[] }} */
  #due = { times: new Set(), ranges: [] };
  /** Read that has not begun. @type {Promise<void> | undefined} */
  #next;
  /** End of all reads so far. @type {Promise<unknown>} */
  #reads = Promise.resolve();
  /** Number of running reads, with those that look for older messages. */
  #running = 0;
  /** Number of touched times before the first range. */
  #older = 0;
  /** Whether the last search for older messages has found none. */
  #isAtStart = false;
  #isClosed = false;
  #conv;
  #sources;
  #changed;

  /**
   * @param {Conv} conv @param {{ messages: MessageStore, history: History, data: { era: number } }} sources
   * @param {() => void} changed Called after each read.
   */
  constructor(conv, sources, changed) {
    this.#conv = conv;
    this.#sources = sources;
    this.#changed = changed;
  }

  /** Whether `entries` can be behind the store. */
  get isReading() {
    return this.#running > 0;
  }

  /** Whether no older messages are left to load. */
  get isAtStart() {
    return this.#isAtStart;
  }

  get hasGaps() {
    return this.#ranges.length > 1;
  }

  /** Resolves when the notices so far are shown. */
  get idle() {
    return this.#reads;
  }

  /** @param {string | undefined} mid */
  get(mid) {
    return this.#byMid.get(mid);
  }

  close() {
    this.#isClosed = true;
  }

  /** Reads a touched part again. @param {Touched} touched */
  touch({ times, isWhole }) {
    for (const time of times) {
      if (contains(this.#ranges, time)) this.#due.times.add(time);
      else if (time < this.#ranges[0].start.time) this.#older++;
    }
    if (isWhole) this.#due.ranges = [...this.#ranges];
    if (this.#due.times.size || this.#due.ranges.length) void this.#read();
    this.#fill();
  }

  /** Loads older messages. Returns false if there are none. @param {number} count @param {boolean} [isLocal] Whether to ask no node. */
  async earlier(count, isLocal) {
    const [{ start }] = this.#ranges;
    this.#older = 0;
    const next = await this.#sources.history.extendBack(this.#conv, start, count, isLocal);
    const isFound = next.time < start.time;
    this.#isAtStart = !isFound;
    await this.#add({ start: next, end: start.time });
    this.#fill();
    return isFound;
  }

  /** Loads the messages on both sides of a stored one, as far as they are missing. @param {Row} row */
  async around(row) {
    const { history, data } = this.#sources;
    const time = timeOf(row.mid);
    const index = this.#ranges.findIndex((range) => contains([range], time));
    const range = this.#ranges[index];
    const isFirst = index > 0 && this.entries[this.entries.findIndex((each) => each.row.mid === row.mid) - 1]?.gapAfter;
    if (!range || isFirst) {
      const start = range?.start ?? { time, n: isSameEra(row, data) ? (row.n ?? 0) : 0 };
      const next = await history.extendBack(this.#conv, start, range ? PAGE : PAGE / 2);
      // Without older messages, no gap is left before this one.
      await this.#add({ start: next.time < start.time ? next : { time: this.#oldest(start.time), n: 0 }, end: time });
    }
    if (!this.get(row.mid)?.gapAfter && range) return;
    const end = await history.extendForward(row, PAGE);
    await this.#add({ start: { time, n: Infinity }, end });
  }

  /** @param {string} time */
  #oldest(time) {
    return [time, this.#ranges[0].start.time].sort()[0];
  }

  /** Shows older messages that have arrived, if the user would not ask for them by scrolling. */
  #fill() {
    const [{ start }] = this.#ranges;
    if (!this.#older || (this.entries.length >= PAGE && !this.#isAtStart)) return;
    // A timeline without a message gets all that arrive.
    const count = start.time === END ? Math.max(PAGE, this.#older) : PAGE;
    this.#track(this.#loadArrived(count));
  }

  /** Loads older messages from the store. A timeline that was at the start stays there if these are all. @param {number} count */
  async #loadArrived(count) {
    const wasAtStart = this.#isAtStart;
    this.#isAtStart = false;
    if ((await this.earlier(count, true)) && wasAtStart) await this.earlier(1, true);
  }

  /** Adds a range, and joins those that meet. @param {TimeRange} added */
  async #add(added) {
    if (!this.#ranges.some(({ start, end }) => start.time <= added.start.time && added.end <= end))
      this.#due.ranges.push(added);
    /** @type {TimeRange[]} */
    const joined = [];
    for (const range of [...this.#ranges, added].sort((a, b) => (a.start.time < b.start.time ? -1 : 1))) {
      const last = joined.at(-1);
      if (!last || last.end < range.start.time) joined.push({ ...range });
      else {
        last.start = { time: last.start.time, n: Math.min(last.start.n, range.start.n) };
        last.end = [last.end, range.end].sort()[1];
      }
    }
    this.#ranges = joined;
    await this.#read();
  }

  /** Plans a read of all that is due. One runs at a time, so no older result replaces a newer one. */
  #read() {
    if (this.#next) return this.#next;
    const read = this.#reads.then(() => this.#readDue());
    this.#reads = this.#track(read);
    return (this.#next = read);
  }

  /** @param {Promise<unknown>} task */
  async #track(task) {
    this.#running++;
    try {
      await task;
    } catch (error) {
      console.warn("rookery: cannot read the stored messages:", error);
      const timer = setTimeout(() => this.#isClosed || this.touch({ times: new Set([""]), isWhole: true }), READ_AGAIN);
      // A program in Node.js must end after `close`.
      Object(timer).unref?.();
    }
    this.#running--;
    if (!this.#isClosed) this.#changed();
  }

  async #readDue() {
    const { messages } = this.#sources;
    const [{ times, ranges }, all] = [this.#due, this.#ranges];
    this.#due = { times: new Set(), ranges: [] };
    this.#next = undefined;
    const single = [...times].filter((time) => !contains(ranges, time));
    const found = await Promise.all([
      messages.entriesAt(this.#conv, single),
      ...ranges.map(({ start, end }) => messages.entriesBetween(this.#conv, start.time, end)),
    ]);
    const read = new Map(found.flat().map((entry) => [entry.row.mid, this.#loaded(entry)]));
    const kept = this.entries.filter(({ time }) => !times.has(time) && !contains(ranges, time));
    // The same messages have the same order, however they were read.
    const entries = [...kept, ...read.values()].sort((a, b) => (a.place < b.place ? -1 : 1));
    this.#show(
      entries.sort((a, b) => byOrder(a.row, b.row)),
      all,
    );
  }

  /** @param {Entry} entry @returns {Loaded} */
  #loaded({ row, relations }) {
    const old = this.get(row.mid);
    const isSame = old && isEqual(old.row, row) && isEqual(old.relations, relations);
    return isSame ? old : { row, relations, time: timeOf(row.mid), place: placeOf(row) };
  }

  /** @param {Loaded[]} entries @param {readonly TimeRange[]} ranges */
  #show(entries, ranges) {
    const beforeGaps = ranges.slice(0, -1).map(({ end }) => entries.findLast(({ time }) => time <= end));
    this.entries = entries.map((entry) => {
      const gapAfter = beforeGaps.includes(entry);
      return gapAfter === !!entry.gapAfter ? entry : { ...entry, gapAfter };
    });
    this.#byMid = new Map(this.entries.map((entry) => [entry.row.mid, entry]));
  }
}
