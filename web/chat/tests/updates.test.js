// Tests of the update that nobody has asked for: when a tab finds it, and what it waits for.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as settle } from "node:timers/promises";
import { live } from "../../client/internal.js";
import { filesOf } from "../../client/media/files.js";

globalThis.window ??= globalThis;
globalThis.navigator ??= {};
const { countTabsInUse, updateWhenUnused } = await import("../tab-use.js");
const { beginBusy } = await import("../ui/busy-tabs.js");
const { updateFinder } = await import("../update-finder.js");

const stateOf = (state) => ({ value: { state } });
const unusedTab = () => ({
  chat: { data: { side: {}, hasUnsaved: false } },
  encryption: { device: stateOf("active"), earlier: stateOf("asked"), backup: stateOf("saved") },
  requests: [],
  player: { isPlaying: false },
});

function sharedLocks() {
  const held = new Set();
  const request = (name, _, task) => {
    const lock = { name };
    held.add(lock);
    return task().then(() => held.delete(lock));
  };
  return { request, query: async () => ({ held: [...held] }) };
}

/** Opens a hidden tab for which an update waits. `pass` returns whether that is applied within a time. */
function openTab(mock) {
  mock.timers.enable({ apis: ["setInterval"] });
  Object.defineProperty(navigator, "locks", { value: sharedLocks(), configurable: true });
  globalThis.document = Object.assign(new EventTarget(), { hidden: true, querySelector: () => null });
  const tab = unusedTab();
  let isApplied = false;
  const noteWork = updateWhenUnused(
    async () => tab,
    async () => () => (isApplied = true),
  );
  const pass = async (time = 30_000) => {
    mock.timers.tick(time);
    await settle();
    return isApplied;
  };
  return { tab, pass, noteWork };
}

function setHidden(hidden) {
  Object.assign(document, { hidden }).dispatchEvent(new Event("visibilitychange"));
}

test("an update waits until the tab has been hidden for half a minute", async ({ mock }) => {
  const { pass } = openTab(mock);
  assert.equal(await pass(29_000), false);
  setHidden(false);
  assert.equal(await pass(60_000), false);
  setHidden(true);
  assert.deepEqual([await pass(29_000), await pass(1_000)], [false, true]);
});

const WORK = {
  "an unstored draft or message": ({ chat }) => (chat.data.hasUnsaved = true),
  "a store that is only in memory": ({ chat }) => (chat.data.side = undefined),
  "an unstored file": (tab) => (tab.files = { hasUnsaved: true }),
  "the approval of this device": ({ encryption }) => (encryption.device = stateOf("waiting")),
  "the approval of another device": (tab) => (tab.requests = [{ device: "phone" }]),
  "a transfer from another device": ({ encryption }) => (encryption.earlier = stateOf("loading")),
  "a transfer from the backup": ({ encryption }) => (encryption.backup = stateOf("loading")),
  "a playing voice message": ({ player }) => (player.isPlaying = true),
  "an open form": () => (document.querySelector = () => ({})),
};

for (const [name, begin] of Object.entries(WORK))
  test(`an update waits for ${name}`, async ({ mock }) => {
    const { tab, pass } = openTab(mock);
    begin(tab);
    assert.equal(await pass(), false);
    Object.assign(tab, unusedTab(), { files: undefined });
    document.querySelector = () => null;
    assert.equal(await pass(), true);
  });

test("other tabs learn at once of work that an unused tab has got", async ({ mock }) => {
  const { tab, pass, noteWork } = openTab(mock);
  await pass();
  await noteWork();
  assert.equal(await countTabsInUse(), 0);
  tab.requests = [{ device: "phone" }];
  await noteWork();
  assert.equal(await countTabsInUse(), 1);
});

test("an update waits for a call, upload, recording, import, export or recovery code of this tab", async ({ mock }) => {
  const { pass } = openTab(mock);
  const end = beginBusy();
  assert.equal(await pass(), false);
  end();
  await settle();
  assert.equal(await pass(), true);
});

for (const name of ["rookery busy", "rookery in use"])
  test(`an update waits for another tab with the lock "${name}"`, async ({ mock }) => {
    const { pass } = openTab(mock);
    let end;
    navigator.locks.request(name, {}, () => new Promise((resolve) => (end = resolve)));
    assert.equal(await pass(), false);
    end();
    await settle();
    assert.equal(await pass(), true);
  });

test("a file or recording that no database holds is unsaved until it is sent or deleted", async () => {
  const outbox = new Map([["cid", { cid: "cid", progress: 0 }]]);
  const files = filesOf({ name: "chat", user: "ann", options: {}, tables: { outbox } });
  files.put("cid", new Blob(["photo"]));
  assert.equal(files.hasUnsaved, true);
  outbox.clear();
  assert.equal(files.hasUnsaved, false);
  await files.keepRecording("u:bob", {});
  assert.equal(files.hasUnsaved, true);
  await files.keepRecording("u:bob");
  assert.equal(files.hasUnsaved, false);
});

function connectedFinder(serviceWorker) {
  Object.defineProperty(navigator, "serviceWorker", { value: serviceWorker, configurable: true });
  const link = live({ state: "live" });
  const reconnect = async () => {
    for (const state of ["connecting", "live"]) {
      link.set({ state });
      await settle();
    }
  };
  return { find: updateFinder({ link }, () => "reloaded"), reconnect };
}

test("a tab asks for a new worker after a reconnection and each hour, and activates it", async ({ mock }) => {
  mock.timers.enable({ apis: ["Date"] });
  const registration = { update: mock.fn(async () => {}) };
  const { find, reconnect } = connectedFinder({ controller: {}, ready: registration });
  const questions = async () => (await find()) ?? registration.update.mock.callCount();
  assert.equal(await questions(), 0);
  await reconnect();
  assert.deepEqual([await questions(), await questions()], [1, 1]);
  mock.timers.tick(3_600_000);
  assert.equal(await questions(), 2);
  registration.waiting = { postMessage: (message) => message };
  assert.equal((await find())(), "activate");
});

test("a tab without a worker reloads only if its node serves another version of the chat", async ({ mock }) => {
  globalThis.document = { scripts: [{ src: "https://chat.example/chat/assets/app-OLD.js" }] };
  const { find, reconnect } = connectedFinder(undefined);
  const results = [];
  for (const page of ['src="assets/app-OLD.js"', "Bad gateway", undefined, 'src="assets/app-NEW.js"']) {
    globalThis.fetch = mock.fn(async () => (page ? new Response(page) : Promise.reject(new TypeError("offline"))));
    await reconnect();
    results.push((await find())?.());
  }
  assert.deepEqual(results, [undefined, undefined, undefined, "reloaded"]);
});
