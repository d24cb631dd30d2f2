// Date formats of imports and exports. Unlike those of `ui/dates.js`, they do not depend on the present day.

import { locale, t } from "../i18n/translation.js";

export const date = new Intl.DateTimeFormat(locale, { day: "numeric", month: "long", year: "numeric" });
export const dateWithWeekday = new Intl.DateTimeFormat(locale, {
  weekday: "long",
  day: "numeric",
  month: "long",
  year: "numeric",
});
export const dateWithTime = new Intl.DateTimeFormat(locale, { dateStyle: "long", timeStyle: "short" });
export const month = new Intl.DateTimeFormat(locale, { month: "short" });
export const clock = new Intl.DateTimeFormat(locale, { hour: "2-digit", minute: "2-digit" });

/** Returns the days from the first message to the last one. @param {number} start @param {number} end */
export function periodText(start, end) {
  const [first, last] = [date.format(start), date.format(end)];
  return first === last ? first : t("{first} to {last}", { first, last });
}
