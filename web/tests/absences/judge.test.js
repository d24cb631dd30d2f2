// The judge of absences finds planted bugs. Each has the shortest story that shows it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { WEB } from "../../bundler/bundle.js";
import { skip } from "../../client/tests/cluster.js";
import { libraryOf } from "../walk/library.js";
import { PLANTED_BUGS } from "./planted-bugs.js";
import { liveThrough } from "./years.js";

for (const [kind, bug] of Object.entries(PLANTED_BUGS)) {
  test(`the judge finds a planted bug: ${kind}`, { skip }, async () => {
    const plan = { steps: bug.steps, seed: bug.seed, endsAtFault: true };
    const { faults, story } = await liveThrough({ present: await libraryOf(WEB, bug) }, plan);
    assert.equal(faults[0]?.kind, kind, story.join("\n"));
  });
}
