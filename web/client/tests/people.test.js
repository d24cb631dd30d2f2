// Tests of the renewal of profiles, with a stub in the place of the nodes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as settled } from "node:timers/promises";
import { People } from "../people/people.js";

const MINUTE = 60_000;

/** Returns the people of a page that has stored a profile of Ann, and the node's state. */
function setUp(t, tag) {
  t.mock.timers.enable({ apis: ["Date", "setTimeout"], now: 0 });
  const node = { name: "Ann", tag, requests: 0 };
  const tell = () => node.tag && people.handleEvent({ ev: "profile", d: { user: "ann", tag: node.tag } });
  const tables = { people: new Map([["ann", { name: "Ann", tag, at: 0 }]]), nicknames: new Map() };
  const commit = async ([{ key, row }]) => {
    tables.people.set(key, row);
    people.show(key);
  };
  const people = new People({
    tables,
    data: { commit },
    me: { value: { user: "bob" } },
    link: { value: { state: "live" } },
    async request() {
      queueMicrotask(tell);
      return { presence: [{ user: "ann", online: false }] };
    },
    async call() {
      const { name } = node;
      node.requests++;
      await node.answer;
      return { name };
    },
  });
  const rename = (name) => Object.assign(node, { name, tag: tag && name });
  const shown = async () => {
    await settled();
    return [people.person("ann").peek().name, node.requests];
  };
  return { people, node, ann: people.person("ann"), rename, tell, shown };
}

test("a watched profile is loaded when its tag changes, and only then", async (t) => {
  const { people, ann, rename, tell, shown } = setUp(t, "Ann");
  rename("Before this page");
  ann.subscribe(() => {});
  assert.deepEqual(await shown(), ["Before this page", 1]);
  rename("By an event");
  tell();
  assert.deepEqual(await shown(), ["By an event", 2]);
  rename("Without a connection");
  people.watchAll();
  assert.deepEqual(await shown(), ["Without a connection", 3]);
  t.mock.timers.tick(60 * MINUTE);
  tell();
  assert.equal(ann.value.name, "Without a connection");
  assert.deepEqual(await shown(), ["Without a connection", 3]);
});

test("a change during the request for a profile is not lost", async (t) => {
  const { node, ann, rename, tell, shown } = setUp(t, "Ann");
  let answer;
  node.answer = new Promise((resolve) => (answer = resolve));
  rename("First");
  ann.subscribe(() => {});
  await settled();
  rename("Second");
  tell();
  await settled();
  answer();
  assert.deepEqual(await shown(), ["Second", 2]);
});

test("a profile that is read without a watch is renewed once in ten minutes", async (t) => {
  const { ann, rename, shown } = setUp(t, "Ann");
  rename("Anna");
  assert.equal(ann.value.name, "Ann");
  assert.deepEqual(await shown(), ["Ann", 0]);
  t.mock.timers.tick(10 * MINUTE);
  for (let message = 0; message < 5; message++) assert.equal(ann.value.name, "Ann");
  assert.deepEqual(await shown(), ["Anna", 1]);
});

test("without tags, a watched profile is renewed with its watch", async (t) => {
  const { people, ann, rename, tell, shown } = setUp(t, undefined);
  ann.subscribe(() => {});
  people.watchAll();
  rename("Anna");
  tell();
  assert.deepEqual(await shown(), ["Ann", 0]);
  t.mock.timers.tick(18 * MINUTE);
  assert.deepEqual(await shown(), ["Anna", 1]);
});
