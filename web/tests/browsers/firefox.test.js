// Test of the main path in Firefox. The other user has Chromium, so each browser decrypts the other's messages.

import assert from "node:assert/strict";
import { after } from "node:test";
import { fileURLToPath } from "node:url";
import { attach, photo } from "../support/attachments.js";
import { browserTest, installed, isStored, say, UNREACHABLE } from "../support/browser.js";
import { DEADLINE, eventually } from "../support/eventually.js";
import { launchFirefox, noFirefox } from "../support/firefox.js";

const PHOTO = fileURLToPath(new URL("../../chat/icon-192.png", import.meta.url));

/** Reports of Firefox about a socket that a stopped node or a reload has ended. */
const SOCKET_LOST = /connection to (the server at )?ws:/;

/** @type {import("puppeteer-core").Browser | undefined} */
let firefox;
after(() => firefox?.close());

/** Waits for a text in the conversation, in either browser. */
const sees = (page, text) =>
  eventually(() => page.evaluate((wanted) => document.querySelector("[role=log]")?.textContent.includes(wanted), text));

/** Waits for a decoded photo of this width, in either browser. Its thumbnail has the same width. */
const seesPhoto = (page, width) =>
  eventually(() =>
    page.$$eval(
      "[role=log] img.full",
      (images, wanted) => images.some(({ naturalWidth }) => naturalWidth === wanted),
      width,
    ),
  );

async function type(ann, selector, text) {
  await (await ann.waitForSelector(selector, { visible: true })).type(text);
}

const write = (ann, text) => type(ann, "compose-box textarea", `${text}\n`);

/** Creates the account `ann` in Firefox, with an open conversation. */
async function joinInFirefox(visit, partner) {
  firefox = await launchFirefox();
  const [ann] = await firefox.pages();
  ann.setDefaultTimeout(DEADLINE);
  ann.on("pageerror", ({ message }) => {
    if (!SOCKET_LOST.test(message)) visit.faults.push(`error in Firefox: ${message}`);
  });
  await ann.goto(`${visit.url}/chat/#u:${partner}`);
  await ann.locator("button::-p-text(Create account)").click();
  await type(ann, "[name=name]", "Ann");
  await type(ann, "[name=password]", "correct horse\n");
  await ann.waitForSelector("html[data-ready]");
  return ann;
}

async function exchangePhotos(ann, bob) {
  await ann.locator("compose-box [aria-label=Add]").click();
  const [chooser] = await Promise.all([ann.waitForFileChooser(), ann.locator("::-p-text(Photos and videos)").click()]);
  await chooser.accept([PHOTO]);
  await ann.locator("dialog[open] [aria-label=Send]").click();
  await seesPhoto(bob, 192);
  const dialog = await attach(bob, "Photos and videos", [await photo(bob, "teal", 240, 100)]);
  await dialog.getByRole("button", { name: "Send", exact: true }).click();
  await seesPhoto(ann, 240);
}

browserTest(
  "in Firefox, a user signs up, exchanges encrypted texts and photos, reloads, and writes offline",
  async (visit) => {
    const bob = await (await visit.profile()).newPage();
    let frames = "";
    bob.on("websocket", (socket) => socket.on("framereceived", ({ payload }) => (frames += payload)));
    await bob.goto(visit.url);
    await visit.register(bob, "Bob");
    const ann = await joinInFirefox(visit, visit.user("bob"));

    await write(ann, "A red panda");
    await bob.getByRole("link", { name: /A red panda/ }).click();
    await say(bob, "Show me");
    await sees(ann, "Show me");
    await exchangePhotos(ann, bob);

    await installed(ann);
    await ann.reload();
    await ann.waitForSelector("html[data-ready]");
    await sees(ann, "A red panda");
    await seesPhoto(ann, 240);

    await visit.cluster.down();
    await ann.reload();
    await sees(ann, "Show me");
    await write(ann, "An offline panda");
    await eventually(() => isStored(ann, "An offline panda", "outbox"));
    await visit.cluster.up();
    await sees(bob, "An offline panda");
    assert.match(frames, /mls/);
    assert.doesNotMatch(frames, / panda|image\/(jpeg|png)/);
  },
  { skip: noFirefox, allowed: UNREACHABLE },
);
