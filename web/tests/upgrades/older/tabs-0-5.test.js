// Test of an upgrade: open tabs and profiles of version 0.5.0 go on with this version.

import { testOpenTabs } from "../open-tabs.js";
import { VERSION_0_5 } from "../programs.js";

testOpenTabs("profiles of version 0.5.0 keep their keys, history and files, and write with new accounts", VERSION_0_5);
