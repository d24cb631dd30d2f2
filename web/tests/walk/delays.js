// Seeded delays of a tab's transactions and requests, so that a seed repeats a race.
//
// A delay depends only on the seed and the identity of its operation. A shared stream of numbers would depend on the timing.

import { createHash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";

/** Lengths of a delay, in milliseconds. The longest one outweighs the noise of a busy machine. */
const LENGTHS = [1, 2, 3, 4, 6, 8, 12, 16, 24, 32, 64, 256];
/** One of this many operations is delayed: among the first ones of a subject, and among late ones. Most races are at a start. */
const [RARITY_FIRST, RARITY_MAX] = [6, 60];

export class Delays {
  #prefix;
  /** Number of operations since the start of the tab, by their kind and subject. */
  #ordinals = new Map();

  /** `device` is a name. Without a `seed`, nothing is delayed. */
  constructor(seed, device) {
    this.#prefix = seed === undefined ? undefined : `${seed} ${device}`;
  }

  /** Waits for the delay of the next operation. Single milliseconds stretch on a busy machine, as the competing work does. */
  async wait(kind, subject) {
    for (let ms = this.#next(kind, subject); ms; ms--) await sleep(1);
  }

  /** Returns the delay of the next operation, in milliseconds. `subject` is a table or a route. */
  #next(kind, subject) {
    if (!this.#prefix) return 0;
    const name = `${this.#prefix} ${kind} ${subject}`;
    const ordinal = (this.#ordinals.get(name) ?? 0) + 1;
    this.#ordinals.set(name, ordinal);
    const digest = createHash("sha256").update(`${name} ${ordinal}`).digest();
    const isDelayed = digest.readUInt32BE() % Math.min(RARITY_FIRST * ordinal, RARITY_MAX) === 0;
    return isDelayed ? LENGTHS[digest.readUInt32BE(4) % LENGTHS.length] : 0;
  }
}

/** Returns the method and the path of a request without its ids, which differ in each run. */
export function routeOf(url, method = "GET") {
  const [, , collection, id, part] = new URL(url).pathname.split("/");
  const names = [collection, id && (collection === "users" ? id : "*"), part?.replace(/.*[^a-z].*/, "*")];
  return `${method} ${names.filter(Boolean).join("/")}`;
}
