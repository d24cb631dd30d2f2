// Tests of the chat as two people use it.

import assert from "node:assert/strict";
import { browserTest, makeContacts, messages, say, talkTo } from "./support/browser.js";

browserTest("two people chat, with check marks, typing and last seen", async (visit) => {
  const [ann, bob] = await Promise.all([visit.join("Ann"), visit.join("Bob")]);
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
  const [ann, bob] = await Promise.all([visit.join("Ann"), visit.join("Bob")]);
  const text = `<img src="/none" onerror="document.title = 'broken'"> & <b>bold</b>`;
  await talkTo(ann, visit.user("bob"));
  await say(ann, text);
  await bob.getByRole("link", { name: /Ann/ }).click();
  await messages(bob).getByText(text).waitFor();
  assert.notEqual(await bob.title(), "broken");
});

browserTest("marks make a text bold, and a link keeps its characters", async (visit) => {
  const ann = await visit.join("Ann");
  await visit.join("Bob");
  await talkTo(ann, visit.user("bob"));
  await say(ann, "*Dinner at _eight_*, see https://example.org/_a_/b and `*x*`");
  const message = messages(ann).filter({ hasText: "Dinner at eight, see" });
  assert.equal(await message.locator("strong").textContent(), "Dinner at eight");
  assert.equal(await message.locator("strong em").textContent(), "eight");
  assert.equal(await message.getByRole("link").getAttribute("href"), "https://example.org/_a_/b");
  assert.equal(await message.locator("code").textContent(), "*x*");
});
