// Takes each kind of message through showing, search, forwarding, export, import and backup.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { KINDS } from "../chat/messages/kinds/table.js";
import { Device } from "../e2ee/tests/backup/devices.js";
import { exportChat, importChat } from "./support/archives.js";
import { assertAbsent, browserTest, messages, talkTo } from "./support/browser.js";
import { becomes, eventually } from "./support/eventually.js";

const json = (kind, fields) => (talk) => talk.send({ kind, body: JSON.stringify(fields) });

/** A message of each kind. `found` is a word for the search, and `imported` the text after export and import. */
const SAMPLES = {
  text: { send: (talk) => talk.send("Good morning"), shown: "Good morning", found: "morning", isForwarded: true },
  media: {
    send: (talk) => talk.sendFile(new File(["la la"], "score.txt", { type: "text/plain" })),
    shown: "score.txt",
    found: "score",
    isForwarded: true,
  },
  poll: { send: (talk) => talk.poll("Which day?", ["Friday", "Sunday"]), shown: "Which day?", found: "Sunday" },
  location: {
    send: json("location", { lat: 48.1372, lon: 11.5756, accuracy_m: 20 }),
    shown: "48.137",
    found: "48.137",
    isForwarded: true,
  },
  call: { send: json("call", { outcome: "declined" }), shown: "Voice call, declined", imported: false },
  "payment-request": {
    send: json("payment-request", { amount: "5", currency: "EUR", note: "Tickets", link: "https://pay.example/5" }),
    shown: "Tickets",
    found: "tickets",
  },
  mls: {
    send: ({ chat, conv }) => chat.call("POST /v1/messages", { to: conv, kind: "mls", body: "AAAA", cid: "damaged" }),
    shown: "Not readable on this device",
    imported: false,
  },
};
const ALL = Object.entries(SAMPLES);

const rowOf = (page, text) => messages(page).filter({ hasText: text });
const contentsOf = (list, user) => list.filter(({ from }) => from === user).map(({ kind, body }) => ({ kind, body }));

async function search(page) {
  await page.getByRole("button", { name: "Search in this conversation" }).click();
  const sheet = page.locator("search-sheet");
  for (const [, { found }] of ALL.filter(([, sample]) => sample.found)) {
    await sheet.getByRole("searchbox").fill(found);
    await sheet.locator("mark", { hasText: found }).first().waitFor();
  }
  // The names of fields in a body are no text of a message.
  await sheet.getByRole("searchbox").fill("outcome");
  await sheet.getByText("Nothing found for").waitFor();
  await sheet.getByRole("button", { name: "Close" }).click();
}

async function forward(page) {
  for (const [kind, { shown, isForwarded = false }] of ALL.filter(([name]) => name !== "mls")) {
    await rowOf(page, shown).first().click({ button: "right" });
    await page.getByRole("menuitem", { name: "Reply" }).waitFor();
    const item = page.getByRole("menuitem", { name: "Forward" });
    if (!isForwarded) {
      await assertAbsent(item, kind);
      await page.keyboard.press("Escape");
      continue;
    }
    await item.click();
    await page.getByRole("list", { name: "Forward to" }).getByRole("checkbox", { name: "Ben" }).check();
    await page.getByRole("dialog").getByRole("button", { name: "Send", exact: true }).click();
    await rowOf(page, shown).filter({ hasText: "Forwarded" }).waitFor();
  }
}

async function exportAndImport(page) {
  // Without this function, the browser downloads the file and asks nobody.
  await page.evaluate(() => delete window.showSaveFilePicker);
  const download = page.waitForEvent("download");
  await exportChat(page);
  const buffer = await readFile(await (await download).path());
  await page.getByRole("button", { name: "Done" }).click();
  await importChat(page, { name: "export.zip", mimeType: "application/zip", buffer }, /Ann/);
  await rowOf(page, "Voice call").waitFor({ state: "detached" });
  for (const [kind, { shown, isForwarded, imported = true }] of ALL) {
    const count = imported ? 1 + Number(!!isForwarded) : 0;
    await becomes(() => rowOf(page, shown).count(), count, kind);
  }
}

browserTest("each kind of message is shown, found, forwarded, exported, imported and recovered", async (visit) => {
  assert.deepEqual(Object.keys(SAMPLES), Object.keys(KINDS));
  const page = await visit.join("Ann");
  const ann = { user: visit.user("ann"), conv: `u:${visit.user("ann")}` };
  const ben = await new Device(visit.url, visit.user("ben")).start();
  visit.clients.push({ close: () => Promise.all(Device.running.splice(0).map((device) => device.stop())) });
  await ben.chat.profile({ name: "Ben" });
  await ben.protect();
  const talk = ben.chat.talk(ann.conv);
  await talk.accept();
  await page.locator("talk-list").evaluate(({ chat }, conv) => chat.talk(conv).accept(), ben.conv);
  await talkTo(page, ben.user);

  for (const [, { send, shown }] of ALL) {
    await send(talk);
    await rowOf(page, shown).waitFor();
  }
  const sent = await eventually(async () => {
    const all = contentsOf(await ben.messages(ann), ben.user);
    return all.length === ALL.length && all;
  });

  await search(page);

  await forward(page);
  const copies = sent.filter(({ kind }) => SAMPLES[kind].isForwarded);
  await eventually(async () => contentsOf(await ben.messages(ann), ann.user).length === copies.length);
  const fieldsOf = ({ kind, body }) => [kind, kind === "text" ? body : JSON.parse(body)];
  assert.deepEqual(contentsOf(await ben.messages(ann), ann.user).map(fieldsOf), copies.map(fieldsOf));

  await exportAndImport(page);

  // Only the backup has the own messages of a lost device.
  await ben.save();
  await ben.stop();
  assert.deepEqual(contentsOf(await (await ben.recovered()).messages(ann), ben.user), sent);
});
