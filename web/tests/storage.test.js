// Tests of what a browser keeps: with a full storage, after an eviction, and when the page is updated.

import assert from "node:assert/strict";
import { until } from "../client/tests/cluster.js";
import {
  assertAbsent,
  browserTest,
  enterPassword,
  isStored,
  makeContacts,
  messages,
  ready,
  say,
  talkTo,
  TICK,
  UNREACHABLE,
} from "./support/browser.js";
import { becomes, eventually } from "./support/eventually.js";

/** @import { Page } from "playwright-core" */

/** Lets all databases of a profile refuse new rows. Chromium notices a smaller quota only after some time. @param {Page} page @param {boolean} isFull */
const setFull = (page, isFull) => page.evaluate((text) => localStorage.setItem("full", text), isFull ? "yes" : "");

function refuseWhileFull() {
  const { put } = IDBObjectStore.prototype;
  IDBObjectStore.prototype.put = function (...given) {
    if (localStorage.getItem("full")) throw new DOMException("", "QuotaExceededError");
    return put.apply(this, given);
  };
}

/** @param {Page} page @param {string} text */
const row = (page, text) => messages(page).filter({ hasText: text });

browserTest("a full storage loses no message, and an eviction is explained", async (visit) => {
  const context = await visit.profile();
  await context.addInitScript(refuseWhileFull);
  const ann = await context.newPage();
  await ann.goto(visit.url);
  const [bob] = await Promise.all([visit.encryptedClient("Bob"), visit.register(ann, "Ann")]);
  // Chromium does not promise to keep the storage of a new page.
  await ann.getByRole("region", { name: "Backup" }).getByRole("button", { name: "Not now" }).click();
  await ann.getByRole("region").filter({ hasText: "install Rookery" }).getByRole("button", { name: "Got it" }).click();
  await makeContacts(ann, bob);
  const toAnn = bob.talk(`u:${visit.user("ann")}`);
  const stateAtBob = (/** @type {string} */ text) => toAnn.messages.value.find(({ body }) => body === text)?.state;
  const reachesBob = (/** @type {string} */ text) =>
    until(toAnn.messages, (all) => all.some(({ body }) => body === text));
  await toAnn.send("With space");
  await ann.getByRole("link", { name: /Bob.*With space/ }).click();
  await until(toAnn.messages, () => stateAtBob("With space") === "read");

  await setFull(ann, true);
  await toAnn.send("Received while full");
  await say(ann, "Written while full");
  const full = ann.getByText("The storage is full.");
  await full.waitFor();
  await ann.reload();
  await row(ann, "Written while full").waitFor();
  await full.waitFor();
  assert.equal(stateAtBob("Received while full"), "sent");
  await assertAbsent(ann.getByText(/Not readable|Not sent/));

  await setFull(ann, false);
  await row(ann, "Received while full").waitFor();
  await reachesBob("Written while full");
  await full.waitFor({ state: "detached" });
  for (const text of ["Received while full", "Written while full"])
    await eventually(() => isStored(ann, text, "messages"));
  await eventually(() => ann.evaluate(() => !JSON.stringify(localStorage).includes("side row")));

  await (
    await context.newCDPSession(ann)
  ).send("Storage.clearDataForOrigin", { origin: visit.url, storageTypes: "indexeddb" });
  const evicted = ann.getByRole("alert").filter({ hasText: "This browser has deleted the messages" });
  await evicted.waitFor();
  await ann.reload();
  await evicted.waitFor();
  await enterPassword(ann, visit.user("ann"));
  await ready(ann);
  // The lost device cannot approve this one, which therefore begins with keys of its own.
  await talkTo(ann, visit.user("bob"));
  await say(ann, "With new keys");
  await reachesBob("With new keys");
});

