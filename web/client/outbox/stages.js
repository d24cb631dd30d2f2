// Stages: the life of an unsent message, as a pure function of its stored row. `docs/internals/outbox.md` explains it.
//
//   uploading ──► waiting ──► maybe-sent ──► accepted
//       └────────────┴────────────┴────────► refused ──► sent again with another `cid`
//
// The stage has no field of its own. `sealed: null` says that no socket has had the message, and the encrypted form replaces
// that value before the first frame.

import { withoutContentFields } from "../model/content-fields.js";
import { isSilent, isUnencrypted } from "../model/row.js";

/** @import { Fault } from "../network/http.js" */
/** @import { OutboxRow } from "../storage/data.js" */
/** @typedef {"report" | "uploading" | "waiting" | "maybe-sent" | "accepted" | "refused"} Stage */
/**
 * Event in the life of a message. With `isProven`, the row records that it has not been sent.
 *
 * @typedef {{ is: "progress", part: number }
 *   | { is: "described", body: string }
 *   | { is: "uploaded", body?: string, isProven: boolean }
 *   | { is: "timer", ttl_s: number }
 *   | { is: "ready", sealed?: { kind: string, body: string }, isClear?: boolean }
 *   | { is: "reviewed" }
 *   | { is: "accepted", mid: string, seq: number, at: number, era: number }
 *   | { is: "refused", fault: Fault }
 *   | { is: "retried", cid: string, at: number, isProven: boolean, unencrypted?: boolean, confirmed?: boolean }} Event
 */

/** Stages in which each event counts. In all others it is late, and changes nothing. @type {Record<Event["is"], Stage[]>} */
const COUNTS_IN = {
  progress: ["uploading"],
  described: ["uploading"],
  uploaded: ["uploading"],
  timer: ["waiting", "maybe-sent"],
  ready: ["waiting", "maybe-sent"],
  reviewed: ["maybe-sent"],
  accepted: ["waiting", "maybe-sent"],
  refused: ["uploading", "waiting", "maybe-sent"],
  retried: ["refused"],
};

/** @param {OutboxRow} row @returns {Stage} */
export function stageOf({ read, refusal, mid, progress, sealed }) {
  if (read !== undefined) return "report";
  if (refusal) return "refused";
  if (mid) return "accepted";
  if (progress !== undefined) return "uploading";
  return sealed === null ? "waiting" : "maybe-sent";
}

/** Whether a row alone proves that no node has its message. @param {OutboxRow} row */
export function isUnsent({ progress, sealed, refusal }) {
  if (progress !== undefined || sealed === null) return true;
  // The library's own refusals, and these two of a node, can follow an attempt that has succeeded.
  return !!refusal && !refusal.reasonCode && !refusal.retry && !["conflict", "gone"].includes(refusal.code);
}

/** Returns the row after an event. It is the same object if the event changes nothing. @param {OutboxRow} row @param {Event} event @returns {OutboxRow} */
export function advance(row, event) {
  if (!COUNTS_IN[event.is].includes(stageOf(row))) return row;
  switch (event.is) {
    case "progress":
      return { ...row, progress: event.part };
    case "described":
      return { ...row, body: event.body };
    case "uploaded":
      return { ...row, body: event.body ?? row.body, progress: undefined, sealed: event.isProven ? null : undefined };
    case "timer":
      return withTimer(row, event.ttl_s);
    case "ready":
      // A message that stays clear text goes without its content fields.
      return { ...(event.isClear ? withoutContentFields(row) : row), sealed: event.sealed };
    case "reviewed":
      return isUnconfirmedClearText(row) ? { ...row, sealed: undefined } : row;
    case "accepted":
      return { ...row, mid: event.mid, seq: event.seq, at: event.at, era: event.era };
    case "refused":
      return { ...row, refusal: event.fault };
    case "retried":
      return retried(row, event);
  }
}

/** A timer only ever shortens the life of a message. @param {OutboxRow} row @param {number} ttl_s */
function withTimer(row, ttl_s) {
  if (isSilent(row) || ttl_s >= (row.ttl_s ?? Infinity)) return row;
  // The encrypted content has the timer, too.
  return { ...row, ttl_s, ...(row.sealed?.kind === "mls" && { sealed: undefined }) };
}

/** Adds the sender's answer to the description of a file that asks first. @param {string} body @param {string} [question] */
function withConsent(body, question) {
  const file = JSON.parse(body);
  return file.consents ? JSON.stringify({ ...file, consents: [...file.consents, question] }) : body;
}

/** Whether the encryption has left a message as it is, without the user's consent. @param {OutboxRow} row */
const isUnconfirmedClearText = (row) =>
  !!row.sealed && row.sealed.kind === row.kind && row.sealed.body === row.body && !isUnencrypted(row);

/** The message is encrypted again, for the devices of today. @param {OutboxRow} old @param {Extract<Event, { is: "retried" }>} event @returns {OutboxRow} */
function retried(old, { cid, at, isProven, unencrypted, confirmed }) {
  const { refusal, kind = "", body = "", client } = old;
  // The cluster may remember that it has refused the old `cid`.
  const row = { ...old, key: old.key ?? old.cid, cid, at, refusal: undefined };
  if (confirmed && old.progress !== undefined) row.body = withConsent(body, refusal?.reasonCode);
  if (unencrypted && refusal?.isDowngrade)
    return { ...withoutContentFields(row), sealed: { kind, body }, client: { ...client, unencrypted } };
  if (client?.unencrypted) row.client = { ...client, unencrypted: undefined };
  return { ...row, sealed: isProven && isUnsent(old) ? null : undefined };
}
