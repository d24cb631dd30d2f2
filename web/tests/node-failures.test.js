// Tests of the chat while nodes are stopped or killed.

import assert from "node:assert/strict";
import { browserTest, installed, isStored, messages, say, talkTo, TICK, UNREACHABLE } from "./support/browser.js";
import { eventually } from "./support/eventually.js";

/** @import { Page } from "playwright-core" */

/** Returns the numbered texts of the open conversation in their order. @param {Page} page */
async function numbered(page) {
  return (await messages(page).allTextContents()).flatMap((text) => text.match(/\b(Ann|Bob) writes \d+\./g) ?? []);
}

/** Closes a page as soon as it has stored an unsent text. @param {Page} page @param {string} text */
async function closeAfter(page, text) {
  await eventually(() => isStored(page, text, "outbox"));
  await page.close();
}

browserTest(
  "without any node, the app opens, and its messages are sent once in order later",
  async (visit) => {
    const [ann, bob] = await Promise.all([visit.join("Ann"), visit.join("Bob")]);
    await talkTo(ann, visit.user("bob"));
    await say(ann, "Ann writes 1.");
    await messages(ann).getByRole("img", { name: TICK }).waitFor();
    await installed(ann);

    await visit.cluster.down();
    await say(ann, "Ann writes 2.", "Ann writes 3.");
    await messages(ann).filter({ hasText: "writes 3." }).getByRole("img", { name: "Waiting to be sent" }).waitFor();
    await closeAfter(ann, "writes 3.");
    const again = await ann.context().newPage();
    await again.goto(`${visit.url}/chat/`);
    await again.getByRole("link", { name: /Bob/ }).click();
    await messages(again).filter({ hasText: "writes 3." }).waitFor();
    await say(again, "Ann writes 4.");
    await closeAfter(again, "writes 4.");

    await visit.cluster.up();
    const last = await ann.context().newPage();
    await last.goto(`${visit.url}/chat/#u:${visit.user("bob")}`);
    await bob.getByRole("link", { name: /Ann/ }).click();
    await messages(bob).filter({ hasText: "writes 4." }).waitFor();
    await messages(last).filter({ hasText: "writes 4." }).getByRole("img", { name: TICK }).waitFor();
    await messages(last).filter({ hasText: "writes 1." }).waitFor();
    const expected = [1, 2, 3, 4].map((number) => `Ann writes ${number}.`);
    assert.deepEqual(await numbered(bob), expected);
    assert.deepEqual(await numbered(last), expected);
  },
  { nodes: 3, allowed: UNREACHABLE, hasServiceWorker: true },
);

browserTest(
  "an open page leaves a machine that falls silent, and so does a page that is opened again",
  async (visit) => {
    const { cluster } = visit;
    const [ann, bob, cat] = await Promise.all([
      visit.join("Ann"),
      visit.join("Bob", { url: cluster.urls[1] }),
      visit.join("Cat"),
    ]);
    await talkTo(ann, visit.user("bob"));
    await talkTo(bob, visit.user("cat"));
    await installed(cat);
    await cat.close();

    const [silent] = await cluster.processes();
    process.kill(silent, "SIGSTOP");
    try {
      await say(ann, "Ann writes 1.");
      await messages(ann).getByRole("img", { name: TICK }).waitFor();
      await say(bob, "Bob writes 1.");
      const again = await cat.context().newPage();
      await again.goto(`${visit.url}/chat/#u:${visit.user("bob")}`);
      await messages(again).filter({ hasText: "Bob writes 1." }).waitFor();
    } finally {
      process.kill(silent, "SIGCONT");
    }
  },
  { nodes: 3, allowed: UNREACHABLE, hasServiceWorker: true },
);

browserTest(
  "two people write while a node is killed: nothing is lost or doubled, and all is in order",
  async (visit) => {
    const { cluster } = visit;
    const ann = await visit.join("Ann");
    const bob = await visit.join("Bob", { url: cluster.urls[1] });
    await talkTo(ann, visit.user("bob"));
    await talkTo(bob, visit.user("ann"));
    const count = 20;
    const write = async (/** @type {Page} */ page, /** @type {string} */ name, from = 1, to = count) => {
      for (let number = from; number <= to; number++) await say(page, `${name} writes ${number}.`);
    };
    const writing = write(bob, "Bob");
    await write(ann, "Ann", 1, 5);
    await cluster.kill(visit.url);
    const killed = Date.now();
    await write(ann, "Ann", 6, 10);
    await messages(ann).filter({ hasText: "Ann writes 10." }).getByRole("img", { name: TICK }).waitFor();
    console.log(`Ann's messages had check marks ${Date.now() - killed} ms after the end of her node`);
    await write(ann, "Ann", 11);
    await writing;
    for (const page of [ann, bob]) {
      for (const name of ["Ann", "Bob"])
        await messages(page)
          .filter({ hasText: `${name} writes ${count}.` })
          .waitFor();
    }
    await messages(ann)
      .filter({ hasText: `Ann writes ${count}.` })
      .getByRole("img", { name: TICK })
      .waitFor();
    await messages(bob)
      .filter({ hasText: `Bob writes ${count}.` })
      .getByRole("img", { name: TICK })
      .waitFor();
    const seen = await numbered(bob);
    assert.deepEqual(await numbered(ann), seen);
    for (const name of ["Ann", "Bob"]) {
      assert.deepEqual(
        seen.filter((text) => text.startsWith(name)),
        Array.from({ length: count }, (_, index) => `${name} writes ${index + 1}.`),
      );
    }
  },
  { nodes: 3, allowed: UNREACHABLE },
);
