// Tray rules: the lines of a notification, and the notifications that tell the same. Pure rules.

/** Message in a notification. @typedef {{ mid?: string, seq: number, text: string }} Line */

/**
 * Data of a notification.
 *
 * @typedef {object} TrayData
 * @property {string} [user] Account that is notified.
 * @property {import("../../client/rookery.js").Conv} [conv]
 * @property {Line[]} [lines] Messages whose text is shown, oldest first.
 * @property {number} [seq] Number up to which *Mark as read* reads the conversation.
 * @property {number} [unread] Number of unread messages. Missing for a call.
 * @property {number} [rangAt] Time of the ring that has caused a push.
 * @property {boolean} [isVideo] Whether the notification announces a video call.
 * @property {boolean} [isPush] Whether the service worker has shown the notification.
 * @property {number} [shownAt]
 */

/** Maximum number of messages in a notification. Most systems show four lines. */
export const LINES_MAX = 4;
/** Maximum characters of an earlier line, so that the newest one stays visible. */
const EARLIER_LENGTH = 48;
/** Maximum characters of the newest line. */
const NEWEST_LENGTH = 300;
/** Time in which a tab and a push can tell of the same message, in milliseconds. A tab announces no older ones. */
const MESSAGE_RACE = 60_000;
/** The same for a ring. A later one can belong to the next call. */
const RING_RACE = 10_000;

/** Returns the text of a notification. @param {readonly Line[]} lines */
export const bodyOf = (lines) =>
  lines.map(({ text }, index) => oneLine(text, index < lines.length - 1 ? EARLIER_LENGTH : NEWEST_LENGTH)).join("\n");

/** Whether a tab and a push tell of the same message or call. @param {TrayData | null} earlier @param {TrayData} later */
export function isDuplicate(earlier, later) {
  if (!earlier?.conv || !earlier.isPush === !later.isPush) return false;
  const age = (later.shownAt ?? 0) - (earlier.shownAt ?? 0);
  if (later.unread === undefined) return earlier.unread === undefined && age < RING_RACE;
  const isKnown = earlier.seq && later.seq ? later.seq <= earlier.seq : later.unread <= (earlier.unread ?? 0);
  return isKnown && age < MESSAGE_RACE;
}

/** A line break in a message could pass for the message of somebody else. @param {string} text @param {number} length */
function oneLine(text, length) {
  const flat = text.replace(/[\s\u0085]+/g, " ").trim();
  const letters = [];
  for (const { segment } of new Intl.Segmenter().segment(flat))
    if (letters.push(segment) > length) return `${letters.slice(0, length - 1).join("")}…`;
  return flat;
}
