// Test of the time at which a device chain began, without a node.

import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryStore } from "../../client/rookery.js";
import { chainStartEntries, chainStartLines, noteChainStart } from "../earlier-messages/chain-start.js";
import { Vault } from "../vault.js";

const HOUR = 3_600_000;

test("the first backup and the first answer of a new chain have its start, by the cluster's clock", async (t) => {
  t.mock.timers.enable({ apis: ["Date"], now: 100 * HOUR });
  const directory = { known: async () => ({ chain: ["first"] }), clock: { now: () => Date.now() + HOUR } };
  const begin = async () => {
    const vault = new Vault(memoryStore());
    await noteChainStart(vault, "first");
    return vault;
  };
  const [line] = await chainStartLines(await begin(), directory, "ann");
  const [entry] = await chainStartEntries(await begin(), directory, "ann");
  assert.deepEqual([line?.value.at, entry?.extra.start.at], [101 * HOUR, 101 * HOUR]);
});
