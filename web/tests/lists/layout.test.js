// Layout: the third column, skeletons, empty states, and the state of the connection.

import assert from "node:assert/strict";
import { photo } from "../support/attachments.js";
import { checkAccessibility } from "../support/axe.js";
import {
  assertAbsent,
  boxOf,
  browserTest,
  enterPassword,
  hold,
  messages,
  ready,
  say,
  signIn,
  UNREACHABLE,
} from "../support/browser.js";
import { becomes, eventually } from "../support/eventually.js";

const PHONE = { width: 390, height: 800 };

const button = (within, name) => within.getByRole("button", { name, exact: true });

async function openPage(visit) {
  const page = await (await visit.profile()).newPage();
  await page.goto(visit.url);
  return page;
}

browserTest("info and search stay beside a usable chat, until the window is too narrow", async (visit) => {
  const ann = await visit.join("Ann");
  const bob = await visit.plainClient("Bob");
  const group = await bob.createGroup("Choir 🎵", [visit.user("ann")]);
  const lines = [];
  for (let line = 0; line < 30; line++) lines.push(await group.send(line % 10 ? "La" : `Verse ${line}`));
  await ann.getByRole("link", { name: /Choir/ }).click();
  await messages(ann).getByText("Verse 20").waitFor();
  await becomes(() => ann.locator(".identity .avatar").innerText(), "🎵");

  await ann.locator(".identity").click();
  const info = ann.getByRole("dialog", { name: "Group info" });
  await becomes(
    () => Promise.all([ann.getByRole("main"), info].map(boxOf)),
    ([chat, column]) => chat.x + chat.width === column.x,
  );
  await say(ann, "Bravo");
  await messages(ann).getByText("Bravo").waitFor();
  await checkAccessibility(ann, "info column");
  await button(info, "Media, files and links").click();
  await info.getByText("Photos and videos from this chat appear here.").waitFor();
  await ann.keyboard.press("Escape");
  await button(info, "Search").click();

  const search = ann.getByRole("dialog", { name: "Search in" });
  await search.getByRole("searchbox").fill("verse");
  await search.getByText("3 results").waitFor();
  for (const [step, position, text] of [
    [() => ann.keyboard.press("Enter"), "1 of 3", "Verse 20"],
    [() => ann.keyboard.press("Enter"), "2 of 3", "Verse 10"],
    [() => button(search, "Previous result").click(), "1 of 3", "Verse 20"],
    [() => button(search, "Previous result").click(), "3 of 3", "Verse 0"],
    [() => button(search, "Next result").click(), "1 of 3", "Verse 20"],
    [() => search.getByText("Verse 0").click(), "3 of 3", "Verse 0"],
  ]) {
    await step();
    await search.getByText(position).waitFor();
    await eventually(() => isInView(messages(ann).getByText(text)));
  }
  await eventually(() => isInView(messages(ann).locator(".avatar").last()));
  await checkAccessibility(ann, "search column");

  await group.erase(lines[20]);
  await search.getByText("Verse 20").waitFor({ state: "detached" });
  await messages(ann).getByText("Verse 0").click({ button: "right" });
  await ann.getByRole("menuitem", { name: "Delete for me" }).click();
  await button(ann, "Delete").click();
  await search.getByText("1 result").waitFor();

  await ann.setViewportSize(PHONE);
  await ann.locator("dialog:modal").getByText("Verse 10").click();
  await search.waitFor({ state: "detached" });
  await button(ann, "Start a call").click();
  await ann.getByRole("menuitem", { name: "Voice call" }).click();
  await button(ann, "Hang up").click();
});

/** Whether an element is within the visible part of the messages. */
const isInView = (locator) =>
  locator.evaluate((element) => {
    const [own, area] = [element, element.closest(".scroll")].map((each) => each.getBoundingClientRect());
    return own.top >= area.top && own.bottom <= area.bottom;
  });

