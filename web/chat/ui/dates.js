// Times and days in words: `14:05`, `Yesterday`, `last seen today at 9:12`.

import { locale, t } from "../i18n/translation.js";

const DAY = 86_400_000;

// The hour follows the user's system, with 12 or 24 hours.
const { hourCycle } = new Intl.DateTimeFormat(undefined, { hour: "numeric" }).resolvedOptions();

/** Returns a value that changes with the time zone, also between two zones that differ only in summer. */
function zoneOf() {
  const now = Date.now();
  return `${new Date(now).getTimezoneOffset()} ${new Date(now - 182 * DAY).getTimezoneOffset()}`;
}

/** Returns a format that follows the time zone. Those of `Intl` keep the zone in which they were made. @param {Intl.DateTimeFormatOptions} options */
export function dateFormat(options) {
  /** @type {{ zone: string, format: Intl.DateTimeFormat } | undefined} */
  let made;
  return {
    /** @param {number | Date} at */
    format(at) {
      const zone = zoneOf();
      if (made?.zone !== zone) made = { zone, format: new Intl.DateTimeFormat(locale, options) };
      return made.format.format(at);
    },
  };
}

const hour = hourCycle === "h23" ? "2-digit" : "numeric";
const clock = dateFormat({ hour, minute: "2-digit", hourCycle });
const weekday = dateFormat({ weekday: "long" });
const dayOfYear = dateFormat({ weekday: "short", day: "numeric", month: "long" });
const fullDay = dateFormat({ day: "numeric", month: "long", year: "numeric" });
const shortDay = dateFormat({ day: "2-digit", month: "2-digit", year: "2-digit" });

/** Day, month and year, also for a time in the future. @param {number} at */
export const fullDate = (at) => fullDay.format(at);

/** @param {number} at Milliseconds since 1970. */
export function clockTime(at) {
  return clock.format(at);
}

/**
 * Days between a time and today, in the user's time zone: 0 is today, 1 is yesterday.
 *
 * @param {number} at
 */
export function daysAgo(at) {
  const midnight = new Date().setHours(0, 0, 0, 0);
  // A day of 23 or 25 hours would otherwise move the result by one.
  return Math.round((midnight - new Date(at).setHours(0, 0, 0, 0)) / DAY);
}

/**
 * Whether two times are on the same day.
 *
 * @param {number} a
 * @param {number} b
 */
export function sameDay(a, b) {
  // The last day of summer time has 25 hours.
  return Math.abs(a - b) < 2 * DAY && new Date(a).getDate() === new Date(b).getDate();
}

/** Whether two times are in the same minute. @param {number} a @param {number} b */
export const sameMinute = (a, b) => Math.floor(a / 60_000) === Math.floor(b / 60_000);

/**
 * Title of a day between messages: `Today`, `Monday`, `Fri 3 April`.
 *
 * @param {number} at
 */
export function dayName(at) {
  const days = daysAgo(at);
  if (days <= 0) return t("Today");
  if (days === 1) return t("Yesterday");
  if (days < 7) return weekday.format(at);
  return days < 300 ? dayOfYear.format(at) : fullDay.format(at);
}

/**
 * The shortest text that tells when a conversation changed last.
 *
 * @param {number} at
 */
export function shortTime(at) {
  const days = daysAgo(at);
  if (days <= 0) return clockTime(at);
  if (days === 1) return t("Yesterday");
  return days < 7 ? weekday.format(at) : shortDay.format(at);
}

/** @param {number} at */
export function exactTime(at) {
  return t("{day} at {time}", { day: dayName(at), time: clockTime(at) });
}

/**
 * Presence of a user, in lower case, for the line below their name. Empty if the user hides it.
 *
 * @param {{ online: boolean, lastSeen?: number }} person
 */
export function presence({ online, lastSeen }) {
  if (online) return t("online");
  if (!lastSeen) return "";
  const minutes = Math.floor((Date.now() - lastSeen) / 60_000);
  if (minutes < 1) return t("last seen just now");
  if (minutes < 60)
    return t("{minutes, plural, one {last seen # minute ago} other {last seen # minutes ago}}", { minutes });
  const days = daysAgo(lastSeen);
  const time = clockTime(lastSeen);
  if (days <= 0) return t("last seen today at {time}", { time });
  if (days === 1) return t("last seen yesterday at {time}", { time });
  return t("last seen {day} at {time}", { day: dayName(lastSeen), time });
}
