// Firefox: the installed browser, driven by WebDriver BiDi. Playwright needs commands that Firefox ESR lacks.

import { launch } from "puppeteer-core";
import { reservePorts } from "../../client/tests/ports.js";
import { DEADLINE } from "./eventually.js";
import { lacking, pathOf, startServer } from "./programs.js";

const PROGRAM = "firefox-esr";
/** Path of another version. */
const { FIREFOX_UNDER_TEST } = process.env;

/** Reason to skip the tests, if any. */
export const noFirefox = lacking("pulseaudio") || (!FIREFOX_UNDER_TEST && lacking(PROGRAM));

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

/** A microphone with a tone, for which no page has to ask. */
const MICROPHONE = { "media.navigator.streams.fake": true, "media.navigator.permission.disabled": true };

/** Starts a speaker that makes no sound. Without one, Firefox plays nothing. @param {string} folder */
async function startSpeaker(folder) {
  const { first: port, release } = await reservePorts();
  const modules = [
    "module-null-sink norewinds=1",
    `module-native-protocol-tcp listen=127.0.0.1 port=${port} auth-anonymous=1`,
  ];
  const options = ["-n", "--exit-idle-time=-1", "--use-pid-file=no", ...modules.map((each) => `--load=${each}`)];
  const server = await startServer("pulseaudio", options, port, { HOME: folder, XDG_RUNTIME_DIR: folder });
  return { address: `tcp:127.0.0.1:${port}`, stop: () => server.stop().then(release) };
}

/** @param {string} folder Profile. */
export async function launchFirefox(folder) {
  const speaker = await startSpeaker(folder);
  try {
    const browser = await launch({
      browser: "firefox",
      timeout: DEADLINE,
      userDataDir: folder,
      executablePath: FIREFOX_UNDER_TEST ?? pathOf(PROGRAM),
      extraPrefsFirefox: { ...QUIET, ...MICROPHONE },
      // A release ignores `services.settings.server` without `MOZ_REMOTE_SETTINGS_DEVTOOLS`.
      // As root, Firefox refuses the home folder of another user, which a hosted runner gives its containers.
      env: { ...process.env, HOME: folder, MOZ_REMOTE_SETTINGS_DEVTOOLS: "1", PULSE_SERVER: speaker.address },
    });
    browser.process().once("exit", speaker.stop);
    return browser;
  } catch (error) {
    await speaker.stop();
    throw error;
  }
}
