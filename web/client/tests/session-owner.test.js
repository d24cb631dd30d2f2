// Tests of the owner of a session: user, device and store stay together, whichever token arrives.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../tests/support/eventually.js";
import { Locks } from "../../tests/walk/locks.js";
import { Session } from "../network/connection.js";
import { Nodes } from "../network/http.js";
import { atNode } from "../media/nodes.js";
import { memoryStore, openChat, openConnection } from "../rookery.js";
import { until } from "./cluster.js";

const url = "http://127.0.0.1";
const tokenOf = (uid, more) => `header.${btoa(JSON.stringify({ uid, ...more }))}.signature`;
const claimsOf = (token) => JSON.parse(atob(token.split(".")[1]));
const storedIn = async (store) => (await store.read("self", { from: "session", to: "session" }))[0]?.[1];

async function storeWith(token) {
  const store = memoryStore();
  await store.write([{ table: "self", key: "session", row: ["session", { user: "ann", device: "d", token }] }]);
  return store;
}

/** Mocks a node whose user claim is `uid`. `used` has the tokens of all requests, except those that ask for the user. */
function mockNode(t) {
  const node = { used: [], asked: [], refused: new Set(), sockets: [], userOf: (token) => claimsOf(token).uid };
  t.mock.method(globalThis, "fetch", async (address, { headers }) => {
    const token = headers.authorization.slice("Bearer ".length);
    const isQuestion = address.includes("/v1/profile");
    (isQuestion ? node.asked : node.used).push(token);
    if (claimsOf(token).isDeleted) return Response.json({ code: "gone", retry: false }, { status: 410 });
    if (node.refused.has(token)) return Response.json({ code: "unauthenticated", retry: false }, { status: 401 });
    return Response.json({ user: node.userOf(token), url, conversations: [], devices: [], users: [] });
  });
  node.WebSocket = class {
    constructor() {
      node.sockets.push(this);
      setTimeout(() => {
        this.onopen?.();
        this.#say({ ev: "hello", d: { node: "a", nodes: [], limits: {}, server_time_ms: Date.now() } });
      });
    }
    #say(frame) {
      setTimeout(() => this.onmessage?.({ data: JSON.stringify(frame) }));
    }
    send(text) {
      const { id, op, d } = JSON.parse(text);
      if (op !== "auth") return;
      node.used.push(d.token);
      const ok = { user: node.userOf(d.token), n: 0, head: 0, epoch: "e", resumed: true, heartbeat_ms: 30_000 };
      this.#say({ re: id, ok });
    }
    close() {}
  };
  node.open = (options) => {
    const chat = openChat({ url, WebSocket: node.WebSocket, ...options });
    t.after(() => chat.close());
    return chat;
  };
  node.expire = () => node.sockets.at(-1).onclose({ code: 4101, reason: "" });
  return node;
}

const isConnected = (chat) => until(chat.link, ({ state }) => state === "catching-up", 3_000);
const isSignedOut = (chat) => until(chat.link, ({ state }) => state === "signed-out", 3_000);

for (const [path, act] of Object.entries({
  "a new socket": (_chat, node) => node.expire(),
  "a call": (chat) => assert.rejects(chat.devices(), { reasonCode: "session_ended" }),
  "an upload": (chat) => assert.rejects(atNode(chat, () => assert.fail("uploaded"))),
})) {
  test(`another user's token for ${path} ends the session, and keeps its data`, async (t) => {
    const [node, store] = [mockNode(t), memoryStore()];
    let token = tokenOf("ann");
    const chat = node.open({ store, login: { token: () => token } });
    await isConnected(chat);
    const { device } = chat.me.value;
    node.refused.add(token);
    token = tokenOf("bob");
    await act(chat, node);
    const { refusal, isErased } = await isSignedOut(chat);
    assert.deepEqual([refusal.reasonCode, isErased, node.used.includes(token)], ["session_ended", false, false]);
    const row = await storedIn(store);
    assert.deepEqual([row.user, row.device, row.token], ["ann", device, ""]);
  });
}

