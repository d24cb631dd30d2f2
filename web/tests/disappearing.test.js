// Test of disappearing messages in encrypted conversations. `client/tests/timer.test.js` has the rules.

import { browserTest, messages, ready, say, talkTo } from "./support/browser.js";
import { becomes, eventually } from "./support/eventually.js";

/** @import { Page } from "playwright-core" */

/** @param {Page} page @param {string} text */
const row = (page, text) => messages(page).filter({ hasText: text });
/** @param {Page} page @param {string} time */
const timer = (page, time) => page.getByRole("button", { name: `Messages disappear after ${time}` });

/** Returns whether a message disappears, once it is shown. @param {Page} page @param {string} text */
const disappears = (page, text) =>
  row(page, text).evaluate((element) => !!(/** @type {any} */ (element).message.expiresAt));

/** @param {Page} page @param {string} time */
async function choose(page, time) {
  await page.getByRole("radio", { name: time }).check();
  await page.getByRole("button", { name: "Set", exact: true }).click();
}

/** Stores a choice as older versions of the page did, and waits until a new start has used it. @param {Page} page @param {string} user @param {object} choice */
async function startWithChoice(page, user, choice) {
  const key = `disappearing u:${user}`;
  await page.evaluate(([name, text]) => localStorage.setItem(name, text), [key, JSON.stringify(choice)]);
  await page.reload();
  await ready(page);
  await eventually(() => page.evaluate((name) => !localStorage.getItem(name), key));
}

browserTest(
  "disappearing messages are a setting for both sides and for new members, and a stored choice is kept",
  async (visit) => {
    const [ann, bob] = await Promise.all([visit.join("Ann"), visit.join("Bob")]);
    await talkTo(bob, visit.user("ann"));
    await say(bob, "Earlier");
    await ann.getByRole("link", { name: /Bob.*Earlier/ }).waitFor();

    // Bob's message has ended the first choice.
    await startWithChoice(ann, visit.user("bob"), { seconds: 3_600, at: 1 });
    await startWithChoice(ann, visit.user("bob"), { seconds: 300, at: Date.now() });
    await row(bob, "messages disappear after 5 minutes").waitFor();
    await becomes(() => row(bob, "messages disappear after").count(), 1);
    await say(bob, "A secret");
    await ann.getByRole("link", { name: /Bob/ }).click();
    await becomes(async () => [await disappears(ann, "Earlier"), await disappears(ann, "A secret")], [false, true]);

    await timer(bob, "5 minutes").click();
    await choose(bob, "Never");
    await row(ann, "Bob turned off disappearing messages").waitFor();
    await timer(ann, "5 minutes").waitFor({ state: "detached" });
    await say(ann, "For ever");
    await becomes(() => disappears(bob, "For ever"), false);

    await ann.evaluate(async () => {
      location.hash = (
        await /** @type {any} */ (document.querySelector("talk-list")).chat.createGroup("Lake", [])
      ).conv;
    });
    await row(ann, "You created the group").waitFor();
    await ann.getByRole("button", { name: "Actions" }).click();
    await ann.getByRole("menuitem", { name: "Disappearing messages" }).click();
    await choose(ann, "After 1 day");
    await row(ann, "You set messages to disappear after 1 day").waitFor();
    await ann.evaluate(
      (user) => /** @type {any} */ (document.querySelector("talk-list")).chat.talk(location.hash.slice(1)).add(user),
      visit.user("bob"),
    );
    await bob.getByRole("link", { name: /Lake/ }).click();
    await timer(bob, "1 day").waitFor();
    await say(bob, "Of a new member");
    await becomes(() => disappears(ann, "Of a new member"), true);
  },
);
