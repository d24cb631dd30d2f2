// Migration: corrects once what earlier releases have stored. Runs in the tab with the socket.

import { purgeChange } from "./tables.js";

/** @import { MessageStore } from "./store.js" */
/** @import { Storage } from "./tables.js" */

/** Keys in the table `self` that mark each step as done. */
const EDITS_CHECKED = "editsChecked";
const SUMMARIES_DERIVED = "summariesDerived";
/** Number of conversations in one write. */
const BATCH = 50;

/** @param {MessageStore} messages @param {Storage} data @param {AbortSignal} signal */
export async function migrate(messages, data, signal) {
  const { self } = data.tables;
  const convs = messages.summaries.map(({ conv }) => conv);
  const marks = [EDITS_CHECKED, SUMMARIES_DERIVED].filter((key) => !self.has(key));
  // Their last message can lack an edit.
  for (let start = 0; marks.includes(SUMMARIES_DERIVED) && start < convs.length; start += BATCH) {
    const inputs = convs.slice(start, start + BATCH).map((conv) => /** @type {const} */ ({ type: "refresh", conv }));
    if (!(await messages.ingest(inputs, { signal }))) return;
  }
  // They have kept edits after the erasure of their message.
  const purges = marks.includes(EDITS_CHECKED) ? convs.map((conv) => purgeChange(conv, undefined, "edited")) : [];
  if (marks.length) await data.commit([...purges, ...marks.map((key) => ({ table: "self", key, row: true }))], signal);
}
