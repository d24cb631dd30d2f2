// Browser tests of notifications. The browser's debugging protocol takes the place of the push service.

import assert from "node:assert/strict";
import { storeFile } from "../client/rookery.js";
import { photo } from "./support/attachments.js";
import { browserTest, isStored, makeContacts, messages, ready, talkTo } from "./support/browser.js";
import { becomes, eventually } from "./support/eventually.js";
import { backdate } from "./support/tokens.js";

/** @import { Page } from "playwright-core" */

/**
 * Returns the visible notification with a tag. It takes the lock of the tray: Chromium forgets a notification that is listed
 * between its storing and its display.
 *
 * @param {Page} page @param {string} conv
 */
const shown = (page, conv) =>
  page.evaluate(async (tag) => {
    const registration = await navigator.serviceWorker.ready;
    const [found] = await navigator.locks.request("tray", () => registration.getNotifications({ tag }));
    const { title, body, icon, actions } = found ?? {};
    return found && { text: `${title} | ${body}`, icon, actions: actions.map((each) => each.title) };
  }, conv);

/** Presses a button of a notification. A test cannot open windows for the worker. @param {Page} page @param {string} conv @param {string} button */
const press = (page, conv, button) =>
  page
    .context()
    .serviceWorkers()
    .at(-1)
    .evaluate(
      async ([tag, label]) => {
        const [notification] = await globalThis.registration.getNotifications({ tag });
        const { action } = notification.actions.find(({ title }) => title === label);
        globalThis.clients.openWindow = async () => {};
        await new Promise((waitUntil) =>
          dispatchEvent(Object.assign(new Event("notificationclick"), { notification, action, waitUntil })),
        );
      },
      [conv, button],
    );

/** Moves the clock of a tab or of a service worker. @param {Pick<Page, "evaluate">} scope @param {number} ms */
const shiftClock = (scope, ms) =>
  scope.evaluate((shift) => {
    const { now } = Date;
    Date.now = () => now() + shift;
  }, ms);

/**
 * Returns a function that runs an action, and waits until it has shown a notification.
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
    const found = async () => (kind === "signal" && (await shown(page, `call ${conv}`))) || shown(page, conv);
    return (await eventually(found)).text;
  };
}

const OPTIONS = { allowed: /favicon|Push API in incognito/, hasServiceWorker: true, isFullBrowser: true };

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
    assert.equal(await push(toAnn), "Ann | Number 17\nNumber 18\nNumber 19\nAt seven");
    await toBob.send({ body: "For an hour", ttl: 3_600 });
    assert.match(await push(toAnn), /\nAt seven\nDisappearing message$/);
    const swimming = await lake.send("Swimming?");
    const unread = /^Lake \| (.*\n)?Ann: Welcome\nAnn: Swimming\?$/;
    assert.match(await push(group), unread);

    const [eve, toEve] = [await visit.plainClient("Eve"), `u:${visit.user("eve")}`];
    await eve.talk(`u:${visit.user("bob")}`).send("My new number");
    assert.equal(await push(toEve), `Eve (@${visit.user("eve")}) | Message request`);
    assert.match(await push(toEve, 1, "signal"), /Message request$/);

    // A tab starts while the worker decrypts, and reads all messages with keys that the worker has used before. Ann is offline, so
    // that she sends no message again.
    await ann.lead(false);
    const tab = await bob.context().newPage();
    const [racing] = await Promise.all([push(group), tab.goto(visit.url)]);
    assert.match(racing, unread);
    await ready(tab);
    await talkTo(tab, visit.user("ann"));
    for (const text of ["For an hour", "At seven", "Number 19"])
      await messages(tab).filter({ hasText: text }).waitFor();
    await tab.getByRole("link", { name: /Lake.*Swimming/ }).waitFor();
    assert.match(await push(group), unread);
    await ann.lead(true);
    await lake.erase(swimming);
    const endsWithWelcome = () => becomes(async () => (await shown(bob, group))?.text, /Ann: Welcome$/);
    await endsWithWelcome();

    const rude = await lake.send("Rude");
    await tab.getByRole("link", { name: /Lake.*Rude/ }).waitFor();
    assert.match(await push(group), /Ann: Welcome\nAnn: Rude$/);
    await tab
      .locator("talk-list")
      .evaluate(({ chat }, message) => chat.talk(message.conv).deleteForMe(message), { mid: rude.mid, conv: group });
    await endsWithWelcome();

    const mute = async (...choices) => {
      const reported = tab.waitForRequest("**/v1/push/mutes");
      await tab.getByRole("link", { name: /Lake/ }).click({ button: "right" });
      for (const name of choices) await tab.getByRole("menu").getByText(name).click();
      return (await reported).postDataJSON().except_mentions;
    };
    assert.deepEqual(await mute("Mute…", "Always"), [group]);
    await eventually(() => isStored(tab, '"muted_except":"mentions"', "talks"));
    for (const [body, mentions] of [["Before"], ["Your turn", [visit.user("bob")]], ["After"]])
      await lake.send({ body, mentions });
    assert.equal(await push(group), "Lake | Ann: Your turn");
    await mute("Unmute");
    assert.deepEqual(await mute("Mute…", "Including mentions", "Always"), []);
    await mute("Unmute");

    await tab.getByRole("button", { name: "Settings" }).click();
    await tab.getByRole("button", { name: /^Notifications/ }).click();
    await tab.getByRole("checkbox", { name: /^Show message text/ }).uncheck();
    await eventually(async () => !(await shown(bob, group)));
    await tab.evaluate(() => {
      document.hasFocus = () => false;
    });
    const notified = await notifiedBy(tab);
    await notified(() => lake.send("Not for the screen"));
    const ofTab = (await eventually(() => shown(bob, group))).text;
    assert.match(ofTab, /^Lake \| \d new messages$/);
    await tab.close();
    assert.equal(await push(group, 20), ofTab, "the tab has already told of these messages");
    await lake.send("Nor this one");
    assert.equal(await push(group, 20), "Lake | 8 new messages", "the node counts, and not the push");
    assert.match(await push(toEve), /Message request$/);

    await bob.goto(visit.url);
    await ready(bob);
    await bob.getByRole("link", { name: /Lake/ }).click();
    await eventually(async () => !(await shown(bob, group)));
    assert.ok(await shown(bob, toEve), "an unread conversation keeps its notification");
    await bob.locator("talk-list").evaluate((/** @type {any} */ { chat }) => chat.signOut({ evenUnsent: true }));
    await eventually(async () => !(await shown(bob, toEve)));
  },
  OPTIONS,
);

