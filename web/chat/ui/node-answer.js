// Node answer: waits until the node of the page answers. `navigator.onLine` can be false in a network that reaches the node,
// and the library notices a lost connection only after some seconds.

import { judgeAnswer } from "../../client/internal.js";

/** Time for an answer, and the pause between two attempts, in milliseconds. */
const ANSWER_WITHIN = 10_000;
const PAUSE = 1_000;

/** Rejects when the signal aborts. @param {AbortSignal} [signal] */
export async function untilNodeAnswers(signal) {
  for (;;) {
    const options = { method: "HEAD", signal: AbortSignal.timeout(ANSWER_WITHIN) };
    const answer = await fetch("/healthz", options).catch(() => {
      // The next attempt follows.
    });
    if (answer && !(await judgeAnswer(answer))) return;
    await new Promise((resolve) => setTimeout(resolve, PAUSE));
    signal?.throwIfAborted();
  }
}
