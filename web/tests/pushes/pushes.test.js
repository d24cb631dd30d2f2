// Seeded stories of a phone's notifications on each platform, and planted bugs that their judge must find.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { skip } from "../../client/tests/cluster.js";
import { scriptsOf } from "./phone.js";
import { PLATFORMS } from "./platforms.js";
import { platformOf, play, reportOf, stepsFrom, stepsOf } from "./story.js";
import { startNode } from "./world.js";

/** Seeds with which a search has found a fault. */
const FAILED = [192244541, 668298179, 669098163, 669098198];
const SEEDS = [1, 2, 3, 4, 5, 6, ...FAILED];

const node = skip ? undefined : await startNode();
after(() => node?.stop());
const scripts = await scriptsOf();

async function assertRight(platform, steps, seed) {
  const result = await play(node, scripts, platform, steps, seed);
  assert.deepEqual(result.faults, [], reportOf(result));
  return result;
}

for (const seed of SEEDS)
  test(`the notifications of story ${seed} tell the truth`, { skip }, () =>
    assertRight(platformOf(seed), stepsOf(seed, 30), seed),
  );

const NIGHT = stepsFrom({ action: "night", pick: 1 + 6 * 5 });
const QUICK_READING = stepsFrom("burst", { action: "visit", pick: 1 });
/** Ann's reply to Bob passes his mute, and the pushes of other chats displace its own. */
const LOST_REPLY = stepsFrom(
  "mute",
  "disconnect",
  { action: "concern", pick: 1 },
  ...[0, 1].map((conv) => ({ action: "text", conv })),
);

for (const platform of Object.keys(PLATFORMS))
  test(
    `on ${platform}, a night's chats are announced, and a chat that is read at once leaves the tray`,
    { skip },
    async () => {
      const { excused } = await assertRight(platform, [...NIGHT, ...QUICK_READING, ...LOST_REPLY]);
      assert.equal(excused["no push has reached a node after a message"], undefined);
    },
  );

/** Stories in which something changes between a message and its push, or the next visit. */
const OUTDATED = {
  "a stored push does not repeat the erased line of a tab's notification": [
    "mozilla",
    stepsFrom("disconnect", "hiddenTab", { action: "erase", pick: 2 }),
  ],
  "a stored push does not repeat the read lines of a tab's notification": [
    "google",
    stepsFrom("disconnect", "hiddenTab", { action: "readElsewhere", pick: 1 }),
  ],
  "a push from before a mute does not count as a mention": [
    "mozilla",
    stepsFrom("disconnect", { action: "text", conv: 3 }, "mute"),
  ],
  "a push that removes the read lines of another chat shows no erased one": [
    "google",
    stepsFrom("burst", { action: "readElsewhere", pick: 1 }, { action: "erase", pick: 1 }, "request"),
  ],
  "a visit removes a line that was erased while the chat was closed": [
    "apple",
    stepsFrom("hiddenTab", "erase", { action: "visit", conv: 1, pick: 1 }),
  ],
  "a tab that catches up with an erasure shows no line that was read after it": [
    "google",
    stepsFrom({ action: "burst", pick: 3 }, { action: "frozenTab", conv: 1 }, "erase", {
      action: "readElsewhere",
      pick: 1,
    }),
  ],
};

for (const [name, [platform, steps]] of Object.entries(OUTDATED))
  test(name, { skip }, () => assertRight(platform, steps));

const BUGS = {
  "chat not announced": {
    platform: "google",
    file: "notifications/look.js",
    from: "[...pushed, ...others]",
    to: "pushed",
    steps: NIGHT,
  },
  "sound without news": {
    platform: "google",
    file: "notifications/look.js",
    from: "const isAudible = wantsSound &&",
    to: "const isAudible =",
    steps: stepsFrom("disconnect", "text", { action: "visit", conv: 1 }),
  },
  "announced again": {
    platform: "mozilla",
    file: "notifications/look.js",
    from: "if (rows.length &&",
    to: "if (false &&",
    steps: stepsFrom("text", "swipe", { action: "text", conv: 1 }),
  },
  "line twice": {
    platform: "apple",
    file: "notifications/tray.js",
    from: "export const canReplace = () =>",
    to: "export const canReplace = () => true ||",
    steps: stepsFrom("burst"),
  },
  "read line stays": {
    platform: "apple",
    file: "notifications/tray.js",
    from: "wait <= 0 ||",
    to: "true ||",
    steps: QUICK_READING,
  },
  "push shows nothing": {
    platform: "apple",
    file: "notifications/look.js",
    from: "if (isNoteNeeded) await",
    to: "if (false) await",
    steps: stepsFrom("disconnect", "text", { action: "text", conv: 1 }),
  },
};

for (const [kind, bug] of Object.entries(BUGS))
  test(`the judge finds a planted bug: ${kind}`, { skip }, async () => {
    const result = await play(node, await scriptsOf(bug), bug.platform, bug.steps);
    assert.ok(
      result.faults.some((fault) => fault.kind === kind),
      reportOf(result),
    );
  });
