// Tests that *Delete for everyone* follows the server's setting `mailbox.erase_hours`.

import assert from "node:assert/strict";
import { test } from "node:test";

const stored = new Map();
globalThis.HTMLElement ??= class {};
globalThis.addEventListener ??= () => {};
globalThis.navigator ??= { language: "en", languages: ["en"] };
globalThis.location = new URL("http://chat.example.org/chat/");
globalThis.localStorage = { getItem: (key) => stored.get(key) ?? null, setItem: (key, text) => stored.set(key, text) };
const { offerOf } = await import("../actions/table.js");
const { isDeletable } = await import("../stories/rules.js");

/** Ages of messages, in hours. The first is from a node whose clock is ahead. */
const AGES = [-0.01, 1, 3, 47, 49, 700];
let loads = 0;

/** Loads the sign-in options as a new page does. Without `options`, no node answers. */
async function loadPage(options) {
  globalThis.fetch = async () => (options ? Response.json(options) : Response.error());
  await (await import(`../ui/sign-in-options.js?${++loads}`)).signInOptions();
}

/** Returns the ages at which the menu offers to erase an own message. */
function erasableAges(myRole = "member") {
  const place = { me: "ann", talk: { group: { value: { myRole } } } };
  const message = (hours) => ({ mid: "1", from: "ann", at: Date.now() - hours * 3_600_000, kind: "text", body: "Hi" });
  return AGES.filter((hours) => offerOf("erase", [message(hours)], place));
}

test("the limit is 48 hours before any answer, and with a node that names none", async () => {
  await loadPage();
  assert.deepEqual(erasableAges(), [-0.01, 1, 3, 47]);
  await loadPage({ erase_hours: 2 });
  await loadPage({});
  assert.deepEqual(erasableAges(), [-0.01, 1, 3, 47]);
});

test("authors erase within the hours that the node names, and admins at any time", async () => {
  for (const [hours, ages] of [
    [2, [-0.01, 1]],
    [720, AGES],
    [0, []],
  ]) {
    await loadPage({ erase_hours: hours });
    assert.deepEqual([erasableAges(), erasableAges("admin")], [ages, AGES], `${hours} hours`);
  }
});

test("a sent story has the same limit, and an unsent one has none", async () => {
  await loadPage({ erase_hours: 2 });
  const deletableAfter = (hours, mid) => isDeletable([{ mid, at: 0 }], hours * 3_600_000);
  assert.deepEqual([deletableAfter(1, "1"), deletableAfter(3, "1"), deletableAfter(3)], [true, false, true]);
});

test("a page that starts offline has the hours of the last answer", async () => {
  await loadPage({ erase_hours: 2 });
  await loadPage();
  const { isWithinEraseTime } = await import("../ui/erase-time.js?next");
  assert.deepEqual([isWithinEraseTime(3_600_000), isWithinEraseTime(3 * 3_600_000)], [true, false]);
});
