// Contact records: the trust in the keys of a contact, in the form for the backup and for a new device of the user.

import { continues, devicesOf } from "./device-chain.js";
import { accept, chainRows } from "./device-directory.js";
import { withRemovals } from "./removed-devices.js";

/** @import { ClusterClock } from "./cluster-clock.js" */
/** @import { ChainRow, Directory } from "./device-directory.js" */
/** @import { Vault } from "./vault.js" */
/** `docs/clients/backup-format.md` has the fields. @typedef {Record<string, any>} ContactRecord */
/** Value of this device at its last comparison with the backup. @typedef {{ compared?: boolean }} Base */

/** Returns the records of all other users. The ended chain of a stranger would be a present one for their readers. @param {Directory} directory @param {string} me */
export const contactRecords = async (directory, me) =>
  [...(await directory.rows()).values()]
    .filter(({ user, isStranger }) => user !== me && !isStranger)
    .map(contactRecord);

/** @param {ChainRow} row */
export const contactRecord = ({ user, chain, compared, isNew, isHeld, withheldUpTo, followsWriter, isFork }) => ({
  contact: user,
  chain,
  compared: !!compared,
  isNew: isNew || undefined,
  isHeld: isHeld || undefined,
  withheldUpTo,
  followsWriter,
  isFork,
});

/**
 * Stores the records of other users whose chains are valid.
 *
 * @param {{ vault: Vault, clock: ClusterClock, me: string }} device @param {ContactRecord[]} records @param {Base} [base]
 */
export async function takeContacts({ vault, clock, me }, records, base) {
  const check = (/** @type {ContactRecord} */ { contact, chain }) =>
    devicesOf(contact, chain).catch((error) =>
      console.warn("rookery: the record of a contact has a wrong device chain:", error),
    );
  const checked = await Promise.all(records.map(check));
  const valid = records.filter(({ contact }, i) => checked[i]?.all.size && contact !== me);
  const rowOf = async (/** @type {ContactRecord} */ record) => {
    /** @type {ChainRow | undefined} */
    const known = await vault.get("chains", record.contact);
    const [, withheld] = [known?.withheldUpTo ?? "", `${record.withheldUpTo ?? ""}`].sort();
    /** @type {ChainRow} */
    const row = {
      ...merged(known, record, base),
      leaving: known?.leaving,
      ended: known?.ended,
      withheldUpTo: withheld || undefined,
    };
    if (record.isFork && record.chain[0] === row.chain[0]) row.isFork = true;
    return withRemovals(row, known, clock.now());
  };
  if (valid.length) await vault.locked(async () => vault.write(chainRows(await Promise.all(valid.map(rowOf)))));
}

/** @param {ChainRow | undefined} known @param {ContactRecord} record @param {Base} [base] @returns {ChainRow} */
function merged(known, { contact: user, chain, compared, isNew, isHeld, followsWriter }, base) {
  const saved = {
    user,
    chain,
    at: 0,
    compared: !!compared,
    ...(isNew && { isNew: true }),
    isHeld: !!isHeld,
    ...(followsWriter && { followsWriter: true }),
  };
  if (!known || known.isStranger) return saved;
  // This device has taken the chain from the nodes on first use. The record knows better whether the keys are new.
  if (!base && known.compared === undefined && !known.isNew) return accept(saved, user, known.chain, known.at) ?? known;
  const isSameChain = continues(chain, known.chain) || continues(known.chain, chain);
  const isOwnChoice = !!known.compared !== !!base?.compared;
  return isSameChain && !isOwnChoice ? { ...known, compared: saved.compared } : known;
}
