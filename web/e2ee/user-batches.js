// User batches: asks the nodes about many users in few requests.

/** @import { Refusal } from "../client/rookery.js" */

/** Limit of the nodes for the users of a batch. */
const USERS_MAX = 256;

/**
 * Asks about users in batches. Returns the users who need a request of their own: the last two, or all if the operator has
 * lowered the size of requests.
 *
 * @param {readonly string[]} users
 * @param {(batch: string[]) => Promise<readonly string[]>} ask Handles one batch, and returns its users without a result.
 */
export async function askInBatches(users, ask) {
  const left = [...users];
  while (left.length > 2) {
    const batch = left.slice(0, USERS_MAX);
    const later = await ask(batch).catch((/** @type {Refusal} */ error) => {
      if (error.code !== "too_large") throw error;
      return batch;
    });
    const again = batch.filter((user) => later.includes(user));
    if (again.length === batch.length) break;
    left.splice(0, batch.length);
    left.push(...again);
  }
  return left;
}
