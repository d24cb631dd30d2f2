// Firefox: the installed browser, driven by WebDriver BiDi. Playwright needs commands that Firefox ESR lacks.

import { launch } from "puppeteer-core";
import { DEADLINE } from "./eventually.js";
import { lacking, pathOf } from "./programs.js";

const PROGRAM = "firefox-esr";

/** Reason to skip the tests, if any. */
export const noFirefox = lacking(PROGRAM);

/** Preferences that keep the browser from making requests and doing work of its own, besides those of Puppeteer. */
const QUIET = {
  "app.normandy.enabled": false,
  "browser.newtab.preload": false,
  "browser.region.network.url": "",
  "browser.topsites.contile.enabled": false,
  "dom.ipc.processPrelaunch.enabled": false,
  "dom.push.connection.enabled": false,
  "extensions.systemAddon.update.enabled": false,
  "network.connectivity-service.enabled": false,
  "network.captive-portal-service.enabled": false,
  // The nodes have numeric addresses. Without names and proxies, no service of the browser finds its server.
  "network.dns.disabled": true,
  "network.proxy.type": 0,
  "network.trr.mode": 5,
  "services.settings.server": "data:,#remote-settings-dummy/v1",
  "ui.prefersReducedMotion": 1,
};

export const launchFirefox = () =>
  launch({
    browser: "firefox",
    timeout: DEADLINE,
    executablePath: pathOf(PROGRAM),
    extraPrefsFirefox: QUIET,
    // A release ignores `services.settings.server` without this variable.
    env: { ...process.env, MOZ_REMOTE_SETTINGS_DEVTOOLS: "1" },
  });
