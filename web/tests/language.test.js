// Tests that all screens work in another language: no text stays English, and the layout is mirrored.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { Nodes } from "../client/network/http.js";
import { boxOf, browserTest, messages, ready, say, talkTo } from "./support/browser.js";
import { becomes } from "./support/eventually.js";
import { LANGUAGE, pagesWithLanguage, phrase, watchTexts } from "./support/invented-language.js";

const PHOTO = fileURLToPath(new URL("../chat/icon-192.png", import.meta.url));
const PHONE = { width: 390, height: 800 };

/** Latin letters in names of people, devices and files, in initials, in addresses, and in codes of currencies and accounts. */
const CONTENT =
  /\b(ann|bob)-\w+|\b(Ann|Bob|NY|Rookery|[A-Z]{3}|DE02)\b|Chrome on \w+|icon-192\.png|birds\.example|_chat\.txt|https?:\S+/g;
/** Title and initials of an imported chat until it is renamed. An import that continues in another language must send the same title. */
const FIRST_TITLE = /^(Imported chat|IC)$/;

const click = (page, name, role = "button") =>
  page
    .getByRole(role, { name: name instanceof RegExp ? name : phrase(name) })
    .last()
    .click();
const field = (page, name) => page.getByLabel(phrase(name)).last();
const close = async (page) => {
  await page.keyboard.press("Escape");
  await page.locator("dialog[open]").waitFor({ state: "detached" });
};

/** Chooses an entry of the menu below a button. */
async function choose(page, button, entry) {
  await click(page, button);
  await click(page, entry, "menuitem");
}

/** Waits for a heading, and checks that the longer texts do not widen the page or a dialog. */
async function see(page, title) {
  await page
    .getByRole("heading", { name: phrase(title) })
    .last()
    .waitFor();
  const tooWide = () =>
    page.evaluate(() =>
      [document.documentElement, ...document.querySelectorAll("dialog[open], .sheet-body")]
        .filter((box) => box.scrollWidth > box.clientWidth + 1)
        .map((box) => box.className || box.tagName),
    );
  await becomes(tooWide, [], title);
}

async function register(ann, visit) {
  await ann.goto(visit.url);
  await click(ann.getByRole("group"), "Create account");
  await field(ann, "Your name").fill("Ann");
  await field(ann, "User name").fill(visit.user("ann"));
  await field(ann, "Password").fill("correct horse");
  await ann.keyboard.press("Enter");
  await see(ann, "Chats");
  await ready(ann);
}

async function visitSettings(ann) {
  await click(ann, "Settings");
  await see(ann, "Settings");
  await click(ann, /@ann/);
  await see(ann, "Your profile");
  await click(ann, "Back");
  for (const title of ["Notifications", "Privacy", "Devices", "Backup", "Account", "Language", "Text size"]) {
    await click(ann, new RegExp(`^⟦?${title}`));
    await see(ann, title);
    await click(ann, "Back");
  }
  await click(ann, /^⟦?Devices/);
  await click(ann, "Link a device");
  await see(ann, "Link a device");
  await click(ann, "Back");
  await see(ann, "Devices");
  await click(ann, "Back");
  await click(ann, /^⟦?Bots/);
  await click(ann, "Add a bot");
  await see(ann, "Add a bot");
  await click(ann, "Back");
  await click(ann, "Close");
  await ann.locator("bots-sheet").waitFor({ state: "detached" });
  await ann.evaluate(() => void Object.defineProperty(Notification, "permission", { value: "granted" }));
  await click(ann, /^⟦?Notifications/);
  await click(ann, "Send a test notification");
  await ann.getByText(/notifications appear only while/).waitFor();
  await click(ann, "Back");
  await close(ann);
}

async function visitStories(ann) {
  await click(ann, "New chat");
  await click(ann, /New story/);
  await field(ann, "Story text").fill("שלום");
  await click(ann, "Send story");
  await click(ann, /Your story/);
  await click(ann, /Seen by/);
  await ann.reload();
  await ready(ann);
}

