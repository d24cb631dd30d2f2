// Tests of the forms of locations, contacts and stickers.

import assert from "node:assert/strict";
import { test } from "node:test";
import { contactOf, contactText, locationOf, locationText, parseCoordinates } from "../messages/card-text.js";
import { preview } from "../messages/kinds/table.js";

const text = (body) => ({ kind: "text", body });

test("cards are read as they were written", () => {
  for (const place of [
    { lat: -33.85678, lon: 151.2153, accuracy: 12 },
    { lat: 0, lon: -180 },
  ])
    assert.deepEqual(locationOf(text(locationText(place))), place);
  for (const name of ["ليلى", "Mum (@mum)", "<b>"])
    assert.deepEqual(contactOf(text(contactText({ user: "e.v-e", name }))), { user: "e.v-e", name });
  assert.deepEqual(locationOf({ kind: "location", body: '{"lat":1,"lon":2,"accuracy_m":"x"}' }), { lat: 1, lon: 2 });
});

test("a card hides no text, and has no impossible place", () => {
  const good = locationText({ lat: 1, lon: 2 });
  for (const body of [
    `${good}\nhello`,
    good.replace(".org", ".org.example"),
    good.replace("=1.", "=91."),
    good.replace("=1.", "=1.."),
  ])
    assert.equal(locationOf(text(body)), undefined, body);
  for (const body of ["", "null", '{"lat":"1","lon":2}'])
    assert.equal(locationOf({ kind: "location", body }), undefined, body);
  for (const body of ["👤 Ann (@ann) is here", "👤 Ann (@a/b)"]) assert.equal(contactOf(text(body)), undefined, body);
});

test("coordinates are read as people type them", () => {
  for (const typed of [
    "48.5,-2.25",
    " (48.5°, −2.25°) ",
    "48,5; -2,25",
    "48,5, -2,25",
    "４８．５ -2.25",
    "48.5° N, 2.25° W",
    "٤٨٫٥، -٢٫٢٥",
  ])
    assert.deepEqual(parseCoordinates(typed), { lat: 48.5, lon: -2.25 }, typed);
  for (const typed of ["", "48.5", "Paris", "1, 181"]) assert.equal(parseCoordinates(typed), undefined, typed);
});

test("only a marked picture without a caption is a sticker", () => {
  const previewOf = (more) =>
    preview({
      kind: "media",
      mentions: [],
      body: JSON.stringify({ key: "k", size: 1, type: "image/webp", sticker: true, ...more }),
    });
  assert.deepEqual([{}, { sticker: "yes" }, { text: "Hi" }, { type: "image/svg+xml" }].map(previewOf), [
    "Sticker",
    "Photo",
    "Hi",
    "File",
  ]);
});
