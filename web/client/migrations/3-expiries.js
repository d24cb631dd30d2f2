// Step 3: adds the disappearing messages of releases up to 0.6.0 to the expiry index.

import { readAllExpiries } from "../messages/expiry-index.js";

/** @type {import("./migration.js").Step} */
export async function indexExpiries({ data, signal }) {
  // Version 0.7.0 has stored the position up to which its index is complete.
  if (data.position && data.tables.self.get("expiriesUpTo") === data.position.n) return;
  for await (const entries of readAllExpiries(data)) {
    if (signal.aborted) return;
    if (entries.length) await data.commit(entries, signal);
  }
}
