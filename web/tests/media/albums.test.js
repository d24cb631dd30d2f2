// Browser tests of the actions on single photos: in an album, in a selection, in the viewer and in the gallery.

import assert from "node:assert/strict";
import { fileOf } from "../../client/rookery.js";
import { until } from "../../client/tests/cluster.js";
import { attach, photo } from "../support/attachments.js";
import { checkAccessibility } from "../support/axe.js";
import { assertAbsent, boxOf, browserTest, makeContacts, messages, talkTo, TICK } from "../support/browser.js";
import { becomes } from "../support/eventually.js";

const PHONE = { viewport: { width: 390, height: 780 }, hasTouch: true, isMobile: true };
const COLOURS = ["red", "green", "blue", "gold"];

const tap = (scope, name, role = "button") => scope.getByRole(role, { name, exact: true }).tap();
const pictures = (scope) => scope.locator("media-picture");
const namesIn = (all) => all.flatMap((message) => fileOf(message)?.name.split(".")[0] ?? []);

async function choose(target, entry, role = "menuitem") {
  await target.click({ button: "right", position: { x: 30, y: 30 } });
  await tap(target.page(), entry, role);
}

async function forwardTo(page, name, count) {
  const sheet = page.locator("forward-sheet");
  await sheet.getByText(count, { exact: true }).waitFor();
  await becomes(() => sheet.locator(".thumbnail").count(), parseInt(count));
  await sheet.getByRole("checkbox", { name }).tap();
  await tap(sheet, "Send");
  await sheet.waitFor({ state: "detached" });
}

/** The node has the library's messages, which the test reads and answers without a screen. */
async function openChatWith(visit) {
  const [ann, bob] = await Promise.all([visit.join("Ann", { options: PHONE }), visit.plainClient("Bob")]);
  await makeContacts(ann, bob);
  await talkTo(ann, bob.user);
  const files = await Promise.all(COLOURS.map((colour) => photo(ann, colour)));
  await tap(await attach(ann, "Photos and videos", files), "Send");
  const talk = bob.talk(`u:${visit.user("ann")}`);
  const all = await until(talk.messages, (list) => namesIn(list).length === COLOURS.length);
  await messages(ann).getByRole("img", { name: TICK }).waitFor();
  const photos = COLOURS.map((colour) => all.find((message) => namesIn([message])[0] === colour));
  return { ann, bob, talk, photos };
}

async function actOnOnePhoto({ ann, talk, photos }) {
  const album = pictures(messages(ann).first());
  await album.nth(0).click({ button: "right" });
  await becomes(
    () => Promise.all([ann.locator("message-list"), album.nth(0), ann.getByRole("menu")].map(boxOf)),
    ([list, pressed, menu]) => pressed.y >= list.y && pressed.y + pressed.height <= menu.y,
  );
  await tap(ann, "👍", "menuitemradio");
  await talk.react(photos[2], "❤️");
  await album.nth(0).getByRole("button", { name: "👍 You" }).waitFor();
  await album.nth(2).getByRole("button", { name: "❤️ Bob" }).waitFor();

  await choose(album.nth(1), "Reply");
  await ann.locator("compose-box .quote img").waitFor();
  await ann.getByRole("textbox", { name: "Message" }).fill("Print it");
  await tap(ann, "Send");
  await until(talk.messages, (all) => all.at(-1).replyTo === photos[1].mid);
  await messages(ann).locator(".quote img").waitFor();

  await choose(album.nth(2), "Forward");
  await forwardTo(ann, "Bob", "1 photo");
  await until(talk.messages, (all) => namesIn(all).join() === `${namesIn(all).slice(0, 4)},blue`);
}

async function actOnSelection({ ann, talk, photos }) {
  const album = pictures(messages(ann).first());
  await choose(album.nth(3), "Select");
  await tap(ann, "Photo, 2 of 4", "checkbox");
  await ann.getByText("2 selected").waitFor();
  await checkAccessibility(ann, "selected photos");
  const saved = [];
  ann.on("download", (download) => saved.push(download.suggestedFilename().split(".")[0]));
  await tap(ann, "Save");
  await becomes(() => saved.toSorted(), ["gold", "green"]);

  await choose(album.nth(3), "Select");
  await album.nth(1).tap();
  await tap(ann, "Delete for everyone");
  await tap(ann.getByRole("dialog"), "Delete");
  const all = await until(talk.messages, (list) => list.filter(({ erased }) => erased).length === 2);
  assert.deepEqual(
    new Set(all.filter(({ erased }) => erased).map(({ mid }) => mid)),
    new Set([photos[1].mid, photos[3].mid]),
  );
  await messages(ann).locator(".quote").getByText("Message deleted").waitFor();
  await assertAbsent(messages(ann).locator(".quote img"));
}

/** After a reload, the chat loads only the texts that have followed the photos. */
async function actOnOldPhoto({ ann, talk, photos }) {
  await Promise.all(Array.from({ length: 80 }, (_, index) => talk.send(`Text ${index}`)));
  await talk.send({ body: "That one", replyTo: photos[0] });
  await until(talk.messages, (all) => all.at(-1).state === "read");
  await ann.reload();
  const quote = messages(ann).filter({ hasText: "That one" }).locator(".quote");
  await quote.locator("img").waitFor();
  await ann.locator("talk-view .identity").tap();
  await tap(ann, "Media, files and links");
  const tiles = pictures(ann.locator("chat-gallery"));
  await becomes(() => tiles.count(), 3);
  const red = ann.locator(`chat-gallery [data-message="${await keyOf(ann, talk, photos[0])}"]`);
  await choose(red, "Forward");
  await forwardTo(ann, "Notes to yourself", "1 photo");
  await ann.getByText("Forwarded to Notes to yourself").waitFor();

  await red.tap();
  const viewer = ann.getByRole("dialog", { name: "Photos and videos" });
  await tap(viewer, "React");
  await tap(viewer, "😂", "menuitemradio");
  await viewer.getByRole("button", { name: "😂 You" }).waitFor();
  await checkAccessibility(ann, "viewer with a reaction");
  await tap(viewer, "Delete");
  await tap(viewer, "Delete for everyone", "menuitem");
  await tap(ann.getByRole("dialog", { name: "Delete this message for everyone?" }), "Delete");
  await red.waitFor({ state: "detached" });
  await viewer.getByRole("button", { name: "😂 You" }).waitFor({ state: "detached" });
  await tap(viewer, "Close");
  await ann.locator("message-row .quote img").waitFor({ state: "detached" });
}

const keyOf = (page, talk, { mid }) =>
  page
    .locator("talk-list")
    .evaluate(async ({ chat }, [user, id]) => (await chat.talk(`u:${user}`).find(id)).key, [talk.chat.user, mid]);

browserTest("each photo of an album has its own actions, also long after it was sent", async (visit) => {
  const scene = await openChatWith(visit);
  await actOnOnePhoto(scene);
  await actOnSelection(scene);
  await actOnOldPhoto(scene);
});
