// Watchdog: notices a node that has stopped answering, long before the heartbeat does.

/** First wait for an answer, and then for that of the probe. All times are in milliseconds. */
const PATIENCE = 1_000;
/** Longest wait. Two of them exceed the timeout of the usual heartbeat. */
const PATIENCE_MAX = 8_000;
/** Time without a standby connection after which the patience is the first one again. */
const FORGOTTEN_AFTER = 60_000;

/**
 * A request without an answer leads to a probe, and a probe without an answer to a standby connection. Any frame of the
 * node ends both. Each standby doubles the patience, so a slow network or an overloaded cluster causes few of them.
 * `client/core/src/watchdog.rs` has the same rules.
 */
export class Watchdog {
  /** Time of the next step. */
  wake = Infinity;

  /** @type {"quiet" | "waiting" | "probing" | "replacing"} */
  #state = "quiet";
  #patience = PATIENCE;
  /** Wait before the next probe. It grows while the node answers only probes. */
  #pause = PATIENCE;
  #standbyAt = 0;

  /** Handles a sent frame that the node must answer. @param {number} now */
  asked(now) {
    if (this.#state !== "quiet") return;
    if (now >= this.#standbyAt + FORGOTTEN_AFTER) this.#patience = PATIENCE;
    this.#pause = this.#patience;
    this.heard(true, now);
  }

  /** Handles a frame of the node. @param {boolean} isWaiting Whether requests are still unanswered. @param {number} now */
  heard(isWaiting, now) {
    if (this.#state === "probing" || this.#state === "replacing") this.#pause = Math.min(this.#pause * 2, PATIENCE_MAX);
    this.#state = isWaiting ? "waiting" : "quiet";
    this.wake = isWaiting ? now + this.#pause : Infinity;
  }

  /** Handles the end of the connection. */
  closed() {
    this.#state = "quiet";
    this.wake = Infinity;
  }

  /** Returns the step that is due: a ping, or a socket to another node without `auth`. @param {number} now */
  due(now) {
    if (now < this.wake) return undefined;
    if (this.#state === "waiting") {
      this.#state = "probing";
      this.wake = now + this.#patience;
      return "probe";
    }
    this.#patience = Math.min(this.#patience * 2, PATIENCE_MAX);
    this.#state = "replacing";
    this.#standbyAt = now;
    this.wake = Infinity;
    return "standby";
  }
}
