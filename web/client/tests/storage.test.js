// Tests of a store that is full for some time, and of the renewal of tokens. The clock is simulated.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as settle } from "node:timers/promises";
import { Session } from "../network/connection.js";
import { Refusal } from "../network/http.js";
import { memoryStore } from "../rookery.js";
import { WriteQueue } from "../storage/write-queue.js";

const DAY = 86_400_000;

/** Returns a queue whose store refuses rows that are longer than `space.left`. @param {import("node:test").TestContext} t */
function smallStore(t) {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  t.mock.method(console, "warn", () => {});
  const store = memoryStore();
  const space = { left: 5 };
  /** @type {unknown[]} */
  const reports = [];
  const queue = new WriteQueue(
    {
      ...store,
      write: async (rows) => {
        if (rows.some(({ row }) => String(row).length > space.left)) throw new DOMException("", "QuotaExceededError");
        return store.write(rows);
      },
    },
    (failure) => reports.push(failure),
  );
  return {
    queue,
    reports,
    write: (/** @type {string} */ row, /** @type {Parameters<WriteQueue["write"]>[1]} */ options) =>
      queue.write([{ table: "t", key: "k", row }], options),
    read: () => store.read("t", { from: "k", to: "k" }),
    async makeSpace() {
      await settle();
      space.left = Infinity;
      t.mock.timers.tick(1_000);
      await settle();
    },
  };
}

test("writes wait for space, and an earlier one never replaces a later one", async (t) => {
  const { write, read, reports, makeSpace } = smallStore(t);
  /** @type {string[]} */
  const done = [];
  for (const row of ["too long", "short"]) void write(row).then(() => done.push(row));
  await settle();
  assert.deepEqual([done, reports], [[], ["full"]]);
  await makeSpace();
  assert.deepEqual([done, await read(), reports.at(-1)], [["too long", "short"], ["short"], undefined]);
});

test("a write that was given up or stored elsewhere is not repeated", async (t) => {
  const { queue, write, read, makeSpace } = smallStore(t);
  const end = new AbortController();
  assert.equal(await write("stored elsewhere", { divert: () => true }), false);
  const aborted = write("of a former leader", { signal: end.signal });
  end.abort();
  assert.equal(await aborted, false);
  const closed = write("of an erased store");
  await settle();
  queue.close();
  await makeSpace();
  assert.deepEqual([await closed, await read()], [false, []]);
});

/** Returns a stored session whose device has a wrong clock. @param {import("node:test").TestContext} t @param {number} ahead */
function storedSession(t, ahead) {
  const start = Date.UTC(2030, 0);
  t.mock.timers.enable({ apis: ["Date"], now: start + ahead });
  const issue = () => {
    const iat = (Date.now() - ahead) / 1_000;
    return { token: `.${btoa(JSON.stringify({ iat, exp: iat + 30 * 86_400 }))}.` };
  };
  const call = t.mock.fn(async () => issue());
  const session = new Session(/** @type {any} */ ({ call }));
  session.resume(issue());
  return { session, calls: call.mock };
}

for (const days of [0, 3, -3, 45]) {
  test(`a token is renewed once a day on a device whose clock is ${days} days ahead`, async (t) => {
    const { session, calls } = storedSession(t, days * DAY);
    await session.get("start");
    // A session of the last release does not know the difference of the clocks, and learns it here.
    await session.get("ends");
    calls.resetCalls();
    const counts = [];
    for (const passed of [0.9, 0.2, 0.1, 19]) {
      t.mock.timers.tick(passed * DAY);
      await session.get("ends");
      counts.push(calls.callCount());
    }
    assert.deepEqual(counts, [0, 1, 1, 2]);
  });
}

test("a token that the cluster does not renew is offered once, and stays in use", async (t) => {
  const { session, calls } = storedSession(t, 0);
  const { token } = session;
  calls.mockImplementation(() => Promise.reject(new Refusal({ code: "forbidden" })));
  t.mock.timers.tick(2 * DAY);
  await assert.rejects(session.get("ends"), { code: "forbidden" });
  assert.deepEqual([await session.get("ends"), calls.callCount()], [token, 1]);
});
