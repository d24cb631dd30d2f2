// The judge of the orders repeats a seed exactly, finds planted bugs, and shrinks them.

import assert from "node:assert/strict";
import { test } from "node:test";
import { present, run, runCrashes, shrink } from "./order.js";
import { CHECKED_SEEDS } from "./seeds.js";
import { stepsOf } from "./steps.js";

/** Returns the steps of the first seed with a kind of fault. Orders with files take longer, so only faults of the outbox get them. */
async function find(libraries, kind, hasFiles = false) {
  for (const seed of CHECKED_SEEDS) {
    const steps = stepsOf(seed);
    if (steps.some(({ action }) => action === "sendFile") !== hasFiles) continue;
    if ((await run(libraries, steps)).faults.some((fault) => fault.kind === kind)) return steps;
  }
  assert.fail(`no order has the fault "${kind}"`);
}

const BUGS = {
  "a late page undoes an erasure": [
    "removed text stored",
    "messages/merge.js",
    "if (row.erased) return 3;",
    "if (row.erased) return 0;",
  ],
  "the list lacks edits": ["wrong last message", "messages/last-message.js", "latestVersion(last, relations)", "last"],
  "a view ignores relations": [
    "open chat differs",
    "messages/notices.js",
    'table === "messages" || table === "notes"',
    'table === "messages"',
  ],
  "a missed notice is not noticed": ["open chat differs", "client/tabs/tabs.js", "void this.#chat.reload();", ""],
  "tabs take no lock": [
    "wrong badge",
    "client/account/lifecycle.js",
    "globalThis.navigator?.locks && new Locks(name)",
    "undefined",
  ],
  "a deleted message stays unread": [
    "index differs",
    "messages/unread-index.js",
    "if (deletions.has(",
    "if (false && deletions.has(",
  ],
  "an erased message stays unread": ["index differs", "model/unread.js", " && !row.erased", ""],
  "a read position leaves the index": [
    "index differs",
    "messages/unread-index.js",
    "[base.readUpTo, summary.readUpTo],",
    "",
  ],
  "a message counts beside the nodes' count of it": [
    "stored badge differs",
    "messages/unread-index.js",
    "entry.seq > (summary.nodeCount?.upTo ?? 0)",
    "true",
  ],
  "the nodes' count outlasts a read elsewhere": [
    "wrong badge",
    "messages/node-count.js",
    " || nodeCount.after < readUpTo",
    "",
  ],
  "a restore marks the lost messages as read": [
    "wrong badge",
    "messages/update.js",
    "const marks = { received, readUpTo,",
    "summary.readEra = this.#data.era + 1; const marks = { received, readUpTo,",
  ],
  "a disappeared message stays in the list": [
    "wrong last message",
    "messages/last-message.js",
    "row.erased ? shownTtlOf(row) :",
    "row.erased ? false :",
  ],
  "a purge needs no record": [
    "removed without a record",
    "messages/purger.js",
    "const { deletions } = records;",
    "const { deletions } = this.#messages;",
  ],
  "a late edit outlasts its message": [
    "removed text stored",
    "client/leader/leader-tab.js",
    ' || table === "edits"',
    "",
  ],
};

const OUTBOX_BUGS = {
  "a text does not wait for a file": ["overtaken", "outbox/dispatcher.js", "behindFile.add(conv);", ""],
  "an upload stalls at once": ["overtaken", "outbox/stall-watch.js", "STALLED_AFTER = 30_000", "STALLED_AFTER = 30"],
  "a sent message counts as unsent": ["discarded but sent", "outbox/dispatcher.js", "this.#unsent.has(cid);", "true;"],
  "a waiting message counts as sent": [
    "unsent but doubted",
    "outbox/dispatcher.js",
    "!!withdrawal && this",
    "false && this",
  ],
  "a message that turns up stays": ["discarded but kept", "outbox/eraser.js", "if (mid) await", "if (false) await"],
  "a refused erasure is hushed up": ["kept without a word", "client/chat.js", "if (notice.undone)", "if (false)"],
};

for (const [name, [kind, file, from, to]] of Object.entries({ ...BUGS, ...OUTBOX_BUGS }))
  test(`the judge finds a planted bug: ${name}`, async () =>
    void (await find([await present({ file, from, to })], kind, name in OUTBOX_BUGS)));

const CRASH_BUGS = {
  "a record is not replayed": [
    "deletion makes no room",
    "messages/purger.js",
    "if (!records.length) return;",
    "return;",
  ],
  "the side store has no records": ["deletion makes no room", "messages/deletion-records.js", "...kept, ", ""],
};

for (const [name, [kind, file, from, to]] of Object.entries(CRASH_BUGS)) {
  test(`the crashes in a deletion find a planted bug: ${name}`, async () => {
    const libraries = [await present({ file, from, to })];
    for (let seed = 1; seed <= 20; seed++)
      for await (const { faults } of runCrashes(libraries, seed))
        if (faults.some((fault) => fault.kind === kind)) return;
    assert.fail(`no order has the fault "${kind}"`);
  });
}

test("a seed repeats exactly, and shrinks to the steps that its fault needs", async () => {
  const [kind, file, from, to] = BUGS["the list lacks edits"];
  const libraries = [await present({ file, from, to })];
  const steps = await find(libraries, kind);
  assert.deepEqual(await run(libraries, steps), await run(libraries, steps));
  assert.deepEqual(
    (await shrink(libraries, steps, kind)).map(({ action }) => action),
    ["message", "edit"],
  );
});
