// People: users of the chat in any engine. Each step is a real click or key, and each error of a page is a fault.

import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after } from "node:test";
import { launch } from "../support/engines.js";
import { becomes, eventually } from "../support/eventually.js";

/** Reports about a refusal of the API, and about a socket that a reload or the end of a browser has closed. */
const EXPECTED = /status of 4\d\d|connection to (the server at )?ws:/;

const profiles = await mkdtemp(join(tmpdir(), "rookery-engines-"));
/** Browsers that run. */
const running = new Set();
after(async () => {
  for (const browser of running) await browser.close();
  await rm(profiles, { recursive: true });
});

/** Runs in a page. Returns the middle of the last element with this label, once it stands still and a click would reach it. */
async function pointOn(selector, label) {
  const isWanted = (each) =>
    each.checkVisibility() &&
    !each.disabled &&
    [each.ariaLabel, each.textContent].some((text) => text?.trim().startsWith(label));
  const element = [...document.querySelectorAll(selector)].findLast(isWanted);
  if (!element) return null;
  element.scrollIntoView({ block: "nearest", behavior: "instant" });
  const middle = () => {
    const { left, right, top, bottom } = element.getBoundingClientRect();
    return [(left + right) >> 1, (top + bottom) >> 1];
  };
  const before = middle();
  for (let frame = 0; frame < 2; frame++) await new Promise(requestAnimationFrame);
  return `${before}` === `${middle()}` && element.contains(document.elementFromPoint(...before)) ? before : null;
}

export class Person {
  /** Errors of the pages. */
  faults = [];

  /** @param {"WebKit" | "Firefox" | "Chromium"} engine @param {string} url @param {string} user @param {object} [options] For `launch`. */
  constructor(engine, url, user, options) {
    Object.assign(this, { engine, url, user, options });
  }

  /** Starts the browser, with the profile that it had before unless `isNewDevice`. */
  async start({ hash = "", isNewDevice = false } = {}) {
    await this.quit();
    if (isNewDevice || !this.folder) this.folder = await mkdtemp(join(profiles, `${this.engine}-`));
    const onError = (text) => EXPECTED.test(text) || this.faults.push(`${this.engine}: ${text}`);
    this.browser = await launch(this.engine, { folder: this.folder, onError, ...this.options });
    running.add(this.browser);
    this.tab = this.browser.tab;
    await this.tab.goto(`${this.url}/chat/${hash}`);
  }

  async quit() {
    if (running.delete(this.browser)) await this.browser.close();
  }

  /** Waits until a function in the page returns a true value. A failure shows the page. */
  until(code, ...args) {
    return eventually(() => this.tab.evaluate(code, ...args)).catch(async (cause) => {
      const page = await this.textOf("body").catch(String);
      throw new Error([`${this.engine}: ${args} ${`${code}`.slice(0, 200)}`, page, ...this.faults].join("\n"), {
        cause,
      });
    });
  }

  textOf(selector) {
    return this.tab.evaluate(
      (all) => [...document.querySelectorAll(all)].map((each) => each.innerText).join(" "),
      selector,
    );
  }

  sees(text, selector = "[role=log]") {
    return this.until(
      (all, wanted) => [...document.querySelectorAll(all)].some((each) => each.innerText.includes(wanted)),
      selector,
      text,
    );
  }

  ready() {
    return this.until(() => "ready" in document.documentElement.dataset);
  }

  installed() {
    return this.until(async () => (await navigator.serviceWorker.getRegistration())?.active?.state === "activated");
  }

  async click(selector, label = "") {
    await this.tab.clickAt(...(await this.until(pointOn, selector, label)));
  }

  press(label) {
    return this.click("button", label);
  }

  async fill(selector, text) {
    await this.click(selector);
    await this.tab.type(text);
  }

  /** Starts the browser, and creates the account. The page suggests the user name. */
  async signUp() {
    await this.start();
    await this.press("Create account");
    await this.fill("[name=name]", this.user);
    await this.fill("[name=password]", "correct horse\n");
    await this.ready();
    await this.installed();
    return this;
  }

  async talkTo({ user }) {
    await this.tab.evaluate((conv) => void (location.hash = conv), `u:${user}`);
    await becomes(() => this.tab.evaluate(() => document.querySelector("talk-view")?.conv), `u:${user}`);
  }

  say(text) {
    return this.fill("compose-box textarea", `${text}\n`);
  }

  async sendFile(path) {
    await this.click("compose-box button", "Add");
    await this.click(".menu button", "Photos and videos");
    await this.tab.chooseFile("body > input[type=file]", path);
    await this.click("dialog[open] button", "Send");
  }

  /** Runs a function with the page's object `chat`. */
  withChat(code, ...args) {
    return this.tab.evaluate(
      new Function("...args", `return (${code})(document.querySelector("talk-list").chat, ...args)`),
      ...args,
    );
  }
}
