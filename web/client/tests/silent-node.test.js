// Tests of the change from a silent node to another one, with simulated sockets and time.

import assert from "node:assert/strict";
import { test } from "node:test";
import { openConnection } from "../network/connection.js";

const URLS = ["http://a", "http://b", "http://c"];

/** Starts a client on three nodes. `delays` has the time that each node takes for a step, in milliseconds. */
async function simulate(t, delays) {
  t.mock.timers.enable({ apis: ["setTimeout", "Date"] });
  t.mock.method(performance, "now", () => Date.now());
  const sockets = [];
  class Socket {
    ops = [];
    isOpen = true;
    constructor(address) {
      this.node = new URL(address).host;
      sockets.push(this);
      this.later(() => {
        this.onopen();
        this.tell({ ev: "hello", d: { node: this.node, heartbeat_ms: 5_000, nodes: URLS } });
      });
    }
    later(step) {
      if (delays[this.node] < Infinity) setTimeout(() => this.isOpen && step(), delays[this.node]);
    }
    tell(frame) {
      this.onmessage({ data: JSON.stringify(frame) });
    }
    send(text) {
      const { id, op } = JSON.parse(text);
      this.ops.push(op);
      const ok = op === "auth" ? { epoch: "e", n: 0, head: 0, resumed: true } : { mid: this.node, seq: 1 };
      this.later(() => this.tell(op === "ping" ? { ev: "pong", d: { head: 0 } } : { re: id, ok }));
    }
    close() {
      this.isOpen = false;
    }
  }
  const client = openConnection({ url: URLS, login: { token: "token" }, device: "phone", WebSocket: Socket });
  t.after(() => client.close());
  const pass = async (ms) => {
    for (let passed = 0; passed < ms; passed += 50) {
      await new Promise(setImmediate);
      t.mock.timers.tick(50);
    }
    await new Promise(setImmediate);
  };
  /** Sends a text, and returns the node that has accepted it within a time. */
  const send = async (within) => {
    let node;
    void client.send("u:bob", "hi").then(({ mid }) => (node = mid), String);
    await pass(within);
    return node;
  };
  const logins = () => sockets.filter(({ ops }) => ops.includes("auth")).map(({ node }) => node);
  return { sockets, pass, send, logins };
}

test("a sender leaves a silent node within three seconds", async (t) => {
  const delays = { a: 50, b: 50, c: 50 };
  const { sockets, pass, send, logins } = await simulate(t, delays);
  await pass(1_000);
  delays.a = Infinity;
  assert.equal(await send(3_000), "b");
  assert.deepEqual(logins(), ["a", "b"]);
  assert.deepEqual(
    sockets.map(({ isOpen }) => isOpen),
    [false, true],
  );
});

test("a reader leaves a silent node within eight seconds", async (t) => {
  const delays = { a: 50, b: 50, c: 50 };
  const { pass, logins } = await simulate(t, delays);
  await pass(200);
  delays.a = Infinity;
  await pass(8_000);
  assert.deepEqual(logins(), ["a", "b"]);
});

test("a start dials the next node while the first is silent, and logs in on one socket", async (t) => {
  const { sockets, pass, logins } = await simulate(t, { a: Infinity, b: 2_500, c: 50 });
  await pass(5_000);
  assert.deepEqual(logins(), ["c"]);
  assert.deepEqual(
    sockets.map(({ isOpen }) => isOpen),
    [false, false, true],
  );
});

test("a slow network causes no change of the node, and few further sockets", async (t) => {
  const delays = { a: 50, b: 50, c: 50 };
  const { sockets, pass, send, logins } = await simulate(t, delays);
  await pass(1_000);
  Object.assign(delays, { a: 3_000, b: 3_000, c: 3_000 });
  for (let count = 0; count < 12; count++) assert.equal(await send(5_000), "a");
  assert.deepEqual(logins(), ["a"]);
  assert.ok(sockets.length <= 4, `${sockets.length} sockets`);
});
