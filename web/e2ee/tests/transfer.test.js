// Test of the repeated question for the messages of the user's other devices.

import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryStore } from "../../client/rookery.js";
import { Data } from "../../client/storage/data.js";
import { Transfer } from "../earlier-messages/transfer.js";

test("a device that has answered is asked again only if it returns with new keys", async () => {
  const own = { chain: [], active: new Map(Object.entries({ phone: "own", laptop: "first" })) };
  const question = { key: "own", state: "asked", at: 0, after: 7, answered: ["first"] };
  const device = { user: "ann", device: "phone", keys: { publicKey: "own" } };
  const [vault, asked] = [{ get: async () => question, write: async () => {} }, []];
  const ask = async (body) => asked.push(JSON.parse(body));
  const transfer = new Transfer({ data: new Data(memoryStore()) }, device, vault, { known: async () => own }, ask);
  await transfer.request(Date.now);
  assert.deepEqual(asked, []);
  own.active.set("laptop", "second");
  await transfer.request(Date.now);
  assert.deepEqual(asked, [{ all: true, after: 7, except: [] }]);
});
