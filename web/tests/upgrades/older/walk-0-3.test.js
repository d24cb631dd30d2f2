// Walks of devices end right beside the library of version 0.3.0.

import assert from "node:assert/strict";
import { test } from "node:test";
import { skip } from "../../../client/tests/cluster.js";
import { libraryOf, releasedLibrary } from "../../walk/library.js";
import { stepsOf } from "../../walk/steps.js";
import { reportOf, walk } from "../../walk/walk.js";

const released = await releasedLibrary("26a0a579");

test(
  "walks of 100 steps with the library of version 0.3.0 end right",
  { skip: skip || (!released && "the clone lacks version 0.3.0") },
  async () => {
    const present = await libraryOf();
    for (const seed of [1, 2]) {
      const result = await walk({ present, released }, stepsOf(seed, 100));
      assert.deepEqual(result.faults, [], reportOf(result));
    }
  },
);