browserTest("a chat that is cleared at the browser's real quota stays cleared after a reload", async (visit) => {
  const context = await visit.profile();
  const ann = await context.newPage();
  await ann.goto(`${visit.url}/healthz`);
  const session = await context.newCDPSession(ann);
  const setQuota = (/** @type {number} */ quotaSize) =>
    session.send("Storage.overrideQuotaForOrigin", { origin: visit.url, quotaSize });
  await setQuota(2_000_000);
  await ann.goto(visit.url);
  const [bob] = await Promise.all([visit.plainClient("Bob"), visit.register(ann, "Ann")]);
  await makeContacts(ann, bob);
  const toAnn = bob.talk(`u:${visit.user("ann")}`);
  await toAnn.send("A wolpertinger");
  const entry = ann.getByRole("link", { name: /Bob/ });
  await entry.getByText("1 unread").waitFor();

  await ann.locator("talk-list").evaluate(async ({ chat }, conv) => {
    const isWritten = (/** @type {string} */ key, /** @type {number} */ size) =>
      chat.data.store.write([{ table: "filler", key, row: crypto.getRandomValues(new Uint8Array(size)) }]).then(
        () => true,
        (error) => (error.name === "QuotaExceededError" ? false : Promise.reject(error)),
      );
    for (const size of [50_000, 2_000, 50]) for (let i = 0; await isWritten(`${size} ${i}`, size); i++);
    void chat.talk(conv).clear();
  }, `u:${bob.user}`);
  await eventually(() => ann.evaluate(() => Object.values(localStorage).some((text) => text.includes('".delete"'))));
  await ann.reload();
  await eventually(async () => !(await isStored(ann, "wolpertinger", "messages")));
  await entry.filter({ hasNotText: /unread|wolpertinger/ }).waitFor();

  await setQuota(100_000_000);
  await toAnn.send("With space");
  await entry.filter({ hasText: "With space" }).getByText("1 unread").waitFor();
  await eventually(async () => !(await isStored(ann, "wolpertinger", "talks")));
});

browserTest("a failed write of a file stops the downloads, and the chat offers remedies", async (visit) => {
  const [ann, bob] = await Promise.all([visit.join("Ann"), visit.encryptedClient("Bob")]);
  await makeContacts(ann, bob);
  await ann.evaluate(() => {
    const { put } = IDBObjectStore.prototype;
    IDBObjectStore.prototype.put = function (row, key) {
      // Chromium reports a full disk like this, while its estimate still has space.
      if (!(row?.content instanceof Blob)) return put.call(this, row, key);
      window.failedWrites = (window.failedWrites ?? 0) + 1;
      throw new DOMException("Failed to write blobs (IOError)", "DataError");
    };
  });
  const downloads = new Set();
  ann.on("request", (request) => /\/v1\/media\/\w+$/.test(request.url()) && downloads.add(request.url()));
  const toAnn = bob.talk(`u:${visit.user("ann")}`);
  await toAnn.sendFile(new File(["first"], "first.bin"));
  const line = ann.getByRole("status").filter({ hasText: "short of space" });
  await line.waitFor();
  await becomes(async () => `${await line.getByRole("button").allInnerTexts()}`, "Free up space,Protect chats,Backup");

  await toAnn.sendFile(new File(["second"], "second.bin"));
  await toAnn.send("Both sent");
  await ann.getByRole("link", { name: /Both sent/ }).waitFor();
  await line.getByRole("button", { name: "Protect chats" }).click();
  await ann.getByText("To keep them, install Rookery").waitFor();
  assert.deepEqual([downloads.size, await ann.evaluate(() => window.failedWrites)], [1, 1]);
});

