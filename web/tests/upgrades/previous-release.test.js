// Test of an upgrade: open tabs and profiles of the previous release go on with this version.

import { browserTest, installed, makeContacts, messages, ready, say, UNREACHABLE } from "../support/browser.js";
import { PREVIOUS } from "./programs.js";
import { assertChatGoesOn, assertHistory, writeHistory } from "./scene.js";

/** The pages of the release reload at some time after their start. */
async function openNewVersion(page, url) {
  await page.goto(url);
  page
    .getByRole("button", { name: "Reload" })
    .click()
    .catch(() => {
      // Only a page that has been open for some seconds asks first.
    });
  await installed(page, { isUpdate: true });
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
    await makeContacts(ann, bob);
    const { number, ofAnn, ofBob } = await writeHistory(visit, ann, bob);

    await visit.cluster.upgrade();
    await say(ann, "A wolpertinger of the old tab");
    bob = await openNewVersion(bob, ofBob);
    await messages(bob).filter({ hasText: "of the old tab" }).waitFor();
    await assertHistory(bob, number);

    await ann.goto("about:blank");
    ann = await openNewVersion(ann, ofAnn);
    await assertChatGoesOn(visit, ann, bob, visit.user("ann"));
  },
  { isDefault: true, allowed: UNREACHABLE, hasServiceWorker: true, ...PREVIOUS },
);
