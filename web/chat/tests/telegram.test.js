// Tests of reading chats that Telegram Desktop has exported.

import assert from "node:assert/strict";
import { test } from "node:test";
import { openArchive } from "../archive/reader.js";
import { locationText } from "../messages/card-text.js";

const AT = 1_710_500_000_000;
const USUAL = {
  type: "message",
  date: "2020-01-02T03:04:05",
  date_unixtime: `${AT / 1_000}`,
  from: "Ann",
  from_id: "user1",
  text: "",
};

const chatOf = (...entries) => ({
  name: "Lake",
  id: 7,
  messages: entries.map((entry, index) => entry && { id: index + 1, ...USUAL, ...entry }),
});
const open = (json, { files = [], ...answers } = {}) =>
  openArchive([new File([`\ufeff${JSON.stringify(json)}`], "result.json"), ...files], answers);

test("texts keep their authors, times, links, replies and reactions", async () => {
  const recent = [
    { from: "Ann", from_id: "user1" },
    { from: "Kim", from_id: "user9" },
  ];
  const { title, messages, people, warnings } = await open(
    chatOf(
      {
        text: ["See ", { type: "text_link", text: "this", href: "https://example.org" }],
        edited: "1970-01-01T01:00:00",
      },
      { text: "ok", from_id: "user2", reply_to_message_id: 1, edited: "2024-03-16T10:00:00", forwarded_from: null },
      { text: "old", from: null, from_id: 3, date_unixtime: undefined, reactions: [{ emoji: "👍", count: 2, recent }] },
    ),
  );
  assert.deepEqual([title, people.map(({ name }) => name), warnings], ["Lake", ["Ann", "Ann", "Deleted account"], {}]);
  assert.deepEqual(
    messages.map(({ id, ...others }) => others),
    [
      { from: "user1", at: AT, text: "See this (https://example.org)" },
      { from: "user2", at: AT, text: "ok", replyTo: messages[0].id, edited: true, forwarded: true },
      { from: "3", at: Date.parse(USUAL.date), text: "old", reactions: [{ emoji: "👍", people: ["user1", "Kim"] }] },
    ],
  );
});

test("files, polls, places and contacts are kept", async () => {
  const chat = chatOf(
    { photo: "photos/a.jpg", text: "Sun" },
    { file: "(File not included.)", file_name: "b.pdf", text: "Sign" },
    { poll: { question: "When?", answers: [{ text: "Now", voters: 2 }] } },
    { place_name: "Pier", location_information: { latitude: 1.5, longitude: 0 } },
    { contact_information: { first_name: "Kim", last_name: "", phone_number: "+1 555" } },
    { contact_information: { first_name: "Lee" } },
    { location_information: { latitude: 95, longitude: 0 } },
  );
  const { messages, files, missing } = await open(chat, { files: [new File(["photo"], "a.jpg")] });
  assert.deepEqual(
    messages.map(({ text, poll }) => poll?.question ?? text),
    [
      "Sun",
      "b.pdf (not in the export)\nSign",
      "When?",
      locationText({ lat: 1.5, lon: 0 }),
      "Pier",
      "👤 Kim (+1 555)",
      "Lee",
      "📍 95, 0",
    ],
  );
  assert.deepEqual([await (await files.get(messages[0].file).open()).text(), missing], ["photo", 1]);
});

test("each entry is a message, a note or a counted warning", async () => {
  const recent = Array(90).fill({ from: "A person with a long name" });
  const { messages, notes, warnings } = await open(
    chatOf(
      { type: "service" },
      { type: "unsupported" },
      null,
      { game_title: "Chess" },
      { text: "a", date: "5", date_unixtime: "0" },
      { text: "b", reactions: [{ emoji: "👍", count: 40 }] },
      { text: "c", id: 6, reactions: [{ emoji: "👍", count: 90, recent }] },
    ),
  );
  assert.deepEqual([new Set(messages.map(({ id }) => id)).size, messages[0].at, notes], [3, AT, 1]);
  assert.deepEqual([warnings.unread.count, warnings.undated.count, warnings.partial.count], [3, 1, 2]);
});

test("an export of an account offers its chats, with the ids of their own exports", async () => {
  const work = { ...chatOf({ text: "b" }), id: 8, name: "Work" };
  const account = { chats: { list: [chatOf({ text: "a" }), chatOf()] }, left_chats: { list: [work] } };
  const { chats, ...chosen } = await open(account, { chat: 1 });
  assert.deepEqual(chats, ["Lake", "Work"]);
  assert.deepEqual(chosen, await open(work));
  assert.notEqual(chosen.id, (await open(account)).id);
});

