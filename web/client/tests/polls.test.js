// Tests of closed polls: the rules, and a group with a real cluster.

import assert from "node:assert/strict";
import { test } from "node:test";
import { lineOf, rowsOf } from "../../e2ee/group-history/rules.js";
import { project } from "../model/projection.js";
import { admits } from "../model/roles.js";
import { UNSENT } from "../model/row.js";
import { memoryStore } from "../rookery.js";
import { isLive, open, skip, start, until } from "./cluster.js";

const context = { me: "ann", delivered: 0, read: 0, starred: [] };
const AS_ADMIN = { client: { as_admin: true } };
const midOf = (seq) => `${seq}`.padStart(26, "0");
const row = (seq, from, kind, body, more) => ({
  conv: "g:G",
  mid: midOf(seq),
  n: seq,
  seq,
  at: seq,
  from,
  kind,
  body,
  ...more,
});
const POLL = row(1, "ann", "poll", '{"question":"?","options":["a","b"]}');
const vote = (seq, from, option, more) => row(seq, from, ".vote", `[${option}]`, { reply_to: POLL.mid, ...more });
const closing = (seq, from, more) => row(seq, from, ".close-poll", "", { reply_to: POLL.mid, ...more });
const resultOf = ({ poll }) => [poll.closed?.by, ...poll.options.map(({ users }) => users)];
const result = (poll, ...notes) => resultOf(project(poll, notes, context));
const ordersOf = (items) =>
  items.length ? items.flatMap((item, i) => ordersOf(items.toSpliced(i, 1)).map((rest) => [item, ...rest])) : [[]];

const NOTES = [closing(2, "eve"), vote(3, "bob", 0), closing(4, "cem", AS_ADMIN), vote(5, "bob", 1), closing(6, "ann")];

test("the votes before the first valid closing count, in any order of arrival", () => {
  for (const notes of ordersOf(NOTES)) assert.deepEqual(result(POLL, ...notes), ["cem", ["bob"], []]);
  assert.deepEqual(result(POLL, closing(2, "ann"), vote(UNSENT, "ann", 0)), ["ann", [], []]);
});

test("between two users, the time orders votes, and nobody is an admin", () => {
  const direct = (...rows) => result(...rows.map((each) => ({ ...each, conv: "u:bob" })));
  assert.deepEqual(direct(POLL, closing(2, "bob", AS_ADMIN)), [undefined, [], []]);
  const notes = [vote(8, "bob", 0, { at: 2 }), closing(2, "ann", { at: 3 }), vote(9, "bob", 1, { at: 4 })];
  assert.deepEqual(direct(POLL, ...notes), ["ann", ["bob"], []]);
});

test("neither clear text nor the claim of a known member closes an encrypted poll", () => {
  assert.equal(result(POLL, closing(2, "ann", { client: { unencrypted: true } }))[0], undefined);
  const isAdmitted = (from) => admits({ n: 1, admins: ["cem"] }, closing(2, from, AS_ADMIN), true);
  assert.deepEqual(["cem", "eve"].map(isAdmitted), [true, false]);
});

test("a poll that is sent closed takes no votes", () => {
  const { poll } = project({ ...POLL, body: POLL.body.replace("{", '{"closed":true,') }, [vote(2, "bob", 0)], context);
  assert.deepEqual([poll.closed, poll.options[0].users], [{}, []]);
});

test("a new member gets the same result from the shared history", () => {
  const where = { conv: "g:G", admin: "ann", start: { seq: 9, at: 9 }, era: 0 };
  assert.deepEqual(result(...rowsOf(JSON.parse(lineOf(POLL, NOTES, 0)), where)), ["cem", ["bob"], []]);
});

test("all devices agree on a former admin's closing", { skip }, async (t) => {
  const cluster = await start(1);
  const [url] = cluster.urls;
  const device = (user) => open(url, user, { store: memoryStore() });
  const chats = ["ann", "bob", "eve"].map(device);
  t.after(() => Promise.all(chats.map((chat) => chat.close())).then(cluster.stop));
  await Promise.all(chats.map(isLive));
  const { conv } = await chats[0].createGroup("Club", ["bob", "eve"]);
  const [ann, bob, eve] = chats.map((chat) => chat.talk(conv));
  const pollIn = async (talk, isDue = () => true) =>
    (await until(talk.messages, (all) => all.some((each) => each.mid && each.poll && isDue(each.poll)))).find(
      ({ poll }) => poll,
    );

  await bob.poll("Who comes?", ["I", "Not I"]);
  const poll = await pollIn(eve);
  const forged = { to: conv, cid: "forged", kind: ".close-poll", body: "", reply_to: poll.mid };
  await chats[2].call("POST /v1/messages", forged);
  await assert.rejects(chats[2].call("POST /v1/messages", { ...forged, cid: "claim", ...AS_ADMIN }), {
    code: "forbidden",
  });
  await eve.vote(poll, [0]);
  await ann.closePoll(await pollIn(ann, ({ options }) => options[0].users.length));
  await pollIn(bob, ({ closed }) => closed);
  await ann.role("eve", "admin");
  await eve.role("ann", "member");
  await eve.vote(poll, [1]);
  await eve.send("Done");

  chats.push(device("bob"));
  const isDone = (all) => all.some(({ mid, body }) => mid && body === "Done");
  for (const talk of [ann, bob, eve, chats[3].talk(conv)]) {
    await until(talk.messages, isDone);
    assert.deepEqual(resultOf(await pollIn(talk)), ["ann", ["eve"], []]);
  }
  await assert.rejects(ann.closePoll(poll), { code: "forbidden" });
});
