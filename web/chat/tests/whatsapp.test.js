// Tests of reading chats that WhatsApp has exported.

import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeText } from "../archive/text-file.js";
import { readWhatsApp } from "../archive/whatsapp.js";

/** @import { Archive } from "../archive/archive.js" */

/** @param {string[]} names */
const files = (...names) => new Map(names.map((name) => [name, { name, size: 1, open: async () => new Blob(["x"]) }]));

/** @param {string} text @param {Parameters<typeof readWhatsApp>[1]} [options] @returns {Archive} */
function read(text, options) {
  const archive = readWhatsApp(text, options);
  assert.ok(archive, text);
  return archive;
}

/** Local time, as the export has it. @param {Archive} archive */
const times = ({ messages }) =>
  messages.map(({ at }) => {
    const date = new Date(at);
    const two = (/** @type {number} */ value) => String(value).padStart(2, "0");
    return `${date.getFullYear()}-${two(date.getMonth() + 1)}-${two(date.getDate())} ${two(date.getHours())}:${two(date.getMinutes())}`;
  });

test("times of many countries are read", () => {
  const cases = {
    "[24.12.20, 14:05:33] Ann: x": "2020-12-24 14:05",
    "\u200e[24/12/2020, 14:05:33] Ann: x": "2020-12-24 14:05",
    "[12/24/20, 2:05:33\u202fPM] Ann: x": "2020-12-24 14:05",
    "12/24/20, 12:05 AM - Ann: x": "2020-12-24 00:05",
    "24/12/20 2:05 p. m. - Ann: x": "2020-12-24 14:05",
    "24/12/2020, 14:05 - Ann: x": "2020-12-24 14:05",
    "24-12-2020 14:05 - Ann: x": "2020-12-24 14:05",
    "24.12.2020 klo 14.05 - Ann: x": "2020-12-24 14:05",
    "2020-12-24, 2:05 p.m. - Ann: x": "2020-12-24 14:05",
    "2020/12/24 下午2:05 - Ann: x": "2020-12-24 14:05",
    "2020. 12. 24. 오후 2:05 - Ann: x": "2020-12-24 14:05",
    "\u200f٢٤/١٢/٢٠٢٠، ٢:٠٥ م - Ann: x": "2020-12-24 14:05",
    "24/12/2563 14:05 - Ann: x": "2020-12-24 14:05",
  };
  for (const [line, time] of Object.entries(cases)) assert.deepEqual([line, ...times(read(line))], [line, time]);
});

test("the order of day and month follows from the whole chat", () => {
  const lines = (/** @type {string[]} */ ...dates) => dates.map((date) => `${date}/24, 10:00 - Ann: x`).join("\n");
  assert.equal(times(read(lines("1/2", "1/13")))[0], "2024-01-02 10:00");
  assert.equal(times(read(lines("1/2", "13/2")))[0], "2024-02-01 10:00");
  // No day is above 12, but only one order is the order of time.
  assert.equal(times(read(lines("11/2", "12/2", "1/3")))[0], "2024-02-11 10:00");
  assert.equal(times(read(lines("2/11", "2/12", "3/1")))[0], "2024-02-11 10:00");
  const unclear = read(lines("1/2"));
  assert.deepEqual(unclear.dates?.options, [+new Date(2024, 1, 1, 10), +new Date(2024, 0, 2, 10)]);
  assert.equal(times(read(lines("1/2"), { reading: 1 }))[0], "2024-01-02 10:00");
  assert.equal(read(lines("2/2")).dates, undefined);
});

