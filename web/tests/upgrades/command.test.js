// Test of `rookery upgrade` on machines of the previous release.

import { namespaceTest } from "../servers/internet.js";
import { upgradeAndGoBack } from "./command.js";
import { PREVIOUS } from "./programs.js";

namespaceTest("three machines upgrade by one command each, and go back", import.meta.url, PREVIOUS.skip, (internet) =>
  upgradeAndGoBack(internet, PREVIOUS.previous),
);
