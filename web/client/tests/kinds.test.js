// Tests of the table of kinds, and of the roles by which messages are judged.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { test } from "node:test";
import { isEncryptedOnly, outerKindOf, sendersOf } from "../model/kinds.js";
import { admits, forgotten, permits, rolesAfter, withRefusal } from "../model/roles.js";

const after = (events, isRestored = false) =>
  events.reduce((roles, event, i) => rolesAfter(roles, event, { n: i + 1, me: "me", isRestored }), undefined);
const CLOSED = [
  { change: "created", by: "ann", users: ["ann", "bob", "me"] },
  { change: "updated", by: "ann", post: "admins" },
];

test("the manual has the same table", async () => {
  const page = await readFile(new URL("../../../docs/protocol/message-kinds.md", import.meta.url), "utf8");
  const rows = page.split("| kind | form | sender |\n")[1].split("\n\n")[0].split("\n").slice(1);
  assert.ok(rows.length > 10);
  for (const [, kinds, ...cells] of rows.map((row) => row.split(/ ?\| ?/, 4)))
    for (const [, kind] of kinds.matchAll(/`(.+?)`/g))
      assert.deepEqual(cells, [`\`${outerKindOf(kind)}\`${isEncryptedOnly(kind) ? " only" : ""}`, sendersOf(kind)]);
});

test("a member of a closed group can react, and the nodes judge its texts", () => {
  const permitted = [".timer", ".pin", ".reaction", ".new", "text"].filter((kind) =>
    permits(after(CLOSED), "bob", kind),
  );
  assert.deepEqual(permitted, [".reaction", ".new", "text"]);
});

test("an admin who returns is a plain member", () => {
  const left = [...CLOSED, { change: "left", by: "ann" }];
  assert.ok(!permits(after(left), "ann", "text"));
  const back = after([...left, { change: "added", by: "ann", users: ["ann"] }]);
  assert.ok(permits(back, "ann", "text") && !permits(back, "ann", ".timer"));
});

test("unknown roles permit everything", () => {
  const removal = { change: "removed", by: "ann", users: ["bob"] };
  for (const roles of [
    undefined,
    after(CLOSED.slice(1)),
    after([...CLOSED, removal, { change: "left", by: "me" }]),
    forgotten(after([...CLOSED, removal])),
  ])
    assert.ok(permits(roles, "bob", ".timer"));
  assert.ok(permits(after([...CLOSED, removal], true), "bob", "text"));
});

test("roles judge only later messages, and a refusal outlasts them", () => {
  const [roles, timer] = [after(CLOSED), { mid: "A", from: "bob", kind: ".timer" }];
  assert.ok(admits(roles, { ...timer, n: 1 }, true) && admits(roles, { ...timer, n: 3 }, false));
  assert.ok(!admits(roles, { ...timer, n: 3 }, true));
  assert.ok(!admits(forgotten(withRefusal(roles, "A")), { ...timer, n: 1 }, false));
});
