// Forks: how far the numbers of one epoch of the user's log name the same events in another one.
//
// A renewal or a restore of the cluster keeps the events up to some number, the fork. The nodes list their forks. Gaps, coverages
// and deletions of an earlier epoch stay valid up to there.

/** @import { Change, Data } from "./data.js" */
/** @typedef {Pick<Data, "tables" | "position" | "era">} Log */

/** Keys in the table `self`: the forks of one epoch, and the epoch of each ended era. Releases up to 0.6.0 store neither. */
const FORKS = "forks";
const EPOCHS = "epochs";

/** Returns the change that stores the nodes' list. @param {{ epoch?: string, forks?: { epoch: string, n: number }[] }} row @returns {Change[]} */
export const forkChanges = ({ epoch, forks }) => (forks ? [{ table: "self", key: FORKS, row: { epoch, forks } }] : []);

/** Returns the change that stores the epoch of the present era, which is about to end. @param {Log} log @returns {Change} */
export const endedEpochChange = ({ tables, position, era }) => ({
  table: "self",
  key: EPOCHS,
  row: { ...tables.self.get(EPOCHS), [era]: position?.epoch },
});

/** Returns the number up to which an epoch has the events of the present one. Undefined if that is unknown. @param {Log} log @param {string} [epoch] @returns {number | undefined} */
function forkOf({ tables, position }, epoch) {
  if (!position || !epoch) return;
  if (epoch === position.epoch) return Infinity;
  /** @type {Parameters<typeof forkChanges>[0] | undefined} */
  const row = tables.self.get(FORKS);
  return row?.epoch === position.epoch ? row.forks?.find((fork) => fork.epoch === epoch)?.n : undefined;
}

/** @param {Log} log @param {number} era @returns {string | undefined} */
const epochOf = (log, era) => (era === log.era ? log.position?.epoch : log.tables.self.get(EPOCHS)?.[era]);

/** Returns the number up to which an era of this device has the events of the present one. Undefined if that is unknown. @param {Log} log @param {number} era */
export const forkOfEra = (log, era) => forkOf(log, epochOf(log, era));

/**
 * Whether a row stands at or after a number of an era. The numbers of an earlier era count up to its fork. A new device knows no epoch
 * for the eras before its start, and takes the last fork.
 *
 * @param {Log} log @param {{ era?: number, n?: number }} row @param {number} era @param {number} n
 */
export function isAtOrAfter(log, { era: own = 0, n: number = Infinity }, era, n) {
  if (own >= era) return own > era || number >= n;
  const fork = forkOfEra(log, own) ?? (own < 0 ? forkOf(log, log.tables.self.get(FORKS)?.forks.at(-1)?.epoch) : 0);
  return number >= n && n <= (fork ?? 0);
}

/** Returns the number up to which an era of this device surely has the events of an epoch. @param {Log} log @param {number} era @param {string} [epoch] */
export function sharedUpTo(log, era, epoch) {
  if (epoch && epoch === epochOf(log, era)) return Infinity;
  return Math.min(forkOfEra(log, era) ?? 0, forkOf(log, epoch) ?? 0);
}
