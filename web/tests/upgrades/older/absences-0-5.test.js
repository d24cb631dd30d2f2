// Families with fixed seeds end right beside the library of version 0.5.0, which knows no gaps.

import assert from "node:assert/strict";
import { test } from "node:test";
import { skip } from "../../../client/tests/cluster.js";
import { planOf } from "../../absences/steps.js";
import { liveThrough } from "../../absences/years.js";
import { libraryOf, releasedLibrary } from "../../walk/library.js";
import { RELEASES } from "../recordings.js";
import { lacks } from "../released-sources.js";

const { commit } = RELEASES.find(({ version }) => version === "0.5.0");

test("two years of absences with a user of version 0.5.0 end right", { skip: skip || lacks(commit) }, async () => {
  const libraries = { present: await libraryOf(), released: await releasedLibrary(commit), isOutdated: true };
  const { faults, story } = await liveThrough(libraries, planOf(4, 28));
  assert.deepEqual(faults, [], story.join("\n"));
});
