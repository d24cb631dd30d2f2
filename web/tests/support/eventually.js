// Waiting: repeats a check until it succeeds. The check may be asynchronous.

/** Time that any event may take on a busy machine, in milliseconds. Tests use another only where the time is the promise. */
export const DEADLINE = 60_000;

/** Waits for a condition. @template T @param {() => T | Promise<T>} look @returns {Promise<NonNullable<T>>} */
export async function eventually(look, seconds = DEADLINE / 1_000) {
  for (const end = Date.now() + seconds * 1_000; Date.now() < end;) {
    const found = await look();
    if (found) return found;
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
  throw new Error(`not within ${seconds} s: ${look}`);
}
