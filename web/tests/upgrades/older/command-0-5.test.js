// Test of `rookery upgrade` on machines of version 0.5.0.

import { namespaceTest } from "../../servers/internet.js";
import { upgradeAndGoBack } from "../command.js";
import { VERSION_0_5 } from "../programs.js";

namespaceTest(
  "three machines of version 0.5.0 upgrade by one command each, and go back",
  import.meta.url,
  VERSION_0_5.skip,
  (internet) => upgradeAndGoBack(internet, VERSION_0_5.previous),
);
