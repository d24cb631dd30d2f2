// Tests of bots that only write, with a simulated node that delivers them all messages.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../tests/support/eventually.js";
import { accessOf, hasBeenWriter } from "../bot-chains.js";
import { Directory, accept } from "../device-directory.js";
import { isFor } from "../earlier-messages/rules.js";
import { readBody } from "../mls.js";
import { startDevices } from "./simulated-devices.js";

const WRITER = `writer-${"a".repeat(24)}`;
const entryOf = (device) => `rookery device 1\nuser bot\nn 1\nbefore 0\nadd ${device} ed25519:K\nsign ${device} S\n`;
const streamOf = ({ body }) => readBody(body).groupId.split("/")[0];

test("only the exact name of the first device gives a chain its access", () => {
  const names = [
    WRITER,
    `bot-${"0".repeat(24)}`,
    `${WRITER}a`,
    WRITER.slice(0, -1),
    `x${WRITER}`,
    "writer-" + "A".repeat(24),
  ];
  assert.deepEqual(names.map((name) => accessOf({ chain: [entryOf(name)] }) ?? "-").join(" "), "write read - - - -");
  assert.equal(accessOf({ chain: [entryOf("phone"), entryOf(WRITER)] }), undefined);
});

test("a writer gets no message of a group again, also after new chains", () => {
  let row;
  for (const device of [WRITER, "phone", "tablet"]) row = accept(row, "bot", [entryOf(device)], 0);
  const question = { from: "bot", conv: "u:bot", isWriter: hasBeenWriter(row) };
  assert.equal(isFor(question, "ann", { kind: "text", stream: "g:G", users: ["ann", "bot"] }, 0), false);
  assert.equal(isFor(question, "ann", { kind: "text", stream: "ann>bot" }, 0), true);
});

test("a writer causes no clear text and no notice, also before it has a chain", async (t) => {
  const { node, enter } = await startDevices(t);
  node.lie = (call, answer) => (call === "GET /v1/users/bot/profile" ? { bot: { access: "write" } } : answer);
  node.groups.set("g:G", ["ann", "bot"]);
  const ann = await enter("ann", "phone").is("active");
  assert.deepEqual(await ann.seal.keylessAmong(["bot"]), []);
  assert.equal((await ann.send("g:G", "early")).kind, "mls");
  const bot = await enter("bot", WRITER).is("active");
  await bot.send("u:ann", "hello");
  await ann.receive();
  assert.equal((await ann.seal.contact("bot")).bot, "write");
  assert.equal((await ann.send("g:G", "late")).kind, "mls");
  node.groups.set("g:H", ["ann", "keyless", "bot"]);
  assert.equal((await ann.send("g:H", "for those with keys")).kind, "mls");
  assert.deepEqual(await bot.receive(), ["?", "?", "?"]);
  await assert.rejects(ann.seal.close("u:bot", { kind: ".story", body: "At the lake" }), /no stories/);
});

test("members read a writer in its own stream only, and never write there", async (t) => {
  const { node, enter } = await startDevices(t);
  node.groups.set("g:G", ["ann", "bob", "bot"]);
  const [ann, bob, bot] = await Promise.all(
    [enter("ann", "phone"), enter("bob", "phone"), enter("bot", WRITER)].map((device) => device.is("active")),
  );
  assert.equal(streamOf(await bot.send("g:G", "disk full")), "g:G>bot");
  assert.deepEqual(await ann.receive(), ["disk full"]);
  assert.equal(streamOf(await ann.send("g:G", "secret")), "g:G");
  assert.deepEqual([await bob.receive(), await bot.receive()], [["disk full", "secret"], ["?"]]);

  // A changed program of the bot invites the members to the common stream.
  const { known } = Directory.prototype;
  t.mock.method(Directory.prototype, "known", function (user) {
    return user === "bot" ? undefined : known.call(this, user);
  });
  assert.equal(streamOf(await bot.send("g:G", "use my keys")), "g:G");
  t.mock.restoreAll();
  assert.deepEqual(await ann.receive(), ["?"]);
  await ann.send("g:G", "still secret");
  assert.deepEqual([await bob.receive(), await bot.receive()], [["?", "still secret"], ["?"]]);
});

test("a press and its answer are never clear text", async (t) => {
  const { enter } = await startDevices(t);
  const ann = await enter("ann", "phone").is("active");
  await assert.rejects(ann.seal.close("u:script", { kind: ".press", body: "{}" }), /cannot receive encrypted/);
  assert.equal(await ann.seal.open({ conv: "u:script", from: "script", kind: ".answer", body: "{}" }), undefined);
});

test("a device uploads its key packages again as soon as the cluster stores their format", async (t) => {
  const { node, enter } = await startDevices(t);
  const first = await enter("ann", "phone").is("active");
  assert.equal(node.packages.get("ann/phone").format, undefined);
  first.stop();
  node.lie = (call, answer) => (call === "GET /v1/devices/phone/keys" ? { ...answer, format: 1 } : answer);
  enter("ann", "phone", first.store);
  await eventually(() => node.packages.get("ann/phone").format === 2);
});
