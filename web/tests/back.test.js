// Browser tests of Back: each step closes one layer, as on an iPhone, which has no `CloseWatcher`.

import assert from "node:assert/strict";
import { AXE, checkAccessibility } from "./support/axe.js";
import { assertAbsent, browserTest, messages, ready, settled } from "./support/browser.js";
import { becomes } from "./support/eventually.js";

const PHONE = { viewport: { width: 390, height: 844 }, hasTouch: true, isMobile: true };

const press = (scope, name) => scope.getByRole("button", { name, exact: true }).click();
const choose = (page, name) => page.getByRole("menuitem", { name, exact: true }).click();
const heading = (page, name) => page.getByRole("heading", { name, exact: true });
const input = (page) => page.getByRole("textbox", { name: "Message" });

/** Waits until the history has this number of entries before the current one. The tab begins with the list. */
const hasDepth = (page, depth) => becomes(() => page.evaluate(() => navigation.currentEntry.index), depth);

/** Goes back from the topmost of some layers, and waits until an element has gone. */
async function back(page, depth, closed) {
  await closed.waitFor();
  await hasDepth(page, depth);
  await page.evaluate(() => history.back());
  await closed.waitFor({ state: "hidden" });
  await hasDepth(page, depth - 1);
}

async function leaveLayersOfChat(page) {
  await press(page, "Add");
  await back(page, 2, page.getByRole("menu"));
  await press(page, "Emoji");
  await back(page, 2, page.locator("emoji-panel"));
  await messages(page).getByText("Buy bread").click({ button: "right" });
  await choose(page, "Select");
  await back(page, 2, page.locator("selection-bar"));

  await page.locator("talk-view .identity").click();
  await page.locator("[data-for=gallery]").click();
  await back(page, 3, page.locator("chat-gallery"));
  await page.locator("[data-for=gallery]").click();
  await page.keyboard.press("Escape");
  await hasDepth(page, 2);
  await page.locator("[data-for=gallery]").click();
  await hasDepth(page, 3);
  await page.reload();
  await ready(page);
  await hasDepth(page, 1);
}

async function returnToResultsOfChat(page) {
  const sheet = page.locator("search-sheet");
  await press(page, "Actions");
  await choose(page, "Search");
  await sheet.getByRole("searchbox").fill("buy");
  await sheet.getByRole("button", { name: "Buy milk" }).click();
  await sheet.waitFor({ state: "detached" });
  await page.locator("talk-list").evaluate(async ({ chat }) => {
    const talk = chat.talk(`u:${chat.user}`);
    await talk.erase(talk.messages.value.find(({ body }) => body === "Buy bread"));
  });
  await hasDepth(page, 3);
  await page.evaluate(() => history.back());
  await becomes(() => sheet.locator(".found small").allInnerTexts(), ["Buy milk"]);
  await back(page, 2, sheet);
}

async function leaveLayersOfList(page) {
  const hit = page.locator("talk-list .found");
  await page.getByRole("searchbox", { name: "Search" }).fill("milk");
  await hit.waitFor();
  await checkAccessibility(page, "messages in the list");
  await page.evaluate(() => dispatchEvent(new Event("pagehide")));
  assert.doesNotMatch(await page.evaluate(() => localStorage.getItem("last-list")), /Buy/);
  await hit.click();
  await back(page, 2, input(page));
  await back(page, 1, hit);

  await page.getByRole("button", { name: /^Archive/ }).click();
  await page.getByRole("link", { name: "Choir" }).click();
  await press(page, "Back to the list");
  await back(page, 1, heading(page, "Archive"));
  await press(page, "Unread");
  await back(page, 1, page.getByRole("button", { name: "Unread", pressed: true }));
}

/** Chromium would skip all entries if Back added one. It lets a page refuse only one Escape for each gesture. */
async function leavePagesOfSettings(page) {
  const openSubpage = async () => {
    await page.getByRole("button", { name: /^Devices/ }).click();
    await press(page, "Link a device");
    await heading(page, "Link a device").waitFor();
  };
  await press(page, "Settings");
  await openSubpage();
  await back(page, 3, heading(page, "Link a device"));
  await back(page, 2, heading(page, "Devices"));
  await openSubpage();
  await page.keyboard.press("Escape");
  await page.keyboard.press("Escape");
  await back(page, 1, heading(page, "Settings"));
}

