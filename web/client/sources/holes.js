// Holes: the parts of the user's log that this device has not followed, because it was new or away for too long.
//
// A hole is stored when the log skips numbers. The nodes then tell which conversations had messages in it, and these get a gap
// (`messages/gaps.js`). Other devices of the user and the backup fill gaps, and say by their *coverage* which ones are complete.

import { lackingOf } from "../messages/gaps.js";
import { readRanges, without } from "../model/ranges.js";

/** @import { Conv } from "../rookery.js" */
/** @import { Input } from "../messages/inputs.js" */
/** @import { MessageStore } from "../messages/store.js" */
/** @import { Range } from "../model/ranges.js" */
/** @import { Change, Data } from "../storage/data.js" */
/** @import { Host } from "./host.js" */
/** `isStart`: the device has begun after it, and so has missed no event. @typedef {{ after: number, upTo: number, era: number, isStart?: boolean }} Hole */
/** `open`: holes that have no gaps yet. `missed`: the last one that is no start, with its time. @typedef {{ open: Hole[], missed?: Hole & { at: number } }} Holes */
/**
 * Statement of a device that it has all messages of the log `epoch` in `range`, except those in `lacking`.
 *
 * @typedef {{ epoch: string, range: Range, lacking: Record<string, Range[]> }} Coverage
 */
/** @typedef {Pick<MessageStore, "summaries" | "completeFrom" | "ingest">} Messages */

/** Key in the table `self`. */
const HOLES = "holes";

/** @param {Pick<Data, "tables">} data @returns {Holes} */
export const holesOf = ({ tables }) => tables.self.get(HOLES) ?? { open: [] };

/** Whether a change stores the last gaps of new holes. @param {Change} change */
export const isNewGap = ({ table, key, row }) => table === "self" && key === HOLES && !row?.open.length;

/** Returns the changes that store a hole. @param {Pick<Data, "tables">} data @param {Hole} hole @param {number} [at] Time of the cluster. @returns {Change[]} */
export function holeChanges(data, hole, at = Date.now()) {
  if (hole.upTo <= hole.after) return [];
  const { open, missed } = holesOf(data);
  // A login can repeat a hole, as long as no later position is stored.
  const others = open.filter(({ after, era }) => after !== hole.after || era !== hole.era);
  return [
    { table: "self", key: HOLES, row: { open: [...others, hole], missed: hole.isStart ? missed : { ...hole, at } } },
  ];
}

/** Gives the conversations their gaps. Rejects if the nodes cannot be reached. @param {Host} host @param {AbortSignal} signal */
export async function locateHoles(host, signal) {
  const { data, messages } = host;
  for (const hole of holesOf(data).open) {
    const inputs = hole.era === data.era ? await gapsIn(host, hole) : [];
    const requests = await host.requests.find(inputs.map(({ conv }) => conv));
    const more = () => {
      const holes = holesOf(data);
      const open = holes.open.filter(({ upTo, era }) => upTo !== hole.upTo || era !== hole.era);
      return [...requests, { table: "self", key: HOLES, row: { ...holes, open } }];
    };
    await messages.ingest(inputs, { signal, more });
  }
}

/** @param {Host} host @param {Hole} hole @returns {Promise<Extract<Input, { type: "gap" }>[]>} */
async function gapsIn(host, { after, upTo, isStart }) {
  const { messages } = host;
  const { since, conversations } = await host.call("GET /v1/trimmed", { after }).catch((error) => {
    if (error.retry || error.code === "unauthenticated") throw error;
    // Older nodes keep no record, so any conversation can have lost messages.
    return { since: upTo, conversations: [] };
  });
  const unknown = isStart || since <= after ? [] : messages.summaries.filter(({ at }) => at);
  /** @type {{ conv: string, n: number, title?: string }[]} */
  const found = [...conversations, ...unknown.map(({ conv }) => ({ conv, n: since }))];
  return found.flatMap(({ conv: id, n, title }) => {
    const conv = /** @type {Conv} */ (id);
    // The history of a listed conversation tells its own gap.
    if (isStart && messages.summary(conv).unloaded) return [];
    return { type: "gap", conv, title, range: [after, Math.min(n, upTo)] };
  });
}

/**
 * Returns the coverage of this device. Undefined while it does not know its gaps.
 *
 * @param {Messages} messages @param {Data} data @param {number} [after] Start of the part that matters. @returns {Coverage | undefined}
 */
export function coverageOf(messages, data, after = 0) {
  const { position, era } = data;
  if (!position || holesOf(data).open.length) return;
  const lacking = messages.summaries.map((summary) => {
    const { conv, countedBefore } = summary;
    const from = Math.min(messages.completeFrom(conv), position.n);
    // 0.5.0 has stored only where the history that it had not loaded ends.
    const unloaded = summary.unloaded ?? (countedBefore === undefined ? [] : readRanges([[0, from - 1]]));
    return [conv, without(lackingOf({ ...summary, unloaded }, era), [[0, after]])];
  });
  return {
    epoch: position.epoch,
    range: [after, position.n],
    lacking: Object.fromEntries(lacking.filter(([, ranges]) => ranges.length)),
  };
}

/** Closes the gaps that a coverage includes. The caller has stored all its messages. @param {Messages} messages @param {Data} data @param {unknown} coverage */
export async function applyCoverage(messages, { position, era }, coverage) {
  const { epoch, range, lacking } = Object(coverage);
  if (!position || epoch !== position.epoch) return;
  /** @type {Input[]} */
  const inputs = messages.summaries.flatMap((summary) => {
    const { conv } = summary;
    const ranges = without(readRanges([range]), readRanges(lacking?.[conv]));
    const own = lackingOf(summary, era);
    return `${without(own, ranges)}` === `${own}` ? [] : { type: "covered", conv, ranges };
  });
  if (inputs.length) await messages.ingest(inputs);
}
