// Attention: whether a person attends to any tab of this device. The tab with the socket reports it to the node.

/** @import { Client } from "../chat.js" */
/** Report of one tab. @typedef {{ tab: number, isAttended: boolean }} TabReport */

/** Interval in which an attended tab repeats its report. All times are in milliseconds. */
const REPEAT_EVERY = 20_000;
/** Time after which the report of a tab ends: the tab can have crashed, or be frozen. Nodes use the same time. */
const LASTS = 45_000;

export class Attention {
  #chat;
  #tab = Math.random();
  /** End of the attention of each attended tab. @type {Map<number, number>} */
  #tabs = new Map();
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;

  /** @param {Pick<Client, "leader" | "options" | "share">} chat @param {AbortSignal} closed */
  constructor(chat, closed) {
    this.#chat = chat;
    const unsubscribe = chat.options.attention?.subscribe(() => this.report());
    this.report();
    closed.addEventListener("abort", () => {
      unsubscribe?.();
      clearTimeout(this.#timer);
    });
  }

  /** Whether any tab is attended. Undefined if the application does not say. */
  get isAttended() {
    if (!this.#chat.options.attention) return undefined;
    for (const [tab, end] of this.#tabs) if (end <= Date.now()) this.#tabs.delete(tab);
    return this.#tabs.size > 0;
  }

  /** Tells all tabs the state of this one. The timers of the tab with the socket can be slow, so this tab has the timer. */
  report() {
    const isAttended = this.#chat.options.attention?.value;
    if (isAttended === undefined) return;
    clearTimeout(this.#timer);
    if (isAttended) this.#timer = setTimeout(() => this.report(), REPEAT_EVERY);
    // The first call comes from the constructor of the chat.
    queueMicrotask(() => this.#chat.share({ attention: { tab: this.#tab, isAttended } }));
  }

  /** Handles the report of any tab. @param {TabReport} report */
  handleReport({ tab, isAttended }) {
    if (isAttended) this.#tabs.set(tab, Date.now() + LASTS);
    else this.#tabs.delete(tab);
    this.#chat.leader?.reportAttention();
  }
}
