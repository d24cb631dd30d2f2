// Passkey rules: finds the spare keys whose passkey cannot be relied on. Pure rules.
//
// The record of a spare key names neither a passkey nor a domain, and released clients refuse further fields.
// A spare key therefore counts as made from the newest passkey that the account had at that time.

/** @import { Spare } from "../../e2ee/seal.js" */
/** Domain of each stale passkey, by the name of its spare key. Empty if the account lacks the passkey. @typedef {Record<string, string>} Stale */

/** Usual and largest difference between the clocks of two nodes, in milliseconds. */
const CLOCK_TOLERANCES = [1_000, 60_000];

/**
 * @param {readonly Spare[]} spares
 * @param {readonly { domain: string, created_at: number }[]} passkeys Passkeys of the account.
 * @param {(domain: string) => boolean} isCurrent Whether the passkeys of a domain work at the chat's present address.
 * @returns {Stale}
 */
export function findStale(spares, passkeys, isCurrent) {
  const newestFirst = [...passkeys].sort((a, b) => b.created_at - a.created_at);
  /** @type {Stale} */
  const stale = {};
  for (const { name, kind, addedAt = Infinity } of spares) {
    if (kind !== "passkey") continue;
    const [source] = CLOCK_TOLERANCES.flatMap((ms) => newestFirst.filter(({ created_at: at }) => at <= addedAt + ms));
    if (!source || !isCurrent(source.domain)) stale[name] = source?.domain ?? "";
  }
  return stale;
}

/** Returns the spare keys that open new backups at the present address. @param {readonly Spare[]} spares @param {Stale} stale */
export const workingSpares = (spares, stale) => spares.filter(({ name, kind }) => kind && !(name in stale));

/** Whether stale passkeys have left the backup without a working spare key. @param {readonly Spare[]} spares @param {Stale} stale */
export const needsNewSpare = (spares, stale) =>
  spares.some(({ name }) => name in stale) && !workingSpares(spares, stale).length;