const IPHONE = `[24.12.20, 14:05:33] Lake: \u200eMessages and calls are end-to-end encrypted.
[24.12.20, 14:05:40] Ann: \u200eAnn created this group
[24.12.20, 14:06:00] Ann: Two lines:
the second one

and a fourth
\u200e[24.12.20, 14:07:00] ~\u202fBob: \u200e<attached: 00000012-PHOTO-2020-12-24-14-07-00.jpg>
\u200e[24.12.20, 14:08:00] \u202a+49 170 123\u202c: Look \u200e<Anhang: 00000013-VIDEO-2020-12-24-14-08-00.mp4>
[24.12.20, 14:09:00] Ann: \u200eimage omitted
[24.12.20, 14:10:00] Ann: \u200eThis message was deleted.
[24.12.20, 14:11:00] Ann: See you \u200e<This message was edited>
[24.12.20, 14:12:00] Ann: \u200ePOLL:\nLake?\n\u200eOPTION: Yes (\u200e2 votes)`;

test("a chat of an iPhone is read with its people and files", () => {
  const archive = read(IPHONE, {
    name: "WhatsApp Chat - Lake.zip",
    files: files("00000012-PHOTO-2020-12-24-14-07-00.jpg"),
  });
  assert.equal(archive.title, "Lake");
  assert.deepEqual(
    archive.people.map(({ name, count }) => [name, count]),
    [
      ["Ann", 4],
      ["Bob", 1],
      ["+49 170 123", 1],
    ],
  );
  assert.deepEqual(
    archive.messages.map(({ text }) => text),
    [
      "Two lines:\nthe second one\n\nand a fourth",
      "",
      "VIDEO-2020-12-24-14-08-00.mp4 (not in the export)\nLook",
      "File (not in the export)",
      "See you",
      "",
    ],
  );
  const options = [{ text: "Yes", people: [] }];
  assert.deepEqual(archive.messages[5].poll, {
    question: "Lake?",
    many: false,
    options,
    unnamed: { counts: [2], voters: 2 },
  });
  assert.equal(archive.messages[1]?.file, "00000012-PHOTO-2020-12-24-14-07-00.jpg");
  assert.equal(archive.messages[4]?.edited, true);
  assert.deepEqual([archive.notes, archive.missing], [3, 2]);
});

test("a chat of an Android phone is read with its captions and documents", () => {
  const archive = read(
    `24/12/20, 14:05 - Messages and calls are end-to-end encrypted. Tap to learn more.
24/12/20, 14:05 - Ann changed the subject from “Lake” to “Lake: Sunday”
24/12/20, 14:06 - Ann: IMG-20201224-WA0001.jpg (file attached)
In the sun
24/12/20, 14:07 - Dr. Bob: Bericht.pdf (Datei angehängt)
24/12/20, 14:08 - Ann: <Media omitted>
24/12/20, 14:08 - Ann: <Media omitted>
24/12/20, 14:09 - Ann: call me (after work)
24/12/20, 14:09 - Ann: see a.txt (or not)`,
    { name: "WhatsApp-Chat mit Ann Lee (2).txt", files: files("IMG-20201224-WA0001.jpg", "Bericht.pdf", "other.pdf") },
  );
  assert.equal(archive.title, "Ann Lee");
  assert.deepEqual(
    archive.messages.map(({ text, file }) => file ?? text),
    [
      "IMG-20201224-WA0001.jpg",
      "Bericht.pdf",
      "File (not in the export)",
      "File (not in the export)",
      "call me (after work)",
      "see a.txt (or not)",
    ],
  );
  assert.equal(archive.messages[0]?.text, "In the sun");
  assert.deepEqual([...archive.files.keys()], ["IMG-20201224-WA0001.jpg", "Bericht.pdf"]);
  assert.equal(new Set(archive.messages.map(({ id }) => id)).size, 6);
  assert.deepEqual([archive.notes, archive.missing], [2, 2]);
});

test("a later export of a chat has the same ids", () => {
  const early = read(IPHONE);
  const late = read(`${IPHONE}\n[25.12.20, 09:00:00] Bob: Merry Christmas`);
  assert.equal(late.id, early.id);
  assert.deepEqual(
    late.messages.slice(0, -1).map(({ id }) => id),
    early.messages.map(({ id }) => id),
  );
});

test("other texts are no chat", () => {
  for (const text of ["", "Dear Ann,\nhow are you?", "2020-12-24 14:05 INFO started", "a;b;c\n1;2;3"])
    assert.equal(readWhatsApp(text), undefined);
});

