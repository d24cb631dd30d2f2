// Rules of the reader watch: when an MLS group is compared, and which of its members need a line. No storage and no network.

/** @import { Conv } from "../../client/rookery.js" */
/** @import { Row } from "../../client/encryption-port.js" */
/** @import { ChainRow } from "../device-directory.js" */
/** @import { MembershipRow } from "../earlier-messages/memberships.js" */
/** @import { Member } from "../mls.js" */
/** @import { Change } from "../vault.js" */
/**
 * MLS group that waits for its comparison. `at`: time of its invitation. `seen`: time of this device then. `awaitsPlace`: the
 * log lacks the own invitation so far.
 *
 * @typedef {{ id: string, conv: Conv, stream: string, at: number, seen: number, awaitsPlace?: boolean }} Unchecked
 */
/**
 * @typedef {object} KnownReaders
 * @property {Conv} conv
 * @property {string[]} [announced] First members of a group, and those whom events have added. Missing until the first are known.
 * @property {string[]} [reported] Users and keys that have a line.
 * @property {string[]} [joinedAway] Members at the end of the last absence whom no event had added.
 * @property {string[]} [withOtherKeys] Contacts with such a key, until the user dismisses the notice.
 */
/**
 * Evidence of an absence. Its times are those of the device's own clock.
 *
 * @typedef {object} Absence
 * @property {number} contactAt Time at which this device was last connected.
 * @property {string} [hole] Last part of the log that it had missed then.
 * @property {number} returnedAt End of the last absence, or 0.
 * @property {boolean} awaitsHole Whether it has yet to learn if it has missed events in that absence.
 * @property {Conv[]} unlisted Groups whose members it has not loaded since it has missed events in that absence.
 */
/** Era of the chat, and the result of `unbrokenLog`. @typedef {{ era: number, log: string }} Log */

/** Time in which the event about a new member arrives. All times are in milliseconds. */
const EVENT_WAIT = 2_000;
/** The same until an own invitation has its place in the log, and until the members are loaded after an absence. */
const PLACE_WAIT = 60_000;
/** The same while the log is not read to its end, or waits for the storage. A node can withhold that end. */
const BACKLOG_WAIT = 600_000;
/** Time for which other devices can encrypt for a member after its removal. */
const REMOVAL_LAG = 600_000;
/** Time for which other devices can use a chain after its end. */
const CHAIN_LAG = 3_600_000;
/** Shortest time without a connection that counts as an absence. The members must be loaded within the same time after the return. */
const ABSENCE_MIN = 7 * 86_400_000;
/** Precision of `contactAt`, which saves most writes. */
const CONTACT_PRECISION = 3_600_000;

/** @param {Unchecked} row @returns {Change} */
export const uncheckedRow = (row) => ({ table: "unchecked", key: row.id, row });

/** Whether a row is a result of this device's watch. @param {Pick<Row, "change">} row */
export const isReaderLine = ({ change }) => /^(reader|keys)$/.test(`${change?.change}`);

/**
 * Returns the time of the comparison. A clock that was set back does not delay it.
 *
 * @param {Unchecked} row
 * @param {{ isLive: boolean, since: number, unlisted: readonly Conv[] }} link `since`: start of the session, or last end of a backlog or of a storage failure.
 * `unlisted`: as in `Absence`.
 * @param {number} now
 */
export function dueAt({ conv, seen, awaitsPlace }, { isLive, since, unlisted }, now) {
  const start = Math.max(...[seen, since].map((time) => (time > now ? 0 : time)));
  return start + (isLive ? (awaitsPlace || unlisted.includes(conv) ? PLACE_WAIT : EVENT_WAIT) : BACKLOG_WAIT);
}

/**
 * Follows a moment at which this device is connected. `hasMissed`: it has just learned that it has missed events in an absence.
 *
 * @param {Absence | undefined} old @param {{ now: number, hole?: string, hasCaughtUp: boolean }} contact
 * @returns {{ row: Absence, hasMissed: boolean }}
 */
export function afterContact(old, { now, hole, hasCaughtUp }) {
  const row = { contactAt: now, returnedAt: 0, awaitsHole: false, unlisted: [], ...old };
  if (now - row.contactAt >= ABSENCE_MIN) Object.assign(row, { returnedAt: now, awaitsHole: true });
  else if (Math.abs(now - row.returnedAt) >= ABSENCE_MIN) Object.assign(row, { awaitsHole: false, unlisted: [] });
  if (Math.abs(now - row.contactAt) >= CONTACT_PRECISION) row.contactAt = now;
  const hasMissed = row.awaitsHole && hole !== row.hole;
  return { row: { ...row, hole, awaitsHole: row.awaitsHole && !hasMissed && !hasCaughtUp }, hasMissed };
}

/** Whether a restore can have brought a removed user back. @param {MembershipRow} removal @param {Log} present */
export const mayBeBack = ({ era }, present) => (era ?? present.era) !== present.era;

/**
 * Whether a removal explains a member: the creator of the group may not have known it.
 *
 * @param {MembershipRow} removal @param {Unchecked} group @param {Log} present
 */
export function isExplainedBy(removal, { at, seen }, present) {
  // After missed events, this device itself encrypts for the user.
  const lag = removal.log === present.log ? REMOVAL_LAG : 0;
  return mayBeBack(removal, present) || (at < removal.at + lag && seen < (removal.seen ?? Infinity) + lag);
}

/**
 * Whether a chain lacks the key of a member, and cannot have replaced one with this key.
 *
 * @param {Member} member @param {ChainRow | undefined} row @param {number} seen Time at which the member was seen.
 */
export function isForeign({ id, key }, row, seen) {
  const addition = `\nadd ${id.slice(id.indexOf("/") + 1)} ed25519:${key}\n`;
  const entries = [...(row?.chain ?? []), ...(row?.lastEntries ?? [])];
  return !entries.some((entry) => entry.includes(addition)) && seen >= (row?.restartSeen ?? -Infinity) + CHAIN_LAG;
}
