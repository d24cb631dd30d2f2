// Duration: the time after which messages disappear, in words.

import { t } from "../i18n/translation.js";

/**
 * Returns a time in its largest unit: `5 minutes`.
 *
 * @param {number} seconds
 */
export function duration(seconds) {
  const { unit, count } = inLargestUnit(seconds);
  if (unit === "day") return t("{count, plural, one {# day} other {# days}}", { count });
  if (unit === "hour") return t("{count, plural, one {# hour} other {# hours}}", { count });
  if (unit === "minute") return t("{count, plural, one {# minute} other {# minutes}}", { count });
  return t("{count, plural, other {# seconds}}", { count });
}

/** The same as `duration`, with an abbreviated unit: `5 min`. @param {number} seconds */
export function shortDuration(seconds) {
  const { unit, count } = inLargestUnit(seconds);
  if (unit === "day") return t("{count, number} d", { count });
  if (unit === "hour") return t("{count, number} h", { count });
  return unit === "minute" ? t("{count, number} min", { count }) : t("{count, number} s", { count });
}

/** @param {number} seconds */
function inLargestUnit(seconds) {
  const [unit, length] = Object.entries({ day: 86_400, hour: 3_600, minute: 60 }).find(
    ([, each]) => seconds >= each,
  ) ?? ["second", 1];
  return { unit, count: Math.round(seconds / length) };
}
