// Tests of the rules for ended chains: which ones count, and until when.

import assert from "node:assert/strict";
import { test } from "node:test";
import { createKeys, devicesOf, nextEntry, sign } from "../device-chain.js";
import { accept } from "../device-directory.js";
import { isRecordedChain } from "../earlier-messages/audiences.js";
import { endedChainOf, withEnd, withServed } from "../ended-chains.js";

/** Returns a chain of one device that follows another chain, and that device. */
async function begin(before = []) {
  const keys = await createKeys();
  const entry = await sign(await nextEntry("bob", before, { add: "phone", key: keys.publicKey }, true), "phone", keys);
  return { chain: [entry], keys, device: { id: "bob/phone", key: keys.publicKey } };
}

/** Returns a chain with a further device, and that device. */
async function extend({ chain, keys: first }) {
  const keys = await createKeys();
  const entry = await sign(await nextEntry("bob", chain, { add: "laptop", key: keys.publicKey }), "laptop", keys);
  return { chain: [...chain, await sign(entry, "phone", first)], device: { id: "bob/laptop", key: keys.publicKey } };
}

const rowOf = ({ chain }) => ({ user: "bob", chain, at: 0 });
/** Returns the time from which a device counts as removed, if its chain counts. */
const endOf = (row, { device }) => endedChainOf(row, device) && row.leaving?.[device.key];

test("hashes link earlier chains to the present one, and no other", async () => {
  const first = await begin();
  const second = await begin(first.chain);
  const [third, forged] = [await begin(second.chain), await begin(first.chain)];
  const served = [first, second, forged];
  const row = await withServed(
    withEnd(rowOf(third), undefined, 7),
    served.map(({ chain }) => chain),
  );
  assert.deepEqual(
    served.map((each) => endOf(row, each)),
    [7, 7, undefined],
  );
  assert.equal(endedChainOf(row, { ...first.device, id: "bob/laptop" }), undefined);
});

test("a known chain counts without a link, and so does its continuation", async () => {
  const [known, next] = [await begin(), await begin()];
  const longer = await extend(known);
  const row = withEnd(rowOf(next), rowOf(known), 7);
  assert.deepEqual([endOf(row, known), endOf(row, longer)], [7, undefined]);
  assert.equal(endOf(await withServed(row, [longer.chain]), longer), 7);
});

test("the predecessor of a known chain does not count again after a further start", async () => {
  const stolen = await begin();
  const known = await begin(stolen.chain);
  const row = await withServed(withEnd(rowOf(await begin(known.chain)), rowOf(known), 7), [stolen.chain, known.chain]);
  assert.deepEqual([endOf(row, stolen), endOf(row, known)], [undefined, 7]);
});

test("a fork is not the recorded chain, also after another chain in between", async () => {
  const first = await begin();
  const [real, fork] = [await extend(first), await extend(first)];
  const isRecorded = async (row) =>
    isRecordedChain(first.device.key, { ...row, ...(await devicesOf("bob", row.chain)) });
  assert.ok(await isRecorded(accept(rowOf(first), "bob", real.chain, 0)));
  for (const known of [rowOf(real), accept(rowOf(real), "bob", (await begin()).chain, 0)])
    assert.ok(!(await isRecorded(accept(known, "bob", fork.chain, 0))));
});

test("of its own user, a device accepts only the ended chain that it was in and has followed", async () => {
  const first = await begin();
  const [real, fork, next] = [await extend(first), await extend(first), await begin()];
  const row = withEnd(rowOf(next), withEnd({ ...rowOf(fork), isNew: true }, rowOf(real), 7), 8);
  const counts = ({ device }, own) => !!endedChainOf(row, device, own.device.key);
  assert.deepEqual([counts(real, first), counts(fork, first), counts(real, next)], [true, false, false]);
});

test("no key comes back after its end", async () => {
  const old = await begin();
  const longer = await extend(old);
  const removal = await sign(await nextEntry("bob", longer.chain, { remove: "laptop" }), "phone", old.keys);
  // A node has shown the new device the chain without the removal.
  const next = await begin(longer.chain);
  const row = await withServed(withEnd(rowOf(next), rowOf({ chain: [...longer.chain, removal] }), 7), [longer.chain]);
  assert.deepEqual([endOf(row, old), endOf(row, longer)], [7, undefined]);
  const { ended, leaving, ...later } = row;
  assert.deepEqual(await withServed(later, [longer.chain]), later);
});
