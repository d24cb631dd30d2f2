// Theft progress: tells from the state of the account whether the user has started over since the thief was locked out.

/** @import { Chat } from "../../client/rookery.js" */
/** @import { Encryption } from "../../e2ee/seal.js" */

/**
 * Whether the user's present keys began after a time. A device chain has no dates, and a device that waits for approval is not
 * told its start. So the dates of its spare keys count too, and the time at which it replaced another chain.
 *
 * @param {Chat} chat @param {Encryption} running @param {number} since
 */
export async function hasStartedOver(chat, running, since) {
  const [earlier] = await Promise.all([
    // Without a connection, the stored dates decide.
    chat.call("GET /v1/backup/earlier", {}).catch(() => undefined),
    running.checkSpares(),
  ]);
  const spareDates = running.spares.value.list.flatMap(({ addedAt }) => addedAt ?? []);
  if (spareDates.some((at) => at <= since)) return false;
  if (earlier?.chains.some(({ replaced_at: at }) => at > since)) return true;
  const start = running.keysSince.value;
  return start === undefined ? spareDates.length > 0 : start > since;
}
