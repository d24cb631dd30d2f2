// Browser test of calls that ring only by a push. The browser's debugging protocol takes the place of the push service.

import { browserTest, makeContacts, messages } from "../support/browser.js";
import { becomes, eventually } from "../support/eventually.js";
import { skipUntil } from "./call-pages.js";

/** @import { Page } from "playwright-core" */

/** Hands pushes to the service worker, and waits until it has stored them. @param {Page} page @param {object[]} pushes */
async function deliver(page, pushes) {
  const session = await page.context().newCDPSession(page);
  let registrationId = "";
  session.on("ServiceWorker.workerRegistrationUpdated", ({ registrations }) => {
    registrationId ||= registrations[0]?.registrationId ?? "";
  });
  await session.send("ServiceWorker.enable");
  await eventually(() => registrationId);
  const { origin } = new URL(page.url());
  for (const push of pushes)
    await session.send("ServiceWorker.deliverPushMessage", { origin, registrationId, data: JSON.stringify(push) });
  const countStored = async (/** @type {string} */ user) => {
    const result = (request) => new Promise((resolve) => (request.onsuccess = () => resolve(request.result)));
    const db = await result(indexedDB.open(`rookery ${location.host} ${user}`));
    const range = IDBKeyRange.bound(["pushedRings"], ["pushedRings", []]);
    return result(db.transaction("rows").objectStore("rows").count(range)).finally(() => db.close());
  };
  await becomes(() => page.evaluate(countStored, pushes[0].user), pushes.length);
}

browserTest(
  "a call that has rung only by a push leaves a line, until the message of its caller arrives",
  async (visit) => {
    const [ann, bob] = await Promise.all([
      visit.plainClient("Ann"),
      visit.join("Bob", { options: { permissions: ["notifications"] } }),
    ]);
    await makeContacts(ann, bob);
    const user = visit.user("bob");
    const lake = await ann.createGroup("Lake", [user]);
    await bob.getByRole("link", { name: /Lake/ }).waitFor();
    await bob.goto(`${visit.url}/chat/icon.svg`);
    const ring = { user, kind: "signal", unread: 0, since_ms: Date.now() };
    await deliver(bob, [
      { ...ring, conv: `u:${ann.user}` },
      { ...ring, conv: lake.conv },
    ]);
    await bob.clock.install();
    await bob.goto(visit.url);
    await skipUntil(bob, bob.getByRole("link", { name: /Lake.*Missed call/ }));
    const direct = bob.getByRole("link", { name: /Ann.*Missed call/ });
    await skipUntil(bob, direct.filter({ hasText: "1 unread" }));
    await direct.click();
    await messages(bob).getByRole("button", { name: "Missed call" }).click({ button: "right" });
    await direct.filter({ hasNotText: "unread" }).waitFor();
    await bob.getByRole("menuitem", { name: "Delete" }).click();
    await direct.waitFor({ state: "detached" });

    await bob.getByRole("link", { name: /Lake/ }).click();
    await messages(bob).getByText("Missed call").waitFor();
    await lake.send({ kind: "call", body: '{"outcome":"missed"}' });
    await messages(bob).getByText("Missed voice call").waitFor();
    await messages(bob).getByText("Missed call").waitFor({ state: "detached" });
  },
  { allowed: /favicon|Push API in incognito/, hasServiceWorker: true, isFullBrowser: true },
);