test("texts are read in the encodings of all systems", () => {
  const text = "Grüße, Ann 🎂\nzwei";
  const utf16 = Buffer.from(text, "utf16le");
  const cases = [
    Buffer.from(text.replace("\n", "\r\n")),
    Buffer.from(`\ufeff${text}`),
    Buffer.concat([Buffer.from([0xff, 0xfe]), utf16]),
    utf16,
    Buffer.concat([Buffer.from([0xfe, 0xff]), Buffer.from(utf16).swap16()]),
  ];
  for (const bytes of cases) assert.equal(decodeText(bytes), text);
  assert.equal(decodeText(Buffer.from("Grüße", "latin1")), "Grüße");
  assert.match(decodeText(Buffer.concat([Buffer.from(text), Buffer.from([0xff])])), /^Grüße, Ann 🎂/);
});

const android = (...lines) => lines.map((line) => `28/12/2020, 14:05 - ${line}`).join("\n");
const iphone = (...lines) => lines.map((line) => `\u200e[12/28/20, 2:05:33\u202fPM] ${line}`).join("\n");
const said = ({ messages }) => messages.map(({ from, text }) => `${from}|${text}`);

test("each line is a message, a known note or a counted warning", () => {
  const pasted = "[27/12/2020, 10:00] Bob: old";
  const text = android("Ann added Bob\nstray", "Ann did a new thing", `Ann: see\n${pasted}`, "Bob: ", "Bob: a\ufffd");
  const archive = read(`My chat\n\n${text}`, { files: files("lone.jpg") });
  assert.deepEqual(said(archive), [`Ann|see\n${pasted}`, "Bob|a\ufffd"]);
  assert.equal(archive.notes, 1);
  assert.deepEqual(archive.warnings, {
    unread: { count: 4, examples: ["My chat", "stray", android("Ann did a new thing"), android("Bob:")] },
    joined: { count: 1, examples: [pasted] },
    partial: { count: 1, examples: [android("Bob: a\ufffd")] },
    unused: { count: 1, examples: ["lone.jpg"] },
  });
});

test("a direction mark makes no text a note", () => {
  const archive = read(iphone("Ann: \u200eI added salt", "Bob: \u200eAnn added Bob"));
  assert.deepEqual([said(archive), archive.notes, archive.warnings.marked?.count], [["Ann|I added salt"], 1, 1]);
  assert.deepEqual(said(read(android("Bob: \u200eAnn added Bob"))), ["Bob|Ann added Bob"]);
});

test("a name keeps its colon if the chat or its title shows that it has one", () => {
  const text = android("Work: Bob: a", "Ann: PS: b", "Work: Bob: c: d", "Ann: e");
  assert.deepEqual(said(read(text)), ["Work: Bob|a", "Ann|PS: b", "Work: Bob|c: d", "Ann|e"]);
  assert.deepEqual(said(read(android("Gym: Li: a"), { name: "WhatsApp Chat with Gym_ Li.txt" })), ["Gym: Li|a"]);
});

test("a name that may have a colon gives a warning", () => {
  const archive = read(android("Gym: Li: a", "Ann: b"));
  assert.deepEqual(said(archive), ["Gym|Li: a", "Ann|b"]);
  assert.deepEqual(archive.warnings.author?.examples, [android("Gym: Li: a")]);
});

test("attachments of all forms are found or counted as missing, and keep their captions", () => {
  const name = "00000007-a b.pdf";
  const forms = [
    "< pièce jointe\u00a0: # >",
    "<附件：#>",
    "<# eklendi>",
    "# <\u200eattached>",
    "#（附件）",
    "<مرفق: \u2068#\u2069>",
    "a b.pdf • 2 pages <attached: #>",
  ];
  for (const form of forms) {
    const text = iphone(`Ann: \u200e${form.replace("#", name)}\nPlease sign`);
    const [message] = read(text, { files: files(name) }).messages;
    assert.deepEqual([message.file, message.text, read(text).missing], [name, "Please sign", 1], form);
  }
});

