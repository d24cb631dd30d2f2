// Browser tests of push subscriptions. A mock on loopback is the push service, and a script the browser's side of it.

import assert from "node:assert/strict";
import { createECDH, randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { after } from "node:test";
import { AXE, checkAccessibility } from "../support/axe.js";
import { browserTest } from "../support/browser.js";
import { eventually } from "../support/eventually.js";

/** Paths of the pushes. @type {(string | undefined)[]} */
const pushes = [];
const service = createServer((request, response) => {
  pushes.push(request.url);
  response.writeHead(201, { connection: "close" }).end();
});
await once(service.listen(0, "127.0.0.1"), "listening");
after(() => service.close());
const address = `http://127.0.0.1:${Object(service.address()).port}`;
const keys = {
  p256dh: createECDH("prime256v1").generateKeys("base64url"),
  auth: randomBytes(16).toString("base64url"),
};
const options = {
  settings: `[push]\nweb_hosts = ["${address}"]\npush_after = "1h"`,
  hasServiceWorker: true,
  allowed: /favicon/,
};

/** Like Safari, grants the permission without an event. @param {object} subscription */
function playBrowser(subscription) {
  let permission = "default";
  Object.defineProperty(Notification, "permission", { get: () => permission });
  Notification.requestPermission = async () => (permission = "granted");
  PushManager.prototype.subscribe = async () => {
    Object.assign(globalThis, { isSubscribed: true });
    return Object(subscription);
  };
}

/** @param {import("playwright-core").Page} page */
async function openSettings(page) {
  await page.getByRole("button", { name: "Settings" }).click();
  await page.getByRole("button", { name: /^Notifications/ }).click();
}

browserTest(
  "a browser subscribes, tests and renews its pushes, and gets none for an archived chat",
  async (visit) => {
    const context = await visit.profile();
    await context.addInitScript({ path: AXE });
    await context.addInitScript(playBrowser, { endpoint: `${address}/first`, keys });
    const bob = await context.newPage();
    await bob.goto(visit.url);
    await visit.register(bob, "Bob");
    await openSettings(bob);
    await bob.getByRole("checkbox", { name: /^Notifications/ }).click();
    await eventually(() => bob.evaluate(() => "isSubscribed" in globalThis));
    await bob.getByRole("button", { name: "Send a test notification" }).click();
    await bob.getByText("Test sent.").waitFor();
    assert.deepEqual(pushes, ["/first"]);
    await checkAccessibility(bob, "settings of notifications");

    const [ann, cem] = [await visit.plainClient("Ann"), await visit.plainClient("Cem")];
    const wake = (/** @type {typeof ann} */ from) =>
      from.talk(`u:${visit.user("bob")}`).send({ body: "Hi", urgent: true });
    const set = async (/** @type {string} */ name, /** @type {object} */ state, action = "set") => {
      const reported = bob.waitForResponse("**/v1/push/mutes");
      await bob
        .locator("talk-list")
        .evaluate(
          (/** @type {any} */ { chat }, [conv, given, call]) => chat.talk(conv)[`${call}`](given),
          [`u:${visit.user(name)}`, state, action],
        );
      assert.equal((await reported).status(), 204);
      return Object.values((await reported).request().postDataJSON().until);
    };
    await Promise.all([wake(ann), wake(cem)]);
    assert.deepEqual(await set("ann", { archived: true }), [Number.MAX_SAFE_INTEGER]);
    assert.deepEqual(await set("cem", { mutedUntil: 4e12 }), [4e12]);
    assert.deepEqual(await set("cem", { mutedUntil: 0 }), [0]);
    await set("cem", { archived: true });
    assert.deepEqual(await set("cem", {}, "delete"), [0]);

    await bob.goto(`${visit.url}/chat/icon.svg`);
    const [worker] = context.serviceWorkers();
    await worker.evaluate(playBrowser, { endpoint: `${address}/second`, keys });
    await worker.evaluate(
      () =>
        new Promise((waitUntil) => dispatchEvent(Object.assign(new Event("pushsubscriptionchange"), { waitUntil }))),
    );
    await eventually(async () => !(await cem.signal(`u:${visit.user("bob")}`, "Connected?")));
    await wake(ann);
    await wake(cem);
    await eventually(() => pushes.length > 1);
    assert.deepEqual(pushes, ["/first", "/second"]);
  },
  options,
);

browserTest(
  "a tab on an iPhone advises to install the chat",
  async (visit) => {
    const page = await visit.join("Ida", { options: { userAgent: "Mozilla/5.0 (iPhone)", serviceWorkers: "block" } });
    await page.evaluate(() => Reflect.deleteProperty(window, "Notification"));
    await openSettings(page);
    await page.getByRole("checkbox", { name: /Add to Home Screen/, disabled: true }).waitFor();
  },
  options,
);
