// Tests that the chat can be used without a mouse and without seeing it.

import assert from "node:assert/strict";
import { until } from "../client/tests/cluster.js";
import { checkAccessibility } from "./support/axe.js";
import { browserTest, messages, say } from "./support/browser.js";

/** @import { Locator, Page } from "playwright-core" */

browserTest("axe finds no barrier in the views of the chat", async (visit) => {
  const page = await (await visit.profile({ reducedMotion: "no-preference" })).newPage();
  await page.goto(visit.url);
  await page.getByLabel("User name").waitFor();
  await checkAccessibility(page, "sign-in");
  const ann = await visit.register(page, "Ann");
  const bob = await visit.encryptedClient("Bob");
  for (const text of ["Hello Ann", "See https://example.com/"]) await bob.talk(`u:${visit.user("ann")}`).send(text);
  await ann.getByRole("link", { name: /Bob/ }).waitFor();
  await checkAccessibility(page, "list");
  await ann.getByRole("link", { name: /Bob/ }).click();
  await messages(ann).filter({ hasText: "See" }).waitFor();
  await say(ann, "Hello Bob");
  await checkAccessibility(page, "conversation");
  await ann.getByRole("button", { name: "Settings" }).click();
  await ann.getByRole("dialog").getByText("Devices").waitFor();
  await checkAccessibility(page, "settings");
  await ann.keyboard.press("Escape");
  await ann.getByRole("button", { name: "New chat" }).click();
  await ann.getByRole("button", { name: "New story" }).click();
  await ann.getByRole("textbox", { name: "Story text" }).fill("At the lake");
  await checkAccessibility(page, "editor of a story");
  await ann.getByRole("button", { name: "Send story" }).click();
  await ann.getByRole("list", { name: "Stories" }).getByRole("button", { name: "Your story" }).click();
  await ann
    .getByRole("dialog", { name: /Your story/ })
    .getByRole("button", { name: "Seen by 0 of 1" })
    .click();
  await checkAccessibility(page, "story");
});

browserTest("two people find each other and chat with the keyboard alone", async (visit) => {
  const page = await (await visit.profile()).newPage();
  const { keyboard } = page;
  /** Presses Tab until the wanted element has the focus. @param {Locator} wanted */
  const tabTo = async (wanted, key = "Tab") => {
    for (let presses = 0; presses < 30; presses++) {
      if (await wanted.evaluate((element) => element === document.activeElement)) return;
      await keyboard.press(key);
    }
    assert.fail(`not reached with ${key}: ${wanted}`);
  };
  const bob = await visit.encryptedClient("Bob");
  await page.goto(visit.url);
  await page.getByLabel("User name").waitFor();
  await tabTo(page.getByRole("button", { name: "Create account" }), "Shift+Tab");
  await keyboard.press("Enter");
  await tabTo(page.getByLabel("Your name"));
  await keyboard.type("Ann");
  await tabTo(page.getByLabel("User name"));
  await keyboard.press("Control+A");
  await keyboard.type(visit.user("ann"));
  await tabTo(page.getByLabel("Password", { exact: true }));
  await keyboard.type("correct horse");
  await keyboard.press("Enter");

  const add = page.getByRole("button", { name: "New chat" });
  await add.waitFor();
  await tabTo(add);
  await keyboard.press("Enter");
  await tabTo(page.getByRole("searchbox", { name: "Find people" }));
  await keyboard.type(visit.user("bob"));
  await page.getByRole("list", { name: "People" }).getByRole("button").waitFor();
  await keyboard.press("Enter");
  await tabTo(page.getByRole("textbox", { name: "Message" }));
  await keyboard.type("Hello Bob");
  await keyboard.press("Enter");
  await messages(page).filter({ hasText: "Hello Bob" }).getByRole("img", { name: "Delivered" }).waitFor();

  const talk = bob.talk(`u:${visit.user("ann")}`);
  const { mid } = await talk.send("Hello Ann");
  await messages(page).filter({ hasText: "Hello Ann" }).waitFor();
  // An arrow key in the empty input replies to the last message.
  await keyboard.press("ArrowUp");
  await page.getByText("Reply to Bob").waitFor();
  await keyboard.type("How are you?");
  await keyboard.press("Enter");
  await messages(page)
    .filter({ hasText: "How are you?" })
    .getByRole("button", { name: /Hello Ann/ })
    .waitFor();
  await until(talk.messages, (all) => all.some(({ body, replyTo }) => body === "How are you?" && replyTo === mid));
});