test("the line separators of Unicode stay inside a text", async () => {
  const text = "a\u2028b\u0085c";
  assert.equal((await open(chatOf({ text }))).messages[0].text, text);
});

test("letters of a file that is no Unicode get a warning", async () => {
  const bytes = Buffer.from(JSON.stringify(chatOf({ text: "ok" }, { text: "Ïðèâåò" })), "latin1");
  const { warnings } = await openArchive([new File([bytes], "result.json")]);
  assert.deepEqual(warnings, { encoding: { count: 1, examples: ["Ïðèâåò"] } });
});

test("a note with the text of a person gives a warning that shows the text", async () => {
  const fields = [{ text: "a" }, { gift_text: ["b"] }, { comment: "c" }, { items: [{ text: "d" }] }, { title: "Lake" }];
  const entries = fields.map((each) => ({ type: "service", ...each }));
  const { notes, warnings } = await open(chatOf({ text: "hi" }, ...entries));
  assert.deepEqual([notes, warnings.unread?.examples], [1, ["a", "b", "c", "d"]]);
});

test("signed and forwarded messages keep the name of their writer", async () => {
  const { messages } = await open(
    chatOf({ text: "a", author: "Kim" }, { text: "b", forwarded_from: "Lee" }, { text: "c", forwarded_from: "Ann" }),
  );
  assert.deepEqual(
    messages.map(({ text }) => text),
    ["a\n— Kim", "b\n— Lee", "c"],
  );
});

test("paid media, results of giveaways and articles make a message incomplete", async () => {
  const { warnings } = await open(
    chatOf(
      { text: "a", paid_stars_amount: 5 },
      { text: "b", giveaway_results: {} },
      { photo: "a.jpg", rich_message: {} },
    ),
  );
  assert.equal(warnings.partial?.count, 3);
});

test("a chat that cannot be offered gives a warning, unless it has only notes", async () => {
  const list = [
    chatOf({ text: "a" }),
    chatOf({ type: "service" }),
    { ...chatOf({ text: "b", date: "15.03.2024", date_unixtime: undefined }), name: "Old" },
    { ...chatOf({ todo_list: { title: "Shop" } }), name: "Tasks" },
  ];
  const { warnings } = await open({ chats: { list } });
  assert.deepEqual(
    warnings.unread?.examples.map((line) => line.split(":")[0]),
    ["Old", "Tasks"],
  );
});

test("stickers, voice messages and polls arrive as such", async () => {
  const sticker = { media_type: "sticker", sticker_emoji: "🐦", forwarded_from: "Kim" };
  const animated = {
    ...sticker,
    file: "stickers/b.tgs",
    file_name: "AnimatedSticker.tgs",
    mime_type: "application/x-tgsticker",
  };
  const answers = ["yes", "no"].map((text) => ({ text, voters: 0 }));
  const chat = chatOf(
    { ...sticker, file: "stickers/a.webp" },
    { ...animated, thumbnail: "stickers/b.tgs_thumb.jpg" },
    { ...animated, forwarded_from: undefined },
    { file: "voice_messages/c.ogg", media_type: "voice_message", duration_seconds: 7 },
    { poll: { question: "Tea?", total_voters: 7, answers } },
  );
  const files = ["a.webp", "b.tgs", "b.tgs_thumb.jpg", "c.ogg"].map((name) => new File(["x"], name));
  const { messages, missing } = await open(chat, { files });
  assert.deepEqual(
    messages.map(({ text, about, poll }) => text || (about ?? poll.unnamed)),
    [
      { name: "a.webp", sticker: true },
      { name: "b.tgs_thumb.jpg", sticker: true },
      "🐦",
      { name: "c.ogg", voice: { ms: 7_000 } },
      { voters: 7, counts: [0, 0] },
    ],
  );
  assert.equal(missing, 0);
});

test("the faulty JSON of older exports is read", async () => {
  const emoji = { type: "custom_emoji", text: "🐦", document_id: "ID" };
  const chat = chatOf({ text: 'a\x01b \\x01 "document_id": c' }, { text: [emoji, { document_id: "ID", text: "!" }] });
  for (const [indent, control, id] of [
    [1, "\\x01", "(File not included. Change data exporting settings to download.)"],
    [0, "\x01", "stickers/a (1).webp"],
  ]) {
    const json = JSON.stringify(chat, null, indent).replace("\\u0001", control).replaceAll('"ID"', id);
    const { messages } = await openArchive([new File([json], "result.json")]);
    assert.deepEqual(
      messages.map(({ text }) => text),
      [chat.messages[0].text, "🐦!"],
    );
  }
});
