// Browser test of exports and imports: a chat moves to another user with everything in it.

import assert from "node:assert/strict";
import { cp, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after } from "node:test";
import { fileURLToPath } from "node:url";
import { listZip, unzip } from "../chat/archive/zip-reader.js";
import { exportChat, importChat, startImport } from "./support/archives.js";
import { checkAccessibility } from "./support/axe.js";
import { assertAbsent, browserTest, messages, say } from "./support/browser.js";
import { becomes, eventually } from "./support/eventually.js";

/** @import { Page } from "playwright-core" */

const PHOTO = fileURLToPath(new URL("../chat/icon-192.png", import.meta.url));

/** Content of the open conversation: side, author, text and reactions of each message. @param {Page} page */
const contentOf = (page) =>
  messages(page).evaluateAll((rows) =>
    rows
      .filter((row) => !row.classList.contains("change"))
      .map((row) =>
        [
          row.classList.contains("own") ? "own" : "other",
          row.querySelector(".sender")?.firstChild?.textContent ?? "",
          row.querySelector(".text")?.firstChild?.textContent ?? "",
          row.querySelector(".reactions")?.textContent ?? "",
        ].join("|"),
      ),
  );

browserTest("a chat from WhatsApp is imported, exported, and imported by another user", async (visit) => {
  const folder = await mkdtemp(join(tmpdir(), "rookery-archive-"));
  const ann = await visit.join("Ann");
  // Without this function, the browser downloads the file and asks nobody.
  await ann.evaluate(() => {
    delete (/** @type {any} */ (window).showSaveFilePicker);
  });
  const chat =
    "24/12/2020, 14:05 - Ann: Hello <b>Tom</b>\n24/12/2020, 14:06 - Tom: icon-192.png (file attached)\n25/12/2020, 09:00 - Tom: Merry Christmas";
  const files = [PHOTO, join(folder, "WhatsApp Chat with Tom.txt")];
  await writeFile(/** @type {string} */ (files[1]), chat);
  await importChat(ann, files, /Ann/);
  await messages(ann).filter({ hasText: "Merry Christmas" }).waitFor();

  await messages(ann).filter({ hasText: "Merry Christmas" }).click({ button: "right" });
  await ann.getByRole("menuitemradio", { name: "❤️" }).click();
  await say(ann, "Thank you");
  await messages(ann).filter({ hasText: "Thank you" }).getByRole("img", { name: "Sent" }).waitFor();
  const before = await becomes(
    () => contentOf(ann),
    (rows) => rows.length === 4 && rows[2].includes("❤️"),
  );
  const downloading = ann.waitForEvent("download");
  await exportChat(ann);
  const file = join(folder, "export.zip");
  await (await downloading).saveAs(file);
  await ann.getByText("4 messages and 1 file exported.").waitFor();

  // The export of the chat itself adds nothing, also not the message that was written after the import.
  await ann.keyboard.press("Escape");
  await importChat(ann, file, /Ann/);
  await messages(ann).filter({ hasText: "Merry Christmas" }).waitFor();
  const isComplete = (/** @type {string[]} */ rows) => rows.length >= before.length && rows[2].includes("❤️");
  assert.deepEqual(await becomes(() => contentOf(ann), isComplete), before);

  // Tom has the same messages on the other side.
  const tom = await visit.join("Tom");
  await importChat(tom, file, /Tom/);
  await messages(tom).filter({ hasText: "Thank you" }).waitFor();
  const sides = (/** @type {string[]} */ list) => list.map((text) => text.split("|")[0]);
  await becomes(
    () => contentOf(tom).then(sides),
    sides(before).map((side) => (side === "own" ? "other" : "own")),
  );
  const rest = (/** @type {string[]} */ list) => list.map((text) => text.split("|").slice(2));
  await becomes(() => contentOf(tom).then(rest), rest(before));

  // His export goes directly into a file.
  await tom.evaluate(() => {
    const choose = async () => (await navigator.storage.getDirectory()).getFileHandle("export.zip", { create: true });
    Object.assign(window, { showSaveFilePicker: choose });
  });
  await exportChat(tom);
  await tom.getByText("4 messages and 1 file exported.").waitFor();
  const saved = await tom.evaluate(async () => {
    const file = await (await (await navigator.storage.getDirectory()).getFileHandle("export.zip")).getFile();
    return [...new Uint8Array(await file.arrayBuffer())];
  });
  const names = (await listZip(new Blob([Uint8Array.from(saved)]))).map(({ name }) => name);
  assert.deepEqual(names, ["files/icon-192.png", "chat.html", "messages.json"]);
  await rm(folder, { recursive: true });
});

