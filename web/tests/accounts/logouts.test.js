// Test of logouts and wrong clocks: after each, a browser has all its messages and still writes encrypted.

import assert from "node:assert/strict";
import { until } from "../../client/tests/cluster.js";
import { browserTest, enterPassword, messages, say, talkTo, TICK, UNREACHABLE } from "../support/browser.js";
import { filesWith } from "../support/disk-search.js";
import { becomes } from "../support/eventually.js";
import { backdate } from "../support/tokens.js";

/** @import { Page } from "playwright-core" */
/** @import { Visit } from "../support/browser.js" */

const DAY = 86_400_000;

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
class Pair {
  /** @type {string[]} */
  texts = [];
  /** @type {import("../../client/rookery.js").Chat} */
  bob;

  /** @param {Visit} visit @param {Page} ann */
  constructor(visit, ann) {
    this.visit = visit;
    this.ann = ann;
    this.user = visit.user("ann");
  }

  get toAnn() {
    return this.bob.talk(`u:${this.user}`);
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
}

/** @param {Pair} pair */
async function revocations(pair) {
  const {
    ann,
    user,
    visit: { cluster },
  } = pair;
  await pair.elsewhere("/v1/password", { old: "correct horse", new: "correct horse" });
  await pair.signInAgain();
  await pair.goesOn("new password");

  for (const change of ["lock", "unlock"]) await cluster.command("user", change, user);
  await pair.signInAgain();
  await pair.goesOn("unlocked");

  await pair.elsewhere("/v1/logout/others");
  await pair.signInAgain();
  await pair.logOut("Log out all other devices", "Log out others");
  await ann.getByText("All other devices are logged out.").waitFor();
  for (const name of ["Back", "Close"]) await ann.getByRole("dialog").getByRole("button", { name }).click();
  await pair.goesOn("others logged out");

  await pair.logOut("Log out on all devices", "Log out everywhere");
  await ann.getByLabel("User name").waitFor();
  await ann.reload();
  await pair.signInAgain();
  await pair.goesOn("logged out everywhere");
}

/** @param {Pair} pair */
async function expiry(pair) {
  const { ann, user, visit } = pair;
  const list = ann.locator("talk-list");
  const old = await backdate(visit.cluster, await list.evaluate(({ chat }) => chat.data.session.token), 400);
  await list.evaluate(
    ({ chat }, token) => chat.data.commit([{ table: "self", key: "session", row: { ...chat.data.session, token } }]),
    old,
  );
  for (let visits = 0; visits < 2; visits++) {
    await ann.reload();
    await ann.getByRole("heading", { name: "Welcome back, Ann" }).waitFor();
    await ann.getByRole("status").filter({ hasText: "Your session has ended" }).waitFor();
    await becomes(() => ann.getByLabel("User name").inputValue(), user);
  }
  await ann.locator("#password:focus").fill("correct horse");
  await ann.keyboard.press("Enter");
  await ann.getByRole("link", { name: "Bob" }).click();
  await pair.goesOn("expired");
}

/** @param {Pair} pair @param {number} ahead */
async function wrongClock(pair, ahead) {
  await pair.ann.evaluate((text) => localStorage.setItem("clock", text), `${ahead}`);
  await pair.ann.reload();
  await pair.goesOn("wrong clock");
}

browserTest(
  "logouts and wrong clocks cost no message and no key",
  async (visit) => {
    const ann = await visit.join("Ann");
    await ann.addInitScript(shiftClock);
    const pair = new Pair(visit, ann);
    pair.bob = await visit.encryptedClient("Bob");
    await talkTo(ann, visit.user("bob"));
    await pair.goesOn("first visit");
    await expiry(pair);
    await revocations(pair);
    for (const days of [3, -3]) await wrongClock(pair, days * DAY);
    assert.equal(await filesWith(visit.cluster.data, "Wolpertinger"), 0);
  },
  { allowed: UNREACHABLE },
);
