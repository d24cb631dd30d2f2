// Tests of quiet repair: questions end, spare the other members, and leave no tasks with them.

import assert from "node:assert/strict";
import { test } from "node:test";
import { timeText } from "../../client/encryption-port.js";
import { eventually } from "../../tests/support/eventually.js";
import {
  HOUR,
  afterQuestion,
  isOutOfReach,
  isPrompt,
  nextQuestionAt,
  promptsFrom,
  questionsOf,
} from "../earlier-messages/rules.js";
import { Vault } from "../vault.js";
import { startDevices } from "./simulated-devices.js";

/** @import { Circumstances, Wanted } from "../earlier-messages/rules.js" */

const DAY = 24 * HOUR;
const NOW = 1_800_000_000_000;
const ALONE = { now: NOW, hasOthers: false };

/** @param {Partial<Wanted>} [more] @returns {Wanted} */
const wanted = (more) => ({ mid: "a", conv: "g:club", from: "ann", since: NOW, tries: 0, at: 0, ...more });
/** @param {Wanted} row @param {Partial<Circumstances>} given */
const targets = (row, given) => questionsOf([row], "bob", { ...ALONE, ...given }).questions.map(({ conv }) => conv);

test("later questions go to the author, unless that shows a presence", () => {
  const isOpenTo = () => true;
  assert.deepEqual(targets(wanted({ tries: 3, at: NOW - HOUR }), { isOpenTo }), ["g:club"]);
  for (const row of [wanted({ tries: 4, at: NOW - 30 * DAY }), wanted({ tries: 1, at: NOW - DAY })]) {
    assert.deepEqual(targets(row, { isOpenTo }), ["u:ann"]);
    assert.deepEqual(targets(row, { isOpenTo: () => false }), ["g:club"]);
    assert.equal(nextQuestionAt(afterQuestion(row, NOW, false), "bob", ALONE), NOW + 30 * DAY);
  }
});

test("questions end, even if the author writes each day", () => {
  let row = wanted({ tries: 4, at: NOW });
  assert.equal(promptsFrom(row), NOW + HOUR, "an author who writes earlier has just got the question");
  assert.deepEqual(
    ["text", ".reaction", ".missing", ".welcome"].map((kind) => isPrompt({ kind })),
    [true, true, false, false],
  );
  for (let now = NOW + DAY; now < NOW + 500 * DAY; now += DAY) {
    if (now >= promptsFrom(row)) row = { ...row, isHeard: true };
    if (nextQuestionAt(row, "bob", { ...ALONE, now }) <= now) row = afterQuestion(row, now, false);
  }
  assert.deepEqual([row.tries, nextQuestionAt(row, "bob", { ...ALONE, now: row.at })], [4 + 12 + 12, Infinity]);
});

test("only the user's own devices are asked for a message that its author must not send", () => {
  const sent = (/** @type {number} */ days) => timeText(NOW - days * DAY).padEnd(26, "0");
  assert.ok(isOutOfReach(sent(31), NOW - 10 * DAY, NOW));
  assert.ok(!isOutOfReach(sent(29), NOW - 10 * DAY, NOW));
  assert.ok(!isOutOfReach(sent(31), NOW - 40 * DAY, NOW));
  assert.ok(!isOutOfReach(sent(31), undefined, NOW));
  const isFutile = () => true;
  assert.deepEqual(targets(wanted(), { isFutile }), []);
  assert.deepEqual(targets(wanted(), { isFutile, hasOthers: true }), ["u:bob"]);
  const row = afterQuestion(wanted({ tries: 3, at: NOW - HOUR }), NOW, true);
  assert.equal(nextQuestionAt({ ...row, isHeard: true }, "bob", { ...ALONE, isFutile, hasOthers: true }), Infinity);
  assert.deepEqual(targets(row, { isOpenTo: () => true }), ["u:ann"], "the block has ended");
});

test("a new device learns when the chain of its user began", async (t) => {
  const { enter, join, receive } = await startDevices(t);
  const phone = await enter("ann", "phone").is("active");
  const start = await eventually(() => phone.seal.keysSince.value);
  const laptop = await join(phone, "laptop");
  assert.equal(await eventually(() => receive().then(() => laptop.seal.keysSince.value)), start);
});

test("a member keeps only the part of a question that is about own messages", async (t) => {
  const { node, enter, receive } = await startDevices(t);
  const [ann, bob, old] = await Promise.all(["ann", "bob", "cy"].map((name) => enter(name, "phone").is("active")));
  node.groups.set("g:club", ["ann", "bob", "cy"]);
  await ann.send("g:club", "at eight");
  const { mid } = node.messages[node.messages.length - 1];
  await receive();
  old.stop();
  const cy = await enter("cy", "tablet").is("waiting");
  await cy.seal.beginAnew();
  const body = JSON.stringify({ mids: [mid, "unknown"] });
  node.send("cy", { to: "g:club", ...(await cy.seal.close("g:club", { kind: ".missing", body })) });
  await Promise.all([ann.receive(), bob.receive()]);
  const bodies = async ({ store } = ann) => (await new Vault(store).all("tasks")).map((task) => task.body).join();
  await eventually(async () => (await bodies(ann)) === JSON.stringify({ mids: [mid] }) && !(await bodies(bob)));
});

test("a returning device obeys a block that the user has made on another one", async (t) => {
  const { node, enter, receive } = await startDevices(t);
  const [ann, bob] = await Promise.all(["ann", "bob"].map((name) => enter(name, "phone").is("active")));
  node.groups.set("g:club", ["ann", "bob"]);
  await ann.send("g:club", "at eight");
  const body = JSON.stringify({ mids: [node.messages[node.messages.length - 1].mid] });
  await receive();
  ann.loadPrivacy = async () => void ann.data.commit([{ table: "self", key: "blocked", row: ["bob"] }]);
  node.send("bob", { to: "g:club", ...(await bob.seal.close("g:club", { kind: ".missing", body })) });
  const count = node.messages.length;
  await ann.receive();
  await eventually(async () => !(await new Vault(ann.store).all("tasks")).length);
  assert.equal(node.messages.length, count);
});