test("a chat has the ids that the release aa3ab08 gave it", () => {
  const text = iphone(
    "Ann: \u200eSomething new",
    "Work: Bob: one",
    "Work: Bob: two \u200e<This message was edited>",
    "Ann: a.pdf • \u200e2 pages \u200e<attached: 00000001-a.pdf>",
    "Ann: \u200e<attached: b.jpg>",
  );
  const archive = read(text, { files: files("00000001-a.pdf") });
  assert.deepEqual(
    [archive.id, ...archive.messages.slice(1).map(({ id }) => id)],
    ["1maoop1dzojwo", "13120l21mk9cq5", "chkae507nov98", "6ji4s319u13p2", "1qxrkgk1ayq1f3"],
  );
});

test("a chat of 200,000 messages is read, and its warnings keep few examples", () => {
  const archive = read(`${android(...Array(100).fill("Ann: hello"), "unknown")}\n`.repeat(2_000));
  assert.equal(new Set(archive.messages.map(({ id }) => id)).size, 200_000);
  assert.deepEqual([archive.warnings.unread?.count, archive.warnings.unread?.examples.length], [2_000, 20]);
});

test("texts that resemble the phrases of WhatsApp stay whole", () => {
  const texts = ["use <credit card>", "Who created the group?", "Video call, now!", "I pinned a message"];
  const { messages } = read(iphone(...texts.map((text) => `Ann: \u200e${text}`)));
  assert.deepEqual(
    messages.map(({ text }) => text),
    texts,
  );
  const text = android("Ann: a.pdf (file attached)\na.pdf is old", "Bob: a.pdf (page 2)");
  assert.deepEqual(said(read(text, { files: files("a.pdf") })), ["Ann|a.pdf is old", "Bob|a.pdf (page 2)"]);
});

test("a caption can be edited, and hides no missing file", () => {
  const text = iphone(
    "Ann: Sun \u200e<attached: a.jpg> \u200e<Se editó este mensaje.>",
    "Ann: Look \u200eimage omitted",
    "Ann: a.pdf • \u200e3 pages \u200edocument omitted",
    "Ann: <Media omitted>\nLook",
  );
  const { messages, missing } = read(text, { files: files("a.jpg") });
  assert.deepEqual([messages[0].text, messages[0].edited, missing], ["Sun", true, 3]);
});

test("documents without an extension are found", () => {
  const names = ["DOC-20201228-WA0002.", "00000002-README"];
  const text = android(`Ann: ${names[0]} (file attached)`, `Ann: <attached: ${names[1]}>`);
  assert.deepEqual([...read(text, { files: files(...names) }).files.keys()], names);
});

test("a line that was copied from WhatsApp Web stays in its message", () => {
  const archive = read(iphone("Ann: a", "Ann: see\n[10:01, 03/04/2019] Eve: old"));
  assert.deepEqual([archive.people.length, archive.warnings.joined?.count], [1, 1]);
});

test("a note about a name with a colon adds no person", () => {
  const archive = read(android("Ann added Work: Bob", "Work: Bob: a", "Work: Bob: b", "Work: Bob left"));
  assert.deepEqual([said(archive), archive.notes], [["Work: Bob|a", "Work: Bob|b"], 2]);
});

test("a marked text that only contains the phrase of a note is imported with a warning", () => {
  const texts = [
    "Signal is end-to-end encrypted too",
    "Bob created this group for the trip",
    "Video call, tomorrow at five",
    "Voice call. Bring your notes",
    "Ann added too much salt",
    "Anna left",
    "The door's security code changed to 1234",
    "Tom hat die Gruppe erstellt, frag ihn",
    "Bob created this group. Ask him",
  ];
  const archive = read(iphone("Bob: hi", ...texts.map((text) => `Ann: \u200e${text}`)));
  assert.deepEqual(said(archive), ["Bob|hi", ...texts.map((text) => `Ann|${text}`)]);
  assert.equal(archive.warnings.marked?.count, texts.length);
});

