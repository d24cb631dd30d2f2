// Tests of the decryption for notifications, beside a tab that opens the same messages.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Nodes } from "../../client/network/http.js";
import { memoryStore } from "../../client/rookery.js";
import { Preview } from "../notification-preview.js";
import { startDevices } from "./simulated-devices.js";

/** @import { TestContext } from "node:test" */
/** @import { Conv, Store } from "../../client/rookery.js" */
/** @import { Prefix } from "../row-snapshot.js" */

/** Returns a store, and a function that copies some of its rows as `readSnapshot` does. */
function copiedStore() {
  const rows = memoryStore();
  /** @type {Parameters<Store["write"]>[0][number][]} */
  const written = [];
  /** @type {Store} */
  const store = { ...rows, write: (changes) => (written.push(...changes), rows.write(changes)) };
  const snapshot = async (/** @type {Prefix[]} */ prefixes) => {
    const copy = memoryStore();
    await copy.write(
      structuredClone(
        written.filter(({ table, key }) =>
          prefixes.some((prefix) => prefix.every((part, index) => part === [table, key].flat()[index])),
        ),
      ),
    );
    return copy;
  };
  return { store, snapshot };
}

/** Starts ann and bob. `preview` returns the newest message as the service worker of bob reads it. @param {TestContext} t */
async function setUp(t) {
  const { node, enter } = await startDevices(t);
  const { store, snapshot } = copiedStore();
  const [ann, bob] = await Promise.all([enter("ann", "phone").is("active"), enter("bob", "phone", store).is("active")]);
  /** @param {Conv} conv @param {typeof snapshot} [copy] */
  const preview = async (conv, copy = snapshot) => {
    const page = /** @type {any[]} */ (bob.messages);
    const reader = new Preview({ user: "bob", device: "phone", token: "bob/phone" }, new Nodes(node.url), copy);
    return (await reader.open(conv, page.slice(-1), page))[0];
  };
  return { node, ann, bob, snapshot, preview };
}

test("the first messages of a new contact are shown, and the tab can still read all of them", async (t) => {
  const { ann, bob, preview } = await setUp(t);
  for (const text of ["one", "two", "three"]) {
    await ann.send("u:bob", text);
    assert.equal((await preview("u:ann")).body, text);
  }
  assert.deepEqual(await bob.receive(), ["one", "two", "three"]);
});

test("both read the message, wherever the tab is when the keys are copied", async (t) => {
  const { node, ann, bob, snapshot, preview } = await setUp(t);
  // Each group has an invitation and two messages.
  for (const opened of [0, 1, 2, 3]) {
    const conv = /** @type {Conv} */ (`g:club-${opened}`);
    node.groups.set(conv, ["ann", "bob"]);
    for (const text of ["one", "two"]) await ann.send(conv, text);
    const waiting = /** @type {any[]} */ (bob.messages.slice(-3));
    /** @type {(string | undefined)[]} */
    const inTab = [];
    const open = async (/** @type {number} */ count) => {
      for (const message of waiting.splice(0, count)) inTab.push((await bob.seal.open(message))?.body);
    };
    const shown = await preview(conv, async (prefixes) => {
      await open(opened);
      const copy = await snapshot(prefixes);
      await open(Infinity);
      return copy;
    });
    assert.deepEqual([shown.body, inTab], ["two", [undefined, "one", "two"]], `${opened} opened before`);
  }
});

test("a message under the name of another member is not shown, and clear text has its mark", async (t) => {
  const { node, ann, preview } = await setUp(t);
  t.mock.method(console, "debug", () => {});
  node.groups.set("g:club", ["ann", "bob"]);
  const sealed = await ann.send("g:club", "secret");
  node.send("dan", { to: "g:club", ...sealed });
  assert.equal((await preview("g:club")).kind, "mls");
  node.send("ann", { to: "g:club", kind: "text", body: "forged" });
  assert.deepEqual((await preview("g:club")).client, { unencrypted: true });
});