browserTest("an import of a closed tab goes on without doubling a message", async (visit) => {
  const texts = Array.from({ length: 120 }, (_, index) => `Message ${index}`);
  const buffer = Buffer.from(
    texts
      .map((text, index) => `24/12/2020, 14:${String(Math.floor(index / 6)).padStart(2, "0")} - Tom: ${text}`)
      .join("\n"),
  );
  const file = { name: "WhatsApp Chat with Tom.txt", mimeType: "text/plain", buffer };
  const first = await visit.join("Ann");
  // The socket loses the second half of the messages, so the import cannot end before the tab closes.
  await first.evaluate((half) => {
    const { send } = WebSocket.prototype;
    let count = 0;
    WebSocket.prototype.send = function (frame) {
      if (`${frame}`.includes('"cid":"im-') && ++count > half) globalThis.isStalled = true;
      else send.call(this, frame);
    };
  }, texts.length / 2);
  await startImport(first, file, "None of them");
  await first.getByRole("progressbar", { name: "Imported messages" }).waitFor();
  await eventually(() => first.evaluate(() => globalThis.isStalled));
  const page = await first.context().newPage();
  await first.close();
  await page.addInitScript(() => {
    delete (/** @type {any} */ (window).showSaveFilePicker);
  });
  await page.goto(`${visit.url}/chat/`);
  await page.getByRole("link", { name: "Tom" }).waitFor();
  await importChat(page, file, "None of them");
  const downloading = page.waitForEvent("download");
  await exportChat(page);
  const zip = new Blob([await readFile(await (await downloading).path())]);
  const entry = (await listZip(zip)).find(({ name }) => name === "messages.json");
  assert.ok(entry);
  const { messages: exported } = JSON.parse(await (await unzip(zip, entry)).text());
  const written = exported.filter((/** @type {{ kind: string }} */ { kind }) => kind === "text");
  assert.deepEqual(
    written.map((/** @type {{ text: string }} */ { text }) => text),
    texts,
  );
});

browserTest("the preview shows warnings, asks about dates, and opens a folder of Telegram", async (visit) => {
  const page = await visit.join("Ann", { options: { viewport: { width: 390, height: 800 } } });
  const button = (name) => page.getByRole("button", { name, exact: true });
  const openSheet = async () => {
    await button("New chat").click();
    await page.getByRole("button", { name: "Import a chat" }).click();
  };
  const preview = async (text) => {
    await openSheet();
    await page
      .getByLabel("Choose the file")
      .setInputFiles({ name: "a.txt", mimeType: "text/plain", buffer: Buffer.from(text) });
  };

  // Only a worker can read this file.
  await page.evaluate(() => void (File.prototype.arrayBuffer = undefined));
  await preview("A <b>title</b>\n03/04/2024, 7:05 in the evening - Tom: Hello");
  await page.getByRole("listitem").filter({ hasText: "1 line not understood" }).getByText("Show").click();
  await page.getByText("A <b>title</b>").waitFor();
  await page.getByRole("radio", { name: "Tom" }).check();
  await page.getByLabel("Chat name").fill("Old times");
  await button(/4 March 2024.*19:05/).click();
  await page.getByText("4 March 2024", { exact: true }).waitFor();
  await becomes(() => page.getByLabel("Chat name").inputValue(), "Old times");
  await becomes(() => button("Import").isEnabled(), true);
  await checkAccessibility(page, "preview with a warning");

  await page.reload();
  await preview("9:07 PM, May 28 - Ann: Hello");
  await page.getByLabel("Day of the first message").fill("2014-05-28");
  await becomes(() => button("Import").isDisabled(), true);
  await button("Use this date").click();
  await page.getByText("28 May 2014").waitFor();
  await checkAccessibility(page, "preview with an unknown date");

  const folder = await mkdtemp(join(tmpdir(), "rookery-telegram-"));
  // The page reads the photo from this folder for as long as it is open.
  after(() => rm(folder, { recursive: true }));
  const entry = { id: 1, type: "message", date: "2024-03-15T10:00:00", from: "Ann", photo: "photos/a.png" };
  const contact = { ...entry, id: 2, photo: undefined, contact_information: { phone_number: "+1 555 0100" } };
  const list = ["Lake", "Work"].map((name, id) => ({
    id,
    name,
    messages: [{ ...entry, text: `At ${name}` }, contact],
  }));
  await writeFile(join(folder, "result.json"), JSON.stringify({ chats: { list } }));
  await cp(PHOTO, join(folder, entry.photo));
  await page.reload();
  await openSheet();
  const [chooser] = await Promise.all([page.waitForEvent("filechooser"), button("Choose a folder").click()]);
  await chooser.setFiles(folder);
  await page.getByLabel("Chat to import").selectOption("Work");
  await becomes(() => page.getByLabel("Chat name").inputValue(), "Work");
  await checkAccessibility(page, "preview with several chats");
  await button("Import").click();
  await button("Open the chat").click();
  await messages(page)
    .filter({ hasText: "At Work" })
    .getByRole("button", { name: /Open photo/ })
    .waitFor();
  await becomes(() => page.getByRole("link", { name: "Call this number" }).getAttribute("href"), "tel:+15550100");
});

