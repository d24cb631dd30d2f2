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
    from: "forOlderTabs(changes)",
    to: "changes.filter(({ row }) => !row?.erased)",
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

for (const [kind, bug] of Object.entries(BUGS)) {
  test(`the judge finds a planted bug: ${kind}`, { skip }, async () => {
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
