// Gaps: the parts of the user's log in which a conversation has messages that this device lacks. Each function changes a summary.
//
// All devices of a user follow one log, so they can compare gaps by its numbers. A gap ends with a missing message,
// erasure or group change.

import { union, without } from "../model/ranges.js";
import { forkOfEra } from "../storage/forks.js";

/** @import { Range } from "../model/ranges.js" */
/** @import { Summary } from "../model/summary.js" */
/** @import { Log } from "../storage/forks.js" */

/** Returns the gaps in one log. @param {Summary} summary @param {number} era */
export const gapsOf = ({ gaps }, era) => gaps?.[era] ?? [];

/** Returns the eras in which a conversation has had gaps. @param {Summary} summary */
export const erasWithGaps = ({ gaps = {} }) => Object.keys(gaps).map(Number);

/** Returns the gaps that can be in the present log: its own, and those of earlier eras up to their forks. @param {Summary} summary @param {Log} log */
export const presentGapsOf = (summary, log) =>
  union(
    erasWithGaps(summary).flatMap((era) =>
      without(gapsOf(summary, era), [[forkOfEra(log, era) ?? Infinity, Infinity]]),
    ),
  );

/** Whether the device has all messages of a conversation, unless it has an open hole. @param {Summary} summary */
export function hasAllMessages(summary) {
  const { unloaded, countedBefore, uncheckedAfter } = summary;
  // 0.5.0 has stored only where the history that it had not loaded ends.
  const isLoaded = unloaded ? !unloaded.length : countedBefore === undefined;
  return isLoaded && uncheckedAfter === undefined && erasWithGaps(summary).every((era) => !gapsOf(summary, era).length);
}

/** @param {Summary} summary @param {number} era @param {readonly Range[]} ranges */
export function addGaps(summary, era, ranges) {
  if (ranges.length) summary.gaps = { ...summary.gaps, [era]: union([...gapsOf(summary, era), ...ranges]) };
}

/**
 * The device has got all messages in some ranges of an era.
 *
 * @param {Summary} summary @param {number} era @param {readonly Range[]} covered @param {number} present Present era.
 */
export function fillGaps(summary, era, covered, present) {
  if (summary.gaps?.[era]) summary.gaps = { ...summary.gaps, [era]: without(gapsOf(summary, era), covered) };
  if (era !== present) return;
  summary.unloaded &&= without(summary.unloaded, covered);
  fillUnknownChanges(summary, era, covered);
}

/**
 * A new device needs no erasures and group changes from before its start. It lacks them as soon as it has taken over older messages.
 *
 * @param {Summary} summary @param {number} era @param {readonly Range[]} covered
 */
function fillUnknownChanges(summary, era, covered) {
  if (!summary.unknownChanges) return;
  const rest = without(summary.unknownChanges, covered);
  const missed = summary.last ? rest.filter(([after]) => after) : [];
  addGaps(summary, era, missed);
  summary.unknownChanges = without(rest, missed);
}

/**
 * Whether a missed erasure or group change can affect what this device shows.
 *
 * @param {Summary} summary @param {string} [title] Title, if the conversation is a group of which the user is a member.
 */
export const needsChanges = ({ conv, at, last }, title) => (conv[0] === "g" ? title !== undefined || !!at : !!last);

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