/** Returns a second of a tone as a WAV file. */
function tone() {
  const header = "52494646641f000057415645666d74201000000001000100401f0000401f00000100080064617461401f0000";
  const samples = Array.from({ length: 8_000 }, (_, index) => 128 + Math.round(Math.sin(index / 3) * index * 0.01));
  return Buffer.concat([Buffer.from(header, "hex"), Buffer.from(samples)]);
}

browserTest(
  "a fuller export puts its files in the place of their placeholders, also for other members",
  async (visit) => {
    const options = { viewport: { width: 390, height: 844 } };
    const [ann, bob] = await Promise.all([visit.join("Ann", { options }), visit.join("Bob")]);
    const file = (name, buffer) => ({ name, mimeType: "application/octet-stream", buffer });
    const attached = [
      file("IMG-20201224-WA0001.jpg", await readFile(PHOTO)),
      file("PTT-20201224-WA0002.opus", tone()),
      file("STK-20201224-WA0003.webp", await readFile(PHOTO)),
    ];
    const exportOf = (tom, from, to, hasFiles) => {
      const files = attached.map(({ name }) => (hasFiles ? `${name} (file attached)` : "<Media omitted>"));
      const texts = ["First", "Hello", ...files, "POLL:\nLake?\nOPTION: Yes (4 votes)\nOPTION: No (3 votes)", "Last"];
      const lines = texts.map((text, minute) => `24/12/2020, 14:0${minute} - ${tom}: ${text}`).slice(from, to);
      return [file(`WhatsApp Chat with ${tom}.txt`, Buffer.from(lines.join("\n"))), ...(hasFiles ? attached : [])];
    };
    const rows = (page) => messages(page).and(page.locator(":not(.change)"));
    const formsIn = (page) =>
      rows(page).evaluateAll((all) => all.map((row) => /sticker|with-\w+/.exec(row.className)?.[0] ?? "text"));
    const preview = async (files) => {
      await ann.goto(`${visit.url}/chat/`);
      await ann.getByRole("button", { name: "New chat" }).click();
      await ann.getByRole("button", { name: "Import a chat" }).click();
      await ann.getByLabel("Choose the file").setInputFiles(files);
      await ann.getByRole("radio", { name: "None of them" }).check();
    };
    const finish = async () => {
      await ann.getByRole("button", { name: "Import", exact: true }).click();
      await ann.getByRole("button", { name: "Open the chat" }).click();
    };

    await importChat(ann, exportOf("+49 170 123", 0, 6, false), "None of them");
    await rows(ann).getByText("7 votes").waitFor();
    await becomes(() => rows(ann).getByText("File was not in the export").count(), 3);
    const conv = new URL(ann.url()).hash.slice(1);
    await ann
      .locator("talk-list")
      .evaluate(({ chat }, [group, user]) => chat.talk(group).add(user), [conv, visit.user("bob")]);
    await bob.goto(`${visit.url}/chat/#${conv}`);
    await rows(bob).getByText("7 votes").waitFor();

    await preview(exportOf("Tom", 1, 7, true));
    const target = ann.getByRole("group", { name: "Chat for the import" });
    await target.getByRole("button", { name: "Add to “+49 170 123”", pressed: true }).waitFor();
    await becomes(() => target.innerText(), /New messages: 1\s+New files: 3[^]*can read this chat: 1\s+Bob/);
    await checkAccessibility(ann, "preview of a repeated import");
    await finish();
    const expected = ["text", "text", "with-photo", "with-voice", "sticker", "text", "text"];
    for (const page of [ann, bob]) {
      await rows(page).getByText("Last").waitFor();
      await page.reload();
      await rows(page).getByRole("button", { name: "Play, 0:01" }).waitFor();
      await rows(page).locator("media-picture.loaded").first().waitFor();
      await becomes(() => formsIn(page), expected);
      await assertAbsent(rows(page).getByText("edited"));
    }

    await preview(exportOf("Tom", 0, 7, false));
    await target.getByText("Nothing is new").waitFor();
    await target.getByRole("button", { name: "Make a new chat instead" }).click();
    await finish();
    await rows(ann).getByText("Last").waitFor();
    await ann.waitForURL(({ hash }) => hash.startsWith("#g:") && hash !== `#${conv}`);
  },
);
