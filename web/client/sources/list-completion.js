// List completion: loads the pages of the history without which the list of conversations could be wrong. On a new device,
// it has only the nodes' last message and count. Runs in the tab with the socket.

import { isNodeCountOutdated } from "../messages/node-count.js";
import { isSameEra, isUnreadable } from "../model/row.js";
import { PAGE_MAX } from "./history.js";

/** @import { Conv } from "../rookery.js" */
/** @import { Summary } from "../model/summary.js" */
/** @import { History } from "./history.js" */
/** @import { Host } from "./host.js" */

/** Number of pages in which a conversation's last remaining message is looked for, after each start. */
const SEARCHED_MAX = 10;

export class ListCompletion {
  #host;
  #signal;
  /** Conversations to check, with whether their last message may lack an edit. @type {Map<Conv, boolean>} */
  #due = new Map();
  /** Number of such pages so far. @type {Map<Conv, number>} */
  #searched = new Map();
  #isRunning = false;

  /** @param {Pick<Host, "user" | "data" | "messages"> & { history: History }} host @param {AbortSignal} signal */
  constructor(host, signal) {
    this.#host = host;
    this.#signal = signal;
  }

  /** Called when a new connection has delivered all missed events. */
  checkAll() {
    const { summaries } = this.#host.messages;
    for (const { conv } of summaries.sort((a, b) => b.at - a.at)) this.#due.set(conv, true);
    this.check([]);
  }

  /** @param {Iterable<Conv>} convs Conversations that have changed. */
  check(convs) {
    for (const conv of convs) this.#due.set(conv, this.#due.get(conv) ?? false);
    if (!this.#isRunning) void this.#run();
  }

  async #run() {
    this.#isRunning = true;
    // The map grows while it is read.
    for (const [conv, withEdits] of this.#due) {
      if (this.#signal.aborted) return;
      this.#due.delete(conv);
      await this.#complete(conv, withEdits).catch(() => {
        // The next connection checks all conversations again.
      });
    }
    this.#isRunning = false;
  }

  /** The write of a page asks for the next check. @param {Conv} conv @param {boolean} withEdits */
  async #complete(conv, withEdits) {
    const { data, messages, history } = this.#host;
    const summary = messages.summary(conv);
    const { last, deletedLast = "", uncheckedAfter } = summary;
    const completeFrom = messages.completeFrom(conv);
    const fetchBefore = (/** @type {number} */ before) =>
      history.fetch(conv, { ...(before < Infinity && { before }), limit: PAGE_MAX });
    const isLastSure = !completeFrom || (last && (!isSameEra(last, data) || (last.n ?? Infinity) >= completeFrom));
    if (uncheckedAfter !== undefined && data.position)
      await history.fetch(conv, { after: uncheckedAfter, limit: PAGE_MAX });
    else if (isNodeCountOutdated(summary)) await fetchBefore(completeFrom);
    else if (isLastSure) return;
    else if (deletedLast > (last?.mid ?? "")) {
      const searched = this.#searched.get(conv) ?? 0;
      if (searched < SEARCHED_MAX) await fetchBefore(completeFrom);
      this.#searched.set(conv, searched + 1);
    } else if (withEdits && this.#mayHaveEdit(summary)) {
      /** @type {number | undefined} */
      let after = (last?.n ?? 1) - 1;
      while (after !== undefined && !this.#signal.aborted)
        ({ next: after } = await history.fetch(conv, { after, limit: PAGE_MAX }));
    }
  }

  /** Whether a silent message of its author can follow the last message. @param {Summary} summary */
  #mayHaveEdit({ conv, last, received }) {
    if (!last || last.erased || isUnreadable(last)) return false;
    // The list does not tell how many messages the user has sent to another one.
    return received > last.seq || (conv[0] === "u" && last.from === this.#host.user);
  }
}