/** Changes the address while the history still returns from a closed sheet. */
async function raceWithLink(page, conv) {
  await press(page, "Settings");
  await page.getByRole("button", { name: /^Devices/ }).click();
  await hasDepth(page, 2);
  await page.evaluate(async (address) => {
    document.querySelector("dialog[open]").close();
    await new Promise((resolve) => setTimeout(resolve));
    location.hash = address;
  }, conv);
  await back(page, 1, input(page));
  await heading(page, "Chats").waitFor();
}

/** Android's key is a close request, as Escape is. Chromium would skip the entry of a chat that opens without a gesture. */
async function leaveNotifiedChat(page, convs) {
  await page.evaluate(() => Object.defineProperty(navigator.userActivation, "isActive", { value: false }));
  for (const conv of convs) {
    await page.evaluate((open) => {
      navigator.serviceWorker.dispatchEvent(new MessageEvent("message", { data: { open } }));
    }, conv);
    await becomes(() => page.locator("talk-view").evaluate((view) => view.conv), conv);
  }
  await page.keyboard.press("Escape");
  await heading(page, "Chats").waitFor();
  await hasDepth(page, 0);
}

/** Closes a sheet beside a slow write. A settled page has finished both. */
async function settleAfterSheet(page) {
  await press(page, "Settings");
  await hasDepth(page, 1);
  await page.locator("talk-list").evaluate(({ chat }) => {
    const { store } = chat.data;
    const write = store.write.bind(store);
    store.write = async (rows) => {
      await new Promise((resolve) => setTimeout(resolve, 300));
      await write(rows);
      window.isWritten = true;
    };
    void chat.talk(`u:${chat.user}`).send("Buy eggs");
    document.querySelector("dialog[open]").close();
  });
  await settled(page);
  const state = await page.evaluate(() => [navigation.currentEntry.index, window.isWritten]);
  assert.deepEqual(state, [0, true]);
}

/** Safari plays a swipe by itself, and says so in the event. Any other Back slides the conversation out. */
async function swipeBack(page, conv) {
  await page.emulateMedia({ reducedMotion: "no-preference" });
  for (const isSwipe of [false, true]) {
    await page.evaluate((address) => void (location.hash = address), conv);
    await input(page).waitFor();
    await becomes(() => page.locator(".place").evaluate((place) => place.getAnimations().length), 0);
    await hasDepth(page, 1);
    const slides = await page.locator(".place").evaluate(async (place, value) => {
      Object.defineProperty(PopStateEvent.prototype, "hasUAVisualTransition", { value, configurable: true });
      history.back();
      await new Promise((resolve) => addEventListener("popstate", resolve, { once: true }));
      return place.getAnimations().length > 0;
    }, isSwipe);
    assert.equal(slides, !isSwipe);
    await page.locator("talk-view").waitFor({ state: "detached" });
  }
}

browserTest("Back closes one layer at a time, down to the list, and returns to search results", async (visit) => {
  const first = await visit.join("Ann", { options: PHONE });
  const choir = await first.locator("talk-list").evaluate(async ({ chat }) => {
    for (const text of ["Buy milk", "Buy bread"]) await chat.talk(`u:${chat.user}`).send(text);
    const group = await chat.createGroup("Choir", []);
    await group.set({ archived: true });
    return group.conv;
  });
  await first.getByRole("button", { name: /^Archive/ }).waitFor();
  const notes = `u:${visit.user("ann")}`;
  await leaveNotifiedChat(first, [choir, notes]);

  const page = await first.context().newPage();
  await first.close();
  await page.addInitScript({ path: AXE });
  await page.addInitScript(() => delete window.CloseWatcher);
  await page.goto(`${visit.url}/chat/#${notes}`);
  await ready(page);

  await leaveLayersOfChat(page);
  await returnToResultsOfChat(page);
  await back(page, 1, input(page));
  await leaveLayersOfList(page);
  await leavePagesOfSettings(page);
  await raceWithLink(page, notes);
  await settleAfterSheet(page);
  await assertAbsent(page.getByRole("dialog"));
  await swipeBack(page, notes);
});
