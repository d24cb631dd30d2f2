// Test of an upgrade: a server of version 0.5.0 gets further machines and a bucket.

import { namespaceTest } from "../../servers/internet.js";
import { growAfterUpgrade } from "../growth.js";
import { VERSION_0_5 } from "../programs.js";

namespaceTest("a server of version 0.5.0 grows, and its backups open", import.meta.url, VERSION_0_5.skip, (internet) =>
  growAfterUpgrade(internet, VERSION_0_5.previous),
);
