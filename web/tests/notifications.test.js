// Browser tests of notifications. The browser's debugging protocol takes the place of the push service.

import assert from "node:assert/strict";
import { browserTest, makeContacts, messages, ready, talkTo } from "./support/browser.js";
import { eventually } from "./support/eventually.js";

/** @import { Page } from "playwright-core" */

/** Returns the visible notification of a conversation. @param {Page} page @param {string} conv */
const shown = (page, conv) =>
  page.evaluate(
    async (tag) =>
      (await (await navigator.serviceWorker.ready).getNotifications({ tag })).map(
        (/** @type {any} */ { title, body }) => ({ text: `${title} | ${body}` }),
      )[0],
    conv,
  );

/**
 * Returns a function that runs an action, and waits until it has shown a notification. Tests must not poll `shown` for this:
 * Chromium forgets a notification that is asked for between its storing and its display.
 *
 * @param {Pick<Page, "evaluate">} scope Tab or service worker.
 */
async function notifiedBy(scope) {
  await scope.evaluate(() => {
    const { prototype } = ServiceWorkerRegistration;
    const { showNotification } = prototype;
    const state = Object.assign(globalThis, { shownCount: 0 });
    prototype.showNotification = async function (title, options) {
      // Chromium closes other notifications by itself after some seconds. Only the chat may close these.
      await showNotification.call(this, title, { ...options, requireInteraction: true });
      state.shownCount++;
    };
  });
  const count = () => scope.evaluate(() => /** @type {any} */ (globalThis).shownCount);
  return async (/** @type {() => Promise<unknown>} */ action) => {
    const before = await count();
    await action();
    await eventually(async () => (await count()) > before);
  };
}

/** Returns a function that hands a push to the service worker, and returns its notification. @param {Page} page @param {string} user */
async function pushesTo(page, user) {
  const session = await page.context().newCDPSession(page);
  let registrationId = "";
  session.on("ServiceWorker.workerRegistrationUpdated", ({ registrations }) => {
    registrationId ||= registrations[0]?.registrationId ?? "";
  });
  await session.send("ServiceWorker.enable");
  await eventually(() => registrationId);
  const notified = await notifiedBy(await eventually(() => page.context().serviceWorkers().at(-1)));
  return async (/** @type {string} */ conv, unread = 1, kind = "message") => {
    const data = JSON.stringify({ user, conv, kind, unread });
    await notified(() =>
      session.send("ServiceWorker.deliverPushMessage", { origin: new URL(page.url()).origin, registrationId, data }),
    );
    return (await eventually(() => shown(page, conv))).text;
  };
}

browserTest(
  "notifications show the text of encrypted messages without a tab, unless the user hides it",
  async (visit) => {
    const [ann, bob] = await Promise.all([
      visit.encryptedClient("Ann"),
      visit.join("Bob", { options: { permissions: ["notifications"] } }),
    ]);
    await makeContacts(ann, bob);
    const [toBob, toAnn] = [ann.talk(`u:${visit.user("bob")}`), `u:${ann.user}`];
    const lake = await ann.createGroup("Lake", [visit.user("bob")]);
    const group = lake.conv;
    await lake.send("Welcome");
    await bob.getByRole("link", { name: /Lake.*Ann: Welcome/ }).waitFor();
    await bob.goto(`${visit.url}/chat/icon.svg`);
    const push = await pushesTo(bob, visit.user("bob"));

    await toBob.send("The first one");
    assert.equal(await push(toAnn), "Ann | The first one");
    // The invitation is then on an older page.
    await Promise.all(Array.from({ length: 20 }, (_, index) => toBob.send(`Number ${index}`)));
    await toBob.edit(await toBob.send("At six"), "At seven");
    await toBob.erase(await toBob.send("A mistake"));
    assert.equal(await push(toAnn), "Ann | At seven");
    await toBob.send({ body: "For an hour", ttl: 3_600 });
    assert.equal(await push(toAnn), "Ann | Disappearing message");
    const swimming = await lake.send("Swimming?");
    assert.equal(await push(group), "Lake | Ann: Swimming?");

    const [eve, toEve] = [await visit.plainClient("Eve"), `u:${visit.user("eve")}`];
    await eve.talk(`u:${visit.user("bob")}`).send("My new number");
    assert.equal(await push(toEve), `Eve (@${visit.user("eve")}) | Message request`);
    assert.match(await push(toEve, 1, "signal"), /Message request$/);
    // An older node has no requests.
    const worker = await eventually(() => bob.context().serviceWorkers().at(-1));
    await worker.evaluate(() => {
      const real = fetch;
      globalThis.fetch = async (url, options) =>
        String(url).includes("/v1/strangers")
          ? Response.json({ code: "not_found", retry: false }, { status: 404 })
          : real(url, options);
    });
    assert.equal(await push(toEve), "Eve | My new number");

    // A tab starts while the worker decrypts, and reads all messages with keys that the worker has used before. Ann is offline, so
    // that she sends no message again.
    await ann.lead(false);
    const tab = await bob.context().newPage();
    const [racing] = await Promise.all([push(group), tab.goto(visit.url)]);
    assert.equal(racing, "Lake | Ann: Swimming?");
    await ready(tab);
    await talkTo(tab, visit.user("ann"));
    for (const text of ["For an hour", "At seven", "Number 19"])
      await messages(tab).filter({ hasText: text }).waitFor();
    await tab.getByRole("link", { name: /Lake.*Swimming/ }).waitFor();
    assert.equal(await push(group), "Lake | Ann: Swimming?");
    await ann.lead(true);
    await lake.erase(swimming);
    await eventually(async () => !(await shown(bob, group)));

    const rude = await lake.send("Rude");
    await tab.getByRole("link", { name: /Lake.*Rude/ }).waitFor();
    assert.equal(await push(group), "Lake | Ann: Rude");
    await tab
      .locator("talk-list")
      .evaluate(({ chat }, message) => chat.talk(message.conv).deleteForMe(message), { mid: rude.mid, conv: group });
    await eventually(async () => !(await shown(bob, group)));

    await tab.getByRole("button", { name: "Settings" }).click();
    await tab.getByRole("button", { name: /^Notifications/ }).click();
    await tab.getByRole("checkbox", { name: /^Show message text/ }).uncheck();
    await tab.evaluate(() => {
      document.hasFocus = () => false;
    });
    const notified = await notifiedBy(tab);
    await notified(() => lake.send("Not for the screen"));
    assert.match((await eventually(() => shown(bob, group))).text, /^Lake \| \d new messages$/);
    await tab.close();
    assert.equal(await push(group, 7), "Lake | 7 new messages");

    await bob.goto(visit.url);
    await ready(bob);
    await bob.getByRole("link", { name: /Lake/ }).click();
    await eventually(async () => !(await shown(bob, group)));
    assert.ok(await shown(bob, toEve), "an unread conversation keeps its notification");
    await bob.locator("talk-list").evaluate((/** @type {any} */ { chat }) => chat.signOut({ evenUnsent: true }));
    await eventually(async () => !(await shown(bob, toEve)));
  },
  {
    allowed: /favicon|Push API in incognito/,
    hasServiceWorker: true,
    isFullBrowser: true,
  },
);
