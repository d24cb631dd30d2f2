// Tests of the encryption in a browser: several tabs with one set of keys, and the end of a session.

import assert from "node:assert/strict";
import { isLive, open, until } from "../../client/tests/cluster.js";
import { memoryStore } from "../../client/rookery.js";
import { browserTest, keeps } from "../../tests/support/browser.js";
import { becomes, eventually } from "../../tests/support/eventually.js";
import { openSeal } from "../seal.js";

/** @import { BrowserContext, Page } from "playwright-core" */
/** @import { Login, Seal } from "../../client/rookery.js" */

/**
 * Opens an encrypted chat in a new tab, without the pages of the chat.
 *
 * @param {BrowserContext} context @param {string} url @param {Login} [login]
 */
async function tab(context, url, login) {
  const page = await context.newPage();
  // Any file of the same origin does.
  await page.goto(`${url}/client/rookery.js`);
  await page.evaluate(async ([given, library, encryption]) => {
    const [{ openChat }, { openSeal: start }] = await Promise.all([import(library), import(encryption)]);
    /** @type {any} */
    const self = window;
    self.chat = openChat({
      url: location.origin,
      login: given,
      seal: {
        close: (/** @type {any[]} */ ...input) => self.seal.close(...input),
        open: (/** @type {any} */ message) => self.seal.open(message),
      },
    });
    self.seal = start(self.chat);
  }, /** @type {const} */ ([login, "/client/rookery.js", "/chat/parts/seal.js"]));
  await active(page);
  return page;
}

/** Waits until the device can encrypt. @param {Page} page */
const active = (page) => page.waitForFunction(() => /** @type {any} */ (window).seal.device.value.state === "active");

/** @param {Page} page @param {string} user @param {string} text */
const say = (page, user, text) =>
  page.evaluate(
    ([to, body]) =>
      /** @type {any} */ (window).chat
        .talk(`u:${to}`)
        .send(body)
        .then(() => {}),
    [user, text],
  );

browserTest(
  "tabs share their keys, and signing out deletes them",
  async (visit) => {
    const [ann, bob] = [visit.user("ann"), visit.user("bob")];
    /** @type {Seal} */
    const seal = {
      close: (conv, content) => encryption.close(conv, content),
      open: (message) => encryption.open(message),
    };
    const chat = open(visit.url, bob, { store: memoryStore(), seal });
    const encryption = openSeal(chat, memoryStore());
    try {
      await isLive(chat);
      await until(encryption.device, ({ state }) => state === "active");
      const context = await visit.profile();
      const login = { user: ann, password: "correct horse", register: true };
      const first = await tab(context, visit.url, login);
      const second = await tab(context, visit.url);
      await say(first, bob, "one");
      await say(second, bob, "two");
      await first.close();
      await say(second, bob, "three");
      const { messages } = chat.talk(`u:${ann}`);
      const received = await until(messages, ({ length }) => length === 3);
      assert.deepEqual(
        received.map(({ body }) => body),
        ["one", "two", "three"],
      );

      const third = await tab(context, visit.url);
      const databases = () => third.evaluate(async () => (await indexedDB.databases()).length);
      await becomes(databases, 2);
      await third.evaluate(() => /** @type {any} */ (window).chat.signOut());
      await eventually(async () => !(await databases()));

      // No device is left that could approve this one.
      await third.evaluate((given) => /** @type {any} */ (window).chat.signIn(given), login);
      await active(third);
      await say(third, bob, "four");
      await until(messages, (all) => all.at(-1)?.body === "four");
      await until(encryption.state(`u:${ann}`), ({ newKeys }) => newKeys.includes(ann));
    } finally {
      encryption.stop();
      await chat.close();
    }
  },
  { allowed: /favicon/ },
);

browserTest(
  "a chat in memory leaves the stored keys alone, and a chat without the encryption deletes them",
  async (visit) => {
    const login = { user: visit.user("ann"), password: "correct horse", register: true };
    const page = await tab(await visit.profile(), visit.url, login);
    await say(page, login.user, "a note");
    // The check mark appears before it is stored, and `signOut` refuses while the outbox has a message.
    await keeps(page, "outbox", 0);
    await page.reload();
    const [before, after, left] = await page.evaluate(async ([given, library, encryption]) => {
      const [{ openChat, indexedDbStore, memoryStore: inMemory }, { openSeal: start }] = await Promise.all([
        import(library),
        import(encryption),
      ]);
      const vault = indexedDbStore(`rookery ${location.host} ${given.user} seal`);
      const key = async () => (await vault.read("self", { from: "keys", to: "keys" }))[0].publicKey;
      const first = await key();
      // A chat whose database is too slow has the same store.
      const temporary = openChat({ url: location.origin, login: given, store: inMemory() });
      const seal = start(temporary);
      for await (const { state } of seal.device) if (state !== "starting") break;
      const second = await key();
      seal.stop();
      await temporary.close();
      const chat = openChat({ url: location.origin });
      await chat.ready;
      await chat.signOut();
      const names = [...(await indexedDB.databases()).map(({ name }) => name), ...Object.keys(localStorage)];
      return [first, second, names.filter((name) => name?.includes(" seal"))];
    }, /** @type {const} */ ([login, "/client/rookery.js", "/chat/parts/seal.js"]));
    assert.equal(after, before);
    assert.deepEqual(left, []);
  },
  { allowed: /favicon/ },
);
