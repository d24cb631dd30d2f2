// Browser test: files outlast their time on the nodes, because devices keep their own copies.

import assert from "node:assert/strict";
import { mkdtempSync, writeFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after } from "node:test";
import { fileURLToPath } from "node:url";
import { importChat } from "../support/archives.js";
import { attach, photo } from "../support/attachments.js";
import { browserTest, keeps, makeContacts, messages, ready, talkTo, UNREACHABLE } from "../support/browser.js";
import { becomes } from "../support/eventually.js";

const folder = mkdtempSync(join(tmpdir(), "rookery-clock-"));
const clock = join(folder, "offset");
writeFileSync(clock, "0");
after(() => rm(folder, { recursive: true }));
Object.assign(process.env, {
  ROOKERY_CLOCK_OFFSET_FILE: clock,
  ROOKERY_FILES_EXPIRE_BY_CLOCK: "1",
  ROOKERY_FILES_REPAIR_MS: "200",
});

/** Returns the size of each file of the open chat, or the reason why it cannot be opened. */
const openAll = (page) =>
  page.locator("talk-list").evaluate(({ chat }) => {
    const all = chat.talk(location.hash.slice(1)).messages.value.filter(({ kind }) => kind === "media");
    return Promise.all(
      all.map((message) =>
        chat.openFile(message).then(
          ({ size }) => size,
          ({ reasonCode }) => reasonCode,
        ),
      ),
    );
  });
const areOpened = (count) => (sizes) => sizes.length === count && sizes.every((size) => size > 0);

async function send(page, entry, file) {
  await (await attach(page, entry, [file])).getByRole("button", { name: "Send", exact: true }).click();
}

browserTest(
  "sent, received and imported files open after the node has deleted them, until the user frees their space",
  async (visit) => {
    const [ann, bob] = await Promise.all([visit.join("Ann"), visit.join("Bob")]);
    await makeContacts(ann, bob);
    await talkTo(ann, visit.user("bob"));
    await send(ann, "Photos and videos", await photo(ann, "red"));
    await send(ann, "Photos and videos", fileURLToPath(new URL("clip.mp4", import.meta.url)));
    await send(ann, /^(File|Document)/, { name: "lease.txt", mimeType: "text/plain", buffer: Buffer.from("Rent") });
    await ann.getByRole("button", { name: "Record a voice message" }).click();
    await ann
      .locator("voice-recorder time")
      .getByText(/0:0[1-9]/)
      .waitFor();
    await ann.getByRole("button", { name: "Send", exact: true }).click();
    // Bob does not open the chat.
    await keeps(bob, "copies", 4);
    const text =
      "25/03/2021, 10:00 - Ann: The wedding?\n25/03/2021, 10:01 - Gran: IMG-20210325-WA0001.jpg (file attached)";
    const exported = [
      { name: "WhatsApp Chat with Gran.txt", mimeType: "text/plain", buffer: Buffer.from(text) },
      { ...(await photo(ann, "blue")), name: "IMG-20210325-WA0001.jpg" },
    ];
    await importChat(ann, exported, /^Ann/);
    await keeps(ann, "copies", 5);

    await visit.cluster.down();
    writeFileSync(clock, `${5 * 86_400_000}`);
    await visit.cluster.up();
    await talkTo(bob, visit.user("ann"));
    const codes = () =>
      bob.locator("talk-list").evaluate(({ chat }) => {
        const all = chat.talk(location.hash.slice(1)).messages.value.filter(({ kind }) => kind === "media");
        const ask = ({ body }) =>
          chat.call("GET /v1/media/{id}", { id: JSON.parse(body).id }).catch(({ code }) => code);
        return Promise.all(all.map(ask));
      });
    await becomes(codes, Array(4).fill("not_found"));
    for (const page of [ann, bob]) {
      // Only the copies may answer.
      await (await page.context().newCDPSession(page)).send("Network.clearBrowserCache");
      await page.reload();
      await ready(page);
    }
    await becomes(() => openAll(ann), areOpened(1));
    await talkTo(ann, visit.user("bob"));
    for (const page of [ann, bob]) await becomes(() => openAll(page), areOpened(4));

    await bob.evaluate(() => document.dispatchEvent(new CustomEvent("open-sheet", { detail: { name: "settings" } })));
    await bob.getByRole("button", { name: "Storage" }).click();
    await bob.getByRole("group", { name: /^Ann/ }).getByRole("button", { name: "Delete files" }).click();
    await bob.getByRole("button", { name: "Delete", exact: true }).click();
    await keeps(bob, "copies", 0);
    await bob.reload();
    await messages(bob).getByText("This file has expired on the server").waitFor();
    assert.deepEqual(await openAll(bob), Array(4).fill("file_expired"));
  },
  {
    settings: "[mailbox]\nexpiry_days = 1\nhistory_days = 1\n",
    allowed: new RegExp(`${UNREACHABLE.source}|404`),
    url: "",
  },
);
