// Test of a year of one account: after each ordinary act, the device has all its messages and still writes encrypted.

import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after } from "node:test";
import {
  browserTest,
  enterPassword,
  installed,
  messages,
  ready,
  say,
  talkTo,
  TICK,
  UNREACHABLE,
} from "./support/browser.js";
import { filesWith } from "./support/disk-search.js";
import { eventually } from "./support/eventually.js";

/** @import { Page } from "playwright-core" */
/** @import { Visit } from "./support/browser.js" */

const DAY = 86_400_000;

const folder = await mkdtemp(join(tmpdir(), "rookery-year-"));
const offsetFile = (process.env.ROOKERY_CLOCK_OFFSET_FILE = join(folder, "offset"));
after(() => rm(folder, { recursive: true }));

/** Lets the clock of a page be ahead by the time in its storage. */
function shiftClock() {
  const ahead = location.host ? Number(localStorage.getItem("clock")) : 0;
  const RealDate = Date;
  const now = () => RealDate.now() + ahead;
  window.Date = new Proxy(RealDate, {
    construct: (_, given) => Reflect.construct(RealDate, given.length ? given : [now()]),
    get: (_, name) => (name === "now" ? now : Reflect.get(RealDate, name)),
  });
}

/** Two people in one conversation, and all that they have written. */
class Year {
  /** @type {string[]} */
  texts = [];

  /** @param {Visit} visit @param {Page} ann @param {Page} bob */
  constructor(visit, ann, bob) {
    this.visit = visit;
    this.ann = ann;
    this.bob = bob;
    this.user = visit.user("ann");
  }

  /** Writes a message that nobody has to receive. @param {Page} page @param {string} subject */
  async write(page, subject) {
    const text = `Wolpertinger ${this.texts.length}: ${subject}.`;
    this.texts.push(text);
    await say(page, text);
    await messages(page).filter({ hasText: text }).getByRole("img", { name: TICK }).waitFor();
    return text;
  }

  /** Lets both write and read a message, and checks that Ann has all earlier ones. @param {string} subject */
  async goesOn(subject) {
    for (const [from, to] of [
      [this.ann, this.bob],
      [this.bob, this.ann],
    ]) {
      await messages(to)
        .filter({ hasText: await this.write(from, subject) })
        .waitFor();
    }
    await this.hasAll(this.ann);
  }

  /** @param {Page} page */
  async hasAll(page) {
    const shown = async () =>
      (await messages(page).allInnerTexts()).flatMap((text) => /Wolpertinger.*\.|ot readable/.exec(text) ?? []);
    await eventually(async () => (await shown()).length >= this.texts.length);
    assert.deepEqual(await shown(), this.texts);
  }

  /** Signs in after a logout, and opens the conversation. @param {Page} page */
  async signInAgain(page) {
    const [user, other] = page === this.ann ? [this.user, "Bob"] : [this.visit.user("bob"), "Ann"];
    await page.getByRole("status").filter({ hasText: "You were logged out" }).waitFor();
    await enterPassword(page, user);
    await page.getByRole("link", { name: other }).click();
  }

  /** @param {string} path @param {object} body */
  post(path, body, token = "") {
    const headers = { "content-type": "application/json", authorization: `Bearer ${token}` };
    return fetch(this.visit.url + path, { method: "POST", body: JSON.stringify(body), headers });
  }

  /** Calls the API with another device of Ann. @param {string} path @param {object} [body] */
  async elsewhere(path, body = {}) {
    const { token } = await (
      await this.post("/v1/login", { user: this.user, password: "correct horse", device: "tablet" })
    ).json();
    assert.equal((await this.post(path, body, token)).status, 204);
  }

  /** Chooses an entry of Ann's list of devices, and confirms it. @param {string} entry @param {string} confirmation */
  async logOut(entry, confirmation) {
    for (const name of ["Settings", "Devices", entry]) await this.ann.getByRole("button", { name }).click();
    await this.ann
      .getByRole("dialog")
      .filter({ hasText: "They keep their messages" })
      .getByRole("button", { name: confirmation })
      .click();
  }

  /** Sets the clock of a device, for its next page. @param {Page} page @param {number} ahead In milliseconds. */
  async setClock(page, ahead) {
    await page.evaluate((text) => localStorage.setItem("clock", text), `${ahead}`);
  }

