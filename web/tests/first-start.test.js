// Test of the first start: `rookery dev` with its own configuration, and with the pages that are in the program.

import assert from "node:assert/strict";
import { browserTest, messages, say, talkTo } from "./support/browser.js";
import { filesWith } from "./support/disk-search.js";

browserTest(
  "two new accounts write encrypted, and no disk has a word of it",
  async (visit) => {
    const options = { serviceWorkers: "allow" };
    const [ann, bob] = await Promise.all([visit.join("Ann", { options }), visit.join("Bob")]);
    await talkTo(ann, visit.user("bob"));
    await say(ann, "The word is wolpertinger");
    await bob.getByRole("link", { name: /Ann.*wolpertinger/ }).click();
    await say(bob, "I like every wolpertinger");
    await messages(ann).filter({ hasText: "I like every" }).waitFor();
    // The search finds a word that is not encrypted.
    await (await visit.plainClient("Eve")).talk(`u:${visit.user("ann")}`).send("Hello basilisk");
    assert.notEqual(await filesWith(visit.cluster.data, "basilisk"), 0);
    assert.equal(await filesWith(visit.cluster.data, "wolpertinger"), 0);
  },
  { nodes: 3, isDefault: true },
);
