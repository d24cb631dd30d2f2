// Announced messages: the record of how far the user has heard of each chat on this device. Pure rules.
//
// The service worker and the tabs write it, to a table of the library's database. So a logout deletes it with the chats.
// It holds only ids of conversations and numbers of the user's log. Each row is a pair of its key and a `Heard`.

/** @import { Position } from "../../client/rookery.js" */
/** Newest announced entry of the log, and the unread messages of its chat at that time. @typedef {{ n: number, epoch?: string, unread?: number }} Heard */

export const ANNOUNCED = "announced";

/** Key of the row that holds for all chats. The others have their conversation as the key. */
export const ALL_CHATS = "all";

export class Announced {
  #heard;

  /**
   * @param {Iterable<[string, Heard]>} rows
   * @param {string | undefined} epoch Present epoch of the log. The numbers of another one mean nothing.
   * @param {Position} [position] Newest entry that a tab has received. It stands for a missing row of all chats, as after an upgrade.
   */
  constructor(rows, epoch, position) {
    const all = /** @type {[string, Heard][]} */ ([...(position ? [[ALL_CHATS, position]] : []), ...rows]);
    this.#heard = new Map(all.filter(([, row]) => row.epoch === epoch));
  }

  /** Newest entry up to which no chat has news. */
  get floor() {
    return this.notifiedUpTo(ALL_CHATS);
  }

  /** Returns the newest entry up to which a chat has no news. @param {string} conv */
  upTo(conv) {
    return Math.max(this.floor, this.notifiedUpTo(conv));
  }

  /** Returns the newest entry that a notification of this very chat has covered. @param {string} conv */
  notifiedUpTo(conv) {
    return this.#heard.get(conv)?.n ?? 0;
  }

  /** Estimates the number of new messages from that of the unread ones. @param {string} conv @param {number} unread */
  newAmong(conv, unread) {
    const before = this.#heard.get(conv)?.unread ?? 0;
    return unread > before ? unread - before : unread;
  }
}
