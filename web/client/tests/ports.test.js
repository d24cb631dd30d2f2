// Tests of the port allocator.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "node:test";
import { firstPortOf, reservePorts } from "./ports.js";

test("the blocks are those of the Rust tests", () => {
  assert.deepEqual([0, 1, 19, 20, 839].map(firstPortOf), [11_000, 11_005, 11_095, 11_500, 31_595]);
});

test("the blocks lie between the ports that browsers refuse and those that Linux gives to clients", () => {
  const [lastRefused, firstOfClients] = [10_080, 32_768];
  assert.ok(firstPortOf(0) > lastRefused);
  assert.ok(firstPortOf(839) + 400 < firstOfClients);
});

test("a block that is reserved, or has a port in use, is not given out", async () => {
  const held = await reservePorts();
  const block = Array.from({ length: 840 }, (_, index) => firstPortOf(index)).indexOf(held.first);
  const second = await reservePorts(block);
  assert.notEqual(second.first, held.first);
  const server = createServer()
    .listen(held.first + 304, "127.0.0.1")
    .unref();
  await once(server, "listening");
  await held.release();
  const third = await reservePorts(block);
  assert.notEqual(third.first, held.first);
  server.close();
  await Promise.all([second.release(), third.release()]);
});
