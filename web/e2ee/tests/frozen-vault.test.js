// Tests of the vault's lock in a page that freezes, and beside one that has frozen without the event.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { Locks } from "../../tests/walk/locks.js";

const page = new EventTarget();
const locks = new Locks().for({ isOpen: true, work: (promise) => promise });
globalThis.addEventListener = page.addEventListener.bind(page);
Object.defineProperty(globalThis, "navigator", { value: { locks } });
const { memoryStore } = await import("../../client/rookery.js");
const { Vault } = await import("../vault.js");

test("a task that a freeze has interrupted stores nothing, and starts again with the keys of the other tab", async (t) => {
  const store = memoryStore();
  const vault = new Vault(store, "frozen");
  t.after(() => vault.close());
  const counter = (row) => [{ table: "keys", key: "counter", row }];
  await vault.write(counter(1));
  let goOn;
  const using = vault.locked(async () => {
    const used = await vault.get("keys", "counter");
    if (!goOn) await new Promise((resolve) => (goOn = resolve));
    await vault.write(counter(used + 1));
    return used;
  });
  await turn();
  page.dispatchEvent(new Event("freeze"));
  await locks.request("frozen", () => store.write(counter(5)));
  page.dispatchEvent(new Event("resume"));
  goOn();
  assert.equal(await using, 5);
  assert.equal(await vault.get("keys", "counter"), 6);
});

test("a tab that waits five seconds for the lock says so, and does not steal it", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const reports = [];
  const vault = new Vault(memoryStore(), "kept", undefined, (_, failure) => reports.push(failure));
  t.after(() => vault.close());
  let release;
  void locks.request("kept", () => new Promise((resolve) => (release = resolve)));
  const waiting = vault.locked(async () => reports.push("task"));
  for (let second = 0; second < 60; second++) {
    await turn();
    assert.deepEqual(reports, second < 5 ? [] : ["blocked"]);
    t.mock.timers.tick(1_000);
  }
  release();
  await waiting;
  assert.deepEqual(reports, ["blocked", undefined, "task"]);
});