async function visitLists(ann, message) {
  const act = async (entry) => {
    await message.click({ button: "right" });
    await click(ann, entry, "menuitem");
  };
  await act("Pin for everyone");
  await act("Select");
  await click(ann, "Cancel");
  await act("Info");
  await see(ann, "Message info");
  await close(ann);
  for (const title of ["Calls", "Starred messages"]) {
    // A narrow window hides the list with its menu.
    const detail = { name: title.split(" ")[0].toLowerCase() };
    await ann.evaluate((given) => document.dispatchEvent(new CustomEvent("open-sheet", given)), { detail });
    await see(ann, title);
    await close(ann);
  }
}

async function visitMessages(ann, bob) {
  await field(ann, "Message").fill("שלום");
  await ann.keyboard.press("Enter");
  await messages(bob).filter({ hasText: "שלום" }).waitFor();
  await say(bob, "καλημέρα");
  const [own, other] = ["שלום", "καλημέρα"].map((hasText) => messages(ann).getByText(hasText));
  await other.waitFor();
  await becomes(async () => (await boxOf(own)).x < (await boxOf(other)).x, true, "own messages are on the left");

  await other.click({ button: "right" });
  await click(ann, "Report", "menuitem");
  await see(ann, "Report message");
  await close(ann);
  await other.click({ button: "right" });
  await click(ann, "Forward", "menuitem");
  await ann.getByRole("list", { name: phrase("Forward to") }).waitFor();
  await close(ann);
  await visitLists(ann, own);
  await own.click({ button: "right" });
  await click(ann, "Delete for me", "menuitem");
  await click(ann, "Cancel");
  await own.click({ button: "right" });
  await click(ann, "Delete for everyone", "menuitem");
  await click(ann, "Delete");

  await choose(ann, "Add", "Poll");
  await field(ann, "Question").fill("מתי?");
  await ann
    .getByRole("textbox", { name: /Option/ })
    .nth(0)
    .fill("α");
  await ann
    .getByRole("textbox", { name: /Option/ })
    .nth(1)
    .fill("β");
  await click(ann.getByRole("dialog"), "Send");
  await messages(ann).getByText("מתי?").waitFor();

  await choose(ann, "Add", "Payment request");
  await field(ann, "Amount.*").fill("12");
  await field(ann, "IBAN").fill("DE02 1203 0000 0000 2020 51");
  await click(ann, "Send request");
  await messages(ann).locator("payment-card").waitFor();
}

async function visitEmojiAndCards(ann) {
  await click(ann, "Emoji");
  await field(ann, "Search emoji").fill("قطة");
  await ann.getByText("🐈", { exact: true }).waitFor();
  await click(ann, "Stickers");
  await ann.getByText(/Turn your pictures/).waitFor();
  await ann.keyboard.press("Escape");
  await choose(ann, "Add", "Location");
  await see(ann, "Send location");
  await field(ann, "Latitude and longitude").fill("30, 31");
  await click(ann.getByRole("dialog"), "Send");
  await choose(ann, "Add", "Contact");
  await see(ann, "Send contacts");
  await close(ann);
}

async function visitLinkPreview(ann) {
  await ann.route("**/v1/previews", (route) => route.fulfill({ json: { title: "κοράκια" } }));
  await ann.locator("compose-box textarea").fill("https://birds.example/");
  await click(ann, "Add preview");
  await click(ann.getByRole("dialog"), "Add preview");
  await click(ann, "Remove preview");
  await ann.locator("compose-box textarea").fill("");
}

