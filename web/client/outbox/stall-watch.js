// Stall watch: finds the uploads that make no progress although the socket works.
//
// Uploads share the link and take turns, so the progress of one counts for all.

/** Time without progress after which an upload is stalled. All times are in milliseconds. */
const STALLED_AFTER = 30_000;
/** Longest round trip of a socket that works. */
const PING_MAX = 5_000;

export class StallWatch {
  /** Stalled uploads. The owner deletes those whose rows are gone. @type {Set<string>} */
  stalled = new Set();
  #ping;
  #onStall;
  /** @type {Map<string, ReturnType<typeof setTimeout>>} */
  #timers = new Map();

  /** @param {() => Promise<unknown> | undefined} ping @param {() => void} onStall */
  constructor(ping, onStall) {
    this.#ping = ping;
    this.#onStall = onStall;
  }

  /** @param {string} cid */
  isStalled(cid) {
    return this.stalled.has(cid);
  }

  /** Watches exactly these uploads. @param {readonly string[]} cids */
  watch(cids) {
    for (const cid of this.#timers.keys()) if (!cids.includes(cid)) this.#stop(cid);
    for (const cid of cids) if (!this.#timers.has(cid)) this.#restart(cid);
  }

  /** An upload has made progress, or has ended. @param {string} cid */
  advanced(cid) {
    this.stalled.delete(cid);
    for (const watched of [...this.#timers.keys()]) this.#restart(watched);
  }

  /** @param {string} cid */
  #stop(cid) {
    clearTimeout(this.#timers.get(cid));
    this.#timers.delete(cid);
  }

  /** @param {string} cid */
  #restart(cid) {
    this.#stop(cid);
    const timer = setTimeout(async () => {
      // In a tunnel, the socket counts as open for a while, and a text would overtake its photo.
      const asked = Date.now();
      const [{ status }] = await Promise.allSettled([this.#ping()]);
      if (this.#timers.get(cid) !== timer) return;
      if (status === "rejected" || Date.now() > asked + PING_MAX) return this.#restart(cid);
      this.stalled.add(cid);
      this.#onStall();
    }, STALLED_AFTER);
    this.#timers.set(cid, timer);
  }
}
