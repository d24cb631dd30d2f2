// Open tabs: the test of an upgrade from a running release whose pages are bundled, as they are from 0.3.0 on.

import { browserTest, installed, makeContacts, messages, ready, say, UNREACHABLE } from "../support/browser.js";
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

/** @param {string} name @param {{ previous?: string, skip: string | false }} release Program of the release. */
export function testOpenTabs(name, release) {
  browserTest(
    name,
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
    { isDefault: true, allowed: UNREACHABLE, hasServiceWorker: true, ...release },
  );
}
