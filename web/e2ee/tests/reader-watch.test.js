// Tests of the reader watch on an honest node, with forced orders of its comparison and the changes of a group.

import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { UNBROKEN_LOG } from "../../client/encryption-port.js";
import { memoryStore } from "../../client/rookery.js";
import { eventually } from "../../tests/support/eventually.js";
import { Vault } from "../vault.js";
import { startDevices } from "./simulated-devices.js";

/** @import { TestContext } from "node:test" */
/** @import { Change } from "../vault.js" */
/** @import { Device } from "./simulated-devices.js" */

const CLUB = "g:club";

/** Holds one operation until the test opens it. */
class Gate {
  isReached = false;
  open = () => {};
  #opened = new Promise((resolve) => (this.open = () => resolve(undefined)));

  async pass() {
    if (this.isReached) return;
    this.isReached = true;
    await this.#opened;
  }

  reached() {
    return eventually(() => this.isReached);
  }
}

/** Returns a key store that calls the test before it answers. */
function hookedStore() {
  const inner = memoryStore();
  /** @type {{ read: (table: string) => unknown, written: (changes: readonly Change[]) => unknown }} */
  const hooks = { read() {}, written() {} };
  /** @type {Device["store"]} */
  const store = {
    ...inner,
    read: (table, range) => inner.read(table, range).finally(() => hooks.read(table)),
    write: (changes) => inner.write(changes).finally(() => hooks.written(changes)),
  };
  return { store, hooks, vault: new Vault(inner) };
}

/** Starts a group of Ann, Bob and Cy. The tests watch Ann's device. @param {TestContext} t */
async function setUp(t, { seesCreation = true } = {}) {
  const { node, enter } = await startDevices(t);
  const { store, hooks, vault } = hookedStore();
  const ann = await enter("ann", "phone", store).is("active");
  const [bob, cy] = await Promise.all(["bob", "cy", "dan", "eve"].map((user) => enter(user, "phone").is("active")));
  const members = new Set(["ann", "bob", "cy"]);
  /** @type {string[]} */
  const warned = [];
  t.mock.method(ann.stored, "ingest", async (/** @type {any[]} */ [{ row }]) => warned.push(...row.change.users));
  /** Changes the members on the node. @param {string} change @param {string} user */
  const apply = (change, user) => {
    members[change === "removed" ? "delete" : "add"](user);
    node.groups.set(CLUB, [...members]);
  };
  /** Gives Ann an event of the log. @param {string} change @param {string[]} users */
  const tell = (change, ...users) => ann.listeners.regrouped({ conv: CLUB, at: Date.now(), by: "bob", change, users });
  /** @param {string} change @param {string} user */
  const regroup = (change, user) => (apply(change, user), tell(change, user));
  const invite = () => bob.send(CLUB, "hello").then(() => ann.receive());
  const compared = () => eventually(async () => !(await vault.all("unchecked")).length);
  /** Asserts that no warning came so far, and that a reader without an event still gets one. */
  const warnsOnlyOfIntruder = async () => {
    await compared();
    apply("added", "eve");
    await invite();
    await compared();
    assert.deepEqual(warned, ["eve"]);
  };
  apply("added", "ann");
  if (seesCreation) await tell("created", "ann", "cy");
  return { ann, cy, enter, hooks, apply, tell, regroup, invite, compared, warnsOnlyOfIntruder };
}

/** Holds the answer to a device's next request for the members. @param {TestContext} t @param {Device} device */
function holdMembers(t, { nodes }) {
  const [gate, call] = [new Gate(), nodes.call.bind(nodes)];
  t.mock.method(nodes, "call", (/** @type {[any, any, any]} */ ...given) =>
    call(...given).finally(() => given[0] === "GET /v1/groups/{group}" && gate.pass()),
  );
  return gate;
}

/** @param {readonly Change[]} changes */
const hasMembership = (changes) => changes.some(({ table }) => table === "memberships");

