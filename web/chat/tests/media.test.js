// Tests of the rules for pictures and files in a conversation.

import assert from "node:assert/strict";
import { test } from "node:test";

// The modules also create elements and ask for the language, as only browsers can.
Object.assign(globalThis, { HTMLElement: class {}, navigator: { languages: ["en-GB"] } });
const { linesOf, rowsOf } = await import("../messages/message-blocks.js");
const { bodyWith, formOf, lengthOf, writtenText } = await import("../messages/message-text.js");
const { preview } = await import("../messages/kinds/table.js");
const { inside, readableScale, WHOLE, zoomAt } = await import("../media/zoom.js");

/** @import { Message } from "../../client/rookery.js" */

/** @param {string} key @param {object} [file] @param {object} [more] @returns {Message} */
const message = (key, file = {}, more = {}) =>
  /** @type {any} */ ({
    key,
    from: "ann",
    kind: "media",
    at: 0,
    mentions: [],
    body: JSON.stringify({ key: "k", size: 1, type: "image/webp", w: 4, h: 3, ...file }),
    ...more,
  });
const picture = (/** @type {string} */ key, text = "", album = "a") => message(key, { text }, { client: { album } });
/** @param {Message[]} messages */
const keys = (messages) =>
  rowsOf(messages)
    .map((row) => row.map(({ key }) => key).join(""))
    .join(" ");

test("pictures that were sent together are one row", () => {
  assert.equal(keys([picture("1"), picture("2"), picture("3", "", "b"), picture("4", "", "b")]), "12 34");
  assert.equal(keys([picture("1", "Lake"), picture("2")]), "12");
});

test("with several captions, each of them stands below its picture", () => {
  assert.equal(keys([picture("1"), picture("2"), picture("3", "Lake"), picture("4", "Hut"), picture("5")]), "12 3 4 5");
});

test("another message or a deleted picture divides an album", () => {
  const other = message("x", {}, { from: "bob", client: { album: "a" } });
  assert.equal(keys([picture("1"), other, picture("2"), picture("3")]), "1 x 23");
  assert.equal(keys([picture("1"), { ...picture("2"), erased: true }, picture("3")]), "1 2 3");
  assert.equal(keys([message("1"), message("2")]), "1 2");
});

test("successive messages for other devices are one row", () => {
  const sealed = (/** @type {string} */ key, from = "ann") => message(key, {}, { kind: "mls", body: "", from });
  assert.equal(keys([message("1"), sealed("2"), sealed("3", "bob"), message("4"), sealed("5")]), "1 23 4 5");
});

test("an album has each picture in one line, and no empty line", () => {
  for (let count = 1; count <= 10; count += 1) {
    for (const shape of [0.6, 1, 1.5, 1.8]) {
      const lines = linesOf(Array.from({ length: count }, (_, index) => (index % 3 ? shape : 1)));
      assert.equal(
        lines.reduce((sum, line) => sum + line, 0),
        count,
      );
      assert(
        lines.every((line) => line > 0 && line < 6),
        `${count} pictures: ${lines}`,
      );
    }
  }
  assert.deepEqual(linesOf([1.5, 1.5]), [1, 1]);
  assert.deepEqual(linesOf([0.6, 0.6]), [2]);
  assert.deepEqual(linesOf([1, 1, 1, 1]), [2, 2]);
});

test("a file is named in one line", () => {
  const line = (/** @type {object} */ file) => preview(message("1", file), String, "ann");
  assert.equal(line({}), "Photo");
  assert.equal(line({ text: "At the\nlake" }), "At the lake");
  assert.equal(line({ type: "audio/mp4", wave: "AA", ms: 12_400 }), "Voice message, 0:12");
  assert.equal(line({ type: "application/pdf", name: "plan.pdf" }), "plan.pdf");
  assert.equal(formOf({ type: "image/svg+xml" }), "file");
  assert.equal(preview({ ...message("1"), body: "no JSON" }, String, "ann"), "Message of the type media");
});

test("a changed caption keeps the file", () => {
  const changed = { ...message("1"), body: bodyWith(message("1", { text: "Lake" }), "Sea") };
  assert.equal(writtenText(changed), "Sea");
  assert.equal(formOf(JSON.parse(changed.body)), "photo");
  assert.equal("text" in JSON.parse(bodyWith(changed, "")), false);
});

test("the length of a recording is written as a clock does", () => {
  assert.deepEqual([7_000, 62_000, 3_765_000].map(lengthOf), ["0:07", "1:02", "1:02:45"]);
});

test("the point below the mouse stays where it is while a picture grows", () => {
  const point = { x: 100, y: -40 };
  const before = zoomAt(WHOLE, 2, { x: 0, y: 0 });
  const after = zoomAt(before, 1.5, point);
  const place = (/** @type {typeof before} */ view) => (point.x - view.x) / view.scale;
  assert.equal(after.scale, 3);
  assert(Math.abs(place(before) - place(after)) < 1e-9);
  assert.equal(zoomAt(WHOLE, 0.1, point).scale, 1);
});

test("a large picture covers its area, and a small one stays in the middle", () => {
  const area = { width: 100, height: 100 };
  assert.deepEqual(inside({ scale: 2, x: 500, y: 500 }, { width: 100, height: 20 }, area), { scale: 2, x: 50, y: 0 });
});

test("a double tap gives a long screenshot the width of the phone", () => {
  const phone = { width: 400, height: 800 };
  const scale = readableScale({ width: 25, height: 800 }, phone);
  assert.equal(zoomAt(WHOLE, scale, { x: 0, y: 0 }, scale).scale, 16);
  assert.equal(readableScale({ width: 400, height: 300 }, phone), 2.5);
});
