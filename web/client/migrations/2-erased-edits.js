// Step 2: has the purger remove the edits that early releases have kept after the erasure of their message.

import { purgeChange } from "../messages/tables.js";

/** @type {import("./migration.js").Step} */
export const purgeErasedEdits = async ({ messages }) =>
  messages.summaries.map(({ conv }) => purgeChange(conv, undefined, "edited"));
