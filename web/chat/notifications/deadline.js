// Deadline: limits the time of several steps together. A step that fails or is late gives no result, and the work goes on.

import { timerDelay } from "../../client/internal.js";

/** Returns the result of a step, or undefined after its error or at the deadline. @typedef {<T>(step: Promise<T>) => Promise<T | undefined>} InTime */

/** Runs work with a deadline. @template R @param {number} ms @param {(inTime: InTime) => Promise<R>} work */
export async function withDeadline(ms, work) {
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let timer;
  /** @type {Promise<undefined>} */
  const deadline = new Promise((resolve) => {
    timer = setTimeout(() => resolve(undefined), timerDelay(ms));
  });
  try {
    return await work((step) => Promise.race([step.catch(warn), deadline]));
  } finally {
    clearTimeout(timer);
  }
}

/** @param {unknown} error */
function warn(error) {
  console.warn("a step of the service worker has failed:", error);
  return undefined;
}
