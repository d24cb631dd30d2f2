// Edit drafts: the begun or refused edit of each conversation. It has the text of its message, so it must not outlast it.

/** @import { Conv } from "../rookery.js" */
/** @import { MessageReader } from "../messages/reader.js" */
/** @import { Data } from "../storage/data.js" */

/**
 * Deletes the drafts of erased and deleted messages. A draft can be written after the purge of its message, by a late
 * refusal or by another tab, so the stored state decides.
 *
 * @param {MessageReader} messages @param {Data} data @param {AbortSignal} signal
 */
export async function dropOrphanedEdits(messages, data, signal) {
  const { edits } = data.tables;
  for (const [key, { mid }] of [...edits]) {
    const isGone = await messages.isGone(/** @type {Conv} */ (key), mid);
    if (isGone && !signal.aborted && edits.get(key)?.mid === mid) void data.commit([{ table: "edits", key }], signal);
  }
}
