// Retry timer: ends the pause after a failed transfer, early if the chat has a new socket.

import { timerDelay } from "../timer-delay.js";

/** @import { Chat } from "../rookery.js" */

/**
 * Calls `onDue` after a time, and whenever the link is live again. Returns the function that stops the timer.
 *
 * @param {Pick<Chat, "link">} chat @param {number} time In milliseconds. @param {() => void} onDue
 */
export function startRetryTimer({ link }, time, onDue) {
  const before = link.value;
  const timer = setTimeout(onDue, timerDelay(time));
  const unsubscribe = link.subscribe((present) => present !== before && present.state === "live" && onDue());
  return () => {
    clearTimeout(timer);
    unsubscribe();
  };
}
