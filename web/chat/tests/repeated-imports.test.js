// Tests of repeated imports: each message arrives once, and files take the place of their placeholders.

import assert from "node:assert/strict";
import { test } from "node:test";
import { gistOfImported } from "../archive/gist.js";
import { planImport } from "../archive/import-plan.js";
import { draftFor } from "../archive/outgoing-messages.js";
import { readTelegram } from "../archive/telegram.js";
import { readWhatsApp } from "../archive/whatsapp.js";

const START = Date.UTC(2024, 2, 15, 10);

const CLOCKS = ["en-GB", "en-US"].map(
  (tag) => new Intl.DateTimeFormat(tag, { timeZone: "UTC", dateStyle: "short", timeStyle: "short" }),
);

function seeded(seed) {
  let state = seed * 7_919 + 1;
  return (count) => (state = (state * 48_271) % 2_147_483_647) % count;
}

const filesNamed = (names) => new Map(names.map((name) => [name, { name, size: 1 }]));

/** Group that gets imports, as the cluster stores it. */
class Group {
  rows = [];

  get known() {
    return this.rows.map(({ data, file, ...message }, mid) => ({ ...gistOfImported(message, data, file), mid }));
  }

  add(archive, me) {
    const plan = planImport(this.known, archive, me);
    for (const { message, id, known, action } of plan.steps) {
      const file = message.file && { name: message.about.name };
      if (action === "fill") this.rows[known.mid].file = file;
      if (action !== "add") continue;
      const { body, client } = draftFor({ ...message, id }, { people: archive.people, me, now: Infinity });
      this.rows.push({ body, data: client.import, file, poll: message.poll });
    }
    return plan;
  }

  get shown() {
    return this.rows.map(({ file, poll, body }) => file?.name ?? poll?.question ?? body);
  }
}

/** Returns a chat with busy minutes, repeated texts, photos and polls. */
function randomChat(random) {
  let minute = 0;
  return Array.from({ length: 60 }, (_, id) => {
    minute += [0, 0, 1, 15, 600][random(5)];
    const kind = ["own", "own", "own", "usual", "usual", "photo", "photo", "poll"][random(8)];
    const text = {
      own: `Text ${id}`,
      usual: ["ok", "👍"][random(2)],
      photo: `IMG-20240315-WA${id}.jpg`,
      poll: `Poll ${id}`,
    }[kind];
    return { id, at: START + minute * 60_000, author: random(3), kind, text };
  });
}

function whatsAppExport(part, { hasFiles, isRenamed, isAmerican, hours, votes }) {
  const lines = part.map(({ at, author, kind, text }) => {
    const stamp = CLOCKS[isAmerican].format(at + hours * 3_600_000);
    const photo = hasFiles ? `${text} (file attached)` : "<Media omitted>";
    const body = { photo, poll: `POLL:\n${text}\nOPTION: Yes (${votes} votes)\nOPTION: No (0 votes)` }[kind] ?? text;
    return `${stamp} - ${["Ann", "Bob", isRenamed ? "Kim" : "+49 170 123"][author]}: ${body}`;
  });
  return readWhatsApp(lines.join("\n"), { files: filesNamed(hasFiles ? part.map(({ text }) => text) : []) });
}

function telegramExport(part, { hasFiles, isRenamed, votes }) {
  const messages = part.map(({ id, at, author, kind, text }) => ({
    ...{ id, type: "message", date_unixtime: `${at / 1_000}`, from_id: `user${author}` },
    from: ["Ann", "Bob", isRenamed ? "Kim" : "K."][author],
    ...({
      photo: { photo: hasFiles ? text : "(File not included.)" },
      poll: { poll: { question: text, answers: [{ text: "Yes", voters: votes }] } },
    }[kind] ?? { text }),
  }));
  return readTelegram({ id: 1, messages }, { files: filesNamed(hasFiles ? part.map(({ text }) => text) : []) });
}

/** Returns the start and the end of an export that shares two minutes and three unique texts with the imported part. */
function overlapping(chat, random, [from, to]) {
  for (;;) {
    const range = [random(chat.length), random(chat.length) + 1].sort((a, b) => a - b);
    const shared = chat.slice(Math.max(from, range[0]), Math.min(to, range[1]));
    if (shared.filter(({ kind }) => kind === "own").length >= 3 && shared[0].at < shared.at(-1).at) return range;
  }
}

for (const [source, exportOf] of Object.entries({ WhatsApp: whatsAppExport, Telegram: telegramExport })) {
  test(`random exports of one chat of ${source} give each message once`, () => {
    for (let seed = 1; seed <= 300; seed++) {
      const random = seeded(seed);
      const [chat, group] = [randomChat(random), new Group()];
      let imported;
      for (let turn = 0; turn < 6; turn++) {
        const isLast = turn === 5;
        const range = isLast ? [0, chat.length] : overlapping(chat, random, imported ?? [0, chat.length]);
        const form = {
          hasFiles: isLast || random(2),
          isRenamed: random(2),
          isAmerican: random(2),
          hours: random(3),
          votes: turn,
        };
        const archive = exportOf(chat.slice(...range), form);
        assert.equal(
          group.add(archive, archive.people.find(({ name }) => name === "Ann")?.id).overlaps,
          turn > 0,
          `seed ${seed}`,
        );
        imported = [Math.min(range[0], imported?.[0] ?? Infinity), Math.max(range[1], imported?.[1] ?? 0)];
        assert.equal(group.rows.length, imported[1] - imported[0], `seed ${seed}, turn ${turn}`);
      }
      assert.deepEqual(group.shown.sort(), chat.map(({ text }) => text).sort(), `seed ${seed}`);
      assert.equal(new Set(group.rows.map(({ data }) => data.id)).size, chat.length, `seed ${seed}`);
    }
  });
}

