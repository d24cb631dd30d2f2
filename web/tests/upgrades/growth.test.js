// Test of an upgrade: a server of the previous release gets further machines and a bucket.

import { namespaceTest } from "../servers/internet.js";
import { growAfterUpgrade } from "./growth.js";
import { PREVIOUS } from "./programs.js";

namespaceTest(
  "a server of the previous release grows, and its backups open",
  import.meta.url,
  PREVIOUS.skip,
  (internet) => growAfterUpgrade(internet, PREVIOUS.previous),
);
