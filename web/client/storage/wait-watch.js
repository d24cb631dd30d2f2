// Wait watch: notices that another tab keeps a lock or a database for seconds. Browsers without the event `freeze` stop a tab
// wherever it is.

/** Number of seconds without progress after which a tab is blocked. Single seconds are counted, so its own pauses add only one. */
export const BLOCKED_AFTER = 5;

export class WaitWatch {
  #report;
  /** @type {Set<{ isRunning: boolean }>} */
  #waits = new Set();
  #seconds = 0;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;

  /** @param {(failure?: "blocked") => void} [report] Called when this tab is blocked, and without a failure when it goes on. */
  constructor(report = () => {}) {
    this.#report = report;
  }

  /** Begins a wait. After `granted`, the work itself takes the time, and no other tab is in the way. */
  begin() {
    const wait = { isRunning: false };
    if (this.#waits.add(wait).size === 1) this.#restart();
    return {
      granted: () => {
        wait.isRunning = true;
        this.#restart();
      },
      end: () => {
        if (this.#waits.delete(wait)) this.#restart();
      },
    };
  }

  #restart() {
    if (this.#seconds >= BLOCKED_AFTER) this.#report();
    this.#seconds = 0;
    clearTimeout(this.#timer);
    if (this.#waits.size && ![...this.#waits].some(({ isRunning }) => isRunning)) this.#count();
  }

  #count() {
    this.#timer = setTimeout(() => (++this.#seconds < BLOCKED_AFTER ? this.#count() : this.#report("blocked")), 1_000);
  }
}
