// Timer: the time after which new messages of a conversation disappear. Pure rules:
// `docs/protocol/message-kinds.md` describes the message.

/** @import { Conv } from "../rookery.js" */
/** @import { Row } from "./row.js" */

/**
 * Setting, with the time, the sender and the number of the message that has made it. `isCopy`: only a clear-text note of the
 * user's devices has told it, so it is never repeated.
 *
 * @typedef {{ ttl_s: number, at: number, by: string, seq: number, isCopy?: boolean }} Timer
 */

/** Kind of the message that changes the setting, or repeats it. */
export const TIMER = ".timer";

/** Whether nodes accept a time, or it is 0. @param {unknown} seconds */
export const isTtl = (seconds) =>
  seconds === 0 || (Number.isInteger(seconds) && Number(seconds) >= 5 && Number(seconds) <= 2_592_000);

/**
 * Returns a setting that a message passes on. Undefined if it is damaged.
 *
 * @param {unknown} value
 * @param {number} latest Time of the message. A later setting would win against all changes until then.
 * @returns {Timer | undefined}
 */
export function readTimer(value, latest) {
  const { ttl_s, at, by, seq } = Object(value);
  if (
    !isTtl(ttl_s) ||
    typeof by !== "string" ||
    ![at, seq].every((number) => Number.isSafeInteger(number) && number >= 0)
  )
    return;
  return { ttl_s, at: Math.min(at, latest), by, seq };
}

/**
 * Returns the setting in a message, and whether the message only repeats it. Undefined for all other messages.
 *
 * @param {Row} row
 * @returns {{ timer: Timer, isRepeated: boolean } | undefined}
 */
export function timerIn({ kind, body = "", client, at, from, seq }) {
  // The password of a user is enough to send clear text to an encrypted conversation.
  if (kind !== TIMER || client?.unencrypted) return;
  try {
    const given = Object(JSON.parse(body));
    const isRepeated = "at" in given;
    const timer = readTimer(isRepeated ? given : { ttl_s: given.ttl_s, at, by: from, seq }, at);
    return timer && { timer, isRepeated };
  } catch {
    // Other programs can write any body.
    return undefined;
  }
}

/** Whether a setting replaces another one: its message stands later in the conversation. @param {Conv} conv @param {Timer} timer @param {Timer} [old] */
export function replaces(conv, timer, old) {
  if (!old) return true;
  const bySender = conv[0] === "g" || timer.by === old.by ? 0 : timer.by > old.by ? 1 : -1;
  return (timer.at - old.at || bySender || timer.seq - old.seq || timer.ttl_s - old.ttl_s) > 0;
}
