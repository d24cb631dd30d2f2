// The judge of the walks finds planted bugs, and the shrinker reduces them. `.ci/nightly walks` runs this file.

import assert from "node:assert/strict";
import { test } from "node:test";
import { WEB } from "../../bundler/bundle.js";
import { skip } from "../../client/tests/cluster.js";
import { stepsFrom } from "./fixed-steps.js";
import { libraryOf } from "./library.js";
import { reportOf, shrink, walk } from "./walk.js";

const BUGS = {
  "open view differs": {
    file: "client/chat.js",
    from: "written: id, changes",
    to: 'written: id, changes: changes.filter(({ key, row }) => !row?.erased && !`${key}`.startsWith("withdrawn "))',
    steps: stepsFrom("send", "openTab", "look", "erase").map((step) => ({ ...step, tab: Number(step.id === 2) })),
  },
  "erased text stored": {
    file: "client/messages/purger.js",
    from: 'cause === "erased" || erased.includes(`${conv} ${reply_to}`)',
    to: "false",
    steps: stepsFrom("send", "edit", "erase"),
  },
  "clear text": {
    file: "e2ee/outbound.js",
    from: "if (await this.allowsClearText(conv, audience)) return;",
    to: "return;",
    steps: stepsFrom("send"),
  },
};

/** Ann changes something in her conversation with Bob, after a restore of the node. */
const afterRestore = (action, pick) => stepsFrom("restore", action).map((step) => ({ ...step, conv: 2, pick }));

/** Ann backs up a message, takes some actions, and recovers after the loss of her only device. */
const beforeLoss = (...actions) =>
  stepsFrom("send", "backUp", ...actions, "recover").map((step) => ({
    ...step,
    pick: Number(step.action === "recover"),
  }));

/** Bugs that an excuse would hide if it were wider than its cause. */
const BUGS_NEAR_EXCUSES = {
  "a setting after a restore is ignored": {
    kind: "wrong setting",
    file: "client/messages/update.js",
    from: 'else if (role === "timer")',
    to: 'else if (role === "state" && this.#data.era);\nelse if (role === "timer")',
    steps: afterRestore("set", 2),
  },
  "a timer after a restore is ignored": {
    kind: "wrong timer",
    file: "client/messages/update.js",
    from: "#timer(row, source) {",
    to: "#timer(row, source) { if (this.#data.era) return;",
    steps: afterRestore("setTimer", 3),
  },
  "an erased text stays on the disk for a minute": {
    kind: "erased text stored",
    file: "client/messages/purger.js",
    from: "async #purgeErased(purges) {",
    to: "async #purgeErased(purges) { if (purges.length) await new Promise((resolve) => setTimeout(resolve, 60_000));",
    steps: stepsFrom("send", "edit", "erase"),
  },
  "a deleted text stays on the disk for a minute": {
    kind: "deleted text stored",
    file: "client/messages/purger.js",
    from: "async #purge(key, purge) {",
    to: "async #purge(key, purge) { await new Promise((resolve) => setTimeout(resolve, 60_000));",
    steps: stepsFrom("send", "delete"),
  },
  "a recovery ignores the deletions in the backup": {
    kind: "deleted message shown",
    file: "e2ee/backup/local-rows.js",
    from: ["return this.#messages.deletions;", "if (deletions.length)"],
    to: ["return { all: this.#messages.deletions.all, has: () => false };", "if (false)"],
    steps: beforeLoss("delete", "wait"),
  },
  "a complete backup lacks a deletion": {
    kind: "deleted message shown",
    file: "e2ee/backup/local-rows.js",
    from: "return this.#messages.deletions;",
    to: "return { all: [], has: () => false };",
    steps: beforeLoss("delete", "backUp"),
  },
  "a member ignores the timer of a group": {
    kind: "wrong timer",
    file: "client/messages/update.js",
    from: "#timer(row, source) {",
    to: "#timer(row, source) { if (row.from !== this.#me) return;",
    steps: stepsFrom("setTimer").map((step) => ({ ...step, pick: 3 })),
  },
};

for (const [name, { kind = name, ...bug }] of Object.entries({ ...BUGS, ...BUGS_NEAR_EXCUSES })) {
  test(`the judge finds a planted bug: ${name}`, { skip }, async () => {
    const result = await walk({ present: await libraryOf(WEB, bug) }, bug.steps);
    assert.ok(
      result.faults.some((fault) => fault.kind === kind),
      reportOf(result),
    );
  });
}

test("the shrinker keeps only the steps that a fault needs", { skip }, async () => {
  const kind = "erased text stored";
  const present = await libraryOf(WEB, BUGS[kind]);
  const { steps } = await shrink({ present }, stepsFrom("send", "set", "edit", "erase"), kind, 300);
  assert.deepEqual(
    steps.map(({ action }) => action),
    ["edit", "erase"],
  );
});
