// Test of an upgrade: open tabs and profiles of version 0.2.0 go on with this version.

import { browserTest, messages, ready, say, UNREACHABLE } from "../../support/browser.js";
import { becomes, eventually } from "../../support/eventually.js";
import { VERSION_0_2 } from "../programs.js";
import { assertChatGoesOn, assertHistory, joinUnbundled, writeHistory } from "../scene.js";

/** Opens the chat, which the worker of the release serves, and waits for its change to this one. */
async function changeVersion(page, url) {
  // A page that has been open for some seconds asks first.
  await page.addLocatorHandler(page.getByRole("button", { name: "Reload" }), (button) => button.click());
  await page.goto(url);
  await ready(page);
}

/** Returns the token of a connected page. Ends the pause of another one. */
const liveToken = (page) =>
  page.evaluate(() => {
    const { chat } = /** @type {any} */ (document.querySelector("talk-list"));
    return chat.link.value.state === "live" ? chat.session.token : chat.reconnect();
  });

browserTest(
  "profiles of version 0.2.0 keep their keys, history and files, and write with new accounts",
  async (visit) => {
    const [ann, bob] = await Promise.all([joinUnbundled(visit, "Ann"), joinUnbundled(visit, "Bob")]);
    const { number, ofAnn, ofBob } = await writeHistory(visit, ann, bob);

    await visit.cluster.upgrade();
    // The open tab goes on, also after its token is revoked. It still has its password.
    const token = await eventually(() => liveToken(ann));
    await visit.cluster.command("user", "logout", visit.user("ann"));
    await eventually(async () => ((await liveToken(ann)) ?? token) !== token);
    await say(ann, "A wolpertinger of the old tab");
    await changeVersion(bob, ofBob);
    await messages(bob).filter({ hasText: "of the old tab" }).waitFor();
    await assertHistory(bob, number);
    await becomes(() => bob.evaluate(async () => (await caches.keys()).length), 1);

    // No service worker serves the tab of a first visit, and the nodes no longer have its modules.
    await ann.getByRole("button", { name: "Settings" }).click();
    await ann.getByText("Rookery was updated.").waitFor();
    await ann.goto("about:blank");
    await changeVersion(ann, ofAnn);
    await assertChatGoesOn(visit, ann, bob, visit.user("ann"));
  },
  { isDefault: true, allowed: UNREACHABLE, hasServiceWorker: true, ...VERSION_0_2 },
);
