// Followed messages: single messages that a screen shows apart from the timeline, such as a quote or a selection.

import { isSilent, timeOf } from "../model/row.js";
import { affectsErasure } from "../model/withdrawal.js";
import { timerDelay } from "../timer-delay.js";

/** @import { Conv, Message } from "../rookery.js" */
/** @import { Touched } from "../messages/notices.js" */
/** @import { Change } from "../storage/data.js" */
/**
 * @typedef {object} Follower
 * @property {string} mid
 * @property {(message: Message | undefined) => void} show
 * @property {Message} [last] Shown while neither this device nor a node can give the message.
 * @property {boolean} [isLocal] Whether nodes must not be asked for the message.
 * @property {Promise<unknown>} [reading] Newest read. Earlier ones are ignored.
 * @property {ReturnType<typeof setTimeout>} [expiryTimer]
 */

export class FollowedMessages {
  #talk;
  /** @type {Set<Follower>} */
  #followers = new Set();

  /** @param {{ conv: Conv } & Record<"find" | "findStored", (mid: string) => Promise<Message | undefined>>} talk */
  constructor(talk) {
    this.#talk = talk;
  }

  /** Returns the function that ends the calls of `show`. @param {Pick<Follower, "mid" | "show" | "last" | "isLocal">} given */
  add(given) {
    /** @type {Follower} */
    const follower = { ...given };
    this.#followers.add(follower);
    void this.#read(follower);
    return () => {
      clearTimeout(follower.expiryTimer);
      this.#followers.delete(follower);
    };
  }

  /** Follows a write. @param {Touched | undefined} touched @param {Change[]} changes For the outbox and for settings. */
  changed(touched, changes) {
    const isSetting = changes.some(
      ({ key, row }) => key === "blocked" || key === "clockAhead" || row?.kind === ".state",
    );
    const erased = changes.filter(affectsErasure).map(({ row }) => row.mid);
    for (const follower of this.#followers) {
      const isTouched = touched?.isWhole || touched?.times.has(timeOf(follower.mid)) || erased.includes(follower.mid);
      // The write can be a deletion.
      if (isTouched) follower.last = undefined;
      if (isTouched || isSetting || changes.some(({ row }) => row?.reply_to === follower.mid && isSilent(row)))
        void this.#read(follower);
    }
  }

  /** @param {Follower} follower */
  async #read(follower) {
    const { mid, isLocal } = follower;
    const reading = (isLocal ? this.#talk.findStored(mid) : this.#talk.find(mid)).catch(() => follower.last);
    follower.reading = reading;
    const found = await reading;
    if (follower.reading !== reading || !this.#followers.has(follower)) return;
    // Nodes find a message of any conversation by its id.
    const message = (follower.last = found?.conv === this.#talk.conv ? found : undefined);
    clearTimeout(follower.expiryTimer);
    const left = message?.expiresAt && !message.erased ? message.expiresAt - Date.now() : undefined;
    if (left !== undefined) {
      const expire = () => {
        if (timerDelay(left) >= left) follower.last = undefined;
        void this.#read(follower);
      };
      follower.expiryTimer = setTimeout(expire, timerDelay(left));
    }
    follower.show(message);
  }
}
