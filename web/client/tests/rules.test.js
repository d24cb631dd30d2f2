// Tests of the rules: they must repeat every decision of the Rust client that the scripts in `tests/client` record.

import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { test } from "node:test";

import { Rules } from "../rules/rules.js";

/** @import { Frame } from "../rules/effects.js" */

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

test("an abandoned message is not repeated, and no later one waits for it", () => {
  const { rules, frames } = connected();
  for (const cid of ["abandoned", "kept"]) rules.send(letter(cid));
  rules.abandon("abandoned");
  rules.closed(1006, "");
  rules.due();
  rules.dialed("token");
  rules.arrived({ ev: "hello", d: { node: "a", heartbeat_ms: 5_000 } });
  rules.arrived({ re: "4", ok: { epoch: "e", n: 0, head: 0, resumed: true } });
  const { d } = frames().findLast(({ op }) => op === "send");
  assert.deepEqual([d.cid, d.after], ["kept", undefined]);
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

test("a position has the mark of its stored event, and loses it with a new log", () => {
  const { rules, frames } = connected();
  /** Connects again, and returns the position in `auth`. @param {object} welcome */
  const resume = (welcome) => {
    rules.closed(1006, "");
    rules.reconnect();
    rules.due();
    rules.dialed("token");
    rules.arrived({ ev: "hello", d: { node: "a", heartbeat_ms: 5_000 } });
    const auth = frames().find(({ op }) => op === "auth");
    rules.arrived({ re: auth.id, ok: { head: 3, ...welcome } });
    return auth.d.resume;
  };
  for (const n of [1, 3, 2]) rules.arrived({ n, mark: n * 11, ev: "message", d: {} });
  rules.ack(2);
  assert.deepEqual(rules.position, { n: 2, epoch: "e", mark: 22 });
  assert.deepEqual(resume({ epoch: "e", n: 2, resumed: true }), { n: 2, epoch: "e", mark: 22 });
  rules.ack(3);
  const renewed = { epoch: "f", n: 3, resumed: false, reason: "unknown_epoch" };
  assert.deepEqual(resume(renewed), { n: 3, epoch: "e", mark: 33 });
  assert.deepEqual(resume({ epoch: "f", n: 3, resumed: true }), { n: 3, epoch: "f" });
});

test("the mark of a stored position goes into the first login", () => {
  const position = { n: 7, epoch: "e", mark: 0 };
  const rules = new Rules({ device: "d", renewable: true }, position);
  rules.start();
  rules.dialed("token");
  rules.arrived({ ev: "hello", d: { node: "a", heartbeat_ms: 5_000 } });
  assert.deepEqual(rules.effects.find((effect) => effect.do === "write")?.frame.d.resume, position);
});

/** Returns a client with the messages 1 to `count`. Its functions return the written `send` and `pull` requests as text. */
function senderWith(/** @type {number} */ count) {
  const { rules, frames } = connected();
  const ids = new Map();
  const written = () => {
    const requests = frames().filter(({ op }) => op === "send" || op === "pull");
    for (const { id, d } of requests) ids.set(d.cid, id);
    return requests.map(({ op, d }) => (d.cid && d.after ? `${d.cid} after ${d.after}` : (d.cid ?? op))).join(", ");
  };
  const receive = (/** @type {Frame} */ frame) => {
    rules.arrived(frame);
    return written();
  };
  for (let cid = 1; cid <= count; cid++) rules.send(letter(`${cid}`));
  return {
    firstAttempts: written(),
    receive,
    accept: (/** @type {string} */ cid) => receive({ re: ids.get(cid), ok: { mid: "m", seq: 1, at: 0 } }),
    refuse: (/** @type {string} */ cid) =>
      receive({ re: ids.get(cid), err: { code: "rate_limited", message: "", retry: true } }),
    wait(/** @type {number} */ seconds) {
      rules.now += seconds * 1_000;
      rules.arrived({ ev: "pong", d: { head: 0 } });
      rules.due();
      return written();
    },
  };
}

test("each attempt names its predecessor, and after a refusal the window grows by one", () => {
  assert.equal(senderWith(3).firstAttempts, "1, 2 after 1, 3 after 2");
  const { accept, refuse, wait } = senderWith(12);
  refuse("1");
  assert.equal(wait(1), "1");
  // This late refusal of a first attempt must not start another pause.
  refuse("2");
  assert.equal(accept("1"), "2, 3 after 2");
  assert.equal(accept("2"), "4 after 3, 5 after 4");
});

test("a refusal resends no earlier message", () => {
  const { accept, refuse, wait } = senderWith(4);
  refuse("3");
  accept("1");
  assert.equal(wait(1), "");
  assert.equal(wait(9), "2", "the reply timeout still applies");
  assert.equal(accept("2"), "3, 4 after 3");
});

test("the reply timeout restarts with progress, and resends only the oldest message", () => {
  const { accept, wait } = senderWith(4);
  wait(9);
  accept("1");
  assert.equal(wait(9), "");
  // Replies to later messages must not hide a lost reply.
  accept("4");
  assert.deepEqual([wait(1), wait(9), accept("2")], ["2", "", ""]);
});

test("pulls back off until a missing event arrives", () => {
  const { receive, wait } = senderWith(0);
  for (const n of [3, 1]) {
    receive({ n, ev: "later", d: {} });
    const seconds = Array.from({ length: 29 }, (_, i) => i + 1).filter(() => wait(1) === "pull");
    assert.deepEqual(seconds, [1, 2, 4, 8, 16, 24]);
  }
});