test("the other tabs learn that another user's token has ended the session", async (t) => {
  const node = mockNode(t);
  let token = tokenOf("ann");
  const [first, second] = [1, 2].map(() => node.open({ store: memoryStore(), login: { token: () => token } }));
  await Promise.all([first, second].map(isConnected));
  t.mock.method(first, "post", (notice) => notice.isEnd && second.handleNotice(structuredClone(notice)));
  node.refused.add(token);
  token = tokenOf("bob");
  await assert.rejects(first.devices());
  assert.equal((await isSignedOut(second)).refusal?.reasonCode, "session_ended");
});

test("a renewal takes no token of another user", async (t) => {
  const node = mockNode(t);
  const now = Date.now() / 1_000;
  const endsSoon = tokenOf("ann", { iat: now - 900, exp: now + 60 });
  const token = (why) => (why === "ends" ? tokenOf("bob") : endsSoon);
  await isSignedOut(node.open({ store: memoryStore(), login: { token } }));
  assert.deepEqual(new Set(node.used), new Set([endsSoon]));
});

test("the token of a deleted account deletes nothing of another user", async (t) => {
  const [node, store] = [mockNode(t), memoryStore()];
  let token = tokenOf("ann");
  const chat = node.open({ store, login: { token: () => token } });
  await isConnected(chat);
  token = tokenOf("bob", { isDeleted: true });
  node.expire();
  const { state } = await until(chat.link, ({ refusal }) => refusal, 3_000);
  assert.deepEqual([state, node.used.includes(token), (await storedIn(store)).user], ["connecting", false, "ann"]);
});

test("only a token with other lasting claims costs a request", async (t) => {
  const node = mockNode(t);
  let token = tokenOf("ann", { jti: 1 });
  const chat = node.open({ store: memoryStore(), login: { token: () => token } });
  await isConnected(chat);
  for (const claims of [{ jti: 2 }, { nonce: 3 }]) {
    node.refused.add(token);
    token = tokenOf("ann", claims);
    await chat.devices();
    await chat.devices();
  }
  assert.deepEqual(node.asked, [tokenOf("ann", { jti: 1 }), token]);
});

test("the session ends if the node gives known claims to another user", async (t) => {
  const node = mockNode(t);
  const chat = node.open({ store: memoryStore(), login: { token: () => tokenOf("ann") } });
  await isConnected(chat);
  node.userOf = () => "ann2";
  node.expire();
  await isSignedOut(chat);
});

test("a stored token replaces no fresh one, also if another tab writes it", async (t) => {
  const fresh = tokenOf("ann", { sub: "ann", iat: 2 });
  for (const token of [fresh, () => fresh]) {
    const [node, store] = [mockNode(t), await storeWith(tokenOf("ann", { sub: "ann", iat: 1 }))];
    const chat = node.open({ store, login: { token } });
    await isConnected(chat);
    const row = { ...chat.data.session, token: tokenOf("bob", { iat: 3 }) };
    await chat.handleNotice({ changes: [{ table: "self", key: "session", row }] });
    await chat.devices();
    assert.deepEqual(new Set(node.used), new Set([fresh]));
  }
});

test("a fixed token gives way to its stored renewal", () => {
  const [given, renewed] = [1, 2].map((iat) => tokenOf("ann", { sub: "ann", iat }));
  const session = Object.assign(new Session(new Nodes(url), { token: given }), { token: given });
  session.bind("ann", { device: "d" });
  session.resume({ token: renewed });
  assert.equal(session.token, renewed);
});

test("another user's token that version 0.5.0 has stored is not used", async (t) => {
  const [node, store] = [mockNode(t), await storeWith(tokenOf("bob"))];
  await isSignedOut(node.open({ store }));
  assert.deepEqual([node.used, (await storedIn(store)).device], [[], "d"]);
  await isConnected(node.open({ store: await storeWith(tokenOf("ann")) }));
});

test("a login whose request returns another user's token stores nothing", async (t) => {
  const store = memoryStore();
  const chat = mockNode(t).open({ store, signedOut: true });
  await assert.rejects(chat.signIn({ user: "ann", issue: async () => tokenOf("bob") }), /another user/);
  assert.equal(await storedIn(store), undefined);
});

test("a bare connection ends at another user's token", async (t) => {
  const node = mockNode(t);
  let token = tokenOf("ann");
  const connection = openConnection({ url, WebSocket: node.WebSocket, device: "d", login: { token: () => token } });
  t.after(() => connection.close());
  await eventually(() => node.used.length);
  node.refused.add(token);
  token = tokenOf("bob");
  await assert.rejects(connection.call("GET /v1/devices", {}), /another user/);
  await assert.rejects(connection[Symbol.asyncIterator]().next(), /another user/);
  assert.ok(!node.used.includes(token));
});