browserTest(
  "a storage that keeps failing leads to one reload, which keeps the draft, and then to a button",
  async (visit) => {
    const context = await visit.profile();
    await context.addInitScript(() => {
      const { put } = IDBObjectStore.prototype;
      IDBObjectStore.prototype.put = function (...given) {
        if (localStorage.getItem("lost")) throw new DOMException("Connection lost", "UnknownError");
        return put.apply(this, given);
      };
    });
    const ann = await context.newPage();
    await ann.clock.install();
    await ann.goto(visit.url);
    const [bob] = await Promise.all([visit.plainClient("Bob"), visit.register(ann, "Ann")]);
    await talkTo(ann, bob.user);
    let loads = 0;
    ann.on("load", () => loads++);

    await ann.evaluate(() => localStorage.setItem("lost", "yes"));
    await bob.talk(`u:${visit.user("ann")}`).send("Still there?");
    const input = ann.getByRole("textbox", { name: "Message" });
    await input.fill("Half a sentence");
    await eventually(() => loads);
    await becomes(() => input.inputValue(), "Half a sentence");
    const reload = ann.getByRole("status").getByRole("button", { name: "Reload" });
    await reload.waitFor();
    await ann.clock.fastForward("02:00");
    await reload.waitFor();
    await ann.evaluate(() => localStorage.removeItem("lost"));
    await reload.waitFor({ state: "detached" });
    await eventually(() => isStored(ann, "Still there?", "messages"));
    assert.equal(loads, 1);
  },
);

browserTest(
  "the tab of the first visit opens a further screen without its node",
  async (visit) => {
    const ann = await visit.join("Ann");
    await (await ann.context().newCDPSession(ann)).send("Network.clearBrowserCache");
    await ann.context().setOffline(true);
    await ann.getByRole("button", { name: "New chat" }).click();
    await ann.getByRole("dialog").getByText("New group").waitFor();
  },
  { allowed: UNREACHABLE, hasServiceWorker: true },
);

browserTest(
  "an update waits for a recording and its upload in another tab, and keeps unsent texts",
  async (visit) => {
    // The policy of the page allows only one address for the worker. Another address plays the next version.
    const ann = await visit.join("Ann", { options: { bypassCSP: true } });
    await ann.goto("about:blank");
    await ann.goto(`${visit.url}/chat/#u:${visit.user("ann")}`);
    await ready(ann);
    await ann.getByRole("button", { name: "Record a voice message" }).click();
    await ann
      .getByRole("group", { name: "Voice message" })
      .getByText(/\d:(0[1-9]|[1-5]\d)/)
      .waitFor();
    await ann.evaluate(() => {
      // The upload waits until the test lets it go on.
      const { send } = XMLHttpRequest.prototype,
        { fetch } = window;
      const allowed = new Promise((allow) => Object.assign(window, { allow }));
      XMLHttpRequest.prototype.send = function (body) {
        void allowed.then(() => send.call(this, body));
      };
      window.fetch = async (...given) => {
        if (String(given[0]).includes("/v1/uploads")) await allowed;
        return fetch(...given);
      };
      return navigator.serviceWorker.register("sw.js?next").then(() => {});
    });
    await eventually(() => ann.evaluate(async () => !!(await navigator.serviceWorker.getRegistration())?.waiting));

    const second = await ann.context().newPage();
    await second.goto(ann.url());
    await ready(second);
    // A toast disappears after seconds, so the page itself presses its button and records the answer.
    const askForUpdate = async () => {
      await second.waitForFunction(() => {
        document.dispatchEvent(new Event("visibilitychange"));
        const reload = document.querySelector(".toast button");
        if (reload?.textContent !== "Reload" || !reload.checkVisibility()) return false;
        const [toasts, texts] = [reload.closest(".toasts"), (window.toastTexts = [])];
        new MutationObserver(() => texts.push(toasts.textContent)).observe(toasts, { childList: true });
        reload.click();
        return true;
      });
      await second.waitForFunction(() =>
        window.toastTexts.includes("Rookery reloads when your call, recording or upload is over."),
      );
    };
    await askForUpdate();
    await ann.getByRole("button", { name: "Send", exact: true }).click();
    await messages(second).first().waitFor();
    await askForUpdate();

    await ann.getByRole("textbox", { name: "Message" }).fill("Half a sentence");
    await Promise.all([ann.waitForEvent("load"), ann.evaluate(() => /** @type {any} */ (window).allow())]);
    await messages(ann).getByRole("img", { name: TICK }).waitFor();
    await becomes(() => ann.getByRole("textbox", { name: "Message" }).inputValue(), "Half a sentence");
  },
  { hasServiceWorker: true },
);