test("a text with the phrase of a note does not change the id of its chat", () => {
  const first = "Ann: \u200eBob created this group for the trip";
  for (const line of ["Bob: hi", "Bob: \u200ehi", first.replace("\u200e", "")])
    assert.equal(read(iphone(first, line)).id, read(iphone(line)).id);
});

test("the usual notes of an iPhone give no warning", () => {
  const notes = [
    "Messages to this group are now secured with end-to-end encryption.",
    "Los mensajes y las llamadas están cifrados de extremo a extremo. Nadie fuera de este chat puede leerlos.",
    "Your security code with Ann changed.",
    "Deine Sicherheitsnummer für Ann hat sich geändert.",
    "Missed voice call, \u200eTap to call back",
    "Video call. \u200e3 min • \u200e2 joined",
    "Voice call, 12 sec",
    "Video call, No answer",
    "You created group “at the lake”",
    "my mum added Ann, Kim and \u202a+49 170 1\u202c",
    "Ann changed the group name to “at the lake”",
    "Ann changed this group's icon",
    "Ann changed this group's settings to allow only admins to send messages to this group",
    "Ann joined using this group's invite link",
    "Ann changed their phone number to a new number. \u200eTap to message or add the new number.",
    "Ann turned on disappearing messages. New messages will disappear from this chat 7 days after they're sent.",
    "You blocked this contact. Tap to unblock.",
    "Ann was added",
    "~\u202fAnn left",
    "Du hast die Gruppe „am See“ erstellt.",
    "Ann hat die Gruppe verlassen.",
    "Ann se unió usando el enlace de invitación de este grupo",
    "Vous avez créé le groupe « au lac »",
    "Ann heeft de groep verlaten",
    "Ann покинул(-а) группу",
  ];
  const archive = read(iphone("my mum: hi", ...notes.map((note) => `Ann: \u200e${note}`)));
  assert.deepEqual([said(archive), archive.warnings], [["my mum|hi"], {}]);
});

test("a placeholder in an unknown language gives a warning", () => {
  for (const line of [
    android("Ann: <Hiányzó média>"),
    android("Ann: <ไม่มีสื่อ>\nLook"),
    iphone("Ann: Look \u200ekép kihagyva"),
  ])
    assert.equal(read(line).warnings.marked?.count, 1, line);
  assert.deepEqual(read(android("Ann: <b>", "Ann: <3 you >", "Ann: <Media omitted>")).warnings, {});
});

test("a line with another form of date gives a warning, also with a wide colon or without a year", () => {
  const warningsFor = (line) => read(android("Ann: a", `Ann: see\n${line}`)).warnings;
  for (const line of [
    "[2020/12/27 10:00] 李：你好",
    "Dec 27, 9:07 PM - Bob: old",
    "[27 Dec, 10:00] Bob: old",
    "[27/12/2020, 10:00] Bob:",
    "[Wednesday, December 23, 2020 10:00] Bob: old",
  ])
    assert.deepEqual(warningsFor(line), { joined: { count: 1, examples: [line] } });
  for (const line of ["10:00 - Ann: talk", "27 Dec, 10:00 - lunch", "2 rooms at 10:30 for: us"])
    assert.deepEqual(warningsFor(line), {});
});

test("a note with a colon is no message of a person", () => {
  for (const note of [
    "Ann added Work: Bob",
    "Your security code with Work: Bob changed. Tap to learn more.",
    "Ann changed the subject to Lake: Sunday",
    "Kim added you to a group in the community: Lake",
    "You joined a group via invite in the community: Lake",
    "Du wurdest zu einer Gruppe in der Community hinzugefügt: See",
  ]) {
    const { people, notes, warnings } = read(android("Ann: hi", note));
    assert.deepEqual([people.length, notes, warnings], [1, 1, {}], note);
  }
  assert.equal(
    read(android("Ann: hi", "Ann from the choir: hi", "Ann left: hi", "Liaison to the Community: hi")).people.length,
    4,
  );
});

