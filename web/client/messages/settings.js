// Settings of a summary: the changes that messages about settings, timers and groups make. Pure rules.

import { isSameState, mergedState } from "../model/settings.js";
import { readTimer, replaces } from "../model/timer.js";

/** @import { Row } from "../model/row.js" */
/** @import { Summary } from "../model/summary.js" */
/** @import { Timer } from "../model/timer.js" */
/** @import { SavedSettings } from "./inputs.js" */

/** Time between two repetitions of a timer for senders who do not follow it, in milliseconds. */
const REPEAT_EVERY = 600_000;

/**
 * Takes the settings that the user's devices send to each other.
 *
 * @param {Summary} summary @param {Row} row @param {any} state Body of the row. @param {boolean} isLocal Whether this device wrote it.
 */
export function takeState(summary, { seq, at, client }, state, isLocal) {
  const known = summary.state?.seq;
  // Settings of an earlier era have no number.
  const isOutdated = known === 0 ? at < (summary.stateAt ?? 0) : (known ?? 0) >= seq;
  if (!isOutdated) {
    // A sender that has seen the present settings knows all fields.
    const isConcurrent = summary.state && client?.base < (summary.stateAt ?? 0);
    const merged = mergedState(summary.state ?? {}, state, isConcurrent && client?.changed);
    const isStateOwed = (isLocal && !isSameState(state, merged)) || undefined;
    Object.assign(summary, { state: { ...merged, seq }, stateAt: at, isStateOwed });
  }
  const timer = readTimer(state.timer, at);
  // The user's password is enough to write these messages.
  if (timer && (!summary.timer || summary.timer.isCopy) && replaces(summary.conv, timer, summary.timer))
    summary.timer = { ...timer, isCopy: true };
}

/** Takes the settings of a backup. @param {Summary} summary @param {SavedSettings} saved */
export function takeSaved(summary, { title, state, stateAt = 0, timer }) {
  summary.title ??= title;
  // Settings without a number give way to later ones by their time.
  if (state && (!summary.state || stateAt > (summary.stateAt ?? Infinity)))
    Object.assign(summary, { state: { ...state, seq: 0 }, stateAt });
  if (timer && (timer.isCopy ? !summary.timer : replaces(summary.conv, timer, summary.timer))) summary.timer = timer;
}

/** Takes the setting for disappearing messages. Returns whether their time changes. @param {Summary} summary @param {Timer} timer @param {boolean} isFromLog */
export function takeTimer(summary, timer, isFromLog) {
  const { conv, timer: old } = summary;
  const isOutdated = old && replaces(conv, old, timer);
  // A copy gives way to each message, except an earlier one of the history.
  const isNewer = old?.isCopy ? isFromLog || !isOutdated : replaces(conv, timer, old);
  if (isNewer) summary.timer = timer;
  if (isFromLog && !isOutdated) summary.owedBy = undefined;
  return isNewer && timer.ttl_s !== (old?.ttl_s ?? 0);
}

/** Gives an erased message the timer of its time. Nodes do not tell whether it has disappeared or was deleted. @param {Summary} summary @param {Row} row @returns {Row} */
export const withAssumedTtl = ({ timer }, row) =>
  timer?.ttl_s && timer.at <= row.at ? { ...row, assumedTtl: timer.ttl_s } : row;

/** Records that the sender of a message may lack the timer. @param {Summary} summary @param {Row} row */
export function compareWithTimer(summary, { ttl_s = 0, at, erased }) {
  const { timer, missedAt = 0 } = summary;
  if (!timer || timer.isCopy || erased || ttl_s === timer.ttl_s || at < Math.max(timer.at, missedAt + REPEAT_EVERY))
    return;
  summary.owedBy ??= timer.by;
  summary.missedAt = at;
}
