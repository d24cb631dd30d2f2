// Step 1: derives each summary again. Up to 0.4.0, its last message can lack an edit, or a row of its own.

/** @type {import("./migration.js").Step} */
export async function deriveSummaries({ messages, signal }) {
  const convs = messages.summaries.map(({ conv }) => conv);
  await messages.refresh(convs, signal);
}
