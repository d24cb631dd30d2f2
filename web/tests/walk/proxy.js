// Proxy in front of a device in a walk. While it is broken, a part of the requests and sockets meets one of its troubles.

/** Time after which a browser gives up a silent request, in milliseconds. */
const BROWSER_WAIT = 300_000;

const page = (status, type = "text/html", text = "<h1>Hotel Wi-Fi</h1>") => ({
  status,
  headers: { "content-type": type },
  bytes: Buffer.from(text),
});

/** `page` replaces the answer. With `isForwarded`, the node has done its work nevertheless. */
const TROUBLES = [
  { page: page(502) },
  { page: page(503, "application/json", '{"message":"no healthy upstream"}') },
  { page: page(504), isForwarded: true },
  { page: page(404) },
  { page: page(401) },
  { page: page(200) },
  { page: page(511) },
  { isSilent: true },
];

export class Proxy {
  /** Number of requests that have met a trouble. */
  failed = 0;
  #choice;
  /** One of this many requests fails. 0 while the proxy works. */
  #rarity = 0;

  break(pick) {
    [this.#choice, this.#rarity] = [pick + 1, 1 + (pick % 3)];
  }

  repair() {
    this.#rarity = 0;
  }

  #below(limit) {
    this.#choice = (this.#choice * 48_271) % 2_147_483_647;
    return this.#choice % limit;
  }

  /** Returns the trouble of the next request, if it has one. */
  next() {
    if (!this.#rarity || this.#below(this.#rarity)) return undefined;
    this.failed++;
    return TROUBLES[this.#below(TROUBLES.length)];
  }
}

/** Returns an answer that never comes. It is no running work, so time can pass. */
export const silence = (tab, signal) =>
  new Promise((_, reject) => {
    signal?.throwIfAborted();
    signal?.addEventListener("abort", () => tab.isOpen && reject(signal.reason));
    tab.startTimer(() => reject(new TypeError("no answer")), BROWSER_WAIT);
  });
