// Browser tests of photos that nobody waits for: they shrink after Send, and load before they scroll in.

import assert from "node:assert/strict";
import { attach, photo } from "../support/attachments.js";
import {
  assertAbsent,
  browserTest,
  hold,
  isStored,
  keeps,
  makeContacts,
  messages,
  say,
  talkTo,
} from "../support/browser.js";
import { becomes, eventually } from "../support/eventually.js";
import { AVI } from "./samples.js";

const PHONE = { viewport: { width: 390, height: 844 } };

/** Runs in a page. Its workers never answer. */
function stallWorkers() {
  Worker.prototype.postMessage = () => {};
}

/** Runs in a page. The user cancels the next photo just before its worker answers. */
function cancelDuringShrinking(conv) {
  const talk = document.querySelector("talk-list").chat.talk(conv);
  const { postMessage } = Worker.prototype;
  Worker.prototype.postMessage = async function () {
    Worker.prototype.postMessage = postMessage;
    await talk.discard(talk.messages.value.find(({ progress }) => progress !== undefined));
    this.onmessage({ data: { file: new Blob(["small"], { type: "image/webp" }), thumb: "AA" } });
  };
}

browserTest(
  "photos shrink after Send, across a reload and past a question, and load before they scroll in",
  async (visit) => {
    const [ann, bob] = await Promise.all([visit.join("Ann", { options: PHONE }), visit.plainClient("Bob")]);
    await makeContacts(ann, bob);
    await talkTo(ann, bob.user);
    const talk = bob.talk(`u:${visit.user("ann")}`);
    talk.messages.subscribe(() => {});
    const fileOf = ({ body }) => JSON.parse(body);
    const arrived = () => talk.messages.value.map((each) => (each.kind === "media" ? fileOf(each).name : each.body));

    await ann.evaluate(stallWorkers);
    const dialog = await attach(ann, "Photos and videos", [
      await photo(ann, "red", 2_000, 1_500),
      await photo(ann, "blue"),
      AVI,
      { ...AVI, name: "older.avi" },
    ]);
    await becomes(
      () => dialog.locator("li canvas").evaluateAll((all) => all.map(({ width }) => width < 250)),
      [true, true],
    );
    await dialog.getByRole("button", { name: "Send", exact: true }).click();
    await messages(ann).locator("canvas").nth(1).waitFor();
    await assertAbsent(messages(ann).locator(".full[src]"), "the chat shows no original");
    // The focus never moves to the answer for another file.
    const answer = (file, name) => ann.getByRole("group", { name: file }).getByRole("button", { name });
    await answer(AVI.name, "Delete").waitFor();
    await answer("older.avi", "Delete").press("Enter");
    await answer("older.avi", "Delete").waitFor({ state: "detached" });
    await assertAbsent(messages(ann).locator("button:focus"));
    await say(ann, "At the lake");
    await keeps(ann, "originals", 3);
    await eventually(() => isStored(ann, "At the lake", "outbox"));
    assert.deepEqual(arrived(), []);

    await ann.reload();
    await becomes(arrived, ["red.webp", "blue.webp", "At the lake"]);
    assert.equal(fileOf(talk.messages.value[0]).w, 1_600);
    await answer(AVI.name, "Delete").click();
    await keeps(ann, "originals", 0);

    for (const word of ["one", "two", "three", "four", "last"]) await talk.send(`${word}\n`.repeat(8));
    await messages(ann).getByText("last").waitFor();
    await ann.reload();
    const picture = ann.locator("media-picture.loaded").nth(1);
    await becomes(() => picture.evaluate((element) => element.getBoundingClientRect().bottom < 0), true);
  },
);

browserTest("a cancelled photo leaves no copy, and an unchanged one is stored once", async (visit) => {
  const [ann, bob] = await Promise.all([visit.join("Ann"), visit.plainClient("Bob")]);
  await talkTo(ann, bob.user);
  const send = async (entry, files) =>
    (await attach(ann, entry, files)).getByRole("button", { name: "Send", exact: true }).click();
  const release = await hold(ann, "**/v1/uploads**");
  await send("File", [await photo(ann, "red")]);
  await eventually(() => isStored(ann, "result", "outbox"));
  await keeps(ann, "originals", 1);
  await keeps(ann, "written", 0);
  release();

  await keeps(ann, "originals", 0);
  await ann.evaluate(cancelDuringShrinking, `u:${bob.user}`);
  await send("Photos and videos", [await photo(ann, "green"), await photo(ann, "grey")]);
  await messages(ann).locator("media-picture.loaded").nth(1).waitFor();
  await keeps(ann, "written", 0);
});
