// Property test: no message of another program makes a view, a search or an export throw, or grow without a limit.

import assert from "node:assert/strict";
import { test } from "node:test";
import { project } from "../../client/internal.js";
import { searchedText } from "../../client/search/search.js";
import { lineOf, rowOf } from "../../e2ee/backup/lines.js";
import { randomOf } from "../../tests/orders/scheduler.js";

// Some modules also create elements, whose base class only browsers have.
Object.assign(globalThis, { HTMLElement: class {} });
const { exported } = await import("../archive/export.js");
const { SafeNames } = await import("../archive/file-names.js");
const { pageOf } = await import("../archive/page.js");
const { contactOf, locationOf, phoneContactOf } = await import("../messages/card-text.js");
const { asWritten } = await import("../messages/imported-messages.js");
const { KINDS, kindOf, preview, searchText } = await import("../messages/kinds/table.js");
const { inOrder, rowsOf } = await import("../messages/message-blocks.js");
const { previewOf } = await import("../messages/preview-card.js");
const { isSoundless, linesOf } = await import("../notifications/notification-text.js");
const { contentOf: storyOf } = await import("../stories/rules.js");

/** Mutations of each kind. */
const SEEDS = 120;
const CONTEXT = { me: "ann", delivered: 0, read: 0, starred: [] };
const ROW = { conv: "g:club", from: "eve", mid: "01KDVDQ4TTJMRNV7E9Z0C1HT0H", n: 1, seq: 1, at: 1_767_225_660_250 };
const FILE = { id: "a".repeat(32), key: "k", size: 9, type: "image/png", name: "a.png", text: "Hi @eve", w: 4, h: 3 };

/** Valid bodies by kind. */
const BODIES = {
  text: ["Hi @eve https://a.example/", "👤 Eve (@eve)", "a.png (not in the export)"],
  media: [FILE, { ...FILE, type: "audio/ogg", ms: 900, wave: "AAAA", thumb: "AAAA", pack: "gzip", unpacked: 20 }],
  poll: [{ question: "When?", options: ["Now", "Later"], many: true }],
  location: [{ lat: 48.1, lon: 11.5, accuracy_m: 20 }],
  call: [{ outcome: "missed", video: false, ms: 0, call: "c" }],
  "payment-request": [{ amount: "5", currency: "EUR", note: "Tickets", link: "https://pay.example/5" }],
  mls: ["AAAA"],
  "kind-of-the-future": [{ any: ["thing"] }],
};
const FIELDS = {
  client: {
    ...{ mentions: ["eve"], album: "a", place: 1, forwarded: true, story: true, quiet: true, colour: "#000000" },
    import: {
      ...{ id: "1", at: 1e12, from: "Eve", edited: true },
      ...{ reactions: [["👍", ["Bo"]]], votes: [["Bo"], [""]], unnamed: { voters: 2, counts: [1, 1] } },
    },
  },
  preview: { url: "https://a.example/", title: "A", description: "B" },
  spans: [[0, 2, "bold"]],
  buttons: [[{ text: "Go", data: "go" }]],
};
const VALUES = [
  ...[undefined, null, true, 0, -1, 0.5, 1e308, 2 ** 53 - 1, "", "\ud800", "__proto__", "$`$'", "x".repeat(3_000)],
  ...[[], [null], [[[]]], {}, { toString: 1, valueOf: 1 }, [{ toString: 1 }], { length: 1e9 }],
  ...[Array(300).fill("eve"), Array(300).fill(0)],
];

/** Replaces one part of a value. @param {any} value @param {() => number} random @returns {any} */
function mutated(value, random) {
  const pick = (/** @type {any[]} */ all) => all[Math.floor(random() * all.length)];
  if (typeof value !== "object" || !value || random() < 0.1) return pick(VALUES);
  const name = pick(Object.keys(value));
  return Object.assign(Array.isArray(value) ? [...value] : { ...value }, { [name]: mutated(value[name], random) });
}

