// Follow-up: slow work after a synchronisation, which must not delay the next one.

import { attachmentOf, fetchPage, messagesOf } from "../../client/encryption-port.js";
import { withRetry } from "../device-directory.js";
import { Inventory } from "./inventory.js";
import { RemoteFiles } from "./remote-files.js";

/** @import { Parts } from "./backup.js" */
/** @import { Status } from "./status.js" */

/** Number of messages in a request. */
const PAGE = 200;

/** Uploads the attachments that only this device still has. @param {Parts} parts @param {Status} status @param {AbortSignal} signal */
export async function uploadMissing({ chat, vault }, status, signal) {
  const ids = new Set((await status.read()).missing);
  if (!ids.size) return;
  const inventory = new Inventory(vault);
  await inventory.load();
  const files = new RemoteFiles(chat, signal);
  for (const { key: mid, conv, about, file } of inventory.entries.values()) {
    if (!conv || !file || !ids.has(file.id)) continue;
    signal.throwIfAborted();
    const attachment = attachmentOf((await messagesOf(chat).findAny({ conv, mid, reply_to: about })) ?? {});
    if (attachment) await files.uploadAgain(attachment);
  }
  await status.update(({ missing }) => ({ missing: missing?.filter((id) => !ids.has(id)) }));
}

/**
 * Loads the nodes' history after a restore. It has the messages and erasures since the last head.
 *
 * @param {Parts} parts @param {Status} status @param {AbortSignal} signal
 */
export async function compareWithHistory({ chat }, status, signal) {
  if (!(await status.read()).isHistoryDue) return;
  for (const { conv } of chat.conversations.value) {
    /** @type {{ more: boolean, next?: number }} */
    let page = { more: true };
    while (page.more) {
      const range = { limit: PAGE, before: page.next };
      page = await withRetry(() => {
        signal.throwIfAborted();
        return fetchPage(chat, conv, range);
      });
    }
  }
  await status.update(() => ({ isHistoryDue: false }));
}
