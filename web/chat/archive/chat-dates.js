// Dates of a chat: tries each way to read its time stamps. If several ways fit, or none, the user is asked.

import { DAY, dayOf } from "./calendars.js";
import { AFTERNOON, MORNING, translationsOf } from "./date-words.js";

/** @import { Answers, DateQuestion } from "./archive.js" */
/** @import { Meaning } from "./date-words.js" */
/** @import { Stamp } from "./time-stamp.js" */

/** Order of day, month and year, and the number that is added to the year. @typedef {{ order: string, shift?: number }} Layout */
/** Times that the phone's clock showed, counted as if in UTC. `NaN` for an impossible one. @typedef {number[]} Times */

/** Year of WhatsApp's first release. */
const EARLIEST = Date.UTC(2009, 0);
/** Step back from which a date without a year belongs to the next year. */
const NEW_YEAR_STEP = 30 * DAY;
/** Additional years of a chat that are as unlikely as one step back in time. */
const YEARS_PER_STEP = 6;
const USUAL_ORDERS = ["dmy", "mdy", "ymd"];
const RARE_ORDERS = ["ydm", "myd", "dym"];
/** Most different phrases in the stamps of a chat: weekdays × months × parts of the day. */
const PHRASES_MAX = 600;

/**
 * Returns the local time of each stamp, and the indexes of the unreadable ones. These get the time of a neighbour.
 *
 * @param {readonly Stamp[]} stamps At least one.
 * @param {Answers & { now: number }} options
 * @returns {{ times: number[], unread: Set<number>, question?: Omit<DateQuestion, "written"> & { index: number } }}
 */
export function datesOf(stamps, { reading = 0, firstDay = "", now }) {
  const phrases = [...new Set(stamps.map(({ words }) => words))].slice(0, PHRASES_MAX);
  const hasMonths = stamps.some(({ date }) => date.length < 3);
  const known = translationsOf(phrases, hasMonths);
  const translations = stamps.some(({ time }) => time[0] > 12) ? known : known.flatMap(withGuessedHalves);
  const read = (/** @type {Layout[]} */ layouts) =>
    layouts.flatMap((layout) => translations.map((words) => timesOf(stamps, layout, words, now)));

  let readings = mostLikely(read(layoutsFor(stamps[0])));
  if (!readings.length || readings[0].includes(NaN)) {
    const rare = read(RARE_ORDERS.map((order) => ({ order }))).filter((times) => !times.includes(NaN));
    readings = [...readings, ...mostLikely(rare)];
  }
  if (readings.length === 1) return completed(readings[0], now);
  if (readings.length) {
    const chosen = readings[reading] ? reading : 0;
    const all = readings.map((times) => completed(times, now));
    const index = clearestIndex(all.map(({ times }) => times));
    return { ...all[chosen], question: { index, chosen, options: all.map(({ times }) => times[index]) } };
  }

  // The user's answer tells how the years are counted.
  const day = Date.parse(firstDay);
  const shiftFor = (/** @type {string} */ order) =>
    new Date(day).getUTCFullYear() - (stamps[0].date[order.indexOf("y")] ?? 0);
  const shifted = read(USUAL_ORDERS.map((order) => ({ order, shift: shiftFor(order) })));
  const [times = stamps.map(() => NaN)] = mostLikely(shifted.filter(([first]) => first >= day && first < day + DAY));
  return { ...completed(times, day + DAY / 2 || now), question: { index: 0, options: [] } };
}

/** @param {Stamp} stamp @returns {Layout[]} */
function layoutsFor({ date, shape, words, hasPersianDigits }) {
  // Japan can count the years of the era Reiwa.
  if (/^(r|令和)( |$)/.test(words) && shape.startsWith("a")) return [{ order: "ymd", shift: 2018 }];
  return [
    ...USUAL_ORDERS.map((order) => ({ order })),
    // Kyrgyz phones write 2024-15-03.
    ...(date[0] > 99 && shape.startsWith("9-") ? [{ order: "ydm" }] : []),
    // Islamic and Persian years can have two digits, too.
    ...(words.includes("هـ") ? [{ order: "dmy", shift: 1400 }] : []),
    ...(hasPersianDigits ? [1400, 1300].map((shift) => ({ order: "ymd", shift })) : []),
  ];
}

/**
 * Tries unknown words of a 12-hour clock as both halves of the day. In a day of more parts, they stay unreadable.
 *
 * @param {Map<string, Meaning>} translation
 * @returns {Map<string, Meaning>[]}
 */
