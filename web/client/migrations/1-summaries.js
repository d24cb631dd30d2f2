// Step 1: derives each summary again. Up to 0.4.0, its last message can lack an edit, or a row of its own.

/** Number of conversations in one write. */
const BATCH = 50;

/** @type {import("./migration.js").Step} */
export async function deriveSummaries({ messages, signal }) {
  const inputs = messages.summaries.map(({ conv }) => /** @type {const} */ ({ type: "refresh", conv }));
  while (inputs.length) await messages.ingest(inputs.splice(0, BATCH), { signal });
}
