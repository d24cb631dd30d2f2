// Test of an upgrade: open tabs and profiles of the previous release go on with this version.

import { testOpenTabs } from "./open-tabs.js";
import { PREVIOUS } from "./programs.js";

testOpenTabs(
  "profiles of the previous release keep their keys, history and files, and write with new accounts",
  PREVIOUS,
);
