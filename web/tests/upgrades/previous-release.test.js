// Test of an upgrade: open tabs and profiles of the previous release go on with this version. ROOKERY_PREVIOUS names its program.

import { browserTest, installed, makeContacts, messages, ready, say, UNREACHABLE } from "../support/browser.js";
import { eventually } from "../support/eventually.js";
import { assertChatGoesOn, assertHistory, changeVersion, writeHistory } from "./scene.js";

const previous = process.env.ROOKERY_PREVIOUS;

/** Returns whether the newest service worker is active, and has deleted the app of the release. Runs in the page. */
async function isUpdated() {
  const registration = await navigator.serviceWorker.ready;
  await registration.update();
  const { installing, waiting, active } = registration;
  return !installing && !waiting && active.state === "activated" && (await caches.keys()).length === 1;
}

/** The pages of the release also become ready, and reload at some time after that. */
async function openNewVersion(page, url) {
  await changeVersion(page, url);
  await eventually(async () => {
    await ready(page);
    // The reload interrupts the check.
    return page.evaluate(isUpdated).catch(() => false);
  });
  // A new tab has no pending reload.
  const tab = await page.context().newPage();
  await page.close();
  await tab.goto(url);
  await ready(tab);
  return tab;
}

browserTest(
  "profiles of the previous release keep their keys, history and files, and write with new accounts",
  async (visit) => {
    let [ann, bob] = await Promise.all([visit.join("Ann"), visit.join("Bob")]);
    await Promise.all([installed(ann), installed(bob), makeContacts(ann, bob)]);
    const { number, ofAnn, ofBob } = await writeHistory(visit, ann, bob);

    await visit.cluster.upgrade();
    await say(ann, "A wolpertinger of the old tab");
    bob = await openNewVersion(bob, ofBob);
    await messages(bob).filter({ hasText: "of the old tab" }).waitFor();
    await assertHistory(bob, number);

    await ann.goto("about:blank");
    ann = await openNewVersion(ann, ofAnn);
    await assertChatGoesOn(visit, ann, bob, visit.user("ann"), await visit.join("Cleo"));
  },
  {
    isDefault: true,
    previous,
    allowed: UNREACHABLE,
    skip: !previous && "ROOKERY_PREVIOUS is not set; `.ci/build-previous` prints its value",
    hasServiceWorker: true,
  },
);
