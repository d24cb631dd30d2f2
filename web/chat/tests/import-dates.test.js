// Tests of dates in imports: each form is read rightly or asked about, and random chats are read back as written.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { decodeText } from "../archive/text-file.js";
import { readWhatsApp } from "../archive/whatsapp.js";

// This zone differs from UTC, and repeats no hour.
process.env.TZ = "Asia/Kolkata";
const now = Date.UTC(2026, 5);

const LOCALES =
  `af am ar ar-EG ar-SA as az be bg bn bs ca cs cy da de de-CH el en-AU en-CA en-GB en-IN en-US en-ZA es es-MX et
  eu fa fi fil fr fr-CA ga gl gu ha he hi hr hu hy id is it ja ka kk km kn ko ky lo lt lv mk ml mn mr ms my nb ne nl or pa
  pl ps pt-BR pt-PT ro ru si sk sl so sq sr sv sw ta te th tr uk ur uz vi yo zh-CN zh-HK zh-TW zu
  ar-SA-u-ca-islamic-umalqura`.split(/\s+/);
const NUMBERS = { year: "numeric", month: "numeric", day: "numeric", hour: "numeric", minute: "2-digit" };
const STYLES = [
  { dateStyle: "short", timeStyle: "short" },
  { dateStyle: "short", timeStyle: "medium" },
  { dateStyle: "medium", timeStyle: "short" },
  NUMBERS,
  { ...NUMBERS, year: "2-digit", month: "2-digit", day: "2-digit" },
  { ...NUMBERS, dayPeriod: "short" },
];
const FORMATS = LOCALES.flatMap((locale) =>
  STYLES.flatMap((style) => [true, false].map((hour12) => new Intl.DateTimeFormat(locale, { ...style, hour12 }))),
);
const FRAMES = [(stamp) => `${stamp} - `, (stamp) => `[${stamp}] `, (stamp) => `${stamp}: `];

const timesOf = (archive) => archive?.messages.map(({ at }) => at);
const local = (...times) => times.map((time) => Date.parse(time));
const read = (stamps, answers) =>
  readWhatsApp(stamps.map((stamp) => `${stamp} - Ann: x`).join("\n"), { now, ...answers });

/** Reads a chat as a user who knows its times and answers the question. */
function readKnowing(times, text, options) {
  const first = readWhatsApp(text, { now, ...options });
  const answered = first?.dates?.options.map((_, reading) => readWhatsApp(text, { now, ...options, reading }));
  return answered?.find((archive) => String(timesOf(archive)) === String(times)) ?? first;
}

test("the date forms of all locales are read rightly or asked about, with both clocks", () => {
  assert.ok(LOCALES.length >= 77);
  const chats = [
    local("2024-03-05T19:05"),
    local("2023-10-31T00:05", "2023-11-01T09:30", "2024-03-15T12:00", "2024-03-15T12:40", "2024-07-28T23:59"),
  ];
  const wrong = FORMATS.flatMap((format) =>
    chats.flatMap((times, index) => {
      const text = times.map((at) => `${FRAMES[index](format.format(at))}Ann: x`).join("\n");
      const isRight = String(timesOf(readKnowing(times, text))) === String(times);
      return isRight ? [] : [`${format.resolvedOptions().locale}: ${text}`];
    }),
  );
  assert.deepEqual(wrong, []);
});

test("random chats in random forms are read back as they were written", () => {
  const names = [
    "Zoë",
    'Tom "T" Lee',
    "«Оля»",
    "Bob :)",
    "A - B",
    "[HR] Kim",
    "+49 170 1",
    "李，明",
    "علي",
    '7" Joe',
    "~",
  ];
  const texts = [
    "hi",
    "a\n\nb",
    "at 10:30 - or so",
    "x\n10:00 - Ann: talk",
    "🎂",
    "א\u200f!",
    "<b>",
    "I left",
    "a.b (c d)",
  ];
  const photos = [(name) => `\u200e< pièce jointe : ${name} >`, (name) => `${name} (файл добавлен)`];
  for (let seed = 1; seed <= 400; seed++) {
    let draws = 0;
    const below = (count) => createHash("sha256").update(`${seed} ${draws++}`).digest().readUInt32BE() % count;
    const pick = (list) => list[below(list.length)];
    const [format, frame, photo, gap] = [FORMATS, FRAMES, photos, [5, 600, 40_000]].map(pick);
    let at = Date.UTC(2022, 0) + below(1_500_000) * 60_000;
    const written = Array.from({ length: 1 + below(15) }, (_, index) => {
      const file = below(5) ? undefined : `photo ${index}.jpg`;
      at += below(gap) * 60_000;
      return { from: pick(names), at, text: file ? "" : pick(texts), file };
    });
    const lines = written.map(
      ({ from, at, text, file }) =>
        `${frame(format.format(at))}${from}: ${file ? photo(file) : pick(["", "\u200e", "\u200f"]) + text}\n`,
    );
    const saved = Buffer.from(
      `\ufeff${lines.join("")}`.replaceAll("\n", pick(["\n", "\r\n"])),
      pick(["utf8", "utf16le"]),
    );
    const files = new Map(written.filter(({ file }) => file).map(({ file }) => [file, { name: file }]));
    const archive = readKnowing(timesOf({ messages: written }), decodeText(saved), { files });
    const found = archive?.messages.map(({ from, at, text, file }) => ({ from, at, text, file }));
    assert.deepEqual(found, written, `seed ${seed}:\n${lines.join("")}`);
    assert.equal(new Set(archive.messages.map(({ id }) => id)).size, written.length);
  }
});

