// Migration: converts once what earlier releases have stored. Runs in the tab with the socket, beside its other work.
//
// Promises: an interrupted step runs again. The previous release can open the result, so the database keeps its version.

import { deriveSummaries } from "./1-summaries.js";
import { purgeErasedEdits } from "./2-erased-edits.js";
import { indexExpiries } from "./3-expiries.js";
import { indexUnreadMessages } from "./4-unread.js";

/** @import { MessageStore } from "../messages/store.js" */
/** @import { Storage } from "../messages/tables.js" */
/** @import { Change } from "../storage/data.js" */
/** Converts rows, and can return changes that are stored with its mark. @typedef {(stored: { messages: MessageStore, data: Storage, signal: AbortSignal }) => Promise<Change[] | void>} Step */

/** Steps in their order, by the key in the table `self` that marks each as done. @type {Record<string, Step>} */
const STEPS = {
  summariesDerived: deriveSummaries,
  editsChecked: purgeErasedEdits,
  expiriesIndexed: indexExpiries,
};

/** Runs the steps that are not marked as done. @param {MessageStore} messages @param {Storage} data @param {AbortSignal} signal */
export async function migrate(messages, data, signal) {
  // A new store has nothing to convert.
  const isEmpty = !messages.conversations.length;
  // This step compares the position, so it begins before the socket moves that.
  await indexUnreadMessages({ messages, data, signal });
  /** @type {Change[]} */
  const changes = [];
  for (const [key, step] of Object.entries(STEPS)) {
    if (data.tables.self.has(key)) continue;
    if (!isEmpty) changes.push(...((await step({ messages, data, signal })) ?? []));
    if (signal.aborted || data.isClosed) return;
    changes.push({ table: "self", key, row: true });
  }
  if (changes.length) await data.commit(changes, signal);
}