async function visitMedia(ann) {
  const chooser = ann.waitForEvent("filechooser");
  await choose(ann, "Add", "Photos and videos");
  await (await chooser).setFiles(PHOTO);
  await field(ann, "Caption").waitFor();
  await click(ann.getByRole("dialog"), "Send");
  await click(ann, /Open photo/);
  await ann.getByRole("button", { name: phrase("Save") }).waitFor();
  await close(ann);
  const next = ann.waitForEvent("filechooser");
  await choose(ann, "Add", "Photos and videos");
  await (await next).setFiles({ name: "ω", mimeType: "video/x-msvideo", buffer: Buffer.from("RIFF") });
  await click(ann.getByRole("dialog"), "Send");
  await click(ann, "Send anyway");
  await click(ann, /Open video/);
  await ann.getByRole("button", { name: phrase("Save file") }).waitFor();
  await close(ann);
  await click(ann, "Record a voice message");
  // The button has no effect until the microphone is open.
  await ann.locator("compose-box time").filter({ hasText: /[1-9]/ }).waitFor();
  await click(ann, "Pause");
  await ann.getByRole("button", { name: phrase("Listen") }).waitFor();
  await ann.reload();
  await ready(ann);
}

async function visitCall(ann, bob) {
  await bob.getByRole("button", { name: "Voice call", exact: true }).click();
  await click(ann, "Accept");
  await bob
    .getByRole("dialog", { name: /call/ })
    .getByText(/\d:\d\d/)
    .waitFor();
  await click(ann, "Hang up");
  await ann.reload();
  await ready(ann);
}

/** Opens the sheet about the open conversation, and some of its pages. */
async function visitInfo(ann, title, pages) {
  await ann.locator("talk-view header").getByRole("button", { name: title }).click();
  for (const page of pages) {
    await click(ann.getByRole("dialog"), new RegExp(page));
    await see(ann, page);
    await click(ann, "Back");
  }
  await close(ann);
}

async function visitActions(ann) {
  for (const action of ["Clear chat", "Delete chat"]) {
    await choose(ann, "Actions", action);
    await click(ann, "Cancel");
  }
  await choose(ann, "Actions", "Disappearing messages");
  await ann.getByRole("button", { name: phrase("Set") }).waitFor();
  await close(ann);
  await choose(ann, "Actions", "Export chat");
  await see(ann, "Export chat");
  await close(ann);
}

async function visitSearch(ann) {
  await choose(ann, "Actions", "Search");
  await ann.getByRole("dialog").getByRole("searchbox").fill("ωω");
  await ann.getByText(/Nothing found/).waitFor();
}

async function visitApproval(ann, laptop, visit) {
  await laptop.goto(visit.url);
  await field(laptop, "User name").fill(visit.user("ann"));
  await field(laptop, "Password").fill("correct horse");
  await laptop.keyboard.press("Enter");
  await see(laptop, "Approve this device");
  await ann.goto(visit.url);
  await click(ann, "Approve it");
  await click(ann, "Scan QR code");
  await ann.waitForFunction(() => document.querySelector("qr-scanner video")?.videoWidth);
  await see(ann, "Devices");
  await click(ann, "Stop scanning");
  await field(ann, "Digits of .*").pressSequentially("1".repeat(24));
  await click(ann, "Approve");
  await ann.getByText(/not the digits/).waitFor();
}

/** Imports a chat with a photo, a missing file, a note, and dates that do not tell day from month. */
async function visitImport(ann) {
  const textFile = (text) => ({ name: "_chat.txt", mimeType: "text/plain", buffer: Buffer.from(text) });
  const photo = { name: "icon-192.png", mimeType: "image/png", buffer: await readFile(PHOTO) };
  const lines = ["Bob joined", "Ann: α", "Bob: icon-192.png (file attached)", "Bob: <省略>", "ψ"];
  await click(ann, "New chat");
  await click(ann, /Import a chat/);
  await field(ann, "Choose the file").setInputFiles(textFile("ω"));
  await ann.getByRole("dialog").getByRole("alert").waitFor();
  const chat = textFile(lines.map((line) => `03/04/2024, 10:00 - ${line}\n`).join(""));
  await field(ann, "Choose the file").setInputFiles([chat, photo]);
  await ann.getByRole("group", { name: phrase("Dates of the export") }).waitFor();
  await see(ann, "Import a chat");
  await field(ann, "Chat name").fill("αρχείο");
  await click(ann, "Import");
  await ann.getByRole("button", { name: phrase("Invite people") }).waitFor();
  await see(ann, "αρχείο");
  await click(ann, "Open the chat");
  await ann.getByRole("button", { name: /Open photo/ }).waitFor();
  await click(ann, /Back/);
}

