// Ended chains: the device chains of a user who has started over, or has deleted the account. Pure rules.
//
// Messages from before the end can arrive after it. So the keys of such a chain count like removed ones (`removed-devices.js`),
// from the moment at which this device first saw the end. They only verify: nothing is encrypted for them.

import { continues, isSpare, readEntry } from "./device-chain.js";
import { hashOf } from "./encoding.js";
import { removedKeys } from "./removed-devices.js";

/** @import { ChainRow } from "./device-directory.js" */
/** @import { Member } from "./mls.js" */
/**
 * @typedef {object} Ended
 * @property {number} seen Time at which this device first saw the end.
 * @property {string[][]} chains Those that count, with checked signatures.
 * @property {string[]} [followed] The last one of them whose keys were not new.
 * @property {boolean} [isFirst] Whether this device has known no chain of the user before, so that none has had its time yet.
 */

/** Number of ended chains that count for one user. */
export const ENDED_MAX = 16;

/** Whether a chain names one before it. @param {readonly string[]} chain */
export const hasPredecessor = (chain) => /[^0]/.test(readEntry(chain[0]).before);

/** @param {readonly string[]} chain */
const keysOf = (chain) => chain.flatMap((entry) => readEntry(entry).key || []);

/** @param {ChainRow} row @param {readonly string[]} keys @param {number} seen */
const leavingWith = ({ leaving }, keys, seen) => ({
  ...Object.fromEntries(keys.map((key) => [key, seen])),
  ...leaving,
});

/** Notes the end of a chain, if `row` is the first sign of it. @param {ChainRow} row @param {ChainRow | undefined} before @param {number} now @returns {ChainRow} */
export function withEnd(row, before, now) {
  if (!before) return hasPredecessor(row.chain) ? { ...row, ended: { seen: now, chains: [], isFirst: true } } : row;
  return continues(row.chain, before.chain) ? row : { ...row, ...endingOf(before, now) };
}

/** Returns the fields that end a known chain. @param {ChainRow} known @param {number} now */
export function endingOf(known, now) {
  // Keys that the chain had removed keep their own time, or stay ended.
  const removed = removedKeys(known.chain);
  const active = known.isEnded ? [] : keysOf(known.chain).filter((key) => !removed.includes(key));
  const chains = [...(known.ended?.chains ?? []), known.chain].slice(-ENDED_MAX);
  const ended = { ...known.ended, seen: now, chains, ...(!known.isNew && { followed: known.chain }) };
  return { leaving: leavingWith(known, active, now), ended };
}

/** Returns the entries by which a served chain continues a known one. @param {readonly string[]} known @param {readonly string[][]} served With checked signatures. */
export const entriesAfter = (known, served) => served.findLast((chain) => continues(chain, known))?.slice(known.length);

/** Returns the row for the last chain of an unknown user who has deleted the account. @param {string} user @param {string[]} chain @param {{ at: number, now: number }} times @returns {ChainRow} */
export function firstContactOf(user, chain, { at, now }) {
  const row = {
    user,
    chain,
    at,
    served: 0,
    isEnded: true,
    isStranger: true,
    ended: { seen: now, chains: [chain], isFirst: true },
  };
  return { ...row, leaving: leavingWith(row, keysOf(chain), now) };
}

/**
 * Adds the served chains that continue a known one, or that the stored chain links by hashes.
 *
 * @param {ChainRow} row @param {readonly string[][]} served With checked signatures. @returns {Promise<ChainRow>}
 */
export async function withServed(row, served) {
  if (!row.ended) return row;
  const { seen, chains: known, isFirst } = row.ended;
  const byHash = new Map(
    await Promise.all(served.map(async (chain) => /** @type {const} */ ([await hashOf(`${chain.at(-1)}`), chain]))),
  );
  const counting = new Set(served.filter((chain) => known.some((each) => continues(chain, each))));
  // The predecessors of a known chain have had their time.
  const before = (/** @type {string[]} */ [first]) =>
    isFirst || !known.some((chain) => chain[0] === first) ? byHash.get(readEntry(first).before) : undefined;
  for (let chain = before(row.chain); chain; chain = before(chain)) counting.add(chain);
  const old = new Set([row.chain, ...known].flatMap(keysOf));
  const keys = [...counting].flatMap(keysOf).filter((key) => !old.has(key));
  // A shorter form of a known chain would hide no removal, because the known one stays.
  const added = [...counting].filter((chain) => !known.some((each) => continues(each, chain)));
  return { ...row, leaving: leavingWith(row, keys, seen), ended: { ...row.ended, chains: [...known, ...added] } };
}

/**
 * Returns the ended chain that has a device. A spare key is none.
 *
 * @param {ChainRow} row @param {Pick<Member, "id" | "key">} device
 * @param {string} [ownKey] Key of this device, if the row is that of its user. A node must not invent a chain for that user, so only
 *   the one counts that this device was in.
 */
export function endedChainOf({ user, ended }, { id, key }, ownKey) {
  const { chains = [], followed = [] } = ended ?? {};
  const hasDevice = (/** @type {string[]} */ chain) =>
    chain
      .map(readEntry)
      .some((entry) => entry.key === key && !isSpare(entry.device) && id === `${user}/${entry.device}`);
  return (ownKey ? [followed].filter((chain) => keysOf(chain).includes(ownKey)) : chains).find(hasDevice);
}
