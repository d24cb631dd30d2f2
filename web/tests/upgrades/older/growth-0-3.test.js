// Test of an upgrade: a server of version 0.3.0 gets further machines and a bucket, but only after its upgrade.

import assert from "node:assert/strict";
import { namespaceTest } from "../../servers/internet.js";
import { growAfterUpgrade } from "../growth.js";
import { VERSION_0_3 } from "../programs.js";

namespaceTest("a server of version 0.3.0 grows, and its backups open", import.meta.url, VERSION_0_3.skip, (internet) =>
  growAfterUpgrade(internet, VERSION_0_3.previous, async (first) => {
    assert.match(await first.rookery(1, "nodes", "invite"), /runs an earlier version/);
  }),
);
