// Tests of the stack of layers, with a model of the browser's history.

import assert from "node:assert/strict";
import { test } from "node:test";
import { LayerStack } from "../ui/layer-stack.js";

/** A tab whose traversals wait for `land`. */
class Tab {
  closed = [];
  pushes = 0;
  /** Index of the entry to which a traversal is under way. */
  #target;

  constructor(...entries) {
    this.entries = entries.length ? entries : [{ address: "" }];
    this.index = this.entries.length - 1;
    this.stack = new LayerStack(this.entry);
    this.#follow(this.entry.address);
    this.update();
  }

  get entry() {
    return this.entries[this.index];
  }

  /** Addresses up to the current entry. */
  get history() {
    return this.entries.slice(0, this.index + 1).map(({ address }) => address);
  }

  get names() {
    return this.stack.layers.map(({ name }) => name);
  }

  open(name, more) {
    const layer = { name, ...more };
    this.stack.add(layer);
    return layer;
  }

  close(name) {
    return this.stack.remove((layer) => layer.name === name).map((layer) => layer.name);
  }

  update(steps = this.stack.steps(this.entry)) {
    for (const { type, delta, depth, address } of steps) {
      if (type === "go") this.#target = this.index + delta;
      else if (type === "replace") this.entries[this.index] = { depth, address };
      else this.#push({ depth, address });
    }
    assert.ok(!(this.#target < 0), "the stack leaves the app");
  }

  /** Completes all traversals. */
  land() {
    while (this.#target !== undefined) this.go(this.#target - this.index);
  }

  go(delta) {
    this.#target = undefined;
    this.index += delta;
    this.#arrive("traverse");
  }

  link(address) {
    this.#push({ address });
    this.#arrive("push");
  }

  loseTraversal() {
    this.#target = undefined;
    this.update(this.stack.timeOut(this.entry));
  }

  #push(entry) {
    this.pushes++;
    this.entries.splice(++this.index, Infinity, entry);
  }

  #arrive(cause) {
    const { closed, opened } = this.stack.arrive(this.entry, cause);
    this.closed.push(...closed.map(({ name }) => name));
    if (opened !== undefined) this.#follow(opened);
    this.update();
  }

  /** Does what app.js does with an address. */
  #follow(address) {
    const isChat = address.startsWith("#u:");
    this.stack.remove(() => true);
    this.stack.listAddress = isChat ? "" : address;
    if (isChat) this.open("chat", { address });
  }
}

/** Returns a tab with Ann's chat, and these layers above it. */
function inChat(...names) {
  const tab = new Tab({ address: "#u:ann" });
  for (const name of names) tab.open(name);
  tab.update();
  return tab;
}

test("the list lies below a chat that an address has opened", () => {
  assert.deepEqual(inChat().history, ["", "#u:ann"]);
});

test("Back closes one layer at a time, and adds no entry", () => {
  const tab = inChat("sheet", "page");
  const { pushes } = tab;
  for (const left of [["chat", "sheet"], ["chat"], []]) {
    tab.go(-1);
    assert.deepEqual(tab.names, left);
  }
  assert.deepEqual([tab.closed, tab.history, tab.pushes], [["page", "sheet", "chat"], [""], pushes]);
});

test("a layer closes with its owner, and neither leaves an entry", () => {
  const tab = inChat();
  tab.open("page", { owner: tab.open("sheet") });
  tab.open("call");
  tab.update();
  assert.deepEqual(tab.close("sheet"), ["page", "sheet"]);
  tab.update();
  tab.land();
  assert.deepEqual([tab.names, tab.history.length, tab.closed], [["chat", "call"], 3, []]);
});

test("a layer takes the entry of one that has just closed, or waits for the traversal", () => {
  const tab = inChat("menu");
  tab.close("menu");
  tab.open("sheet");
  assert.deepEqual(tab.stack.steps(tab.entry), []);
  tab.close("sheet");
  tab.update();
  tab.open("viewer");
  assert.deepEqual(tab.stack.steps(tab.entry), []);
  tab.land();
  assert.deepEqual([tab.names, tab.history.length], [["chat", "viewer"], 3]);
});

test("a chat opens above search results, and below an open dialog", () => {
  const tab = new Tab();
  tab.open("search", { isList: true });
  tab.open("dialog");
  tab.open("chat", { address: "#u:ann" });
  tab.update();
  assert.deepEqual(tab.names, ["search", "chat", "dialog"]);
  assert.deepEqual(tab.history, ["", "", "#u:ann", "#u:ann"]);
});

test("a link replaces all layers, whatever becomes of a traversal that it meets", () => {
  for (const outcome of ["none", "lands", "lands higher", "is cancelled"]) {
    const tab = inChat("sheet", "menu");
    if (outcome !== "none") tab.close("menu");
    tab.update();
    tab.link("#u:bob");
    if (outcome === "lands higher") tab.go(-1);
    if (outcome === "is cancelled") tab.loseTraversal();
    tab.land();
    assert.deepEqual([tab.names, tab.history], [["chat"], ["", "#u:bob"]], outcome);
  }
});

test("the user's Back counts during a traversal of the stack", () => {
  const tab = inChat("sheet", "menu");
  tab.close("menu");
  tab.update();
  tab.go(-2);
  assert.deepEqual(tab.names, ["chat"]);
});

test("a traversal that is slow or impossible is not repeated", () => {
  const tab = inChat("menu");
  tab.close("menu");
  tab.update();
  tab.loseTraversal();
  assert.ok(!tab.stack.isTraversing);
  tab.go(-1);
  assert.deepEqual([tab.names, tab.history], [["chat"], ["", "#u:ann"]]);
});

test("a reload keeps the chat, and drops the entries of other layers", () => {
  const tab = new Tab(...inChat("sheet", "page").entries);
  tab.land();
  assert.deepEqual([tab.names, tab.history, tab.pushes], [["chat"], ["", "#u:ann"], 0]);
});

test("Forward opens a chat again, but no other layer", () => {
  const tab = inChat("menu");
  tab.go(-2);
  for (let step = 0; step < 2; step++) {
    tab.go(1);
    tab.land();
    assert.deepEqual([tab.names, tab.history], [["chat"], ["", "#u:ann"]]);
  }
});

test("no entry keeps the secret of a finished link", () => {
  const tab = inChat();
  tab.link("#join/secret");
  tab.land();
  assert.deepEqual(tab.history, ["#join/secret"]);
  tab.stack.listAddress = "";
  tab.update();
  assert.doesNotMatch(JSON.stringify(tab.entries), /secret/);
});
