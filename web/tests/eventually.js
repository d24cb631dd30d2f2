// Waiting: repeats a check until it succeeds. The check may be asynchronous.

/** Waits for a condition. @template T @param {() => T | Promise<T>} look @returns {Promise<NonNullable<T>>} */
export async function eventually(look, seconds = 20) {
  for (const end = Date.now() + seconds * 1_000; Date.now() < end;) {
    const found = await look();
    if (found) return found;
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
  throw new Error(`not within ${seconds} s: ${look}`);
}
