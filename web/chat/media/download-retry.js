// Download retry: the next attempt after a download that has found no connection.

import { startRetryTimer } from "../../client/internal.js";

/** @import { Chat } from "../../client/rookery.js" */

/** First and longest pause, in milliseconds. */
const FIRST_PAUSE = 2_000;
const LONGEST_PAUSE = 60_000;

/**
 * Calls `retry` with the next socket, or after a pause while the socket works. Returns the function that cancels this.
 *
 * @param {Chat} chat @param {number} failures Number of earlier attempts in a row that have failed. @param {() => void} retry
 */
export function planRetry(chat, failures, retry) {
  const cancel = startRetryTimer(chat, Math.min(FIRST_PAUSE * 2 ** failures, LONGEST_PAUSE), () => {
    if (chat.link.value.state !== "live") return;
    cancel();
    retry();
  });
  return cancel;
}