function withGuessedHalves(translation) {
  const open = [...translation].filter(([, { hours, unknown }]) => unknown && !hours);
  const words = [...new Set(open.map(([, { unknown }]) => unknown))];
  if (!words.length) return [translation];
  const known = new Set([...translation.values()].flatMap(({ hours }) => (hours ? [hours] : [])));
  return [
    [MORNING, AFTERNOON],
    [AFTERNOON, MORNING],
  ].map((halves) => {
    const guessed = new Map(translation);
    for (const [phrase, meaning] of open) {
      if (words.length + known.size > 2) guessed.delete(phrase);
      else guessed.set(phrase, { ...meaning, hours: halves[words.indexOf(meaning.unknown)] });
    }
    return guessed;
  });
}

/** @param {readonly Stamp[]} stamps @param {Layout} layout @param {Map<string, Meaning>} words @param {number} now */
function timesOf(stamps, { order, shift = 0 }, words, now) {
  let last = 0;
  return stamps.map((stamp) => {
    const meaning = words.get(stamp.words);
    const hasYear = stamp.date.length > (meaning?.month ? 1 : 2);
    let at = timeOf(stamp, { order, shift }, meaning, now);
    if (!hasYear && at < last - NEW_YEAR_STEP) at = timeOf(stamp, { order, shift: ++shift }, meaning, now);
    last = at || last;
    return at;
  });
}

/** @param {Stamp} stamp @param {Layout} layout @param {Meaning | undefined} meaning @param {number} now */
function timeOf({ date, time: [hour, minute, second] }, { order, shift = 0 }, meaning, now) {
  if (!meaning || hour > 24 || minute > 59 || second > 60) return NaN;
  const month = date.length < 3 && meaning.month;
  if (month && order[1] !== "m") return NaN;
  const numbers = month ? [date[0], month, date[1]] : date;
  const numberOf = (/** @type {string} */ letter) => numbers[order.indexOf(letter)] ?? 0;
  const day = dayOf(numberOf("y") + shift, numberOf("m"), numberOf("d"));
  if (!(day >= EARLIEST && day < now + 2 * DAY)) return NaN;
  return day + ((hourOf(hour, meaning.hours) * 60 + minute) * 60 + second) * 1_000;
}

/** Hour of 24 that is nearest to a part of the day. @param {number} hour @param {Meaning["hours"]} hours */
function hourOf(hour, hours) {
  // Some clocks count from 1 to 24.
  if (!hours || hour > 12) return hour % 24;
  const distance = (/** @type {number} */ full) =>
    hours.reduce((least, each) => Math.min(least, (each - full + 24) % 24, (full - each + 24) % 24), 12);
  const early = hour % 12;
  return distance(early) <= distance(early + 12) ? early : early + 12;
}

/** Different readings that fit equally well, the most likely one first. @param {Times[]} readings */
function mostLikely(readings) {
  const rated = readings.map((times) => {
    const valid = times.filter(Boolean);
    const stepsBack = (/** @type {number} */ span) => valid.filter((at, index) => at < valid[index - 1] - span).length;
    const years = Math.floor(Math.abs(Number(valid.at(-1)) - valid[0]) / (360 * DAY));
    // A late delivery or a journey can set a message back by hours, but not by days.
    return { times, count: valid.length, isOrdered: !stepsBack(DAY), steps: stepsBack(3_600_000), years };
  });
  const most = Math.max(...rated.map(({ count }) => count));
  const possible = rated.filter(({ count, times }) => count === most && count >= times.length / 2);
  // Pasted lines and the first notes of a group can be out of order. So order does not outweigh additional years.
  const orderedYears = Math.min(...possible.filter(({ isOrdered }) => isOrdered).map(({ years }) => years));
  const best = possible
    .filter(({ isOrdered, years }) => isOrdered || years < orderedYears)
    .sort((a, b) => (a.steps - b.steps) * YEARS_PER_STEP + a.years - b.years)
    .map(({ times }) => times);
  return best.filter(
    (times) => times === best.find((other) => other.every((at, index) => Object.is(at, times[index]))),
  );
}

/** Index of the first stamp that tells most readings apart. @param {number[][]} readings */
function clearestIndex(readings) {
  const counts = readings[0].map((_, index) => new Set(readings.map((times) => times[index])).size);
  return counts.indexOf(counts.reduce((most, count) => Math.max(most, count)));
}

/** Fills the gaps, and applies the time zone of this device. @param {Times} shown @param {number} fallback */
function completed(shown, fallback) {
  /** @type {Set<number>} */
  const unread = new Set();
  let last = shown.find(Boolean) ?? fallback;
  const times = shown.map((at, index) => {
    if (at) last = at;
    else unread.add(index);
    return new Date(1970, 0, 1, 0, 0, 0, last).getTime();
  });
  return { times, unread };
}