browserTest(
  "notifications have a picture and buttons that work without a tab, and appear with an expired token",
  async (visit) => {
    const [ann, bob] = await Promise.all([
      visit.encryptedClient("Ann"),
      visit.join("Bob", { options: { permissions: ["notifications"] } }),
    ]);
    const { buffer } = await photo(bob, "red", 64, 64);
    await ann.profile({
      avatar: `media:${JSON.stringify(await storeFile(ann, new Blob([buffer], { type: "image/png" }), { w: 64, h: 64 }))}`,
    });
    await makeContacts(ann, bob);
    const [toBob, toAnn, ringing] = [ann.talk(`u:${visit.user("bob")}`), `u:${ann.user}`, `call u:${ann.user}`];
    const isRead = () => becomes(() => toBob.messages.value.at(-1)?.state, "read");
    const closeChat = () => bob.goto(`${visit.url}/chat/icon.svg`);
    toBob.messages.subscribe(() => {});
    const answers = [];
    ann.on("signal", ({ body }) => answers.push(JSON.parse(body)));
    /** Rings until the call has this answer. */
    const ringUntil = (call, type) =>
      eventually(async () => {
        await ann.signal(toBob.conv, JSON.stringify({ call, leg: "ann", n: 1, type: "ring" }));
        return answers.find((each) => each.call === call && each.type === type && each.to === "ann");
      });
    const push = await pushesTo(bob, visit.user("bob"));

    // Nobody has touched the visible tab for minutes.
    const notified = await notifiedBy(bob);
    const worker = bob.context().serviceWorkers().at(-1);
    for (const scope of [bob, worker]) await shiftClock(scope, 125_000);
    await notified(() => toBob.send("Are you there?"));
    await press(bob, toAnn, "Mark as read");
    await isRead();
    await notified(() => ann.signal(toBob.conv, JSON.stringify({ call: "seen", leg: "ann", n: 1, type: "ring" })));
    await press(bob, ringing, "Decline");
    await ringUntil("seen", "decline");

    // The worker takes the connection of a tab that does not answer, and the tab takes it back.
    await notified(() => toBob.send("Still there?"));
    await bob.evaluate(() =>
      navigator.serviceWorker.addEventListener(
        "message",
        (event) => event.data.action && event.stopImmediatePropagation(),
        true,
      ),
    );
    await press(bob, toAnn, "Mark as read");
    await isRead();
    await becomes(() => bob.title(), "Rookery");

    await eventually(() => isStored(bob, "data:image", "pictures"));
    await closeChat();
    await shiftClock(worker, -125_000);
    await toBob.send("Hello?");
    assert.equal(await push(toAnn), "Ann | Hello?");
    assert.match((await shown(bob, toAnn)).icon, /^data:image/);
    await press(bob, toAnn, "Mark as read");
    await isRead();
    await push(toAnn, 0, "signal");
    await Promise.all([press(bob, ringing, "Decline"), ringUntil("first", "decline")]);

    await push(toAnn, 0, "signal");
    await press(bob, ringing, "Answer");
    await bob.goto(`${visit.url}/chat/#${toAnn}`);
    await ringUntil("second", "accept");
    await bob.getByRole("button", { name: "Hang up" }).click();
    await bob
      .locator("talk-list")
      .evaluate(
        async ({ chat }, token) =>
          chat.data.commit([{ table: "self", key: "session", row: { ...chat.data.session, token } }]),
        await backdate(
          visit.cluster,
          await bob.locator("talk-list").evaluate(({ chat }) => chat.data.session.token),
          400,
        ),
      );

    await closeChat();
    await toBob.send("After a year");
    assert.equal(await push(toAnn), "Ann | New message");
    assert.deepEqual((await shown(bob, toAnn)).actions, []);
    assert.equal(await push(toAnn, 1, "signal"), "Ann | Incoming call");
    assert.equal(await push("u:cem"), "@cem | New message");
  },
  OPTIONS,
);