test("a clear date needs no question", () => {
  const stamps = [
    "05.28.24 21:07",
    "28/05/24, 9:07 in the evening",
    "28/05/24, 9:07 da noite",
    "۱۴۰۳/۳/۸, ۲۱:۰۷",
    "28/5/67 21:07 น.",
    "R6/05/28 21:07",
    "9:07PM, May 28, 2024",
    "28.05.2024 - 21:07",
    "28.05.24, 9:07 nachm.",
  ];
  for (const stamp of stamps) {
    const archive = read([stamp]);
    assert.deepEqual([timesOf(archive), archive.dates], [local("2024-05-28T21:07"), undefined], stamp);
  }
});

test("the most likely reading is offered first", () => {
  const { dates } = read(["23.06.11, 08:00", "23.06.19, 08:00"]);
  assert.deepEqual(dates, {
    written: "23.06.11, 08:00",
    options: local("2023-06-11T08:00", "2011-06-23T08:00"),
    chosen: 0,
  });
});

test("unknown words for the halves of the day are asked about", () => {
  const archive = read(["28/05/2024 9:00 zzb", "29/05/2024 9:00 zza", "29/05/2024 2:00 zzb"]);
  assert.deepEqual(archive.dates.options, local("2024-05-28T21:00", "2024-05-28T09:00"));
  const parts = read(["9:00 in the morning", "7:00 in the evening", "11:00 zz"].map((time) => `28/05/2024 ${time}`));
  assert.equal(parts.warnings.undated.count, 1);
});

test("an unknown form of date is asked about, and the answer dates the whole chat", () => {
  for (const stamps of [
    ["113/5/28 21:07", "113/6/2 08:00"],
    ["9:07 PM, May 28", "8:00 AM, Jun 2"],
  ]) {
    assert.deepEqual(read(stamps).dates.options, []);
    const archive = read(stamps, { firstDay: "2024-05-28" });
    assert.deepEqual([timesOf(archive), archive.warnings], [local("2024-05-28T21:07", "2024-06-02T08:00"), {}]);
  }
  const archive = read(["77/88/99 21:07"], { firstDay: "2024-05-28" });
  assert.deepEqual([timesOf(archive), archive.warnings.undated.count], [local("2024-05-28T12:00"), 1]);
});

test("an impossible date gets the time of a neighbour, with a warning", () => {
  const archive = read(["01/01/1970 00:00", "28/02/2024 10:00", "31/02/2024 10:00", "28/03/2024 10:00"]);
  assert.deepEqual(timesOf(archive), local(...Array(3).fill("2024-02-28T10:00"), "2024-03-28T10:00"));
  assert.equal(archive.warnings.undated.count, 2);
});

test("one line that is out of order does not turn days into years", () => {
  const archive = read(["15/03/24 10:00", "20/01/23 09:00", "21/03/24 10:00", "22/03/24 10:00"]);
  assert.deepEqual(archive.dates?.options, local("2024-03-15T10:00", "2015-03-24T10:00"));
  const yearly = read(["15/03/19 10:00", "14/03/22 10:00", "15/04/24 10:00"]);
  assert.equal(timesOf(yearly)[0], Date.parse("2019-03-15T10:00"));
});

test("a chat without years goes on in the next year", () => {
  const archive = read(["9:07 PM, Dec 28", "8:00 AM, Jan 2", "8:00 AM, Feb 29"], { firstDay: "2023-12-28" });
  assert.deepEqual(timesOf(archive), local("2023-12-28T21:07", "2024-01-02T08:00", "2024-02-29T08:00"));
});

test("the parts of the day of Chinese phones are read", () => {
  const archive = read(["半夜12:05", "清晨5:05", "傍晚6:05", "晚上9:05"].map((time) => `2024/3/28 ${time}`));
  assert.deepEqual(timesOf(archive), local(...["00", "05", "18", "21"].map((hour) => `2024-03-28T${hour}:05`)));
});

test("names of months with different punctuation give no warning", () => {
  const format = new Intl.DateTimeFormat("ca", { dateStyle: "medium", timeStyle: "short" });
  const lines = [1, 2, 3].map((month) => `${format.format(new Date(2024, month, 20))} - Person ${month}: x`);
  assert.deepEqual(readWhatsApp(lines.join("\n"), { now }).warnings, {});
});
