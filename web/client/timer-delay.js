// Timer delay: keeps a computed delay within the range of a timer. Browsers wrap a delay to 32 bits, so that one far in the past
// can last for weeks, and one of 25 days ends at once.

/** Longest delay. It is far below the limit, because a timer can stand still while its device sleeps. */
const DAY = 86_400_000;

/**
 * Returns whole milliseconds from 0 to one day. A timer for a later time fires early, so its callback must check the time.
 *
 * @param {number} ms
 */
export const timerDelay = (ms) => (ms > 0 ? Math.min(Math.ceil(ms), DAY) : 0);
