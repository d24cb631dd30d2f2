// Step 4: derives the unread index of each conversation that a release up to 0.7.0 has written. It has no mark for being
// done, because a rollback makes it necessary again.

/** @type {import("./migration.js").Step} */
export async function indexUnreadMessages({ messages, signal }) {
  await Promise.all([messages.countMissedWrites(signal), messages.reindex(signal)]);
}
