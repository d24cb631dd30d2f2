// Test of an upgrade: browser profiles of the previous release go on with this one. ROOKERY_PREVIOUS names its program, which
// must have been built with the encryption.

import assert from "node:assert/strict";
import {
  browserTest,
  enterPassword,
  installed,
  keeps,
  messages,
  ready,
  say,
  talkTo,
  UNREACHABLE,
} from "./support/browser.js";
import { filesWith } from "./support/disk-search.js";
import { eventually } from "./support/eventually.js";

/** @import { Page } from "playwright-core" */
/** @import { Visit } from "./support/browser.js" */

const previous = process.env.ROOKERY_PREVIOUS;

/** Creates an account with the pages of the previous release, which do not tell when they are ready. @param {Visit} visit @param {string} name */
async function joinPrevious(visit, name) {
  const page = await (await visit.profile()).newPage();
  await page.goto(visit.url);
  await page.getByRole("group", { name: "Account" }).getByRole("button", { name: "Create account" }).click();
  await page.getByLabel("Your name").fill(name);
  await enterPassword(page, visit.user(name.toLowerCase()));
  await eventually(() =>
    page.evaluate(async () => {
      const { chat } = /** @type {any} */ (document.querySelector("talk-list") ?? {});
      return "keys-announced" in localStorage && (await chat.call("GET /v1/profile", {})).name;
    }),
  );
  await installed(page);
  return page;
}

/** Opens the chat, which the worker of the previous release serves, and waits for its change to this one. @param {Page} page @param {string} url */
async function changeVersion(page, url) {
  // A page that has been open for some seconds asks first.
  await page.addLocatorHandler(page.getByRole("button", { name: "Reload" }), (button) => button.click());
  await page.goto(url);
  await ready(page);
}

/** Returns the token of a connected page. Ends the pause of another one. @param {Page} page @returns {Promise<string | undefined>} */
const liveToken = (page) =>
  page.evaluate(() => {
    const { chat } = /** @type {any} */ (document.querySelector("talk-list"));
    return chat.link.value.state === "live" ? chat.session.token : chat.reconnect();
  });

/** Returns the safety number of the open conversation. @param {Page} page */
async function safetyNumber(page) {
  await page.getByRole("button", { name: "Messages are end-to-end encrypted" }).click();
  const number = await page.getByRole("group", { name: "Safety number" }).innerText();
  await page.getByRole("button", { name: "Back", exact: true }).click();
  await page.getByRole("button", { name: "Close" }).click();
  return number;
}

/** Returns the content of a received file. @param {Page} page @param {string} name */
async function download(page, name) {
  const [saved] = await Promise.all([
    page.waitForEvent("download"),
    messages(page).filter({ hasText: name }).getByRole("button", { name: "Save" }).click(),
  ]);
  return Buffer.concat(await (await saved.createReadStream()).toArray()).toString();
}

/** The list of calls needs an index, which the storage of the previous release lacks. @param {Page} page */
async function findMissedCall(page) {
  await page.getByRole("button", { name: "Menu", exact: true }).click();
  await page.getByRole("menuitem", { name: "Calls" }).click();
  await page.getByRole("list", { name: "Calls" }).getByText("Missed voice call").waitFor();
  await page.getByRole("button", { name: "Close" }).click();
}

browserTest(
  "profiles of the previous release keep their keys, history and files, and write with new accounts",
  async (visit) => {
    const [ann, bob] = await Promise.all([joinPrevious(visit, "Ann"), joinPrevious(visit, "Bob")]);
    await talkTo(ann, visit.user("bob"));
    await say(ann, "An old wolpertinger");
    await ann.evaluate(
      async (conv) => {
        const file = new File(["The plan of the wolpertinger"], "plan.txt", { type: "text/plain" });
        const talk = /** @type {any} */ (document.querySelector("talk-list")).chat.talk(conv);
        await talk.send({ kind: "call", body: '{"outcome":"missed"}' });
        await talk.sendFile(file);
      },
      `u:${visit.user("bob")}`,
    );
    await bob.getByRole("link", { name: /Ann.*plan\.txt/ }).click();
    await messages(bob).filter({ hasText: "An old wolpertinger" }).waitFor();
    const number = await safetyNumber(bob);
    const [ofAnn, ofBob] = [ann.url(), bob.url()];
    await bob.goto("about:blank");
    await say(ann, "A waiting wolpertinger");
    await messages(ann).filter({ hasText: "A waiting" }).waitFor();
    await keeps(ann, "outbox", 0);

    await visit.cluster.upgrade();
    // The open tab of the previous release goes on, also after its token is revoked. It still has its password.
    const token = await eventually(() => liveToken(ann));
    await visit.cluster.command("user", "logout", visit.user("ann"));
    await eventually(async () => ((await liveToken(ann)) ?? token) !== token);
    await say(ann, "A wolpertinger of the old tab");
    await changeVersion(bob, ofBob);
    for (const text of ["An old", "A waiting", "of the old tab"])
      await messages(bob).filter({ hasText: text }).waitFor();
    assert.equal(await download(bob, "plan.txt"), "The plan of the wolpertinger");
    assert.equal(await safetyNumber(bob), number);
    assert.equal(await bob.evaluate(async () => (await caches.keys()).length), 1);
    await findMissedCall(bob);

    // No service worker serves the tab of a first visit, and the nodes no longer have its modules.
    await ann.getByRole("button", { name: "Settings" }).click();
    await ann.getByText("Rookery was updated.").waitFor();
    await ann.goto("about:blank");
    await changeVersion(ann, ofAnn);
    await say(bob, "A new wolpertinger");
    for (const text of ["An old", "plan.txt", "A new"]) await messages(ann).filter({ hasText: text }).waitFor();
    for (const page of [ann, bob]) assert.equal(await page.getByRole("img", { name: "Not encrypted" }).count(), 0);

    const cleo = await visit.join("Cleo");
    await talkTo(cleo, visit.user("ann"));
    await say(cleo, "Is that a wolpertinger?");
    await ann.getByRole("link", { name: /Cleo.*Is that/ }).click();
    await say(ann, "Yes, a wolpertinger");
    await messages(cleo).filter({ hasText: "Yes, a" }).waitFor();
    assert.notEqual(await filesWith(visit.cluster.data, visit.user("cleo")), 0);
    assert.equal(await filesWith(visit.cluster.data, "wolpertinger"), 0);
  },
  {
    isDefault: true,
    previous,
    allowed: UNREACHABLE,
    skip: !previous && "no previous release: set ROOKERY_PREVIOUS to the path of its program",
    hasServiceWorker: true,
  },
);
