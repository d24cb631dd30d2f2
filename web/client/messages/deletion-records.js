// Deletion records: the deletions that outlast a crash. The user's own one is first stored as its message to the other devices,
// a small row of the outbox, which fits into the side store while the database is full.

import { DELETE, withCut } from "../model/deletion.js";
import { Deletions } from "./deletions.js";
import { LAST } from "./tables.js";

/** @import { Deletion, Purge } from "../model/deletion.js" */
/** @import { Row } from "../model/row.js" */
/** @import { Storage } from "./tables.js" */

/** Returns the deletion that a row of the outbox records. @param {Row} [row] @returns {Deletion | undefined} */
export const deletionOf = (row) => (row?.kind === DELETE ? row.client?.deletion : undefined);

/** Returns the recorded deletions that can concern a purge. The tables in memory also have those that wait for their write. @param {Storage} data @param {Purge} purge */
export async function readRecords(data, { conv, mid = "" }) {
  const read = async (/** @type {string} */ table, /** @type {string} */ from, to = from) =>
    new Map(/** @type {[string, any][]} */ ((!data.isClosed && (await data.store?.read(table, { from, to }))) || []));
  const kept = (data.side?.changes ?? []).flatMap(({ table, row }) => (table === "outbox" ? [row] : []));
  const [cuts, deleted, outbox] = await Promise.all([
    read("cuts", conv),
    read("deleted", mid),
    read("outbox", "", LAST),
  ]);
  for (const deletion of [...kept, ...outbox.values()].map(deletionOf)) {
    if (deletion?.conv !== conv) continue;
    if ("mid" in deletion) deleted.set(deletion.mid, conv);
    else cuts.set(conv, withCut(cuts.get(conv) ?? [], deletion) ?? cuts.get(conv));
  }
  const recorded = { position: data.position, era: data.era, tables: { ...data.tables, cuts, deleted } };
  return { deletions: new Deletions(recorded), hinted: new Deletions(recorded, { withHints: true }) };
}
