// Browser test of emoji, stickers, locations and contacts. As in all tests, a request to another host is a failure.

import { photo } from "./support/attachments.js";
import { checkAccessibility } from "./support/axe.js";
import { boxOf, browserTest, makeContacts, messages, ready, talkTo } from "./support/browser.js";
import { becomes } from "./support/eventually.js";

const PHONE = {
  viewport: { width: 390, height: 800 },
  hasTouch: true,
  isMobile: true,
  permissions: ["geolocation"],
  geolocation: { latitude: 48.8584, longitude: 2.2945, accuracy: 12 },
};

const button = (place, name) => place.getByRole("button", { name, exact: true });
const panel = (page) => page.getByRole("group", { name: "Emoji and stickers" });
const input = (page) => page.getByRole("textbox", { name: "Message" });

async function sendEmoji(ann, bob) {
  await button(ann, "Emoji").click();
  await button(ann, "grinning face").waitFor();
  await becomes(
    async () => (await boxOf(panel(ann))).y > (await boxOf(input(ann))).y,
    true,
    "in place of the keyboard",
  );
  await ann.getByLabel("Skin tone").selectOption({ index: 3 });
  await ann.getByLabel("Search emoji").fill("thumbs");
  for (const name of ["thumbs up", "thumbs down", "Backspace"]) await button(ann, name).click();
  await becomes(() => input(ann).inputValue(), "👍🏽");
  await checkAccessibility(ann, "emoji");
  await button(ann, "Send").click();

  await messages(bob).getByText("👍🏽").click({ button: "right" });
  await bob.getByRole("menuitem", { name: "Other emoji" }).click();
  await button(bob, "Flags").click();
  await button(bob, "Brazil").click();
  await button(ann, "🇧🇷 Bob").waitFor();
}

async function sendSticker(ann, bob) {
  await button(ann, "Stickers").click();
  for (const file of [
    { name: "bad.png", mimeType: "image/png", buffer: Buffer.from("bad") },
    await photo(ann, "teal"),
  ]) {
    const chooser = ann.waitForEvent("filechooser");
    await button(ann, "Create sticker").click();
    await (await chooser).setFiles(file);
    if (file.name === "bad.png") await ann.getByText("This picture cannot be read.").waitFor();
  }
  await button(ann, "Send sticker 1").click();
  await bob.locator("message-row.sticker media-picture.loaded").waitFor();
  await checkAccessibility(ann, "stickers");
}

async function keepSticker(bob, user) {
  await button(messages(bob), "Sticker").click();
  await bob.getByRole("menuitem", { name: "Add to my stickers" }).click();
  await bob.getByText("Added to your stickers").waitFor();
  for (const name of ["Emoji", "Stickers"]) await button(bob, name).click();
  await button(bob, "Send sticker 1").waitFor();
  for (const name of ["Clear chat", "Delete chat"]) {
    await bob.locator(`talk-list a[href$="${user}"]`).click({ button: "right" });
    await bob.getByRole("menuitem", { name }).click();
    await bob.getByText("Your stickers are kept in this chat").waitFor();
    await button(bob, "Cancel").click();
  }
}

async function pressBack(ann) {
  await ann.goBack();
  await panel(ann).waitFor({ state: "detached" });
  await becomes(() => input(ann).isVisible(), true);
}

async function findNoSticker(bob) {
  await button(bob, "Close").click();
  await bob.locator("talk-view header").getByRole("button", { name: /Ann/ }).first().click();
  await button(bob, "Media, files and links").click();
  await bob.getByText("Photos and videos from this chat appear here.").waitFor();
}

async function findChoicesAfterReload(ann) {
  await ann.reload();
  await ready(ann);
  await button(ann, "Emoji").click();
  await ann.getByRole("group", { name: "Recently used" }).getByText("👍🏽").waitFor();
  for (const name of ["Stickers", "Edit", "Remove sticker 1", "Remove"]) await button(ann, name).click();
  await ann.getByText("Turn your pictures into stickers.").waitFor();
  await input(ann).click();
  await panel(ann).waitFor({ state: "detached" });
}

async function sendCards(ann, bob) {
  await button(ann, "Add").click();
  await ann.getByRole("menu").waitFor();
  await checkAccessibility(ann, "attach menu");
  await ann.getByRole("menuitem", { name: "Location" }).click();
  await ann.getByText("Accurate to 12 metres").waitFor();
  await checkAccessibility(ann, "location");
  await button(ann.getByRole("dialog"), "Send").click();
  const map = messages(bob).getByRole("link", { name: "Open in OpenStreetMap" });
  await becomes(() => map.getAttribute("href"), /mlat=48.85840&mlon=2.29450/);

  await button(ann, "Add").click();
  await ann.getByRole("menuitem", { name: "Contact" }).click();
  await ann.getByRole("checkbox", { name: /Bob/ }).check();
  await checkAccessibility(ann, "contacts");
  await button(ann.getByRole("dialog"), "Send").click();
  await button(bob, "View contact").click();
  await bob.getByRole("heading", { name: "Info" }).waitFor();
  await checkAccessibility(ann, "cards");
}

browserTest("a phone sends emoji, a sticker, a location and a contact", async (visit) => {
  const [ann, bob] = await Promise.all([visit.join("Ann", { options: PHONE }), visit.join("Bob")]);
  await makeContacts(ann, bob);
  await Promise.all([talkTo(ann, visit.user("bob")), talkTo(bob, visit.user("ann"))]);
  await sendEmoji(ann, bob);
  await sendSticker(ann, bob);
  await keepSticker(bob, visit.user("bob"));
  await pressBack(ann);
  await findChoicesAfterReload(ann);
  await sendCards(ann, bob);
  await findNoSticker(bob);
});
