// Holes: the parts of the user's log that this device has not followed, because it was new or away for too long.
//
// A hole is stored when the log skips numbers. The nodes then tell which conversations had messages in it, and these get a gap
// (`messages/gaps.js`). Other devices of the user and the backup fill gaps, and say by their *coverage* which ones are complete.
// Erasures and group changes count like messages.

import { erasWithGaps, gapsOf, presentGapsOf } from "../messages/gaps.js";
import { readRanges, union, without } from "../model/ranges.js";
import { forkChanges, sharedUpTo } from "../storage/forks.js";

/** @import { Calls, Conv } from "../rookery.js" */
/** @import { Input } from "../messages/inputs.js" */
/** @import { MessageStore } from "../messages/store.js" */
/** @import { Range } from "../model/ranges.js" */
/** @import { Change, Data } from "../storage/data.js" */
/** @import { Host } from "./host.js" */
/**
 * @typedef {object} Hole
 * @property {number} after
 * @property {number} upTo
 * @property {number} era
 * @property {boolean} [isStart] Whether the device has begun after it, and so has missed no event.
 * @property {Record<string, Range[]>} [unloaded] Set at the start of an era: the history that the device had not loaded. Such a hole
 *   is stored even if it is empty, because the nodes' answer about it has the forks.
 */
/** `open`: holes that have no gaps yet. `missed`: the last one that is no start, with its time. @typedef {{ open: Hole[], missed?: Hole & { at: number } }} Holes */
/**
 * Statement of a device that it has all messages of the log `epoch` in `range`, except those in `lacking`.
 *
 * @typedef {{ epoch: string, range: Range, lacking: Record<string, Range[]> }} Coverage
 */
/** @typedef {Pick<MessageStore, "summary" | "summaries" | "completeFrom" | "ingest">} Messages */
/** @typedef {Calls["GET /v1/trimmed"]["ok"]} Trimmed */

/** Key in the table `self`. */
const HOLES = "holes";
/** Key in the table `self` of a value that is deleted when this device has missed events. */
export const UNBROKEN_LOG = "unbrokenLog";

/** @param {Pick<Data, "tables">} data @returns {Holes} */
export const holesOf = ({ tables }) => tables.self.get(HOLES) ?? { open: [] };

/** Returns an id of the last hole that this device has missed. @param {Pick<Data, "tables">} data */
export function lastHoleOf(data) {
  const { missed } = holesOf(data);
  return missed && `${missed.era} ${missed.upTo}`;
}

/** Whether a change stores the last gaps of new holes. @param {Change} change */
export const isNewGap = ({ table, key, row }) => table === "self" && key === HOLES && !row?.open.length;

/** Returns the changes that store a hole. @param {Pick<Data, "tables">} data @param {Hole} hole @param {number} [at] Time of the cluster. @returns {Change[]} */
export function holeChanges(data, hole, at = Date.now()) {
  const isEmpty = hole.upTo <= hole.after;
  if (isEmpty && !hole.unloaded) return [];
  const { open, missed } = holesOf(data);
  // A login can repeat a hole, as long as no later position is stored.
  const others = open.filter(({ after, era }) => after !== hole.after || era !== hole.era);
  const last = hole.isStart || isEmpty ? missed : { ...hole, unloaded: undefined, at };
  return [{ table: "self", key: HOLES, row: { open: [...others, hole], missed: last } }];
}

/** Gives the conversations their gaps. Rejects if the nodes cannot be reached. @param {Host} host @param {AbortSignal} signal */
export async function locateHoles(host, signal) {
  const { data, messages } = host;
  for (const hole of holesOf(data).open) {
    const trimmed = hole.era === data.era ? await trimmedIn(host, hole) : undefined;
    const inputs = trimmed ? gapsIn(messages, hole, trimmed) : [];
    const requests = await host.requests.find(inputs.map(({ conv }) => conv));
    const more = () => {
      const holes = holesOf(data);
      const open = holes.open.filter(({ upTo, era }) => upTo !== hole.upTo || era !== hole.era);
      return [...requests, ...forkChanges(trimmed ?? {}), { table: "self", key: HOLES, row: { ...holes, open } }];
    };
    await messages.ingest(inputs, { signal, more });
  }
}

