// Tests of the chat as two people use it.

import assert from "node:assert/strict";
import { until } from "../client/tests/cluster.js";
import { assertAbsent, browserTest, keeps, makeContacts, messages, say, talkTo, TICK } from "./support/browser.js";
import { becomes, eventually } from "./support/eventually.js";

browserTest("two people chat, with check marks, typing and last seen", async (visit) => {
  const [ann, bob] = await Promise.all([visit.person("Ann"), visit.join("Bob")]);
  await makeContacts(ann, bob);
  await talkTo(ann, visit.user("bob"));
  const status = ann.getByRole("main").getByRole("button", { name: "Bob" });
  await status.getByText("online").waitFor();
  await say(ann, "Hello Bob");
  const hello = messages(ann).filter({ hasText: "Hello Bob" });
  // Bob's browser has the message. He has not seen it yet.
  await hello.getByRole("img", { name: "Delivered" }).waitFor();
  await bob.getByRole("link", { name: /Ann.*Hello Bob/ }).click();
  await messages(bob).filter({ hasText: "Hello Bob" }).waitFor();
  await hello.getByRole("img", { name: "Read" }).waitFor();

  await bob.getByRole("textbox", { name: "Message" }).pressSequentially("Good morning");
  await status.getByText("typing").waitFor();
  await bob.keyboard.press("Enter");
  await messages(ann).filter({ hasText: "Good morning" }).waitFor();
  await status.getByText("typing").waitFor({ state: "detached" });

  await bob.close();
  await status.getByText("last seen").waitFor();
});

browserTest("a text with HTML stays text", async (visit) => {
  const [ann, eve] = await Promise.all([visit.person("Ann"), visit.encryptedClient("Eve")]);
  const text = `<img src="/none" onerror="document.title = 'broken'"> & <b>bold</b>`;
  await eve.talk(`u:${visit.user("ann")}`).send(text);
  await ann.getByRole("link", { name: /Eve/ }).click();
  await messages(ann).getByText(text).waitFor();
  await say(ann, text);
  await messages(ann).getByText(text).nth(1).waitFor();
  await assertAbsent(ann.locator("img[onerror]"));
});

browserTest("marks make a text bold, and a link keeps its characters", async (visit) => {
  const [ann] = await Promise.all([visit.person("Ann"), visit.encryptedClient("Bob")]);
  await talkTo(ann, visit.user("bob"));
  await say(ann, "*Dinner at _eight_*, see https://example.org/_a_/b and `*x*`");
  const message = messages(ann).filter({ hasText: "Dinner at eight, see" });
  await becomes(() => message.locator("strong").textContent(), "Dinner at eight");
  await becomes(() => message.locator("strong em").textContent(), "eight");
  await becomes(() => message.getByRole("link").getAttribute("href"), "https://example.org/_a_/b");
  await becomes(() => message.locator("code").textContent(), "*x*");
});

browserTest("a mention finds names with accents, and inside Chinese text", async (visit) => {
  const [page, bob] = await Promise.all([visit.person("Ann"), visit.plainClient("Bob")]);
  await bob.profile({ name: "王小明 Álvarez" });
  await page
    .locator("talk-list")
    .evaluate(async ({ chat }, user) => void (await chat.createGroup("Lake", [user])), bob.user);
  await page.getByRole("link", { name: /Lake/ }).click();
  const input = page.getByRole("textbox", { name: "Message" });
  for (const [before, typed] of [
    ["Hi ", "@alva"],
    ["你好", "＠小明"],
  ]) {
    const option = page.getByRole("option", { name: /Álvarez/ });
    // The profiles of the members can arrive after the first letters.
    await eventually(() => input.fill(before + typed).then(() => option.isVisible()));
    await option.click();
    await becomes(() => input.inputValue(), `${before}@王小明 Álvarez `);
  }
  await input.press("Enter");
  const [{ last }] = await until(bob.conversations, ([first]) => first?.last?.mentions.length);
  assert.deepEqual([last.body, last.mentions], [`你好@${bob.user}`, [bob.user]]);
});

browserTest(
  "texts of all scripts are shown and found, and a reply keeps its quote until that is deleted",
  async (visit) => {
    const [page, bob] = await Promise.all([visit.join("Ann"), visit.plainClient("Bob")]);
    await talkTo(page, visit.user("bob"));
    await say(page, "Hello\n*سلام* Ann _خوبی_", "> Buy?\n- tea\n- www.example.org");
    await messages(page).getByRole("img", { name: TICK }).first().waitFor();
    const log = page.getByRole("log");
    await log.locator("blockquote", { hasText: "Buy?" }).waitFor();
    await becomes(() => log.locator("ul a").getAttribute("href"), "https://www.example.org");
    await becomes(
      () => log.evaluate((all) => ["strong", "em"].map((tag) => all.querySelector(tag)?.offsetLeft)),
      ([first, last]) => first > last,
      "the Persian line runs from right to left",
    );

    const talk = bob.talk(`u:${visit.user("ann")}`);
    const sent = await talk.send("去北京");
    await messages(page).filter({ hasText: "去北京" }).click({ button: "right" });
    await page.getByRole("menuitem", { name: "Reply" }).click();
    const input = page.getByRole("textbox", { name: "Message" });
    await input.fill("好");
    for (const key of ["Enter", "Escape"]) await input.dispatchEvent("keydown", { key, keyCode: 229 });
    await keeps(page, "drafts", 1);
    await page.clock.install();
    await page.reload();
    const banner = page.locator("compose-box .banner", { hasText: "Reply to" });
    await banner.getByText("去北京").waitFor();
    await becomes(() => input.inputValue(), "好");

    await page.getByRole("button", { name: "Search in this conversation" }).click();
    await page.locator("search-sheet input").fill("京");
    await page.locator("search-sheet mark", { hasText: "京" }).click();
    await talk.erase(sent);
    await banner.waitFor({ state: "hidden" });

    await page.clock.setSystemTime(new Date(sent.at).setHours(36));
    await page.clock.fastForward(10_000);
    await log.getByText("Yesterday", { exact: true }).waitFor();
  },
);
