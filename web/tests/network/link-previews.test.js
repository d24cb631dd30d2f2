// Browser tests of link previews. The test answers in place of the node, so no site is asked.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { AXE, checkAccessibility } from "../support/axe.js";
import { assertAbsent, browserTest, isStored, makeContacts, messages, talkTo } from "../support/browser.js";
import { becomes, eventually } from "../support/eventually.js";

const picture = readFileSync(new URL("../../chat/icon-192.png", import.meta.url), "base64");
const PAGE = {
  title: "Rooks <b>remember</b> faces",
  description: "The birds know their friends after years.",
  picture,
};
const LINK = "https://birds.example/rooks#secret";

browserTest(
  "only the sender fetches a preview, after a tap, and it travels and ends with the encrypted text",
  async (visit) => {
    const context = await visit.profile({ viewport: { width: 390, height: 700 } });
    await context.addInitScript({ path: AXE });
    const ann = await context.newPage();
    let frames = "";
    ann.on("websocket", (socket) => socket.on("framesent", ({ payload }) => (frames += payload)));
    await ann.goto(visit.url);
    const [bob] = await Promise.all([visit.join("Bob"), visit.register(ann, "Ann"), visit.plainClient("Eve")]);
    await makeContacts(ann, bob);
    const refusal = await ann
      .locator("talk-list")
      .evaluate((/** @type {any} */ { chat }) => chat.call("POST /v1/previews", { url: "no link" }).catch(String));
    assert.match(refusal, /must be an https link/);
    /** @type {string[]} */
    const asked = [];
    await context.route("**/v1/previews", (route) => {
      asked.push(route.request().postDataJSON().url);
      return route.fulfill({ json: PAGE });
    });
    await Promise.all([talkTo(ann, visit.user("bob")), talkTo(bob, visit.user("ann"))]);
    await ann.getByRole("textbox", { name: "Message" }).fill(`Look: ${LINK}`);
    await ann.getByRole("button", { name: "Add preview" }).click();
    const consent = ann
      .getByRole("dialog", { name: "Add a link preview?" })
      .getByRole("button", { name: "Add preview" });
    await consent.waitFor();
    await checkAccessibility(ann, "question about link previews");
    await ann.locator("talk-list").evaluate((/** @type {any} */ { chat }) => chat.talk(`u:${chat.user}`).send("Note"));
    // A draft that vanishes and returns would also be a fault, so it is read once.
    const draft = await ann.locator("compose-box textarea").inputValue();
    assert.equal(draft, `Look: ${LINK}`, "after a change of the list");
    assert.equal(asked.length, 0);
    await consent.click();
    await ann.getByRole("button", { name: "Remove preview" }).waitFor();
    await ann.keyboard.press("Enter");
    const card = messages(bob).getByRole("link", { name: PAGE.title });
    await card.getByText("birds.example").waitFor();
    await becomes(() => card.locator("img").count(), 1);
    assert.deepEqual(asked, ["https://birds.example/rooks"]);
    await ann.getByRole("textbox", { name: "Message" }).fill(LINK);
    await ann.getByRole("button", { name: "Add preview" }).click();
    await ann.getByRole("button", { name: "Remove preview" }).waitFor();
    await checkAccessibility(ann, "link previews");

    await ann.locator("talk-list").evaluate(
      async (/** @type {any} */ { chat }, [toBob, toEve, url]) => {
        await chat.talk(toEve).send({ body: url, preview: { url, title: "Rooks in clear text" } });
        const talk = chat.talk(toBob);
        await talk.erase(talk.messages.value.at(-1));
        await talk.send({ body: "https://bank.example", preview: { url, title: "Invented" } });
      },
      [`u:${visit.user("bob")}`, `u:${visit.user("eve")}`, LINK],
    );
    await messages(bob).getByText("bank.example").waitFor();
    await assertAbsent(bob.locator(".preview-card"));
    assert.doesNotMatch(frames, /Rooks |"preview"/);
    await eventually(async () => !(await isStored(bob, PAGE.title)) && !(await isStored(ann, PAGE.title)));

    await ann.goto(`${visit.url}/chat/#u:${visit.user("eve")}`);
    await ann.getByRole("button", { name: "Messages are not end-to-end encrypted" }).waitFor();
    await ann.getByRole("textbox", { name: "Message" }).fill(LINK);
    await assertAbsent(ann.getByRole("button", { name: "Add preview" }), "clear text has no preview");
  },
  { settings: "previews = true" },
);
