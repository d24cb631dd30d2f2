// Browser test of messages with values of wrong types, which any member can send.

import { exportChat } from "../support/archives.js";
import { browserTest, makeContacts, messages, ready } from "../support/browser.js";
import { becomes } from "../support/eventually.js";

/** The first two throw when they are converted to a number or a text. */
const VALUES = [{ valueOf: 0, toString: null }, [{ toString: [] }], null, "7", 1e300];
const FIELDS = ["import", "album", "place", "mentions", "forwarded", "story", "quiet", "shared_by"];
const IMPORT_FIELDS = ["id", "from", "edited", "reactions", "votes", "unnamed"];
const PHOTO = { kind: "media", body: JSON.stringify({ key: "k", size: 9, type: "image/png", w: 9, h: 9 }) };
const POLL = { kind: "poll", body: JSON.stringify({ question: "Odd?", options: ["yes"] }) };
const BODIES = [
  ...["\udc00", "ü".repeat(9_000)].map((id) => ({
    kind: "media",
    body: JSON.stringify({ id, key: "A".repeat(43), size: 9, type: "text/plain" }),
  })),
  { kind: "location", body: `{"lat":3,"lon":4,"deep":${"[".repeat(9_000)}${"]".repeat(9_000)}}` },
];

function draftsWith(value) {
  const filled = (names) => Object.fromEntries(names.map((name) => [name, value]));
  return [
    { body: "Odd time", client: { import: { at: value } } },
    { body: "Odd fields", client: filled(FIELDS) },
    { ...POLL, client: { import: { ...filled(IMPORT_FIELDS), at: 1 } } },
    ...[1, value].map((place) => ({ ...PHOTO, client: { album: "lake", place } })),
  ];
}

browserTest(
  "wrong types in a member's messages hide nothing from the chat, its search or its export",
  async (visit) => {
    const [ann, bob] = await Promise.all([visit.join("Ann"), visit.plainClient("Bob")]);
    await makeContacts(ann, bob);
    const group = await bob.createGroup("Choir", [visit.user("ann")]);
    await ann.locator("talk-row").getByText("Choir", { exact: true }).click();
    await Promise.all([...BODIES, ...VALUES.flatMap(draftsWith), "The end"].map((draft) => group.send(draft)));
    await messages(ann).filter({ hasText: "The end" }).waitFor();

    await ann.reload();
    await ready(ann);
    await becomes(() => messages(ann).filter({ hasText: "Odd" }).count(), 3 * VALUES.length);
    await ann.getByRole("button", { name: "Search in this conversation" }).click();
    const sheet = ann.locator("search-sheet");
    await sheet.getByRole("searchbox").fill("odd");
    await becomes(() => sheet.getByRole("button", { name: /Odd/ }).count(), 3 * VALUES.length);

    await ann.reload();
    await ready(ann);
    await ann.evaluate(() => delete window.showSaveFilePicker);
    await Promise.all([ann.waitForEvent("download"), exportChat(ann)]);
  },
);