test("voice messages, stickers and polls are known by their forms, and each missing file has one placeholder", () => {
  const names = [
    "PTT-20201228-WA0001.opus",
    "00000002-AUDIO-2020-12-28.opus",
    "STK-20201228-WA0003.webp",
    "AUD-20201228-WA0004.mp3",
  ];
  const attached = read(android(...names.map((name) => `Ann: ${name} (file attached)`)), { files: files(...names) });
  assert.deepEqual(
    attached.messages.map(({ about }) => Object.keys(about)[1]),
    ["voice", "voice", "sticker", undefined],
  );
  const texts = (text) =>
    read(text).messages.map(({ text: body, poll }) => poll?.options.map((option) => option.text) ?? body);
  const missing = "File (not in the export)";
  assert.deepEqual(texts(android("Ann: null", "Ann: <Medien ausgeschlossen>\nSun")), [missing, `${missing}\nSun`]);
  assert.deepEqual(texts(iphone("Ann: null", "Ann: Sun \u200eimage omitted")), ["null", `${missing}\nSun`]);
  assert.deepEqual(texts(android("Ann: UMFRAGE:\nWann?\nOPTION: Mo (früh) (1 Stimme)\nOPTION: Di (0 Stimmen)")), [
    ["Mo (früh)", "Di"],
  ]);
  for (const typed of [
    "<see: example.org>",
    "通知：\n明天开会\n地点：会议室（3楼）",
    "LIST:\nToday\nTEA: green (2 bags)\nMILK: fresh (1 l)",
    "\u200eWe have omitted the salt",
  ])
    assert.deepEqual(texts(iphone(`Ann: ${typed}`)), [typed.replace("\u200e", "")]);
});

test("an unknown note that a colon divides gives a warning", () => {
  for (const note of ["Lee added Work: Bob", "Work: Bob left", "李将群组名称更改为“湖：周日”"])
    assert.deepEqual(read(android("Ann: hi", note)).warnings.marked?.examples, [android(note)]);
  assert.deepEqual(read(android("Ann: hi", "Ann: Bob left", "Kim: I left", "Lee: just added salt")).warnings, {});
});

test("a line that may be pasted gives a warning", () => {
  for (const line of [
    "20/11/2020, 10:00 - Bob: old",
    "31/12/2020, 20:00 - Party: at the lake",
    "28.12.2020 20:00 - Party: at the lake",
  ]) {
    const { warnings } = read(android("Bob: a", `Ann: see\n${line}`, "Bob: b", "Ann: c"));
    assert.deepEqual(warnings, { pasted: { count: 1, examples: [line] } });
  }
  const late = android("Ann: a\n20/11/2019, 10:00 - Ann added Bob\n28/12/2020, 09:00 - Bob: late", "Ann: b");
  assert.deepEqual(read(late).warnings, {});
});

test("a name that reaches beyond a wide colon gives a warning", () => {
  const { warnings } = read(android("李：你好", "李：PS: hi", "公司：王: hi"));
  assert.deepEqual(warnings.author?.examples, [android("李：PS: hi")]);
});

test("a sentence that goes on after the phrase of a note is kept, in all scripts", () => {
  const texts = [
    "我觉得端到端加密很重要，明天再聊",
    "これはエンドツーエンドですね",
    "Our messages on Signal are end-to-end encrypted so move there",
    "Video call, 5 minutes from now, bring the contract",
  ];
  const notes = ["消息和通话都进行端到端加密。", "Video call, 1 hr 5 min"];
  const archive = read(iphone(...[...notes, ...texts].map((text) => `Ann: \u200e${text}`)));
  assert.deepEqual([said(archive), archive.notes], [texts.map((text) => `Ann|${text}`), notes.length]);
});

test("the warning names the pasted line, also after a long pause", () => {
  const line = "20/11/2020, 10:00 - Bob: old";
  const { warnings } = read(`13/10/2020, 10:00 - Bob: a\n${android(`Ann: see\n${line}`, "Bob: b")}`);
  assert.deepEqual(warnings.pasted?.examples, [line]);
});
