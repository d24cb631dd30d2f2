// Browser test of the prompts after joining. `chat/tests/prompts.test.js` has their order on each platform.

import assert from "node:assert/strict";
import { AXE, checkAccessibility } from "./support/axe.js";
import { assertAbsent, browserTest, ready } from "./support/browser.js";
import { becomes } from "./support/eventually.js";

/** Plays a browser whose user blocks notifications, and that offers the installation before the chat has loaded. */
function playBrowser() {
  Object.defineProperty(Notification, "permission", { get: () => sessionStorage.getItem("permission") ?? "default" });
  Notification.requestPermission = async () => sessionStorage.setItem("permission", "denied");
  const prompt = async () => void Object.assign(globalThis, { isAskedToInstall: true });
  addEventListener("load", () => dispatchEvent(Object.assign(new Event("beforeinstallprompt"), { prompt })));
}

/** Records each place that the first chat of the list has in any frame, from the first paint on. */
function watchFirstRow() {
  const tops = (globalThis.tops = new Set());
  const look = () => {
    const row = document.querySelector("talk-row");
    if (row) tops.add(row.getBoundingClientRect().top);
    requestAnimationFrame(look);
  };
  look();
}

browserTest("a newcomer is led to notifications, installation and the backup, one at a time", async (visit) => {
  const context = await visit.profile({ viewport: { width: 390, height: 844 }, hasTouch: true });
  await context.addInitScript({ path: AXE });
  await context.addInitScript(playBrowser);
  const ann = await context.newPage();
  await ann.goto(visit.url);
  await visit.register(ann, "Ann");
  const press = (name) => ann.getByRole("button", { name, exact: true }).click();
  const shows = (...titles) => becomes(() => ann.locator("talk-list .offer b").allInnerTexts(), titles);
  const remedy = ann.getByText("Allow them in the browser’s settings");

  await shows("Get notified of messages and calls?");
  await ann.evaluate((user) => void (location.hash = `u:${user}`), visit.user("ann"));
  await ann.locator("prompt-owner").getByText("Get notified").waitFor();
  await checkAccessibility(ann, "prompt in a conversation");
  await press("Turn on");
  await press("Back to the list");
  await shows("Install Rookery on this device?");
  await remedy.waitFor();
  await checkAccessibility(ann, "prompt and line in the list");
  await press("Install");
  await becomes(() => ann.evaluate(() => globalThis.isAskedToInstall), true);
  await shows("Back up your chats");

  await ann.evaluate(() => {
    const { chat } = document.querySelector("talk-list");
    return chat.talk(`u:${chat.user}`).send("A note");
  });
  await ann.locator("talk-row").waitFor();
  await context.addInitScript(watchFirstRow);
  await ann.reload();
  await shows("Back up your chats");
  await remedy.waitFor();
  await press("Dismiss");
  assert.equal(await ann.evaluate(() => globalThis.tops.size), 1, "neither the prompt nor the line moves a chat");

  await ann.reload();
  await ready(ann);
  await shows("Back up your chats");
  await assertAbsent(remedy);
  await press("Settings");
  await remedy.waitFor();
  await ann.getByRole("button", { name: "Install Rookery" }).waitFor();

  // Version 0.5 stores these answers.
  await ann.evaluate(() => {
    sessionStorage.removeItem("permission");
    for (const key of ["notifications-offered", "install-advised"]) localStorage.setItem(key, "yes");
  });
  await ann.reload();
  await shows("Back up your chats");
  await ann.locator(".status-line").getByRole("button", { name: "Turn on" }).waitFor();

  // A prompt that stays unanswered for a day gives way.
  await ann.evaluate(() => {
    localStorage.removeItem("notifications-offered");
    localStorage.setItem("notifications-offered since", `${Date.now() - 86_500_000}`);
  });
  await ann.reload();
  await becomes(() => ann.evaluate(() => localStorage.getItem("notifications-offered")), "yes");
  await shows("Back up your chats");
});
