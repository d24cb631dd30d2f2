// Walks with fixed seeds end right, and the judge finds planted bugs.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { WEB } from "../../bundler/bundle.js";
import { skip } from "../../client/tests/cluster.js";
import { libraryOf } from "./library.js";
import { allClients, reportOf, shrink, walk } from "./walk.js";

/** Ann does each action with her first device, in the group, and with the newest message. */
const stepsFrom = (...actions) =>
  actions.map((action, id) => ({ id, action, user: 0, device: 0, tab: 0, conv: 0, pick: 0, pauses: true }));

const BUGS = {
  "open view differs": {
    file: "client/data.js",
    from: "post({ changes });",
    to: "post({ changes: changes.filter(({ row }) => !row?.erased) });",
    steps: stepsFrom("send", "openTab", "look", "erase").map((step) => ({ ...step, tab: Number(step.id === 2) })),
  },
  "erased text stored": {
    file: "client/deletion/purger.js",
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

test("the file of an erased message leaves a device that has crashed right after its upload", { skip }, async () => {
  const steps = [3, 4, 5].flatMap((pick) =>
    stepsFrom("crash", "sendFile", "repair", "wait", "erase").map((step) => ({
      ...step,
      id: pick * 10 + step.id,
      pick: { crash: pick, wait: 1 }[step.action] ?? 0,
    })),
  );
  const result = await walk({ present: await libraryOf() }, steps);
  assert.deepEqual(result.faults, [], reportOf(result));
});

const { released, hasTerminal } = await allClients();
const lack = (!released && "the clone lacks the last release") || (!hasTerminal && "the example `chat` is not built");

test("walks of 100 steps with all clients end right", { skip: skip || lack }, () => {
  const options = { cwd: WEB, encoding: "utf8" };
  const { status, stdout, stderr } = spawnSync(process.execPath, ["tools/walk.js", "--seeds=4", "--jobs=2"], options);
  assert.equal(status, 0, stdout + stderr);
});
