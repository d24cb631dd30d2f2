// Browser test of a server with a nearly full disk: the user learns why messages and files are not sent.

import assert from "node:assert/strict";
import { attach, photo } from "../support/attachments.js";
import { browserTest, messages, say, talkTo } from "../support/browser.js";

const REASON = "The disk of the server is full. Tell its operator.";

browserTest(
  "a message waits for disk space, a file can be sent again, and the chat says why",
  async (visit) => {
    const [ann] = await Promise.all([visit.join("Ann"), visit.join("Bob")]);
    await talkTo(ann, visit.user("bob"));
    await say(ann, "Hello");
    await ann.getByText(REASON).first().waitFor();
    const dialog = await attach(ann, "Photos and videos", [await photo(ann, "red")]);
    await dialog.getByRole("button", { name: /^Send/ }).click();
    await messages(ann).getByText(REASON).waitFor();
    assert.equal(await messages(ann).getByRole("button", { name: "Try again" }).count(), 1);
  },
  { settings: "[storage]\nfree_min_mib = 1073741824", allowed: /status of 50[37]/ },
);
