// Event loop yield: lets the page react to its user during long calculations. Browsers compute hashes and signatures of short texts in
// the thread of the page, so a group with hundreds of devices would block it for seconds.

/** @import { CiphersuiteImpl } from "ts-mls" */

/** Time after which a pause is due, in milliseconds. */
const BUSY = 12;

/** Start of the present work, and time of its last step. */
let start = 0;
let previous = 0;
/** @type {Promise<unknown>} */
let turn = Promise.resolve();

/** Waits for all earlier steps, and for the page if a pause is due. */
export const step = () =>
  (turn = turn.then(async () => {
    const now = performance.now();
    if (now - previous > BUSY) start = now;
    previous = now;
    // A hidden page shows nothing, and browsers delay its timers.
    if (now - start < BUSY || (globalThis.document?.hidden ?? true)) return;
    await new Promise((resolve) => setTimeout(resolve));
    start = previous = performance.now();
  }));

/**
 * Returns functions that take turns.
 *
 * @template {object} T @param {T} functions @returns {T}
 */
const inTurns = (functions) =>
  /** @type {T} */ (
    Object.fromEntries(
      Object.entries(functions).map(([name, value]) => [
        name,
        typeof value === "function" ? async (/** @type {any[]} */ ...given) => (await step(), value(...given)) : value,
      ]),
    )
  );

/** Returns a ciphersuite that pauses between its calculations in a page. @param {CiphersuiteImpl} suite @returns {CiphersuiteImpl} */
export function withPauses(suite) {
  if (!globalThis.document) return suite;
  const { hash, hpke, kdf, signature, ...rest } = suite;
  return { ...rest, hash: inTurns(hash), hpke: inTurns(hpke), kdf: inTurns(kdf), signature: inTurns(signature) };
}
