// Projection: the message that the user sees, computed from its row and its relations.

import { Refusal } from "../network/http.js";
import { contentFieldsIn, editedFields, withoutContentFields } from "./content-fields.js";
import { bodyOf, choicesOf, clientFieldsOf } from "./content-parser.js";
import { fileOf } from "./file.js";
import { tallyOf } from "./poll.js";
import { includes } from "./ranges.js";
import {
  LATE_FILE,
  UNSENT,
  bySeq,
  changesText,
  isBlocked,
  isSameEra,
  isShownReaction,
  isUnencrypted,
  isUnreadable,
  isValidEdit,
  keyOf,
  sharedBy,
  shownTtlOf,
} from "./row.js";
import { timerIn } from "./timer.js";
import { covers, erasureOf } from "./withdrawal.js";

/** @import { Message } from "../rookery.js" */
/** @import { Range } from "./ranges.js" */
/** @import { Row } from "./row.js" */
/** @import { Past } from "./summary.js" */
/** @import { Withdrawal } from "./withdrawal.js" */

/**
 * Positions in a conversation that decide about check marks, and the messages that the user has starred. `past` has the
 * positions of the eras before `era`. `clockAhead`: time by which this device's clock is ahead of the cluster's.
 *
 * @typedef {{ me: string, delivered: number, read: number, expired?: Range[], starred: readonly string[], era?: number,
 *   past?: Past, clockAhead?: number, blocked?: readonly string[], withdrawals?: readonly Withdrawal[] }} Context
 */

/**
 * Groups users by the choice that each made last.
 *
 * @template T
 * @param {Iterable<[string, T[]]>} choices
 * @returns {Map<T, string[]>}
 */
function group(choices) {
  /** @type {Map<T, string[]>} */
  const groups = new Map();
  for (const [user, chosen] of choices) {
    for (const choice of new Set(chosen)) if (!groups.get(choice)?.push(user)) groups.set(choice, [user]);
  }
  return groups;
}

/** Returns the mark of a reaction or a poll, if one of its silent messages has it. @param {Row[]} relations */
const markOf = (relations) => (relations.some(isUnencrypted) ? { unencrypted: true } : {});

/** @param {Row} row @param {readonly Row[]} relations @returns {Message["poll"]} */
function pollOf(row, relations) {
  const { question, options, many = false, closed } = bodyOf("poll", row.body);
  if (question === undefined || !options) return;
  const { closing, votes } = tallyOf(row, relations);
  const users = group(votes.map((vote) => [vote.from, choicesOf(vote.body).slice(0, many ? options.length : 1)]));
  return {
    question,
    many,
    options: options.map((text, i) => ({ text, users: users.get(i) ?? [] })),
    ...markOf(votes),
    ...(closed && { closed: {} }),
    ...(closing && { closed: { by: closing.from, at: closing.at } }),
  };
}

/** @param {Row} row @param {Context} context @returns {Message["state"]} */
export function stateOf(row, context) {
  const { conv, from, seq, era = 0, refusal } = row;
  const { me, past } = context;
  const { delivered = 0, read = 0, expired } = (isSameEra(row, context) ? context : past?.[era]) ?? {};
  if (from !== me) return "received";
  if (refusal) return "refused";
  if (seq === UNSENT) return "waiting";
  return conv === `u:${me}` ? "read" : progressOf(seq, { delivered, read, expired });
}

/** Returns the check marks of a message that a node has. @param {number} seq @param {Pick<Context, "delivered" | "read" | "expired">} marks */
export const progressOf = (seq, { delivered, read, expired }) =>
  includes(expired, seq) ? "sent" : seq <= read ? "read" : seq <= delivered ? "delivered" : "sent";

/** @param {Row} row @param {Context} context */
export const isStarred = ({ mid = "" }, { starred }) => starred.includes(mid);

/** Returns the line for a message about disappearing messages. @param {Row} row @returns {Message["change"]} */
function timerChangeOf(row) {
  const { conv, seq, at, from: by } = row;
  const found = timerIn(row);
  return found && { conv, seq, at, by, change: "timer", ttl_s: found.timer.ttl_s, repeated: found.isRepeated };
}

