// Node names: a client that has reached a node through a shared domain uses the node's own name.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Nodes } from "../network/http.js";

const [shared, a, b, c] = ["", "a.", "b.", "c."].map((label) => `https://${label}chat.test`);

test("the shared domain is the last choice, in whatever order the names arrive", () => {
  const nodes = new Nodes(shared);
  nodes.learn([a]);
  nodes.focus("a");
  nodes.replace([a, b, c]);
  assert.deepEqual(nodes.forStandby(), [b, c, shared]);
  nodes.reached(c, [a, b]);
  assert.deepEqual(nodes.urls, [c, a, b, shared]);
});

test("a proxy stays the first choice, if the nodes have other names", () => {
  const nodes = new Nodes("https://proxy.test");
  nodes.learn([a, b]);
  nodes.focus("a");
  assert.deepEqual(nodes.urls, ["https://proxy.test", a, b]);
});
