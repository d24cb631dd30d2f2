// Tests of invitations that are too large for a message.

import assert from "node:assert/strict";
import { test } from "node:test";
import { enrol, startDevices } from "./simulated-devices.js";

/** @import { TestContext } from "node:test" */

/** Members whose devices make the invitation larger than 24 KiB. */
const MEMBERS = 9;
/** Limit of the nodes for the devices of a user. */
const DEVICES = 8;

/** Starts a node with a group of ann, bob, and members with many devices. @param {TestContext} t */
async function setUp(t) {
  const { node, enter } = await startDevices(t);
  const [ann, bob] = await Promise.all(["ann", "bob"].map((name) => enter(name, "phone").is("active")));
  const members = Array.from({ length: MEMBERS }, (_, i) => `member-${i}`);
  await Promise.all(
    members.map(async (user) => {
      const { chain, devices } = await enrol(user, DEVICES);
      node.chains.set(user, chain);
      for (const {
        device,
        packages: [single, last],
      } of devices)
        node.packages.set(`${user}/${device}`, { single: [single], last });
    }),
  );
  node.groups.set("g:club", ["ann", "bob", ...members]);
  return { node, ann, bob };
}

test("the invitation to a large group is in a file", async (t) => {
  const { node, ann, bob } = await setUp(t);
  await ann.send("g:club", "hello");
  const [invitation] = node.messages.filter(({ kind }) => kind === ".mls");
  assert.match(invitation.body, /^file:file-0 \S+$/);
  assert.equal(node.files.size, 1);
  assert.deepEqual(await bob.receive(), ["hello"]);
  await bob.send("g:club", "hello ann");
  assert.deepEqual(await ann.receive(), ["hello ann"]);
  assert.equal(node.messages.length, 3, "bob uses the same group");
});

test("a file that cannot be read is read again for a later message", async (t) => {
  const { node, ann, bob } = await setUp(t);
  await ann.send("g:club", "one");
  const answer = node.lie;
  node.lie = (call, given) =>
    call.startsWith("GET /v1/media/") ? { code: "not_found", message: "no such file" } : given;
  assert.deepEqual(await bob.receive(), ["?"]);
  node.lie = answer;
  t.mock.method(
    Date,
    "now",
    (
      (now) => () =>
        now() + 60_000
    )(Date.now),
  );
  await ann.send("g:club", "two");
  assert.deepEqual(await bob.receive(), ["two"]);
  await bob.send("g:club", "three");
  assert.deepEqual(await ann.receive(), ["three"]);
});

test("without a media service, the sender learns the reason", async (t) => {
  const { node, ann } = await setUp(t);
  const answer = node.lie;
  node.lie = (call, given) => (call === "GET /v1/media" ? { code: "not_found", message: "no media service" } : given);
  await assert.rejects(ann.send("g:club", "hello"), /the cluster stores no files.*media_listen/);
  assert.equal(node.messages.length, 0);
  node.lie = answer;
  await ann.send("g:club", "again");
  assert.equal(node.messages.length, 2);
});

test("the keys of a large group are collected while a node refuses batches and limits the requests", async (t) => {
  const { node, ann } = await setUp(t);
  node.batchSize = 0;
  let left = 3;
  let refused = 0;
  /** @type {Map<string, number>} */
  const taken = new Map();
  node.lie = (call, given) => {
    const user = /^POST \/v1\/users\/(.+)\/keys$/.exec(call)?.[1];
    if (!user) return given;
    if (left-- > 0) {
      taken.set(user, (taken.get(user) ?? 0) + 1);
      return given;
    }
    left = 1;
    refused++;
    return { code: "rate_limited", message: "too many requests for keys", retry: true, retry_after_ms: 20 };
  };
  await ann.send("g:club", "hello");
  assert.ok(refused > 3);
  assert.equal(taken.size, MEMBERS + 1);
  assert.deepEqual(new Set(taken.values()), new Set([1]));
});
