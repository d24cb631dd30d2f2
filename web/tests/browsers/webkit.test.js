// Tests of what only WebKit shows: its start, its rule for sounds, its videos, and the end of its process for the storage.

import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { readCatalogues } from "../../bundler/catalogues.js";
import { skip, start, until } from "../../client/tests/cluster.js";
import { enter } from "../support/encrypted-clients.js";
import { becomes } from "../support/eventually.js";
import { noWebKit } from "../support/webkit.js";
import { Person } from "./people.js";

/** Page loads in each language. */
const LOADS = Number(process.env.PAGE_LOADS ?? 4);
/** Time after which WebKit has forgotten a tap, in milliseconds. */
const TAP_LIFE = 6_000;
const CLIP = fileURLToPath(new URL("../media/clip.mp4", import.meta.url));

/** Runs in a page. Counts the tones that were played to their end. */
function countTones() {
  globalThis.tones = 0;
  globalThis.OscillatorNode = class extends OscillatorNode {
    constructor(...given) {
      super(...given);
      this.addEventListener("ended", () => globalThis.tones++);
    }
  };
}

describe("WebKit", { skip: skip || noWebKit }, () => {
  let cluster, ann, bob, toAnn;
  before(async () => {
    cluster = await start(1);
    ann = new Person("WebKit", cluster.urls[0], "ann", { script: `(${countTones})();` });
    [{ chat: bob }] = await Promise.all([enter(cluster.urls[0], "bob"), ann.signUp()]);
    toAnn = bob.talk("u:ann");
    await ann.talkTo(bob);
    await ann.say("Hello");
    await until(toAnn.messages, (all) => all.length);
  });
  after(async () => {
    await bob?.close();
    await cluster?.stop();
  });

  test("each page load starts completely, with a catalogue and without one", async () => {
    const { de } = await readCatalogues();
    for (const [language, label] of [
      ["de", de.Message],
      ["en", "Message"],
    ]) {
      await ann.tab.evaluate((tag) => localStorage.setItem("language", tag), language);
      for (let load = 0; load < LOADS; load++) {
        await ann.tab.reload();
        await ann.ready();
        await ann.sees("Hello");
        assert.equal(await ann.tab.evaluate(() => document.querySelector("compose-box textarea").ariaLabel), label);
      }
    }
    assert.deepEqual(ann.faults, []);
  });

  test("a message sounds when the last tap has lost its effect", async () => {
    await ann.click("talk-view button", "Back");
    // WebKit counts each script of the driver as a tap, so one script waits for both tones.
    const tones = ann.tab.evaluate(async () => {
      while (globalThis.tones < 2) await new Promise((resolve) => setTimeout(resolve, 100));
      return globalThis.tones;
    });
    await sleep(TAP_LIFE);
    await toAnn.send("Can you hear me?");
    assert.equal(await tones, 2);
  });

  test("a video gets its size, its length and its picture", async () => {
    await ann.talkTo(bob);
    await ann.sendFile(CLIP);
    const all = await until(toAnn.messages, (messages) => messages.at(-1).kind === "media");
    const { w, ms, thumb } = JSON.parse(all.at(-1).body);
    assert.deepEqual([w > 0, ms > 0, typeof thumb], [true, true, "string"]);
    assert.deepEqual(ann.faults, []);
  });

  test("the page mends a lost storage by itself, and keeps the draft", async () => {
    await ann.fill("compose-box textarea", "Half a sentence");
    ann.browser.endStorage();
    await toAnn.send("The boat leaves at six");
    await until(toAnn.messages, (all) => all.at(-1).state === "read");
    await ann.start({ hash: "#u:bob" });
    await ann.sees("The boat leaves at six");
    await becomes(
      () => ann.tab.evaluate(() => document.querySelector("compose-box textarea").value),
      "Half a sentence",
    );
  });
});
