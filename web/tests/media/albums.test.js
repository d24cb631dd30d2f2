// Browser tests of the actions on single photos: in an album, in a selection, in the viewer and in the gallery.

import assert from "node:assert/strict";
import { fileOf } from "../../client/rookery.js";
import { until } from "../../client/tests/cluster.js";
import { oldMessages } from "../../e2ee/tests/backup/history.js";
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

/** Ann sends an album to Bob, who has no screen. */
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
  return { ann, talk, photos };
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

async function actInViewer({ ann, talk, photos }) {
  await pictures(messages(ann)).first().tap();
  const viewer = ann.getByRole("dialog", { name: "Photos and videos" });
  await tap(viewer, "React");
  await tap(viewer, "😂", "menuitemradio");
  await viewer.getByRole("button", { name: "😂 You" }).waitFor();
  await tap(viewer, "Delete");
  await tap(viewer, "Delete for everyone", "menuitem");
  await tap(ann.getByRole("dialog", { name: "Delete this message for everyone?" }), "Delete");
  await until(talk.messages, (all) => all.find(({ mid }) => mid === photos[0].mid).erased);
  // The next photo takes its place.
  await viewer.getByRole("button", { name: "❤️ Bob" }).waitFor();
  await tap(viewer, "Close");
}

/** The photo stays while the rest of its album goes. */
async function shrinkAlbum({ ann, talk }) {
  const files = await Promise.all(["pink", "grey"].map((colour) => photo(ann, colour)));
  await tap(await attach(ann, "Photos and videos", files), "Send");
  const all = await until(talk.messages, (list) => namesIn(list.slice(-2)).join() === "pink,grey");
  const row = messages(ann).last();
  await talk.react(all.at(-2), "🙏");
  await pictures(row).getByRole("button", { name: "🙏 Bob" }).waitFor();
  await choose(pictures(row).first(), "Select");
  await ann.locator("talk-view").evaluate(({ chat, conv }, last) => chat.talk(conv).deleteForMe({ ...last, conv }), {
    mid: all.at(-1).mid,
  });
  const counts = () => Promise.all(["media-picture", ".reaction", ".pick"].map((part) => row.locator(part).count()));
  await becomes(counts, [1, 1, 1]);
  await tap(ann, "Cancel");
}

/** The photo is too old for the open chat to load it. */
async function actOnOldPhoto({ ann, talk, photos }, eve) {
  const texts = Array.from({ length: 300 }, (_, index) => `Text ${index}`);
  const changes = oldMessages(`u:${eve.user}`, [{ kind: "media", body: photos[2].body }, ...texts]);
  Object.assign(changes.at(-2).row, { reply_to: changes[0].row.mid });
  await ann.locator("talk-list").evaluate(({ chat }, all) => chat.data.commit(all), changes);
  await tap(ann, "Back to the list");
  await talkTo(ann, eve.user);
  await eve.talk(talk.conv).send("Hello");
  const thumbnail = ann.locator("message-row .quote img");
  await thumbnail.waitFor();
  await assertAbsent(pictures(messages(ann)));
  await ann.locator("talk-view .identity").tap();
  await tap(ann, "Media, files and links");
  const tile = pictures(ann.locator("chat-gallery"));
  await choose(tile, "Forward");
  await forwardTo(ann, "Bob", "1 photo");
  await until(talk.messages, (all) => namesIn(all).join() === "blue,blue,pink,grey,blue");
  await choose(tile, "Select");
  await tap(ann, "Delete for me");
  await tap(ann.getByRole("dialog", { name: "Delete this message for yourself?" }), "Delete");
  await tile.waitFor({ state: "detached" });
  await thumbnail.waitFor({ state: "detached" });
}

browserTest("each photo of an album has its own actions, also long after it was sent", async (visit) => {
  const scene = await openChatWith(visit);
  await actOnOnePhoto(scene);
  await actOnSelection(scene);
  await actInViewer(scene);
  await shrinkAlbum(scene);
  const eve = await visit.plainClient("Eve");
  await makeContacts(scene.ann, eve);
  await actOnOldPhoto(scene, eve);
});

browserTest("the photos of an album are prepared in the order of their choice", async (visit) => {
  const [ann, bob] = await Promise.all([visit.join("Ann"), visit.plainClient("Bob")]);
  await makeContacts(ann, bob);
  await talkTo(ann, bob.user);
  const colours = Array.from({ length: 12 }, (_, index) => `hsl(${index * 30} 50% 50%)`);
  const files = await Promise.all(colours.map((colour, index) => photo(ann, colour, 600 - index * 40)));
  await ann.locator("talk-list").evaluate(({ chat }) => {
    const prepared = (window.prepared = new Set());
    chat.on("changed", (changes) => {
      for (const { table, row } of changes)
        if (table === "outbox" && row?.body?.includes('"attempts"')) prepared.add(row.client.place);
    });
  });
  await (await attach(ann, "Photos and videos", files)).getByRole("button", { name: "Send", exact: true }).click();
  await becomes(() => ann.evaluate(() => window.prepared.size), files.length);
  assert.deepEqual(await ann.evaluate(() => [...window.prepared]), [...files.keys()]);
});
