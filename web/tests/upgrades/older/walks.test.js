// Walks of devices end right beside the libraries of the releases before the last one.

import assert from "node:assert/strict";
import { test } from "node:test";
import { skip } from "../../../client/tests/cluster.js";
import { libraryOf, releasedLibrary } from "../../walk/library.js";
import { stepsOf } from "../../walk/steps.js";
import { reportOf, walk } from "../../walk/walk.js";
import { RELEASES } from "../recordings.js";
import { lacks } from "../released-sources.js";

// A walk backs its devices up.
for (const { version, commit } of RELEASES.slice(0, -1).filter(({ has }) => has.includes("backup")))
  test(
    `walks of 100 steps with the library of version ${version} end right`,
    { skip: skip || lacks(commit) },
    async () => {
      const [present, released] = [await libraryOf(), await releasedLibrary(commit)];
      const isOutdated = ["0.3.0", "0.4.0", "0.5.0"].includes(version);
      for (const seed of [1, 2]) {
        const result = await walk({ present, released, isOutdated }, stepsOf(seed, 100));
        assert.deepEqual(result.faults, [], reportOf(result));
      }
    },
  );
