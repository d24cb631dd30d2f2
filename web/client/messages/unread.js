// Unread messages of a summary. Each stored message is judged by itself, so the count depends neither on the order of the
// sources nor on repetitions. Only the messages that a new device lacks are a number, which pages of the history replace.
//
// At the end of an era, the unread messages are *carried*: listed with their old numbers. A message that the new log repeats
// leaves that list, and is judged like a new one. A lost message stays in it until the user reads the conversation.

import { concerns } from "../model/concern.js";
import { hasReceivedSeq, isBlocked, isContent } from "../model/row.js";
import { carriedOf, hasCarriedList } from "../model/summary.js";

/** @import { Row } from "../model/row.js" */
/** @import { Carried, Summary } from "../model/summary.js" */
/** `mention`: the message concerns the user. @typedef {"none" | "message" | "mention"} Weight */

/**
 * Returns what a message adds to the badge while it is not read.
 *
 * @param {Row} row @param {string} me @param {{ blocked: readonly string[] }} data @param {Row} [answered] @returns {Weight}
 */
export function weightOf(row, me, data, answered) {
  if (row.from === me || !isContent(row) || isBlocked(row, data)) return "none";
  return concerns(row, me, answered) ? "mention" : "message";
}

/** Returns `countedUpTo`, also for a summary of an earlier release. @param {Summary} summary */
export const countedUpToOf = ({ countedUpTo, recent, received }) => countedUpTo ?? (recent[0] ?? received + 1) - 1;

/** Stores the weights of messages, and drops those that are read. @param {Summary} summary @param {ReadonlyMap<number, Weight>} weights By `seq`. */
export function countUnread(summary, weights) {
  const { readUpTo, received } = summary;
  const counted = countedUpToOf(summary);
  const seqsOf = (/** @type {number[]} */ old, /** @type {(weight: Weight) => boolean} */ counts) =>
    [...old.filter((seq) => !weights.has(seq)), ...[...weights].flatMap(([seq, weight]) => (counts(weight) ? seq : []))]
      .filter((seq) => seq > readUpTo && seq > counted && seq <= received)
      .sort((a, b) => a - b);
  const mentions = seqsOf(summary.mentions ?? [], (weight) => weight === "mention");
  summary.recent = seqsOf(summary.recent, (weight) => weight !== "none");
  summary.mentions = mentions.length ? mentions : undefined;
  summary.unread = Math.max(0, Math.min(summary.unread, counted - readUpTo));
  if (!summary.unread) summary.isEstimate = undefined;
}

/** Marks messages as read. @param {Summary} summary @param {number} seq */
export function markRead(summary, seq) {
  if (seq <= summary.readUpTo) return;
  summary.readUpTo = seq;
  // The cluster's count does not tell which of the numbers are those of silent messages.
  summary.isEstimate = true;
}

/**
 * Takes the messages of a page out of the cluster's count. They are then judged like all stored ones.
 *
 * @param {Summary} summary @param {{ rows: Row[], from: number, to: number }} page All messages with these numbers `n`.
 * @param {string} me
 */
export function uncountPage(summary, { rows, from, to }, me) {
  const { unread, countedBefore = Infinity, readUpTo } = summary;
  if (!unread || from >= countedBefore || to < countedBefore) return;
  const counted = countedUpToOf(summary);
  const found = rows.filter((row) => hasReceivedSeq(row, me) && row.seq <= counted);
  summary.unread -= found.filter((row) => row.from !== me && isContent(row) && row.seq > readUpTo).length;
  summary.countedUpTo = from ? Math.min(counted, ...found.map(({ seq }) => seq - 1)) : 0;
  summary.countedBefore = from;
}

/**
 * Takes a message of the log out of the cluster's count. The nodes' list can be ahead of the log.
 *
 * @param {Summary} summary @param {Row} row @param {string} me
 */
export function uncountLogged(summary, row, me) {
  if (!summary.unread) return;
  // The log brings all later messages, so the pages before this one replace the rest of the count.
  summary.countedBefore = Math.min(summary.countedBefore ?? Infinity, row.n ?? Infinity);
  const counted = countedUpToOf(summary);
  if (!hasReceivedSeq(row, me) || row.seq > counted) return;
  if (row.from !== me && isContent(row) && row.seq > summary.readUpTo) summary.unread--;
  summary.countedUpTo = row.seq - 1;
  // The count does not tell which of the later numbers it includes.
  if (row.seq < counted) summary.isEstimate = true;
}

/** Carries the unread messages of an era that ends. @param {Summary} summary @param {number} era */
export function carryUnread(summary, era) {
  const mentions = new Set(summary.mentions);
  const added = summary.recent.map((seq) => ({ era, seq, isMention: mentions.has(seq) }));
  setCarried(summary, era + 1, [...carriedOf(summary), ...added]);
}

/** Changes the weight of a message, if it is carried. @param {Summary} summary @param {Pick<Row, "era" | "seq">} row @param {Weight} weight */
export function weighCarried(summary, { era = 0, seq }, weight) {
  const messages = carriedOf(summary);
  const index = messages.findIndex((each) => each.era === era && each.seq === seq);
  if (!summary.carried || index < 0) return;
  const kept = weight === "none" ? [] : [{ era, seq, isMention: weight === "mention" }];
  setCarried(summary, summary.carried.into, [...messages.slice(0, index), ...kept, ...messages.slice(index + 1)]);
}

/** Marks the messages of all earlier eras as read. @param {Summary} summary */
export function markCarriedRead(summary) {
  summary.pastUnread = undefined;
  summary.carried &&= { ...summary.carried, messages: [] };
}

/** Whether a read position lies beyond those of all earlier eras, so that it repeats none of them. @param {Summary} summary @param {number} seq */
export const isBeyondPastReads = (summary, seq) =>
  hasCarriedList(summary) && Object.values(summary.past ?? {}).every((past) => seq > (past?.readUpTo ?? 0));

/** @param {Summary} summary @param {number} into @param {Carried[]} messages */
function setCarried(summary, into, messages) {
  summary.carried = { into, messages };
  summary.pastUnread = messages.length || undefined;
}
