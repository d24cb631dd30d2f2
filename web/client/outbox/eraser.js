// Eraser: erases withdrawn messages for everyone as soon as their id is known, and then forgets them. Runs in the tab with the socket.

import { timeOf } from "../model/row.js";
import { covers, erasureCid, isWithdrawalChange, withdrawalsIn } from "../model/withdrawal.js";
import { endOf, recordOf, withdrawalOf } from "./withdrawals.js";

/** @import { Withdrawal } from "../model/withdrawal.js" */
/** @import { Fault } from "../network/http.js" */
/** @import { Change } from "../storage/data.js" */
/** @import { TabHost } from "./host.js" */

/** Time for which a settled record stays, for a frame that is still on its way. All times are in milliseconds. */
const KEPT_FOR = 3_600_000;
/** The same for a refused erasure, whose message shows the refusal meanwhile. */
const REFUSAL_KEPT_FOR = 30 * 86_400_000;
/** Largest error in the time of writing that the search allows for. */
const CLOCK_ERROR = 86_400_000;
/** Pause after a failure that may pass. */
const RETRY_AFTER = 10_000;
/** Number of stored messages that are read at once. */
const PAGE = 200;

const TOO_LATE = {
  reasonCode: "already_sent",
  message: "a deleted message had already been sent, and can no longer be deleted for everyone",
};

export class Eraser {
  #chat;
  #data;
  #signal;
  #isLive;
  /** Messages that were looked for among the stored ones, and whether these were complete. From then on, only an event can bring them. @type {Map<string, boolean>} */
  #searched = new Map();
  /** Ids of the messages that have turned up. A second deletion in another tab can overwrite the record with an older one. @type {Map<string, string>} */
  #found = new Map();
  #isPlanned = false;
  #turn = Promise.resolve();
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #retryTimer;

  /** @param {TabHost} chat @param {() => boolean} isLive Whether all events are stored. @param {AbortSignal} signal */
  constructor(chat, isLive, signal) {
    this.#chat = chat;
    this.#data = chat.data;
    this.#isLive = () => isLive() && !signal.aborted;
    this.#signal = signal;
    signal.addEventListener("abort", () => clearTimeout(this.#retryTimer));
  }

  /** Follows the writes of all tabs. @param {Change[]} changes */
  changed(changes) {
    for (const { key, sent } of changes) if (sent?.mid) this.#turnedUp(`${key}`, sent.mid);
    if (changes.some(isWithdrawalChange)) this.run();
  }

  run() {
    if (this.#isPlanned) return;
    this.#isPlanned = true;
    this.#turn = this.#turn.then(async () => {
      this.#isPlanned = false;
      for (const cid of this.#found.keys()) if (!withdrawalOf(this.#data, cid)) this.#found.delete(cid);
      try {
        for (const { cid } of withdrawalsIn(this.#data)) await this.#search(cid);
      } catch (error) {
        this.#retry(error);
      }
      // A conversation whose node is unavailable must not keep the others waiting for good.
      for (const { cid } of withdrawalsIn(this.#data))
        if (this.#isLive()) await this.#settle(cid).catch((error) => this.#retry(error));
    });
  }

  /** The next connection tries again in any case. @param {unknown} error */
  #retry(error) {
    if (!this.#isLive()) return;
    if (!Object(error).retry) console.warn("rookery: cannot erase a deleted message:", error);
    clearTimeout(this.#retryTimer);
    this.#retryTimer = setTimeout(() => this.run(), RETRY_AFTER);
  }

  /** @param {string} cid @param {string} mid */
  #turnedUp(cid, mid) {
    const withdrawal = withdrawalOf(this.#data, cid);
    if (!withdrawal) return;
    this.#found.set(cid, mid);
    if (withdrawal.mid !== mid) this.#write(recordOf({ ...withdrawal, mid, settledAt: undefined }));
  }

  /** @param {string} cid */
  async #settle(cid) {
    const withdrawal = withdrawalOf(this.#data, cid);
    if (!withdrawal || !(withdrawal.mid || withdrawal.settledAt || this.#searched.get(cid))) return;
    const { conv, mid, settledAt, refusal } = withdrawal;
    const keptFor = refusal ? REFUSAL_KEPT_FOR : KEPT_FOR;
    if (settledAt) return void (Date.now() > settledAt + keptFor && this.#end(withdrawal));
    try {
      if (mid) await this.#chat.requestWithRetry("erase", { conv, mid });
    } catch (error) {
      const { code, message, retry } = Object(error);
      if (retry || !this.#isLive()) throw error;
      if (cid === erasureCid(withdrawal)) return this.#refuse(withdrawal, { code, message, reasonCode: "not_erased" });
      if (code !== "not_found") {
        this.#end(withdrawal);
        return this.#chat.share({ undone: { conv, fault: { code, ...TOO_LATE } } });
      }
      // A restore has lost the message, so no event will erase its row.
      if (mid) await this.#chat.messages.ingest([{ type: "erasure", conv, mid }], { signal: this.#signal });
    }
    this.#write(recordOf({ ...withdrawal, settledAt: Date.now() }));
  }

  /** Settles the erasure of a sent message that a node has refused. @param {Withdrawal} withdrawal @param {Fault} refusal */
  async #refuse(withdrawal, refusal) {
    const { conv, mid = "" } = withdrawal;
    // The message can have disappeared meanwhile, or the answer to an earlier attempt was lost.
    const isGone = (await this.#chat.messages.find(conv, mid))?.erased;
    if (this.#signal.aborted) return;
    this.#write(recordOf({ ...withdrawal, settledAt: Date.now(), ...(!isGone && { refusal }) }));
    if (!isGone) this.#chat.share({ undone: { conv, fault: refusal } });
  }

  /** A tab can have stored the message before it knew of the withdrawal. @param {string} cid */
  async #search(cid) {
    const mid = this.#found.get(cid);
    if (mid) return this.#turnedUp(cid, mid);
    const withdrawal = withdrawalOf(this.#data, cid);
    const [{ messages }, isComplete] = [this.#chat, this.#isLive()];
    if (!withdrawal || withdrawal.mid || withdrawal.settledAt) return;
    if (isComplete ? this.#searched.get(cid) : this.#searched.has(cid)) return;
    const { conv, at } = withdrawal;
    const since = at - this.#data.clockAhead - CLOCK_ERROR;
    let page = await messages.before(conv, PAGE);
    for (; page[0]?.at >= since; page = await messages.before(conv, PAGE, timeOf(page.at(-1)?.mid))) {
      const found = page.find((row) => row.from === this.#data.session?.user && covers(withdrawal, row));
      if (found?.mid) return this.#turnedUp(cid, found.mid);
    }
    this.#searched.set(cid, isComplete);
  }

  /** The user can delete the same message again. @param {Withdrawal} withdrawal */
  #end(withdrawal) {
    this.#searched.delete(withdrawal.cid);
    this.#write(endOf(withdrawal));
  }

  /** @param {Change[]} changes */
  #write(changes) {
    if (!this.#signal.aborted) void this.#data.commit(changes, this.#signal);
  }
}
