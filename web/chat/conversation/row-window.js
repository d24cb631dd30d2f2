// The part of a conversation that is in the page: pure rules, without elements.

/** @typedef {import("../../client/rookery.js").Message} Message */

/** Rows in the page at once. Rendering more takes noticeably long. */
const MOST = 500;
/** Rows when a conversation is opened, and rows that are added while the user scrolls. */
const FIRST = 100;
const STEP = 80;
/** Fewest rows that leave the page together. Removing one for each new message would move all others each time. */
const SURPLUS = 20;

/**
 * A range of the loaded messages: `list[from]` to `list[to - 1]`. It never crosses a gap in the loaded messages.
 */
export class RowWindow {
  /** @type {readonly Message[]} */
  list = [];
  from = 0;
  to = 0;

  /** Whether the newest message is inside. Then each new message enters the range. */
  get atEnd() {
    return this.to === this.list.length;
  }

  /**
   * Takes over the changed list. The range keeps its messages, wherever they are in the new list.
   *
   * @param {readonly Message[]} next
   */
  replace(next) {
    const { list: before, from, to, atEnd } = this;
    this.list = next;
    const kept = before.slice(from, to);
    const first = findOne(next, kept, next.length - before.length + from);
    const last = findOne(next, kept.reverse(), next.length - before.length + to - 1);
    if (first < 0 || last < 0) {
      this.newest();
      return;
    }
    this.from = first;
    this.to = atEnd ? next.length : last + 1;
    if (this.to - this.from > MOST) {
      if (atEnd) this.from = this.to - MOST;
      else this.to = this.from + MOST;
    }
    this.from = Math.max(this.from, this.#start(this.to - 1));
  }

  /** Moves to the newest messages. */
  newest() {
    this.to = this.list.length;
    this.from = Math.max(this.to - FIRST, this.#start(this.to - 1));
  }

  /** Whether the range has grown well beyond its size at the opening. */
  get canShrink() {
    return this.to - this.from >= FIRST + SURPLUS;
  }

  /**
   * Drops older rows, down to the size at the opening. False if too few would go.
   *
   * @param {number} needed Index of the oldest message that must stay.
   */
  shrink(needed) {
    const from = Math.min(needed, this.to - FIRST);
    if (from < this.from + SURPLUS) return false;
    this.from = from;
    return true;
  }

  /**
   * Moves to a message and its neighbours.
   *
   * @param {number} index
   */
  around(index) {
    this.from = Math.max(index - FIRST / 2, this.#start(index));
    this.to = Math.min(index + FIRST / 2, this.#end(index));
  }

  /** Adds older rows. False if there are none in the list, or if a gap begins. */
  up() {
    const from = Math.max(this.from - STEP, this.#start(this.from));
    if (from === this.from) return false;
    this.from = from;
    this.to = Math.min(this.to, from + MOST);
    return true;
  }

  /** Adds newer rows. False if there are none in the list, or if a gap begins. */
  down() {
    const to = Math.min(this.to + STEP, this.#end(this.to - 1));
    if (to === this.to) return false;
    this.to = to;
    this.from = Math.max(this.from, to - MOST);
    return true;
  }

  /**
   * Index of the first message that can be shown together with another.
   *
   * @param {number} index
   */
  #start(index) {
    for (let at = index; at > 0 && at > index - MOST; at -= 1) if (this.list[at - 1]?.gapAfter) return at;
    return Math.max(0, index - MOST);
  }

  /**
   * Index after the last message that can be shown together with another.
   *
   * @param {number} index
   */
  #end(index) {
    const last = Math.min(this.list.length, index + MOST);
    for (let at = index; at < last; at += 1) if (this.list[at]?.gapAfter) return at + 1;
    return last;
  }
}

/**
 * Index of the first of some messages that is still in a list, or -1.
 *
 * @param {readonly Message[]} list
 * @param {readonly Message[]} wanted
 * @param {number} guess Likely index of the first one.
 */
function findOne(list, wanted, guess) {
  for (const { key } of wanted) {
    const index = list[guess]?.key === key ? guess : indexOf(list, key);
    if (index >= 0) return index;
  }
  return -1;
}

/**
 * @param {readonly Message[]} list
 * @param {string} key
 */
export function indexOf(list, key) {
  // Most changes are near the end of the conversation.
  return list.findLastIndex((message) => message.key === key);
}