  /** Closes the pages during a task. @param {Page[]} pages @param {() => Promise<unknown>} task */
  async closed(pages, task) {
    const urls = pages.map((page) => page.url());
    for (const page of pages) await page.goto("about:blank");
    await task();
    for (const [i, page] of pages.entries()) await page.goto(urls[i]);
  }
}

/** @param {Year} year */
async function revocations(year) {
  const {
    ann,
    user,
    visit: { cluster },
  } = year;
  await year.elsewhere("/v1/password", { old: "correct horse", new: "correct horse" });
  await year.signInAgain(ann);
  await year.goesOn("new password");

  for (const change of ["lock", "unlock"]) await cluster.command("user", change, user);
  await year.signInAgain(ann);
  await year.goesOn("unlocked");

  await year.elsewhere("/v1/logout/others");
  await year.signInAgain(ann);
  await year.logOut("Log out all other devices", "Log out others");
  await ann.getByText("All other devices are logged out.").waitFor();
  for (const name of ["Back", "Close"]) await ann.getByRole("dialog").getByRole("button", { name }).click();
  await year.goesOn("others logged out");

  await year.logOut("Log out on all devices", "Log out everywhere");
  await ann.getByLabel("User name").waitFor();
  await ann.reload();
  await year.signInAgain(ann);
  await year.goesOn("logged out everywhere");
}

/** @param {Year} year @param {string} archive Backup from the first day. */
async function restore(year, archive) {
  const {
    ann,
    bob,
    visit: { cluster },
  } = year;
  await year.closed([bob], () => cluster.restore(archive));
  await eventually(() =>
    ann.evaluate(() => {
      const { chat } = /** @type {any} */ (document.querySelector("talk-list"));
      if (chat.link.value.state === "connecting") chat.reconnect();
      return chat.link.value.state === "live";
    }),
  );
  await year.goesOn("restored");
}

/** Another address of the service worker plays the next version. @param {Year} year */
async function upgrade(year) {
  const { ann } = year;
  // Later pages would register the usual address again, which is a second update.
  await ann.addInitScript(() => {
    const { serviceWorker } = navigator;
    if (serviceWorker) serviceWorker.register = () => serviceWorker.ready;
  });
  const activate = () =>
    ann.evaluate(async () => {
      const { installing } = await navigator.serviceWorker.register("sw.js?next");
      installing?.addEventListener(
        "statechange",
        () => installing.state === "installed" && installing.postMessage("activate"),
      );
    });
  await Promise.all([ann.waitForEvent("load"), activate()]);
  assert.match(await ann.evaluate(() => navigator.serviceWorker.controller?.scriptURL ?? ""), /\?next$/);
  await ready(ann);
  await year.goesOn("upgraded");
}

/** Bob writes at the end of Ann's absence. Both tokens have ended by then. @param {Year} year @param {number} time */
async function absence(year, time) {
  const {
    ann,
    bob,
    visit: { cluster },
  } = year;
  for (const page of [ann, bob]) await year.setClock(page, time);
  await year.closed([ann], async () => {
    await year.closed([bob], async () => {
      await cluster.down();
      await writeFile(offsetFile, `${time}`);
      await cluster.up();
    });
    await year.signInAgain(bob);
    await year.write(bob, "while Ann is away");
  });
  await year.signInAgain(ann);
  await year.goesOn("back again");
}

/** @param {Year} year @param {number} ahead */
async function wrongClock(year, ahead) {
  await year.setClock(year.ann, ahead);
  await year.ann.reload();
  await year.goesOn("wrong clock");
}

browserTest(
  "a year of ordinary acts costs no message and no key",
  async (visit) => {
    const [ann, bob] = await Promise.all([
      visit.join("Ann", { options: { bypassCSP: true } }),
      visit.join("Bob", { options: { serviceWorkers: "block" } }),
    ]);
    await installed(ann);
    for (const page of [ann, bob]) await page.addInitScript(shiftClock);
    const year = new Year(visit, ann, bob);
    await talkTo(ann, visit.user("bob"));
    await talkTo(bob, visit.user("ann"));
    await year.goesOn("in the backup");
    let archive = "";
    await year.closed([ann, bob], async () => {
      archive = await visit.cluster.backup();
    });
    await revocations(year);
    await restore(year, archive);
    await upgrade(year);
    await absence(year, 100 * DAY);
    for (const days of [103, 97]) await wrongClock(year, days * DAY);
    await year.hasAll(bob);
    assert.equal(await filesWith(visit.cluster.data, "Wolpertinger"), 0);
  },
  { allowed: UNREACHABLE, hasServiceWorker: true },
);
