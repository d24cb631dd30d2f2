// Tests of encrypted groups with more devices than fit into an invitation of one message.

import assert from "node:assert/strict";
import { Nodes } from "../client/network/http.js";
import { enrol } from "../e2ee/tests/simulated-devices.js";
import { browserTest, messages, say } from "./support/browser.js";

/** @import { Visit } from "./support/browser.js" */

/** Members besides ann and bob, and devices of each. */
const MEMBERS = 9;
const DEVICES = 8;

/** Registers a user with many devices. Returns a function that makes calls in the user's name. @param {Visit} visit @param {string} user */
async function register(visit, user) {
  const nodes = new Nodes(visit.url);
  const { token } = await nodes.call("POST /v1/register", { user, password: "correct horse" });
  const { chain, devices } = await enrol(user, DEVICES);
  for (const entry of chain) await nodes.call("POST /v1/devices", { entry }, token);
  for (const {
    device,
    packages: [single, last],
  } of devices) {
    await nodes.call("PUT /v1/devices/{device}/keys", { device, single: [single], last }, token);
  }
  /** @type {import("../client/rookery.js").Chat["call"]} */
  return (call, given) => nodes.call(call, given, token);
}

browserTest("a group with more than 64 devices is encrypted, and its invitation is in a file", async (visit) => {
  const [ann, bob] = await Promise.all([visit.join("Ann"), visit.join("Bob")]);
  const members = Array.from({ length: MEMBERS }, (_, i) => visit.user(`member${i}`));
  const [call] = await Promise.all(members.map((user) => register(visit, user)));
  const { group } = await call("POST /v1/groups", {
    title: "Choir",
    members: [visit.user("ann"), visit.user("bob"), ...members.slice(1)],
    cid: "choir",
  });
  await ann.getByRole("link", { name: /Choir/ }).click();
  await ann.getByRole("button", { name: "Messages are end-to-end encrypted" }).waitFor();
  await say(ann, "We sing on Friday");
  await bob.getByRole("link", { name: /Choir.*We sing on Friday/ }).click();
  await say(bob, "I have a cold");
  await messages(ann).filter({ hasText: "I have a cold" }).waitFor();
  const { messages: stored } = await call("GET /v1/groups/{group}/messages", { group });
  assert.deepEqual(
    stored.map(({ kind }) => kind).filter((kind) => kind?.endsWith("mls")),
    [".mls", "mls", "mls"],
  );
  assert.match(stored.find(({ kind }) => kind === ".mls")?.body?.slice(0, 50) ?? "", /^file:\w+ /);
});
