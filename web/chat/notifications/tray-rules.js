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
 * @property {number} [n] Newest entry of the user's log that the notification covers.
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
/** Time in which a notification can precede its record in `announced.js`, in milliseconds. */
const MESSAGE_RACE = 60_000;
/** The same for a ring. A later one can belong to the next call. */
const RING_RACE = 10_000;
/** Time that a caller waits. */
const RING_LIFE = 45_000;

/** Returns the text of a notification. @param {readonly Line[]} lines */
export const bodyOf = (lines) =>
  lines.map(({ text }, index) => oneLine(text, index < lines.length - 1 ? EARLIER_LENGTH : NEWEST_LENGTH)).join("\n");

/** Whether two notifications tell of the same messages, or a tab and a push of the same call. @param {TrayData | null} earlier @param {TrayData} later */
export function isDuplicate(earlier, later) {
  if (!earlier?.conv) return false;
  const age = (later.shownAt ?? 0) - (earlier.shownAt ?? 0);
  const isOtherSource = !earlier.isPush !== !later.isPush;
  if (later.unread === undefined) return isOtherSource && earlier.unread === undefined && age < RING_RACE;
  if (age >= MESSAGE_RACE) return false;
  if (earlier.n && later.n) return later.n <= earlier.n;
  if (earlier.seq && later.seq) return later.seq <= earlier.seq;
  return isOtherSource && later.unread <= (earlier.unread ?? 0);
}

/**
 * Returns the lines that stay in a notification. One that cannot be replaced stays whole while it has an unread message,
 * and goes whole with a deleted one.
 *
 * @param {Line[]} lines @param {number} readUpTo @param {ReadonlySet<string | undefined>} deleted Ids of messages.
 * @param {boolean} canReplace
 */
export function remainingLines(lines, readUpTo, deleted, canReplace) {
  const left = lines.filter(({ seq, mid }) => seq > readUpTo && !deleted.has(mid));
  if (canReplace || !left.length) return left;
  return lines.some(({ mid }) => deleted.has(mid)) ? [] : lines;
}

/** Whether a call has ended. The message about a missed call follows its ring. @param {TrayData} ring @param {number} messageAt @param {number} now */
export const isRingOver = ({ rangAt = Infinity, shownAt = Infinity }, messageAt, now) =>
  rangAt <= messageAt || shownAt + RING_LIFE < now;

/** A line break in a message could pass for the message of somebody else. @param {string} text @param {number} length */
function oneLine(text, length) {
  const flat = text.replace(/[\s\u0085]+/g, " ").trim();
  const letters = [];
  for (const { segment } of new Intl.Segmenter().segment(flat))
    if (letters.push(segment) > length) return `${letters.slice(0, length - 1).join("")}…`;
  return flat;
}