/** Returns a stored message, and silent ones about it. @param {string} kind @param {any[]} bodies @param {number} seed @returns {any[]} */
function rowsFor(kind, bodies, seed) {
  const random = randomOf(seed);
  const valid = bodies[seed % bodies.length];
  const textOf = (/** @type {unknown} */ body) => (typeof body === "string" ? body : (JSON.stringify(body) ?? ""));
  const sometimes = (/** @type {unknown} */ value) => (random() < 0.6 ? mutated(value, random) : value);
  const fields = Object.entries(FIELDS).map(([name, value]) => [name, sometimes(sometimes(value))]);
  const row = { ...ROW, ...Object.fromEntries(fields), kind, body: textOf(sometimes(valid)) };
  const relations = Object.entries({ ".vote": [0, 1], ".reaction": "👍", ".edit": valid, ".file": FILE })
    .filter(() => random() < 0.3)
    .map(([silent, body]) => ({ ...ROW, seq: 2, kind: silent, body: textOf(sometimes(body)) }));
  return JSON.parse(JSON.stringify([row, ...relations]));
}

/** A display name can contain mentions. @param {string} user */
const nameOf = (user) => `${user.slice(0, 64)} @eve`;

/** Runs all readers that need no browser. @param {import("../../client/rookery.js").Message} stored */
async function read(stored) {
  const message = asWritten(stored);
  const lines = linesOf([{ seq: 1, message }], nameOf, "ann").map(({ text }) => text);
  for (const line of [preview(message, nameOf, "ann"), ...lines]) assert.ok(line.length < 400, "a line is short");
  const entry = await exported(message, nameOf);
  if (entry.file) entry.file.path = new SafeNames().next(entry.file.name, entry.file.type);
  const page = [...pageOf({ title: "", me: "ann", isGroup: true, at: ROW.at, nameOf, messages: [entry] })].join("");
  for (const text of [page, searchText(message), searchedText(message), ...lines])
    assert.doesNotMatch(text, /\[object |NaN|undefined/);
  assert.ok((message.poll?.options.length ?? 0) <= 100, "a poll has a limit");
  rowsOf([message, message]).forEach(inOrder);
  kindOf(message).forward(message);
  for (const reader of [contactOf, phoneContactOf, locationOf, previewOf, isSoundless]) reader(message);
  storyOf(/** @type {any} */ (message));
}

test("each kind has samples", () => {
  for (const kind of Object.keys(KINDS)) assert.ok(kind in BODIES, kind);
});

for (const [kind, bodies] of Object.entries(BODIES)) {
  test(`all readers accept any message of the kind ${kind}, and the backup keeps the original`, async (t) => {
    // A placeholder would hide the failure.
    t.mock.method(console, "error", (/** @type {unknown[]} */ ...parts) => assert.fail(parts.join(" ")));
    for (let seed = 0; seed < SEEDS; seed++) {
      const [row, ...relations] = rowsFor(kind, bodies, seed);
      const original = structuredClone(row);
      await assert.doesNotReject(async () => read(project(row, relations, CONTEXT)), `seed ${seed}`);
      assert.deepEqual(row, original, `seed ${seed}`);
      const saved = { ...row, client: { unknown: [seed], ...FIELDS.client } };
      const restored = kind === "mls" ? saved : rowOf(lineOf(saved, { era: 0 }) ?? {}, { era: 0 });
      assert.deepEqual([restored?.kind, restored?.body, restored?.client], [kind, row.body, saved.client]);
    }
  });
}

test("a repeated mention is replaced once", () => {
  const row = { ...ROW, kind: "text", body: "Hi @eve.", client: { mentions: ["eve", "eve", "e"] } };
  assert.equal(preview(project(/** @type {any} */ (row), [], CONTEXT), nameOf, "ann"), "Hi @eve @eve.");
});
