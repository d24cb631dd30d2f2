// Calendars of exports: Gregorian, Buddhist, Persian and Islamic. Their years differ enough to tell them apart.

import { partOf } from "./date-words.js";

export const DAY = 86_400_000;

/** Calendars with months of their own: first year that is read so, its first day, and the mean days of a year. */
const CALENDARS = [
  { calendar: "islamic-umalqura", since: 1425, start: Date.UTC(2004, 1, 21), days: 354.367 },
  { calendar: "persian", since: 1380, start: Date.UTC(2001, 2, 21), days: 365.242 },
];
/** First days of their months: at most 12 for each year from 1380 to 1499. @type {Map<number, number>} */
const starts = new Map();

/**
 * Start of a day in UTC, or `NaN` if the day does not exist.
 *
 * @param {number} year
 * @param {number} month
 * @param {number} day
 */
export function dayOf(year, month, day) {
  if (!(month >= 1 && month <= 12 && day >= 1)) return NaN;
  const at = monthStart(year, month) + (day - 1) * DAY;
  return at < (month < 12 ? monthStart(year, month + 1) : monthStart(year + 1, 1)) ? at : NaN;
}

/** @param {number} year @param {number} month */
function monthStart(year, month) {
  const other = year < 1500 && CALENDARS.find(({ since }) => year >= since);
  if (!other) {
    // Thailand counts the years from 543 BC, and shortens 2567 to 67.
    const full = year < 52 ? year + 2000 : year < 100 ? year + 2500 : year;
    return Date.UTC(full > 2500 ? full - 543 : full, month - 1);
  }
  const key = year * 12 + month;
  if (!starts.has(key)) {
    const { calendar, since, start, days } = other;
    const middle = start + Math.round((year - since + (month - 0.5) / 12) * days) * DAY;
    const format = new Intl.DateTimeFormat("en", { calendar, day: "numeric", timeZone: "UTC" });
    starts.set(key, middle - (Number(partOf(format, middle, "day")) - 1) * DAY);
  }
  return Number(starts.get(key));
}
