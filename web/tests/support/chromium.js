// Chromium: the browser for tests and measurements.

import { execFileSync } from "node:child_process";

/** Returns the first installed program with one of these names. @param {string[]} names */
function find(...names) {
  const { BROWSER_UNDER_TEST } = process.env;
  if (BROWSER_UNDER_TEST) return BROWSER_UNDER_TEST;
  for (const name of names) {
    try {
      return execFileSync("which", [name], { encoding: "utf8" }).trim();
    } catch {
      // Another name may be installed.
    }
  }
  return "";
}

export const program = find("chromium", "chromium-browser", "google-chrome");

/** Chromium without the parts of a desktop browser, which needs less processor time. Otherwise the full one. */
export const shell = find("chromium-headless-shell") || program;

/** Features of Chromium that are off. The browser reads only the last such list, so this one replaces Playwright's. */
const DISABLED_FEATURES = [
  // Each profile would load pages for its address bar and start a spare process: over a second of processor time.
  "WebUIOmniboxPopup",
  "WebUIOmniboxAimPopup",
  "WebUIOmniboxFullPopup",
  "InitialWebUI",
  "WebUIReloadButton",
  "PreloadTopChromeWebUI",
  "SpareRendererForSitePerProcess",
  // Requests of the browser itself.
  "AimEnabled",
  "LensOverlay",
  "MediaRouter",
  "NetworkTimeServiceQuerying",
  "OptimizationHints",
  "PreconnectToSearch",
  // Playwright's input, routes and profiles need these to be off.
  "AvoidCorsURLLoaderRestartOnRedirect",
  "AvoidUnnecessaryBeforeUnloadCheckSync",
  "DestroyProfileOnBrowserClose",
  "HttpsFirstBalancedModeAutoEnable",
  "HttpsUpgrades",
  "PaintHolding",
  "SuppressFullscreenFromUnfocusedView",
  "ThirdPartyStoragePartitioning",
];

/** Switches that keep the browser from making requests and doing work of its own. */
export const QUIET = [
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-sync",
  "--no-first-run",
  "--disable-quic",
  "--disable-gpu",
  `--disable-features=${DISABLED_FEATURES.join(",")}`,
];

/** Switches for a microphone with short tones and a camera that no page has to ask for. Few frames keep calls cheap. */
export const MICROPHONE = ["--use-fake-device-for-media-stream=fps=5", "--use-fake-ui-for-media-stream"];
