// Contact lines: the trust in the keys of a contact, for the backup and for new devices of the user.

import { continues, devicesOf } from "./device-chain.js";
import { accept, chainRows } from "./device-directory.js";

/** @import { Line } from "./backup/lines.js" */
/** @import { Base } from "./backup/records.js" */
/** @import { ChainRow } from "./device-directory.js" */
/** @import { Vault } from "./vault.js" */

/** @param {ChainRow} row */
export const contactLine = ({ user, chain, compared, isNew, isHeld, withheldUpTo }) => ({
  contact: user,
  chain,
  compared: !!compared,
  isNew: isNew || undefined,
  isHeld: isHeld || undefined,
  withheldUpTo,
});

/**
 * Returns the trusted chain of a contact after a line.
 *
 * @param {ChainRow | undefined} known @param {Line} line @param {Base} [base] @returns {ChainRow}
 */
function mergeContact(known, { contact: user, chain, compared, isNew, isHeld, withheldUpTo }, base) {
  const saved = { user, chain, at: 0, compared: !!compared, isNew: !!isNew, isHeld: !!isHeld, withheldUpTo };
  if (!known) return saved;
  // This device has taken the chain from the nodes on first use. The line knows better whether the keys are new.
  if (!base && known.compared === undefined && !known.isNew) return accept(saved, user, known.chain, known.at) ?? known;
  const isSameChain = continues(chain, known.chain) || continues(known.chain, chain);
  const isOwnChoice = !!known.compared !== !!base?.compared;
  return isSameChain && !isOwnChoice ? { ...known, compared: saved.compared } : known;
}

/** Takes a line that another device of the user has written. @param {Vault} vault @param {string} me @param {Line} line @param {Base} [base] */
export async function restoreContact(vault, me, line, base) {
  const checked = await devicesOf(line.contact, line.chain).catch((error) =>
    console.warn("rookery: another device has passed on a wrong device chain:", error),
  );
  if (!checked?.all.size || line.contact === me) return;
  await vault.locked(async () =>
    vault.write(chainRows([mergeContact(await vault.get("chains", line.contact), line, base)])),
  );
}

/** Whether the user or another device has vouched for a chain. Others were taken from the nodes on first use. @param {Partial<ChainRow>} row */
export const isVouchedFor = ({ compared }) => compared !== undefined;
