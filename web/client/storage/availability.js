// Storage state: whether this device can store messages and keys, in this tab and in the tab with the socket.

import { live } from "../live.js";
import { timerDelay } from "../timer-delay.js";
import { BLOCKED_AFTER } from "./wait-watch.js";

/** @import { StorageState as State } from "../rookery.js" */
/** @import { Failure } from "./write-queue.js" */

export class StorageState {
  state = live(/** @type {State} */ ("ok"));
  #chat;
  /** Failures by their source: a store of this tab, or the tab with the socket. @type {Map<unknown, Failure>} */
  #failures = new Map();
  /** Failure that is shown and shared. @type {Failure | undefined} */
  #shown;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;

  /** @param {{ leader?: unknown, post(notice: { storage: { failure?: Failure } }): void }} chat */
  constructor(chat) {
    this.#chat = chat;
  }

  /** Whether a write waits. */
  get isBlocked() {
    return this.#failures.size > 0;
  }

  /** Records the failure of a source, or its end. @param {unknown} source @param {Failure} [failure] */
  report(source, failure) {
    if (this.#failures.get(source) === failure) return;
    if (failure) this.#failures.set(source, failure);
    else this.#failures.delete(source);
    clearTimeout(this.#timer);
    const failures = [...this.#failures.values()];
    // A tab keeps its locks while it repeats a write. So a failed write explains a wait, even for a moment after its end.
    const cause = failures.find((each) => each !== "blocked") ?? failures[0];
    const isExplained = cause === "blocked" && this.#shown && this.#shown !== "blocked";
    if (isExplained) this.#timer = setTimeout(() => this.#show(cause), timerDelay(BLOCKED_AFTER * 1_000));
    else this.#show(cause);
  }

  /** @param {Failure} [failure] */
  #show(failure) {
    this.#shown = failure;
    this.state.set(failure ?? "ok");
    this.share();
  }

  /** Tells the other tabs, if this one has the socket. */
  share() {
    if (this.#chat.leader) this.#chat.post({ storage: { failure: this.#shown } });
  }
}