/** Returns a message with the content of its newest valid edit. @param {Row} row @param {readonly Row[]} relations @returns {Row} */
export function latestVersion(row, relations) {
  const edits = relations.filter((relation) => isValidEdit(relation, row)).sort(bySeq);
  const hasFile = edits.some((relation) => relation.kind === LATE_FILE);
  // A client that still shows the placeholder edits it as a text.
  const edit = edits.findLast((relation) => !hasFile || fileOf({ kind: "media", body: relation.body ?? "" }));
  const version = hasFile ? { ...row, kind: "media" } : row;
  if (!edit) return version;
  const isMarked = edit.kind === ".edit" && edits.some((relation) => changesText(relation, row));
  // Clients of 0.6.0 and before write edits without a list.
  const mentions = edits.map((relation) => clientFieldsOf(relation).mentions).findLast(Boolean);
  return {
    ...withoutContentFields(version),
    ...(mentions && { client: { ...row.client, mentions } }),
    ...editedFields(row, edit),
    body: edit.body ?? row.body,
    ...(isMarked && { edited: true }),
    ...(edit.formerKeys && { formerKeys: true }),
  };
}

/**
 * Returns the message for the user.
 *
 * @param {Row} row
 * @param {readonly Row[]} relations
 * @param {Context} context
 * @returns {Message}
 */
export function project(row, relations, context) {
  const { conv, from, at, mid, refusal } = row;
  const ttl_s = shownTtlOf(row);
  const change = row.change ?? timerChangeOf(row);
  // The time of an unsent message has not begun.
  const start = row.seq === UNSENT ? Math.max(at, Date.now()) : at + (context.clockAhead ?? 0);
  const expiresAt = ttl_s && !change ? start + ttl_s * 1_000 : undefined;
  // A message that has turned up after its deletion is about to be erased.
  const isWithdrawn = from === context.me && !!context.withdrawals?.some((withdrawal) => covers(withdrawal, row));
  const isGone = !!row.erased || isWithdrawn || (expiresAt ?? Infinity) <= Date.now();
  const erasure = isGone || change ? undefined : erasureOf(context.withdrawals ?? [], row);
  const erased = isGone || (!!erasure && !erasure.refusal);
  /** @type {Partial<Row>} */
  const content = erased ? { kind: row.kind } : latestVersion(row, relations);
  const { kind = "", body = "", client, reply_to: replyTo, edited } = content;
  // A user's own messages are numbered in their order.
  const sorted = erased ? [] : [...relations].sort(bySeq);
  /** Returns the last message of each user. */
  const newest = (/** @type {string} */ silent) => [
    ...new Map(
      sorted.filter((relation) => relation.kind === silent).map((relation) => [relation.from, relation]),
    ).values(),
  ];
  const reactions = newest(".reaction").filter(
    (relation) => isShownReaction(relation.body) && !isBlocked(relation, context),
  );
  return {
    key: keyOf(row),
    conv,
    from,
    at,
    kind,
    body: change ? "" : body,
    state: stateOf(row, context),
    reactions: [...group(reactions.map((relation) => [relation.from, [relation.body ?? ""]]))].map(
      ([emoji, users]) => ({
        emoji,
        users,
        ...markOf(reactions.filter((relation) => relation.body === emoji)),
      }),
    ),
    edited: !!edited,
    ...(sorted.some((relation) => relation.kind === ".edit" && relation.seq === UNSENT) && { editWaits: true }),
    erased,
    ...(erasure && !erasure.settledAt && { erasure: "waiting" }),
    ...(erasure?.refusal && { erasure: "refused" }),
    mentions: clientFieldsOf(content).mentions ?? [],
    ...contentFieldsIn(content),
    ...(!erased && isUnreadable(row) && { unreadable: true }),
    ...(content.formerKeys && { formerKeys: true }),
    starred: isStarred(row, context),
    blocked: !change && isBlocked(row, context),
    gapAfter: false,
    sharedBy: sharedBy(row),
    mid,
    client,
    replyTo,
    expiresAt,
    progress: row.progress,
    poll: kind === "poll" && !erased ? pollOf(row, sorted) : undefined,
    refusal: refusal && new Refusal(refusal),
    change,
  };
}
