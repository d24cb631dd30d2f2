// Announced messages: the record of how far the user has heard of each chat on this device. Pure rules.
//
// The service worker and the tabs write it, to a table of the library's database. So a logout deletes it with the chats.
// It holds only ids of conversations and numbers of the user's log. Each row is a pair of its key and a `Mark`.

/** @import { Position } from "../../client/rookery.js" */
/** Newest announced entry of the log, and the unread messages of its chat at that time. @typedef {{ n: number, epoch?: string, unread?: number }} Mark */

export const ANNOUNCED = "announced";

/** Key of the mark that holds for all chats. The others have their conversation as the key. */
export const ALL_CHATS = "all";

export class Announced {
  #marks;

  /**
   * @param {Iterable<[string, Mark]>} marks
   * @param {string | undefined} epoch Present epoch of the log. The numbers of another one mean nothing.
   * @param {Position} [position] Newest entry that a tab has received. It stands for a missing mark of all chats, as after an upgrade.
   */
  constructor(marks, epoch, position) {
    const all = /** @type {[string, Mark][]} */ ([...(position ? [[ALL_CHATS, position]] : []), ...marks]);
    this.#marks = new Map(all.filter(([, mark]) => mark.epoch === epoch));
  }

  /** Newest entry up to which no chat has news. */
  get floor() {
    return this.ownMark(ALL_CHATS);
  }

  /** Returns the newest entry up to which a chat has no news. @param {string} conv */
  upTo(conv) {
    return Math.max(this.floor, this.ownMark(conv));
  }

  /** Returns the newest entry that a notification of this very chat has covered. @param {string} conv */
  ownMark(conv) {
    return this.#marks.get(conv)?.n ?? 0;
  }

  /** Estimates the number of new messages from that of the unread ones. @param {string} conv @param {number} unread */
  newAmong(conv, unread) {
    const before = this.#marks.get(conv)?.unread ?? 0;
    return unread > before ? unread - before : unread;
  }
}