const android = (...lines) => lines.map((line, minute) => `28/12/2020, 14:0${minute} - ${line}`).join("\n");

test("placeholders and polls that earlier releases have stored are recognised, and keep their places", () => {
  const stored = [
    "Hello",
    "<Media omitted>",
    "null",
    "Look \u200eimage omitted",
    "IMG-20201228-WA0004.jpg (file attached)",
    "e.pdf (not imported)",
    "POLL:\nLake?\nOPTION: Yes (1 vote)",
  ];
  const group = new Group();
  group.rows = stored.map((body, minute) => ({
    body,
    data: { id: `old${minute}`, at: +new Date(2020, 11, 28, 14, minute), from: "Bob" },
  }));
  const names = ["a.jpg", "b.jpg", "c.jpg", "IMG-20201228-WA0004.jpg", "e.pdf"];
  const lines = [
    "Hello",
    ...names.map((name) => `${name} (file attached)`),
    "POLL:\nLake?\nOPTION: Yes (2 votes)",
    "Bye",
  ];
  const { news, isSameChat } = group.add(
    readWhatsApp(android(...lines.map((line) => `Bob: ${line}`)), { files: filesNamed(names) }),
  );
  assert.deepEqual([isSameChat, news], [true, { messages: 1, files: 5, older: 0 }]);
  assert.deepEqual(group.shown, ["Hello", ...names, stored[6], "Bye"]);
});

test("the same export adds nothing the second time", () => {
  const text = android("Ann: Hello <b>Tom</b>", "Tom: a.png (file attached)", "Tom: Merry Christmas");
  const read = () => readWhatsApp(text, { files: filesNamed(["a.png"]) });
  const group = new Group();
  group.add(read());
  const { news, isSameChat } = group.add(read());
  assert.deepEqual([isSameChat, news], [true, { messages: 0, files: 0, older: 0 }]);
  assert.deepEqual(group.shown, ["Hello <b>Tom</b>", "a.png", "Merry Christmas"]);
});

test("an edited text and a mention that has got a name come once", () => {
  const group = new Group();
  group.add(readWhatsApp(android("Ann: Hello", "Bob: At 5", "Ann: Hi @49170", "Bob: Good")));
  const later = android("Ann: Hello", "Bob: At 6 <This message was edited>", "Ann: Hi @Kim", "Bob: Good");
  assert.deepEqual(group.add(readWhatsApp(later)).news, { messages: 0, files: 0, older: 0 });
});

test("two exports that meet in one minute keep their own messages of it", () => {
  const at = (minute, ...lines) => lines.map((line) => `28/12/2020, 14:0${minute} - Ann: ${line}`).join("\n");
  const group = new Group();
  group.add(readWhatsApp(`${at(0, "a")}\n${at(1, "b", "c")}`));
  assert.ok(group.add(readWhatsApp(`${at(1, "c", "d")}\n${at(2, "e")}`)).overlaps);
  group.add(readWhatsApp(`${at(2, "e", "typo")}`));
  group.add(readWhatsApp(`${at(2, "e", "This message was deleted", "f")}\n${at(3, "g")}`));
  assert.deepEqual(group.shown, [..."abcde", "typo", ..."fg"]);
});

test("a greeting that was sent to two chats does not make them one", () => {
  const group = new Group();
  group.add(
    readWhatsApp(android("Bob: a", "Bob: b", "Bob: c", "Ann: Happy New Year", "Bob: <Media omitted>", "Bob: d")),
  );
  const other = readWhatsApp(android("Kim: e", "Kim: f", "Kim: g", "Ann: Happy New Year", "Kim: h", "Kim: i"));
  assert.equal(planImport(group.known, other).overlaps, false);

  const ended = new Group();
  ended.add(readWhatsApp(android("Bob: a", "Ann: Happy New Year", "Ann: And good luck")), "Ann");
  const begun = readWhatsApp(android("Ann added Kim", "Ann: Happy New Year", "Ann: And good luck", "Kim: b"));
  assert.equal(planImport(ended.known, begun).isSameChat, false);
});

test("a chat of 30,000 messages in one minute is compared", () => {
  const text = (author) =>
    Array.from({ length: 30_000 }, (_, n) => `28/12/2020, 14:05 - ${author}: ${n % 50}`).join("\n");
  const group = new Group();
  group.add(readWhatsApp(text("+49 170 123")));
  assert.equal(planImport(group.known, readWhatsApp(text("Kim"))).news.messages, 0);
});
