// Tests of the requests of the service worker to a tab, which gets them late if it is frozen.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as settle } from "node:timers/promises";

globalThis.window ??= globalThis;
globalThis.HTMLElement ??= class {};
globalThis.addEventListener ??= () => {};
globalThis.document ??= Object.assign(new EventTarget(), { hidden: true });
globalThis.navigator ??= { language: "en", languages: ["en"] };
const { followCallButtons } = await import("../calls/notification-buttons.js");
const { performAction } = await import("../notifications/worker-actions.js");
const { serveWorker } = await import("../notifications/worker-requests.js");

const [user, conv] = ["eve", "g:choir"];

/** Returns Eve's tab. `done` lists its actions on calls and on the chat. */
function openTab(mock) {
  mock.timers.enable({ apis: ["setTimeout", "Date"] });
  // The worker finds no database here, and says so.
  mock.method(console, "warn", () => {});
  const [done, waiting] = [[], []];
  globalThis.document = new EventTarget();
  document.body = document;
  navigator.serviceWorker = new EventTarget();
  const chat = {
    me: { value: { user } },
    link: { subscribe: (listener) => (listener({ state: "elsewhere" }), () => {}) },
    messages: { summary: () => ({ received: 7 }) },
    talk: () => ({ read: () => done.push("read") }),
    ask: async () => {},
    takeOver: () => done.push("reconnected"),
  };
  let call;
  const end = (outcome) => () => {
    call = undefined;
    done.push(outcome);
  };
  serveWorker(chat);
  const afterSignal = followCallButtons(chat, async () => ({ ringingIn: () => call }));
  return {
    done,
    postMessage: (data, ports = []) => void waiting.push({ data, ports }),
    /** Delivers the waiting messages. */
    async wake() {
      for (const { data, ports } of waiting.splice(0)) {
        navigator.serviceWorker.dispatchEvent(new MessageEvent("message", { data, ports }));
        await settle();
        await settle();
        for (const port of ports) port.close();
      }
    },
    async ring() {
      call = { accept: end("answered"), hangUp: end("declined") };
      afterSignal();
      await settle();
    },
  };
}

/** Presses a button of a notification. The tab sleeps for some milliseconds, and then gets the requests. */
async function press(mock, tab, action, sleepMs) {
  const registration = { showNotification: async () => {}, getNotifications: async () => [] };
  const performed = performAction(registration, action, { data: { user, conv, seq: 7 } }, async () => [tab]);
  await settle();
  mock.timers.tick(sleepMs);
  await settle();
  await tab.wake();
  await performed;
  await tab.wake();
}

test("a tab carries out the requests that arrive in time", async ({ mock }) => {
  const tab = openTab(mock);
  await press(mock, tab, "read", 1_500);
  await press(mock, tab, "decline", 1_500);
  mock.timers.tick(3_000);
  await tab.ring();
  assert.deepEqual(tab.done, ["read", "declined"]);
});

for (const action of ["decline", "read"]) {
  test(`a tab that wakes late drops the request to ${action}, and takes its connection back`, async ({ mock }) => {
    const tab = openTab(mock);
    await press(mock, tab, action, 2_001);
    await tab.ring();
    assert.deepEqual(tab.done, ["reconnected"]);
  });
}

test("the last button of a call counts", async ({ mock }) => {
  const tab = openTab(mock);
  const decline = { action: "decline", user, conv, until: Date.now() + 25_000 };
  const answer = { answer: { user, conv, until: Date.now() + 25_000 } };
  for (const requests of [[decline], [decline, answer], [answer, decline], []]) {
    for (const request of requests) tab.postMessage(request);
    await tab.wake();
    await tab.ring();
  }
  assert.deepEqual(tab.done, ["declined", "answered", "declined"]);
});
