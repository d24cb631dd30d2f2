// Documented names: each name that the last release has shown its users still exists.
//
// `names.txt` and `programs.js` come from that release. An edit to them needs an upgrade step in the changelog.
// `tsc` checks `programs.js`.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { test } from "node:test";
import * as library from "../../client/rookery.js";
import { skip } from "../../client/tests/cluster.js";
import { libraryNames, serverNames } from "./inventory.js";

const released = (await readFile(new URL("names.txt", import.meta.url), "utf8")).trim().split("\n");
const declared = await libraryNames();
const isOfLibrary = (line) => /^(type|value) /.test(line);

/** Returns each owner by itself, and with each of its names. */
const expand = (lines) =>
  lines.flatMap((line) => {
    const [, owner, names] = /^(.*?):(?: |$)(.*)/.exec(line);
    return [owner, ...(names.match(/\S+/g) ?? []).map((name) => `${owner}: ${name}`)];
  });

function assertKept(before, today) {
  const kept = new Set(expand(today));
  assert.ok(before.length > 0);
  const lost = expand(before).filter((name) => !kept.has(name));
  assert.deepEqual(lost, [], "restore these names, or give each an upgrade step and remove it from names.txt");
}

test("the library keeps its exports and their members", () => {
  assertKept(released.filter(isOfLibrary), declared);
});

test("the main module exports each declared function and class", () => {
  const values = declared.flatMap((line) => /^value rookery (\w+)/.exec(line)?.[1] ?? []);
  assert.deepEqual(Object.keys(library), values.sort());
});

test("the programs keep their frames, routes, flags, settings and metrics", { skip }, async () => {
  const ofServer = released.filter((line) => !isOfLibrary(line));
  assertKept(ofServer, await serverNames());
});