/** @param {Host} host @param {Hole} hole @returns {Promise<Trimmed>} */
function trimmedIn(host, { after, upTo, unloaded }) {
  return host.call("GET /v1/trimmed", { after: unloaded ? 0 : after }).catch((error) => {
    if (error.retry || error.code === "unauthenticated") throw error;
    // Without the nodes' record, any conversation can have lost messages.
    return { n: upTo, since: upTo, conversations: [] };
  });
}

/** @param {Messages} messages @param {Hole} hole @param {Trimmed} trimmed @returns {Extract<Input, { type: "gap" | "changeGap" }>[]} */
function gapsIn(messages, { after, upTo, isStart, unloaded }, { since, conversations, changes = [] }) {
  /** @param {{ conv: string, n: number, title?: string }} dropped @returns {{ conv: Conv, title?: string, range: Range }} */
  const placeOf = ({ conv, n, title }) => ({
    conv: /** @type {Conv} */ (conv),
    title,
    range: [after, Math.min(n, upTo)],
  });
  const unknown = isStart || since <= after ? [] : messages.summaries.filter(({ at }) => at);
  const found = [...conversations, ...unknown.map(({ conv }) => ({ conv, n: since }))].map(placeOf);
  const gaps = found.flatMap(({ conv, title, range: missed }) => {
    // The history of a listed conversation tells its own gap.
    if (isStart && messages.summary(conv).unloaded) return [];
    const older = without(unloaded?.[conv] ?? [], [[missed[1], Infinity]]);
    return union([missed, ...older]).map((range) => ({
      type: /** @type {const} */ ("gap"),
      conv,
      title,
      range,
      isStart,
    }));
  });
  const changed = changes.map(placeOf).filter(({ range }) => range[1] > after);
  return [...gaps, ...changed.map((place) => ({ type: /** @type {const} */ ("changeGap"), ...place, isStart }))];
}

/**
 * Returns the coverage of this device. Undefined while it does not know its gaps.
 *
 * @param {Messages} messages @param {Data} data @param {number} [after] Start of the part that matters. @returns {Coverage | undefined}
 */
export function coverageOf(messages, data, after = 0) {
  const { position } = data;
  if (!position || holesOf(data).open.length) return;
  const lacking = messages.summaries.map((summary) => {
    const { conv, countedBefore, unknownChanges = [] } = summary;
    const from = Math.min(messages.completeFrom(conv), position.n);
    // 0.5.0 has stored only where the history that it had not loaded ends.
    const unloaded = summary.unloaded ?? (countedBefore === undefined ? [] : readRanges([[0, from - 1]]));
    return [conv, without(union([...unloaded, ...unknownChanges, ...presentGapsOf(summary, data)]), [[0, after]])];
  });
  return {
    epoch: position.epoch,
    range: [after, position.n],
    lacking: Object.fromEntries(lacking.filter(([, ranges]) => ranges.length)),
  };
}

/**
 * Returns the ranges of an era in which a coverage has all messages of a conversation.
 *
 * @param {Data} data @param {unknown} coverage @param {string} conv @param {number} [era]
 */
export function coveredBy(data, coverage, conv, era = data.era) {
  const { epoch, range, lacking } = Object(coverage);
  return without(readRanges([range]), [...readRanges(lacking?.[conv]), [sharedUpTo(data, era, epoch), Infinity]]);
}

/** Closes the gaps that a coverage includes. The caller has stored all its messages. @param {Messages} messages @param {Data} data @param {unknown} coverage */
export async function applyCoverage(messages, data, coverage) {
  /** @type {Input[]} */
  const inputs = messages.summaries.flatMap((summary) => {
    const { conv, unloaded = [], unknownChanges = [] } = summary;
    return [...new Set([data.era, ...erasWithGaps(summary)])].flatMap((era) => {
      const ranges = coveredBy(data, coverage, conv, era);
      const own = [...gapsOf(summary, era), ...(era === data.era ? [...unloaded, ...unknownChanges] : [])];
      return `${without(own, ranges)}` === `${own}` ? [] : { type: "covered", conv, era, ranges };
    });
  });
  if (inputs.length) await messages.ingest(inputs);
}
