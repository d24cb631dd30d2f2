// Browser tests of the text fields: typed text reaches its field, and is never lost.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { until } from "../client/tests/cluster.js";
import { attach } from "./support/attachments.js";
import { assertAbsent, browserTest, messages, say } from "./support/browser.js";
import { becomes } from "./support/eventually.js";

const OPTIONS = { settings: "[media]\nsize_max_mib = 1\n" };

const hasFocus = (locator) => becomes(() => locator.evaluate((element) => element === document.activeElement), true);
const hasValue = (locator, text) => becomes(() => locator.inputValue(), text);
const inputOf = (page) => page.getByRole("textbox", { name: "Message" });

/** Opens a new group of Ann, in which Jane has written two links. */
async function group(visit, title) {
  const [page, jane] = await Promise.all([visit.person("Ann"), visit.plainClient("Jane")]);
  await jane.profile({ name: "Jane Doe" });
  const conv = await page
    .locator("talk-list")
    .evaluate(async ({ chat }, [name, user]) => (await chat.createGroup(name, [user])).conv, [title, jane.user]);
  await page.getByRole("link", { name: title }).click();
  for (const body of ["See example.org", "Or example.com"]) await jane.talk(conv).send(body);
  await messages(page).getByText("example.com").waitFor();
  return page;
}

browserTest(
  "keys reach the input from anywhere, undo takes back insertions, and the messages are one tab stop",
  async (visit) => {
    const page = await group(visit, "Lake");
    const [{ keyboard }, input, area] = [page, inputOf(page), page.locator("message-list .scroll")];
    await page.getByRole("link", { name: "Lake" }).click();
    await keyboard.type("Hi @jane d");
    await page.getByRole("option", { name: /Jane Doe/ }).waitFor();
    await keyboard.press("Enter");
    await hasValue(input, "Hi @Jane Doe ");
    await keyboard.press("Control+Z");
    await hasValue(input, "Hi @jane d");

    await input.fill("Yes");
    await page.getByRole("button", { name: "Emoji", exact: true }).click();
    await page.getByRole("searchbox", { name: "Search emoji" }).fill("thumbs up");
    await page.locator("emoji-panel button", { hasText: "👍" }).first().click();
    await becomes(async () => (await input.inputValue()).startsWith("Yes👍"), true);
    await keyboard.press("Escape");
    await keyboard.press("Control+Z");
    await hasValue(input, "Yes");

    await keyboard.press("Control+A");
    await keyboard.press("Control+X");
    await area.focus();
    await keyboard.press("Control+V");
    await hasValue(input, "Yes");

    const [first, last] = ["example.org", "example.com"].map((text) => messages(page).filter({ hasText: text }));
    for (let presses = 0; !(await area.evaluate((element) => element === document.activeElement)); presses++) {
      assert.ok(presses < 10);
      await keyboard.press("Shift+Tab");
      await assertAbsent(page.getByRole("log").locator(":focus"));
    }
    await keyboard.press("ArrowUp");
    await hasFocus(last);
    await keyboard.press("ArrowLeft");
    await hasFocus(last.getByRole("link"));
    await keyboard.press("ArrowUp");
    await hasFocus(first);
    await keyboard.press("Space");
    await page.getByRole("menu").waitFor();
    await keyboard.type("x");
    await keyboard.press("Escape");
    await hasFocus(first);
    await keyboard.press("Tab");
    await hasFocus(page.getByRole("button", { name: "Add", exact: true }));
    await hasValue(input, "Yes");
  },
  OPTIONS,
);

browserTest(
  "a caption offers members and stays as a draft, and a file above the limit is refused",
  async (visit) => {
    const page = await group(visit, "Hills");
    const fileOf = (name, buffer) => ({ name, mimeType: "application/octet-stream", buffer });
    const files = [fileOf("packs.log", Buffer.alloc(1.2e6)), fileOf("large.bin", randomBytes(1.2e6))];
    const dialog = await attach(page, "File", files);
    const send = dialog.getByRole("button", { name: "Send", exact: true });
    await dialog.getByText("large.bin is too large. You can send files of up to 1 MB.").waitFor();
    await becomes(() => send.isDisabled(), true);
    await dialog.getByRole("button", { name: "Remove large.bin" }).click();
    await becomes(() => send.isDisabled(), false);

    await dialog.getByLabel("Caption").fill("For @doe");
    await dialog.getByRole("option", { name: /Jane Doe/ }).click();
    await page.keyboard.press("Escape");
    await dialog.waitFor({ state: "detached" });
    await hasValue(inputOf(page), "For @Jane Doe ");

    await attach(page, "File", [files[0]]);
    await send.click();
    await messages(page).filter({ hasText: "For @Jane Doe" }).getByRole("img", { name: "Delivered" }).waitFor();
    await hasValue(inputOf(page), "");
  },
  OPTIONS,
);

browserTest(
  "a story waits for a begun answer, which stays with it, and a new story is a draft",
  async (visit) => {
    const [page, bob] = await Promise.all([visit.person("Ann"), visit.plainClient("Bob")]);
    const talk = bob.talk(`u:${visit.user("ann")}`);
    await talk.send("Hello");
    await page.getByRole("link", { name: /Bob.*Hello/ }).click();
    await say(page, "Hi");
    await until(talk.messages, (all) => all.at(-1)?.body === "Hi");
    // The longest reading time keeps a slow machine from missing the story.
    const story = await talk.send({ kind: ".story", body: "At the lake. ".repeat(20), ttl: 3_600 });
    await talk.send({ kind: ".story", body: "At home. ".repeat(30), ttl: 3_600 });
    await talk.send("Look");
    await messages(page).getByText("Look").waitFor();

    const ring = page.getByRole("list", { name: "Stories" }).getByRole("button", { name: /^Bob/ });
    const viewer = page.locator("dialog.stories");
    const answer = viewer.getByRole("textbox", { name: "Reply" });
    await ring.click();
    await answer.fill("Is it warm?");
    await viewer.getByText("At the lake").click();
    await viewer.getByRole("button", { name: "Continue", disabled: true }).waitFor();
    await hasValue(answer, "Is it warm?");
    await viewer.getByRole("button", { name: "Next story" }).click();
    await viewer.getByText("At home").waitFor();
    await hasValue(answer, "");
    await page.keyboard.press("Escape");
    await viewer.waitFor({ state: "detached" });
    await ring.click();
    await viewer.getByText("At the lake").waitFor();
    await hasValue(answer, "Is it warm?");
    await page.keyboard.press("Escape");
    await viewer.waitFor({ state: "detached" });
    await inputOf(page).fill("Nice");
    await talk.erase(story);
    await hasValue(inputOf(page), "Nice\nIs it warm?");

    const text = page.getByRole("textbox", { name: "Story text" });
    const openEditor = async () => {
      await page.getByRole("button", { name: "New chat" }).click();
      await page.getByRole("dialog").getByRole("button", { name: "New story" }).click();
    };
    await openEditor();
    await text.fill("On the hill");
    await page.keyboard.press("Escape");
    await text.waitFor({ state: "detached" });
    await openEditor();
    await hasValue(text, "On the hill");
  },
  OPTIONS,
);
