// Engines: WebKit, Firefox and Chromium behind one small interface, each with a profile on disk.
//
// A tab has `goto`, `reload`, `close`, `evaluate`, `clickAt`, `type` and `chooseFile`.

import { launch as launchByPuppeteer } from "puppeteer-core";
import { MICROPHONE, program, QUIET, shell } from "./chromium.js";
import { launchFirefox, noFirefox } from "./firefox.js";
import { launchWebKit, noWebKit } from "./webkit.js";

/** Reasons to skip the engines. */
export const MISSING = { WebKit: noWebKit, Firefox: noFirefox, Chromium: !program && "chromium is not installed" };

/** Runs in a page. No window of the system opens for a file: the test fills the input. */
function keepChooserClosed() {
  const { click } = HTMLInputElement.prototype;
  HTMLInputElement.prototype.click = function () {
    if (this.type !== "file") click.call(this);
  };
}

const launchChromium = (folder) =>
  launchByPuppeteer({
    executablePath: shell,
    headless: "shell",
    userDataDir: folder,
    args: ["--no-sandbox", ...QUIET, ...MICROPHONE],
  });

async function withPuppeteer(browser, { width, height, script, onError }) {
  const tabOf = async (page) => {
    page.on("pageerror", ({ message }) => onError(message));
    page.on("console", (line) => line.type() === "error" && onError(`${line.text()} ${line.location().url}`));
    await page.setViewport({ width, height });
    await page.evaluateOnNewDocument(script);
    return {
      goto: (url) => page.goto(url),
      reload: () => page.reload(),
      close: () => page.close(),
      evaluate: (code, ...args) => page.evaluate(code, ...args),
      clickAt: (x, y) => page.mouse.click(x, y),
      type: (text) => page.keyboard.type(text),
      chooseFile: async (selector, path) => (await page.$(selector)).uploadFile(path),
    };
  };
  return {
    tab: await tabOf((await browser.pages())[0]),
    newTab: async () => tabOf(await browser.newPage()),
    close: () => browser.close(),
  };
}

/**
 * Starts a browser with the size of a phone. Returns its first `tab`, `newTab` and `close`.
 *
 * @param {keyof typeof MISSING} engine
 * @param {{ folder: string, onError: (text: string) => void, script?: string, userAgent?: string }} how `script` runs first in
 *   each page. Only WebKit takes a `userAgent`.
 */
export async function launch(engine, { script = "", ...how }) {
  const options = { width: 390, height: 780, script: `(${keepChooserClosed})();${script}`, ...how };
  if (engine === "WebKit") return launchWebKit(options);
  return withPuppeteer(await (engine === "Firefox" ? launchFirefox : launchChromium)(how.folder), options);
}
