// Browser test of messages whose `client` has values of wrong types, which any member can send.

import { browserTest, makeContacts, messages, ready } from "../support/browser.js";
import { becomes } from "../support/eventually.js";

/** The first two throw when they are converted to a number or a text. */
const VALUES = [{ valueOf: 0, toString: null }, [{ toString: [] }], null, "7", 1e300];
const FIELDS = ["import", "album", "place", "mentions", "forwarded", "story", "quiet", "shared_by"];
const IMPORT_FIELDS = ["id", "from", "edited", "reactions", "votes", "unnamed"];
const PHOTO = { kind: "media", body: JSON.stringify({ key: "k", size: 9, type: "image/png", w: 9, h: 9 }) };
const POLL = { kind: "poll", body: JSON.stringify({ question: "Odd?", options: ["yes"] }) };

function draftsWith(value) {
  const filled = (names) => Object.fromEntries(names.map((name) => [name, value]));
  return [
    { body: "Odd time", client: { import: { at: value } } },
    { body: "Odd fields", client: filled(FIELDS) },
    { ...POLL, client: { import: { ...filled(IMPORT_FIELDS), at: 1 } } },
    ...[1, value].map((place) => ({ ...PHOTO, client: { album: "lake", place } })),
  ];
}

browserTest("wrong types in a member's messages hide nothing from the chat or its search", async (visit) => {
  const [ann, bob] = await Promise.all([visit.join("Ann"), visit.plainClient("Bob")]);
  await makeContacts(ann, bob);
  const group = await bob.createGroup("Choir", [visit.user("ann")]);
  await ann.locator("talk-row").getByText("Choir", { exact: true }).click();
  await Promise.all([...VALUES.flatMap(draftsWith), "The end"].map((draft) => group.send(draft)));
  await messages(ann).filter({ hasText: "The end" }).waitFor();

  await ann.reload();
  await ready(ann);
  await becomes(() => messages(ann).filter({ hasText: "Odd" }).count(), 3 * VALUES.length);
  await ann.getByRole("button", { name: "Search in this conversation" }).click();
  const sheet = ann.locator("search-sheet");
  await sheet.getByRole("searchbox").fill("odd");
  await becomes(() => sheet.getByRole("button", { name: /Odd/ }).count(), 3 * VALUES.length);
});
