// Test of a year of one account: after each ordinary act, the device has all its messages and still writes encrypted.

import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after } from "node:test";
import { memoryStore } from "../client/rookery.js";
import { until } from "../client/tests/cluster.js";
import { browserTest, enterPassword, messages, ready, say, talkTo, TICK, UNREACHABLE } from "./support/browser.js";
import { filesWith } from "./support/disk-search.js";
import { enter } from "./support/encrypted-clients.js";
import { becomes, eventually } from "./support/eventually.js";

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

/** Ann on a page and Bob with the library, in one conversation, and all that they have written. */
class Year {
  /** @type {string[]} */
  texts = [];
  /** @type {import("../client/rookery.js").Chat} */
  bob;
  #bobStores = { store: memoryStore(), keyStore: memoryStore() };

  /** @param {Visit} visit @param {Page} ann */
  constructor(visit, ann) {
    this.visit = visit;
    this.ann = ann;
    this.user = visit.user("ann");
  }

  get toAnn() {
    return this.bob.talk(`u:${this.user}`);
  }

  /** Starts Bob's only device. It signs in again if its token has ended. */
  async startBob() {
    const login = { user: this.visit.user("bob"), password: "correct horse" };
    const prepare = (chat) => chat.link.subscribe(({ state }) => state === "signed-out" && chat.signIn(login));
    this.bob = (await enter(this.visit.url, login.user, { ...this.#bobStores, prepare })).chat;
    this.visit.clients.push(this.bob);
  }

  /** Returns the text of the next message. @param {string} subject */
  nextText(subject) {
    this.texts.push(`Wolpertinger ${this.texts.length}: ${subject}.`);
    return this.texts.at(-1);
  }

  /** Lets both write and read a message, and checks that they have all earlier ones. @param {string} subject */
  async goesOn(subject) {
    const text = this.nextText(subject);
    await say(this.ann, text);
    await messages(this.ann).filter({ hasText: text }).getByRole("img", { name: TICK }).waitFor();
    await until(this.toAnn.messages, (all) => all.some(({ body }) => body === text));
    await this.toAnn.send(this.nextText(subject));
    const shown = async () =>
      (await messages(this.ann).allInnerTexts()).flatMap((row) => /Wolpertinger.*\.|ot readable/.exec(row) ?? []);
    // An unreadable message means a lost key, also if its sender repeats it later.
    const isComplete = (texts) => texts.includes(this.texts.at(-1)) && texts.length >= this.texts.length;
    assert.deepEqual(await becomes(shown, isComplete), this.texts);
    await becomes(() => this.toAnn.messages.value.map(({ body }) => body), this.texts);
  }

  /** Signs Ann in after a logout, and opens the conversation. */
  async signInAgain() {
    await this.ann.getByRole("status").filter({ hasText: "You were logged out" }).waitFor();
    await enterPassword(this.ann, this.user);
    await this.ann.getByRole("link", { name: "Bob" }).click();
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

  /** Sets the clock of Ann's device, for its next page. @param {number} ahead In milliseconds. */
  async setClock(ahead) {
    await this.ann.evaluate((text) => localStorage.setItem("clock", text), `${ahead}`);
  }

  /** Closes Ann's page during a task. @param {() => Promise<unknown>} task */
  async withoutAnn(task) {
    const url = this.ann.url();
    await this.ann.goto("about:blank");
    await task();
    await this.ann.goto(url);
  }

  /** Stops Bob's device during a task. @param {() => Promise<unknown>} task */
  async withoutBob(task) {
    await this.bob.close();
    await task();
    await this.startBob();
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
  await year.signInAgain();
  await year.goesOn("new password");

  for (const change of ["lock", "unlock"]) await cluster.command("user", change, user);
  await year.signInAgain();
  await year.goesOn("unlocked");

  await year.elsewhere("/v1/logout/others");
  await year.signInAgain();
  await year.logOut("Log out all other devices", "Log out others");
  await ann.getByText("All other devices are logged out.").waitFor();
  for (const name of ["Back", "Close"]) await ann.getByRole("dialog").getByRole("button", { name }).click();
  await year.goesOn("others logged out");

  await year.logOut("Log out on all devices", "Log out everywhere");
  await ann.getByLabel("User name").waitFor();
  await ann.reload();
  await year.signInAgain();
  await year.goesOn("logged out everywhere");
}

/** @param {Year} year @param {string} archive Backup from the first day. */
async function restore(year, archive) {
  const {
    ann,
    visit: { cluster },
  } = year;
  await year.withoutBob(() => cluster.restore(archive));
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
  await becomes(() => ann.evaluate(() => navigator.serviceWorker.controller?.scriptURL), /\?next$/);
  await ready(ann);
  await year.goesOn("upgraded");
}

/** Bob writes at the end of Ann's absence. Both tokens have ended by then. @param {Year} year @param {number} time */
async function absence(year, time) {
  const { cluster } = year.visit;
  await year.setClock(time);
  await year.withoutAnn(async () => {
    await year.withoutBob(async () => {
      await cluster.down();
      await writeFile(offsetFile, `${time}`);
      // Bob's device has the clock of this process.
      const { now } = Date;
      Date.now = () => now() + time;
      await cluster.up();
    });
    await year.toAnn.send(year.nextText("while Ann is away"));
  });
  await year.signInAgain();
  await year.goesOn("back again");
}

/** @param {Year} year @param {number} ahead */
async function wrongClock(year, ahead) {
  await year.setClock(ahead);
  await year.ann.reload();
  await year.goesOn("wrong clock");
}

browserTest(
  "a year of ordinary acts costs no message and no key",
  async (visit) => {
    const ann = await visit.join("Ann", { options: { bypassCSP: true } });
    await ann.addInitScript(shiftClock);
    const year = new Year(visit, ann);
    await year.startBob();
    await year.bob.profile({ name: "Bob" });
    await talkTo(ann, visit.user("bob"));
    await year.goesOn("in the backup");
    let archive = "";
    await year.withoutAnn(() => year.withoutBob(async () => (archive = await visit.cluster.backup())));
    await revocations(year);
    await restore(year, archive);
    await upgrade(year);
    await absence(year, 100 * DAY);
    for (const days of [103, 97]) await wrongClock(year, days * DAY);
    assert.equal(await filesWith(visit.cluster.data, "Wolpertinger"), 0);
  },
  { allowed: UNREACHABLE, hasServiceWorker: true },
);