describe("an honest node causes no warning", { concurrency: true }, () => {
  test("if a member is removed while the comparison waits for a write", async (t) => {
    const { ann, regroup, invite, warnsOnlyOfIntruder } = await setUp(t);
    const [gate, commit] = [new Gate(), ann.data.commit.bind(ann.data)];
    t.mock.method(ann.data, "commit", (/** @type {any[]} */ changes) =>
      commit(changes).finally(() => changes[0].key === UNBROKEN_LOG && gate.pass()),
    );
    await invite();
    await gate.reached();
    await regroup("removed", "cy");
    gate.open();
    await warnsOnlyOfIntruder();
  });

  test("if a member is removed between two reads of the comparison", async (t) => {
    const { hooks, regroup, invite, warnsOnlyOfIntruder } = await setUp(t);
    await invite();
    hooks.read = async (table) => {
      if (table !== "memberships") return;
      hooks.read = () => {};
      void regroup("removed", "cy");
      // The memory store answers in microtasks, so only a lock keeps the removal waiting.
      await new Promise(setImmediate);
    };
    await warnsOnlyOfIntruder();
  });

  test("if the page crashes while it stores the return of a member", async (t) => {
    const { ann, enter, hooks, regroup, invite, compared } = await setUp(t);
    await invite();
    await regroup("removed", "cy");
    const gate = new Gate();
    hooks.written = (changes) => hasMembership(changes) && gate.pass();
    void regroup("added", "cy");
    await gate.reached();
    ann.stop();
    const lines = t.mock.method(enter("ann", "phone", ann.store).stored, "ingest", async () => []);
    await compared();
    assert.equal(lines.mock.callCount(), 0);
  });

  test("if a member returns while another tab stores its removal", async (t) => {
    const { ann, enter, hooks, apply, tell, regroup, invite, warnsOnlyOfIntruder } = await setUp(t);
    const [gate, tab] = [new Gate(), await enter("ann", "phone", ann.store).is("active")];
    hooks.written = (changes) => hasMembership(changes) && gate.pass();
    apply("removed", "cy");
    const removal = tab.listeners.removedMembers({ conv: CLUB, users: ["cy"], since: Date.now() });
    await gate.reached();
    await tell("removed", "cy");
    await regroup("added", "cy");
    gate.open();
    await removal;
    tab.stop();
    await invite();
    await warnsOnlyOfIntruder();
  });

  test("if an addition overtakes the answer with the first members", async (t) => {
    const { ann, regroup, invite, compared, warnsOnlyOfIntruder } = await setUp(t, { seesCreation: false });
    const gate = holdMembers(t, ann);
    await invite();
    await gate.reached();
    await regroup("added", "dan");
    gate.open();
    await compared();
    await invite();
    await warnsOnlyOfIntruder();
  });

  test("if the user leaves and returns before the answer with the first members", async (t) => {
    const { ann, apply, regroup, invite, warnsOnlyOfIntruder } = await setUp(t, { seesCreation: false });
    const gate = holdMembers(t, ann);
    await invite();
    await gate.reached();
    await regroup("removed", "ann");
    apply("added", "dan");
    await regroup("added", "ann");
    await invite();
    gate.open();
    await warnsOnlyOfIntruder();
  });

  test("if keys are compared while the user is outside the group", async (t) => {
    const { apply, tell, regroup, invite, compared, warnsOnlyOfIntruder } = await setUp(t);
    await tell("removed", "ann");
    // A page of the history can bring an invitation after the event.
    await invite();
    await compared();
    apply("added", "dan");
    await regroup("added", "ann");
    await invite();
    await warnsOnlyOfIntruder();
  });

  test("if the event of an addition waits for a full storage", async (t) => {
    const { ann, cy, apply, tell, invite, warnsOnlyOfIntruder } = await setUp(t);
    apply("added", "dan");
    ann.storageState.report("test", "full");
    await invite();
    // Cy gets the same keys later, so the usual time for the comparison is over when Cy has made it.
    await cy.receive();
    await eventually(async () => !(await new Vault(cy.store).all("unchecked")).length);
    ann.storageState.report("test");
    await tell("added", "dan");
    await warnsOnlyOfIntruder();
  });
});
