// Tests of the rules: they must repeat every decision of the Rust client that the scripts in `tests/client` record.

import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { test } from "node:test";

import { Rules } from "../rules/rules.js";

const folder = new URL("../../../tests/client/", import.meta.url);

/** Arguments of the Rust client that are properties here: the index of the first one, and their names. */
const moments = {
  dialed: [1, "now"],
  dialFailed: [1, "now", "chance"],
  closed: [2, "now", "chance"],
  arrived: [1, "now", "chance"],
  send: [1, "now"],
  ask: [2, "now"],
  ack: [1, "now"],
  reconnect: [0, "now"],
  due: [0, "now", "chance"],
};

/** Effects of the Rust client without a use here: this one computes check marks from its stored messages. */
const OTHERS = ["ticks", "delayed"];

for (const file of readdirSync(folder).filter((name) => name.endsWith(".jsonl"))) {
  test(`the rules follow the script ${file}`, () => {
    /** @type {any} */
    let rules;
    const lines = readFileSync(new URL(file, folder), "utf8").trimEnd().split("\n");
    lines.forEach((line, i) => {
      const script = JSON.parse(line);
      if (script.new) {
        rules = new Rules(script.new[0], script.new[1] ?? undefined);
        return;
      }
      const [at, ...names] = moments[/** @type {keyof moments} */ (script.call)] ?? [0];
      const values = script.args.splice(at, names.length);
      names.forEach((name, index) => {
        rules[name] = values[index];
      });
      rules[script.call](...script.args);
      // As frames, these are texts: an undefined field is the same as a missing one.
      const effects = JSON.parse(JSON.stringify(rules.effects.splice(0)));
      const done = { effects, wake: rules.wake() };
      const expected = script.effects.filter((/** @type {{ do: string }} */ effect) => !OTHERS.includes(effect.do));
      assert.deepEqual(done, { effects: expected, wake: script.wake ?? Infinity }, `line ${i + 1}: ${line}`);
    });
  });
}

/** Returns rules with an open connection, and their frames. */
function connected() {
  const rules = new Rules({ device: "d", renewable: true });
  const frames = () => rules.effects.splice(0).flatMap((effect) => (effect.do === "write" ? [effect.frame] : []));
  rules.start();
  rules.dialed("token");
  rules.arrived({ ev: "hello", d: { node: "a", heartbeat_ms: 5_000 } });
  rules.arrived({ re: "1", ok: { epoch: "e", n: 0, head: 0, resumed: false } });
  frames();
  return { rules, frames };
}

/** @param {string} cid */
const letter = (cid) => ({ to: "u:bob", cid, kind: "text", body: "hi" });

test("a message can be withdrawn until it is sent", () => {
  const { rules, frames } = connected();
  rules.send(letter("sent"));
  rules.closed(1006, "");
  rules.send(letter("waiting"));
  assert.deepEqual(
    [rules.withdraw("sent"), rules.withdraw("waiting"), rules.withdraw("waiting")],
    [false, true, false],
  );
  rules.due();
  rules.dialed("token");
  rules.arrived({ ev: "hello", d: { node: "a", heartbeat_ms: 5_000 } });
  rules.arrived({ re: "3", ok: { epoch: "e", n: 0, head: 0, resumed: true } });
  assert.deepEqual(
    frames().flatMap(({ op, d }) => (op === "send" ? [d.cid] : [])),
    ["sent", "sent"],
  );
});

test("a message is sent once, although the application adds it twice", () => {
  const { rules, frames } = connected();
  rules.send(letter("c1"));
  rules.send(letter("c1"));
  assert.equal(frames().length, 1);
  rules.arrived({ re: "2", ok: { mid: "m", seq: 1, at: 0 } });
  assert.deepEqual(rules.effects[0], { do: "answer", cid: "c1", ok: { mid: "m", seq: 1, at: 0 } });
});

test("a late acceptance ends a message that the application has added again", () => {
  const { rules, frames } = connected();
  rules.send(letter("c1"));
  rules.now = 10_000;
  rules.due();
  assert.deepEqual(
    frames().flatMap(({ id, op }) => (op === "send" ? [id] : [])),
    ["2", "3"],
  );
  rules.arrived({ re: "3", err: { code: "forbidden", message: "", retry: false } });
  rules.send(letter("c1"));
  rules.send(letter("c2"));
  rules.arrived({ re: "2", ok: { mid: "m", seq: 1, at: 0 } });
  frames();
  rules.now = 20_000;
  rules.due();
  assert.deepEqual(
    frames().flatMap(({ op, d }) => (op === "send" ? [d.cid] : [])),
    ["c2"],
  );
});

test("a report of read messages counts after the reply of a node", () => {
  const { rules } = connected();
  rules.read("u:bob", 3);
  assert.equal(rules.isReported("u:bob", 3), false);
  rules.arrived({ re: "2", ok: {} });
  assert.deepEqual([rules.isReported("u:bob", 3), rules.isReported("u:bob", 4)], [true, false]);
});
