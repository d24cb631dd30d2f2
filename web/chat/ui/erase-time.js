// Erase time: how long authors can delete a message for everyone, by the server's setting `mailbox.erase_hours`.
// The value arrives with the sign-in options, and is stored for later starts, because a menu needs it at once.

/** Key of the stored hours. */
const STORED = "erase-hours";
/** Default of the setting. */
const DEFAULT_HOURS = 48;

let hours = DEFAULT_HOURS;
try {
  hours = Number(localStorage.getItem(STORED) ?? DEFAULT_HOURS);
} catch {
  // The browser permits no storage, so the default applies until a node answers.
}

/** @param {number} [value] Undefined if the node sends none. */
export function setEraseHours(value = DEFAULT_HOURS) {
  if (value === hours) return;
  hours = value;
  try {
    localStorage.setItem(STORED, `${hours}`);
  } catch {
    // The value then lasts until the page closes.
  }
}

/**
 * Whether the author can still erase a message. With 0 hours, no author can.
 *
 * @param {number} ageMs Negative if the clock of this device is behind.
 */
export const isWithinEraseTime = (ageMs) => hours > 0 && ageMs < hours * 3_600_000;
