// Tests of the table of actions: what it offers for which messages, roles and screens.

import assert from "node:assert/strict";
import { test } from "node:test";

globalThis.HTMLElement ??= class {};
globalThis.addEventListener ??= () => {};
globalThis.navigator ??= { language: "en", languages: ["en"] };
const { canReact, offersOf } = await import("../actions/table.js");
const { forwardMessages } = await import("../conversation/forwarded-messages.js");
const { thumbnailOf } = await import("../messages/thumbnail.js");

const FILE = { id: "a".repeat(32), key: "A".repeat(43), size: 9, type: "image/webp", thumb: "AAAA" };
const text = (more) => ({ mid: "1", from: "ann", at: Date.now(), kind: "text", body: "Hi", reactions: [], ...more });
const photo = (more) => text({ kind: "media", body: JSON.stringify(FILE), ...more });

/** Returns Ann's open group. */
function place({ myRole = "member", post = "all", ...more } = {}) {
  return { me: "ann", view: {}, talk: { group: { value: { myRole, post } }, pins: { value: [] } }, ...more };
}
const offered = (messages, where) => offersOf(messages, place(where)).map(({ name }) => name);

test("actions that send something follow the user's role", () => {
  const sending = (where) => offered([text()], where).filter((name) => ["reply", "edit", "pin"].includes(name));
  assert.deepEqual(sending(), ["reply", "edit", "pin"]);
  assert.deepEqual(sending({ post: "admins", myRole: "admin" }), ["reply", "edit", "pin"]);
  assert.deepEqual([sending({ post: "admins" }), sending({ myRole: "gone" })], [[], []]);
  assert.deepEqual(
    [{ post: "admins" }, { myRole: "gone" }].map((where) => canReact(text(), place(where))),
    [true, false],
  );
});

test("a private reply is offered for the group messages of other users, also for announcements", () => {
  const isOffered = (more, where) => offered([text({ from: "bob", ...more })], where).includes("replyPrivately");
  assert.ok(isOffered() && isOffered({}, { post: "admins" }));
  for (const more of [{ from: "ann" }, { from: "~Gran" }, { erased: true }, { blocked: true }])
    assert.ok(!isOffered(more));
  assert.ok(!isOffered({}, { talk: { pins: { value: [] } } }));
});

test("a forwarded text or caption has public names, its styles, and nothing that notifies or quotes", () => {
  const posted = [];
  const group = { value: { members: [{ user: "bob", name: "Bob Stone", nickname: "Dad" }] } };
  const chat = { talk: () => ({ group, post: (draft) => posted.push(draft) }), person: () => ({ value: {} }) };
  const more = { mentions: ["bob", "cem"], quote: { conv: "g:lake", mid: "1" } };
  const spans = [
    [0, 4, "bold"],
    [5, 3, "code"],
  ];
  const caption = photo({ ...more, body: JSON.stringify({ ...FILE, text: "by @bob." }) });
  forwardMessages(chat, [text({ ...more, body: "@bob has @cem", spans }), caption], ["u:eve"]);
  assert.equal(posted[0].body, "@Bob Stone has @cem");
  assert.deepEqual(posted[0].spans, [
    [0, 10, "bold"],
    [11, 3, "code"],
  ]);
  assert.deepEqual(JSON.parse(posted[1].body), { ...FILE, text: "by @Bob Stone." });
  for (const { client, mentions, quote } of posted)
    assert.deepEqual([client, mentions, quote], [{ forwarded: true }, undefined, undefined]);
});

test("the author or an admin closes an open poll", () => {
  const closes = (more, where) => offered([text({ kind: "poll", poll: {}, ...more })], where).includes("closePoll");
  assert.ok(closes({}, { post: "admins" }) && closes({ from: "bob" }, { myRole: "admin" }));
  assert.ok(!closes({ from: "bob" }) && !closes({ poll: { closed: {} } }) && !closes({}, { myRole: "gone" }));
});

test("a selection is deleted for everyone only if each of its messages can be", () => {
  assert.deepEqual(offered([text(), photo()]), ["save", "copy", "forward", "deleteForMe", "erase"]);
  for (const other of [{ from: "bob" }, { at: Date.now() - 49 * 3_600_000 }]) {
    assert.ok(!offered([text(), photo(other)]).includes("erase"));
    assert.ok(offered([text(), photo(other)], { myRole: "admin" }).includes("erase"));
  }
  assert.deepEqual(offered([]), []);
});

test("erased and unsent messages have only the actions that need no node's copy", () => {
  assert.deepEqual(offered([text({ erased: true })]), ["deleteForMe"]);
  assert.deepEqual(offered([text({ mid: undefined, state: "refused" })]), ["copy", "retry", "discard"]);
});

test("the photo of a message request is neither saved nor forwarded", () => {
  assert.deepEqual(offered([photo({ from: "bob" })], { request: true }), ["reply", "star", "report", "deleteForMe"]);
});

test("a message request, a blocked person and an erased message have no thumbnail", (t) => {
  globalThis.document = { createElement: () => ({ alt: "", src: "", draggable: true, append() {} }) };
  t.after(() => delete globalThis.document);
  assert.equal(thumbnailOf(photo()).src, "data:image/webp;base64,AAAA");
  assert.equal(thumbnailOf(photo(), { request: true }), undefined);
  assert.equal(thumbnailOf(photo({ blocked: true })), undefined);
  assert.equal(thumbnailOf(photo({ erased: true })), undefined);
});