browserTest("a new user gets first steps, and gives a new group its picture", async (visit) => {
  const ann = await visit.join("Ann");
  const steps = ann.getByRole("group", { name: "Get started" });
  const choosePicture = async () => {
    const [chooser] = await Promise.all([ann.waitForEvent("filechooser"), button(ann, "Add a photo").click()]);
    await chooser.setFiles([await photo(ann, "red")]);
    await button(ann, "Use photo").click();
    await button(ann, "Change photo").waitFor();
  };
  await steps.waitFor();
  await ann.getByText("No chats yet").waitFor();
  await checkAccessibility(ann, "empty states");
  await button(steps, "Choose a profile picture").click();
  await choosePicture();
  await steps.getByRole("button", { name: /picture Completed/ }).waitFor();
  for (const name of ["Back", "Close"]) await button(ann, name).click();
  await button(steps, "Dismiss").click();
  await ann.reload();
  await ready(ann);
  await button(ann, "Start chatting").click();
  await assertAbsent(steps);

  await button(ann, "New group").click();
  await choosePicture();
  await ann.getByLabel("Group name").fill("Team 2");
  await button(ann, "Create group").click();
  await ann.locator(".identity img").waitFor();

  await ann.locator(".identity").click();
  await ann.getByRole("dialog", { name: "Group info" }).waitFor();
  await ann.keyboard.press("Escape");
  await ann.locator("group-sheet").waitFor({ state: "detached" });
});

browserTest(
  "skeletons stand for chats and messages, and the header tells of the connection",
  async (visit) => {
    const [ann, bob] = await Promise.all([visit.plainClient("Ann"), visit.plainClient("Bob")]);
    await ann.talk(`u:${bob.user}`).send("Hello Bob");
    const page = await (await visit.profile()).newPage();
    let isHeld = true;
    await page.routeWebSocket(/./, (socket) => (isHeld ? socket.close() : socket.connectToServer()));
    const release = await hold(page, "**/v1/conversations**");
    await page.goto(`${visit.url}/chat/#u:${bob.user}`);
    await enterPassword(page, ann.user);
    const state = page.getByRole("banner").getByRole("status");
    await state.getByText(/Connecting|No connection/).waitFor();
    await page.locator("talk-list .skeleton").waitFor();
    await page.locator("message-list .skeleton").waitFor();
    const { height } = await boxOf(page.getByRole("banner"));
    await assertAbsent(page.locator("link-line.shown"));
    await checkAccessibility(page, "skeletons");

    isHeld = false;
    release();
    await page.locator("talk-list").evaluate(({ chat }) => chat.reconnect());
    await messages(page).getByText("Hello Bob").waitFor();
    await becomes(() => page.locator(".skeleton:visible, link-state > *").count(), 0);
    assert.equal((await boxOf(page.getByRole("banner"))).height, height);
  },
  { allowed: UNREACHABLE },
);

browserTest(
  "a chat whose messages cannot be loaded says so, and loads them when it can",
  async (visit) => {
    const ann = await visit.plainClient("Ann");
    const page = await openPage(visit);
    await page.route("**/messages?*", (route) => route.abort("internetdisconnected"));
    await enterPassword(page, ann.user);
    await ready(page);
    await page.goto(`${visit.url}/chat/#u:${ann.user}`);
    const notice = page.getByText("This needs a connection. Try again later.");
    await notice.waitFor();
    await assertAbsent(page.locator("message-list .skeleton"));
    await checkAccessibility(page, "chat without a connection");

    await page.unrouteAll();
    await page.locator(".beginning").waitFor();
    await assertAbsent(notice.filter({ visible: true }));
  },
  { allowed: UNREACHABLE },
);

browserTest("a short chat shows its beginning when its history arrives after its last message", async (visit) => {
  const [ann, bob] = await Promise.all([visit.plainClient("Ann"), visit.plainClient("Bob")]);
  const talk = ann.talk(`u:${bob.user}`);
  for (const text of ["Bread", "Cheese"]) await talk.send(text);
  const page = await openPage(visit);
  const release = await hold(page, `**/*${bob.user}/messages?*`);
  await signIn(page, ann.user);
  await talk.send("Lemons");
  await page.getByRole("link", { name: /Lemons/ }).click();
  await messages(page).getByText("Lemons").waitFor();
  await assertAbsent(messages(page).getByText("Bread"));

  release();
  await messages(page).getByText("Bread").waitFor();
  await page.locator(".beginning").waitFor();
});