async function visitGroup(ann, visit) {
  await click(ann, "New chat");
  await click(ann, /New group/);
  await field(ann, "Group name").fill("λίμνη");
  await field(ann, "Find people").fill(visit.user("bob"));
  await ann.getByRole("checkbox", { name: "Bob" }).check();
  await click(ann, /Create group/);
  await visitInfo(ann, "λίμνη", ["Add people", "Invite link"]);
}

async function visitGroupCall(ann, bob) {
  await click(bob, /λίμνη/, "link");
  await click(bob, "Voice call");
  await click(ann, "Decline");
  await click(ann, /Join the call/);
  await click(bob, "Mute");
  await ann.getByRole("listitem", { name: /Bob.*microphone off/ }).waitFor();
  await click(ann, "Minimise the call");
  await click(ann, "Hang up");
  await messages(ann)
    .getByText(/Voice call/)
    .waitFor();
}

async function visitLeftOutMember(ann, visit) {
  const [nodes, user, password] = [new Nodes(visit.url), `${visit.user("bob")}2`, "correct horse"];
  await nodes.call("POST /v1/register", { user, password });
  const { token } = await nodes.call("POST /v1/login", { user: visit.user("ann"), password });
  const { group } = (await nodes.call("GET /v1/groups", {}, token)).groups.find(({ title }) => title === "λίμνη");
  await ann.locator("talk-view .identity").click();
  await ann.getByRole("checkbox", { name: /History for new members/ }).click();
  await ann.getByText(/turned on history/).waitFor();
  await ann.keyboard.press("Escape");
  await nodes.call("POST /v1/groups/{group}/members", { group, users: [user] }, token);
  await ann.getByText(/to read new messages/).waitFor();
  await click(ann.locator("history-notice"), "Share");
  await click(ann.locator("history-notice"), "Cancel");
}

browserTest(
  "all screens are translated into a longer language that is written from right to left",
  async (visit) => {
    const found = [];
    const openDevice = async () => {
      const context = await visit.profile({ locale: LANGUAGE, viewport: PHONE });
      await context.exposeFunction("foundText", (text) => found.push(text));
      await context.addInitScript(watchTexts);
      return context.newPage();
    };
    const ann = await openDevice();
    await register(ann, visit);
    await becomes(() => ann.locator("html").evaluate(({ lang, dir }) => [lang, dir]), [LANGUAGE, "rtl"]);
    await visitSettings(ann);

    const bob = await visit.join("Bob");
    await talkTo(bob, visit.user("ann"));
    await say(bob, "γεια");
    await see(ann, "Message requests");
    await click(ann, /Bob/, "link");
    await ann.getByText(/No groups in common/).waitFor();
    await see(ann, ".*is not in your contacts");
    await visitMessages(ann, bob);
    await visitEmojiAndCards(ann);
    await visitLinkPreview(ann);
    await visitMedia(ann);
    await visitCall(ann, bob);
    await visitInfo(ann, "Bob", ["Media, files and links", "Encryption", "(Add nickname|Nickname)"]);
    await visitActions(ann);
    await visitSearch(ann);
    await ann.goto(visit.url);
    await visitStories(ann);
    await visitImport(ann);
    await visitGroup(ann, visit);
    await visitGroupCall(ann, bob);
    await visitLeftOutMember(ann, visit);
    await visitApproval(ann, await openDevice(), visit);

    assert.ok(found.includes("καλημέρα"), "the page has reported no texts");
    assert.deepEqual(
      [...new Set(found)].filter((text) => /[a-z]{2}/i.test(text.replace(CONTENT, "").replace(FIRST_TITLE, ""))),
      [],
    );
  },
  { pages: await pagesWithLanguage(), settings: "previews = true" },
);
