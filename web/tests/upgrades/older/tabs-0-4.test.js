// Test of an upgrade: open tabs and profiles of version 0.4.0 go on with this version.

import { testOpenTabs } from "../open-tabs.js";
import { VERSION_0_4 } from "../programs.js";

testOpenTabs("profiles of version 0.4.0 keep their keys, history and files, and write with new accounts", VERSION_0_4);
