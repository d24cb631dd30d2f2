// Gaps: the parts of the user's log in which a conversation has messages that this device lacks. Each function changes a summary.
//
// All devices of a user follow one log, so they can compare gaps by its numbers. A gap ends with a missing message.

import { union, without } from "../model/ranges.js";

/** @import { Range } from "../model/ranges.js" */
/** @import { Summary } from "../model/summary.js" */

/** Returns the gaps in one log. @param {Summary} summary @param {number} era */
export const gapsOf = ({ gaps }, era) => gaps?.[era] ?? [];

/** Returns all parts that the device lacks, also the history that it has not loaded. @param {Summary} summary @param {number} era */
export const lackingOf = (summary, era) => union([...(summary.unloaded ?? []), ...gapsOf(summary, era)]);

/** @param {Summary} summary @param {number} era @param {readonly Range[]} ranges */
export function addGaps(summary, era, ranges) {
  if (ranges.length) summary.gaps = { ...summary.gaps, [era]: union([...gapsOf(summary, era), ...ranges]) };
}

/** The device has got all messages in some ranges. @param {Summary} summary @param {number} era @param {readonly Range[]} covered */
export function fillGaps(summary, era, covered) {
  if (summary.gaps?.[era]) summary.gaps = { ...summary.gaps, [era]: without(gapsOf(summary, era), covered) };
  summary.unloaded &&= without(summary.unloaded, covered);
}

/**
 * Follows a page of the history on a new device. At the start of the history, the part that the nodes have dropped is a gap.
 *
 * @param {Summary} summary @param {number} era @param {number} completeFrom
 * @param {number} [trimmed] Number of the newest message that the nodes have dropped.
 */
export function followHistory(summary, era, completeFrom, trimmed = 0) {
  if (!summary.unloaded?.length) return;
  const rest = without(summary.unloaded, [[completeFrom ? completeFrom - 1 : trimmed, Infinity]]);
  summary.unloaded = completeFrom ? rest : [];
  if (!completeFrom) addGaps(summary, era, rest);
}

/**
 * Follows the part of the log between an early page and the first position of a new device. Only later pages bring it.
 *
 * @param {Summary} summary @param {{ from: number, to: number, earlyHead?: number }} page
 */
export function followEarlyPages(summary, { from, to, earlyHead = Infinity }) {
  let after = summary.uncheckedAfter ?? Infinity;
  if (from <= after + 1) after = Math.max(after, to - 1);
  if (to === Infinity) after = Math.min(after, earlyHead);
  summary.uncheckedAfter = after < Infinity ? after : undefined;
}
