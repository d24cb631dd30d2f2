// Tests of the chat while nodes are stopped or killed.

import assert from "node:assert/strict";
import { until } from "../client/tests/cluster.js";
import { browserTest, isStored, messages, say, talkTo, TICK, UNREACHABLE } from "./support/browser.js";
import { enter } from "./support/encrypted-clients.js";
import { becomes, eventually } from "./support/eventually.js";

/** @import { Page } from "playwright-core" */

const OPTIONS = { nodes: 3, allowed: UNREACHABLE, hasProductTimers: true };

/** Returns the numbered texts of the open conversation in their order. @param {Page} page */
async function numbered(page) {
  return (await messages(page).allTextContents()).flatMap((text) => text.match(/\b(Ann|Bob) writes \d+\./g) ?? []);
}

/** Waits for all texts. A double or a wrong order fails, also if it would go by itself. @param {Page} page @param {string[]} texts */
async function showsOnce(page, texts) {
  const hasAll = (/** @type {string[]} */ shown) => texts.every((text) => shown.includes(text));
  assert.deepEqual(await becomes(() => numbered(page), hasAll), texts);
}

/** Returns the texts of a conversation of the library in their order. @param {import("../client/rookery.js").Talk} talk */
const textsOf = (talk) => talk.messages.value.map(({ body }) => body);

/** Creates Bob with the library at the second node. @param {import("./support/browser.js").Visit} visit */
async function enterBob(visit) {
  const { chat } = await enter(visit.cluster.urls[1], visit.user("bob"));
  visit.clients.push(chat);
  await chat.profile({ name: "Bob" });
  return chat;
}

/** Closes a page as soon as it has stored an unsent text. @param {Page} page @param {string} text */
async function closeAfter(page, text) {
  await eventually(() => isStored(page, text, "outbox"));
  await page.close();
}

browserTest(
  "without any node, the app opens, and its messages are sent once in order later",
  async (visit) => {
    const [ann, bob] = await Promise.all([visit.join("Ann"), enterBob(visit)]);
    await talkTo(ann, visit.user("bob"));
    await say(ann, "Ann writes 1.");
    await messages(ann).getByRole("img", { name: TICK }).waitFor();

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
    bob.reconnect();
    const toAnn = bob.talk(`u:${visit.user("ann")}`);
    await until(toAnn.messages, (all) => all.at(-1)?.body === "Ann writes 4.");
    await messages(last).filter({ hasText: "writes 4." }).getByRole("img", { name: TICK }).waitFor();
    await messages(last).filter({ hasText: "writes 1." }).waitFor();
    const expected = [1, 2, 3, 4].map((number) => `Ann writes ${number}.`);
    assert.deepEqual(textsOf(toAnn), expected);
    await showsOnce(last, expected);
  },
  { ...OPTIONS, hasServiceWorker: true },
);

browserTest(
  "an open page leaves a machine that falls silent, and so does a page that is opened again",
  async (visit) => {
    const { cluster } = visit;
    const [ann, bob, cat] = await Promise.all([visit.join("Ann"), enterBob(visit), visit.join("Cat")]);
    await talkTo(ann, visit.user("bob"));
    await cat.close();

    const [silent] = await cluster.processes();
    process.kill(silent, "SIGSTOP");
    try {
      await say(ann, "Ann writes 1.");
      await messages(ann).getByRole("img", { name: TICK }).waitFor();
      await bob.talk(`u:${visit.user("cat")}`).send("Bob writes 1.");
      const again = await cat.context().newPage();
      await again.goto(`${visit.url}/chat/#u:${visit.user("bob")}`);
      await messages(again).filter({ hasText: "Bob writes 1." }).waitFor();
    } finally {
      process.kill(silent, "SIGCONT");
    }
  },
  { ...OPTIONS, hasServiceWorker: true },
);

browserTest(
  "two people write while a node is killed: nothing is lost or doubled, and all is in order",
  async (visit) => {
    const [ann, bob] = await Promise.all([visit.join("Ann"), enterBob(visit)]);
    await talkTo(ann, visit.user("bob"));
    const toAnn = bob.talk(`u:${visit.user("ann")}`);
    const count = 20;
    const sending = [];
    const write = async (/** @type {number} */ from, /** @type {number} */ to) => {
      for (let number = from; number <= to; number++) {
        await say(ann, `Ann writes ${number}.`);
        sending.push(toAnn.send(`Bob writes ${number}.`));
      }
    };
    const isSent = (/** @type {number} */ number) =>
      messages(ann)
        .filter({ hasText: `Ann writes ${number}.` })
        .getByRole("img", { name: TICK })
        .waitFor();
    await write(1, 5);
    await visit.cluster.kill(visit.url);
    await write(6, 10);
    await isSent(10);
    await write(11, count);
    await Promise.all([isSent(count), ...sending]);
    await until(toAnn.messages, (all) => all.some(({ body }) => body === `Ann writes ${count}.`));
    const seen = textsOf(toAnn);
    await showsOnce(ann, seen);
    for (const name of ["Ann", "Bob"]) {
      assert.deepEqual(
        seen.filter((text) => text.startsWith(name)),
        Array.from({ length: count }, (_, index) => `${name} writes ${index + 1}.`),
      );
    }
  },
  OPTIONS,
);