test("two tabs that start together make one device", async (t) => {
  const locks = new Locks().for({ isOpen: true, work: (task) => task });
  const before = Object.getOwnPropertyDescriptor(globalThis, "navigator");
  Object.defineProperty(globalThis, "navigator", { value: { locks }, configurable: true });
  t.after(() => (before ? Object.defineProperty(globalThis, "navigator", before) : delete globalThis.navigator));
  const [node, store] = [mockNode(t), memoryStore()];
  const tabs = [1, 2].map(() => node.open({ store, login: { user: "ann", issue: async () => tokenOf("ann") } }));
  await Promise.all(tabs.map(isConnected));
  const { device } = await storedIn(store);
  assert.deepEqual([tabs[0].me.value.device, tabs[1].me.value.device], [device, device]);
});

test("a logout deletes the token, hides the chat, and keeps the device", async (t) => {
  const [node, store] = [mockNode(t), memoryStore()];
  const login = { token: () => tokenOf("ann") };
  const chat = node.open({ store, login });
  await isConnected(chat);
  const { device } = chat.me.value;
  await chat.logout();
  const { state, isErased } = chat.link.value;
  assert.deepEqual(
    [state, isErased, chat.me.value, (await storedIn(store)).token],
    ["signed-out", false, undefined, ""],
  );
  const withoutToken = node.open({ store, login: { token: () => Promise.reject(new Error("logged out")) } });
  await isSignedOut(withoutToken);
  await chat.signIn(login);
  assert.equal(chat.me.value.device, device);
});

test("a logout during the start deletes the stored token, and ends the start", async (t) => {
  const [node, store] = [mockNode(t), await storeWith(tokenOf("ann"))];
  const chat = node.open({ store, login: { token: () => tokenOf("ann") } });
  await chat.logout();
  // This start takes as long as the first one would.
  await isConnected(node.open({ store: memoryStore(), login: { token: () => tokenOf("bob") } }));
  assert.deepEqual([chat.link.value.state, (await storedIn(store)).token], ["signed-out", ""]);
});

test("a logout revokes a token of the cluster, but none of the application", async (t) => {
  const token = tokenOf("ann", { sub: "ann" });
  for (const login of [{ user: "ann", issue: async () => token }, { token }]) {
    const chat = mockNode(t).open({ store: memoryStore(), login });
    await isConnected(chat);
    await chat.logout();
    const isRevoked = fetch.mock.calls.some(({ arguments: [address] }) => address.endsWith("/v1/logout"));
    assert.equal(isRevoked, !login.token);
  }
});

test("signOut during the start waits for the data, and erases it", async (t) => {
  const [node, store] = [mockNode(t), await storeWith(tokenOf("ann"))];
  await node.open({ store, login: { token: () => tokenOf("ann") } }).signOut();
  const isRemoved = fetch.mock.calls.some(({ arguments: [address] }) => /\/v1\/devices\/d\b/.test(address));
  assert.deepEqual([await storedIn(store), isRemoved], [undefined, true]);
});

test("signOut after the end of the session erases its data, but no unsent message unasked", async (t) => {
  const store = memoryStore();
  const chat = mockNode(t).open({ store, login: { token: () => tokenOf("ann") } });
  await isConnected(chat);
  const sending = assert.rejects(chat.talk("u:bob").send("unsent"));
  await chat.logout();
  await sending;
  await assert.rejects(chat.signOut(), { reasonCode: "unsent_messages" });
  await chat.signOut({ evenUnsent: true });
  assert.deepEqual([await storedIn(store), chat.link.value.isErased], [undefined, true]);
});

test("signOut without a token ends the retries, and erases only a chat that was shown", async (t) => {
  for (const stored of [tokenOf("ann"), ""]) {
    const store = await storeWith(stored);
    const token = t.mock.fn(() => Promise.reject(new Error("no token")));
    const chat = mockNode(t).open({ store, login: { token } });
    await chat.signOut();
    chat.reconnect();
    await new Promise(setImmediate);
    assert.deepEqual([token.mock.callCount(), !(await storedIn(store))], [1, !!stored]);
  }
});
