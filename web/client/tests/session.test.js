// Tests of the session: the user of a token, and calls whose token is refused.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Session } from "../network/connection.js";
import { Nodes, Refusal, offline } from "../network/http.js";
import { atNode } from "../media/nodes.js";
import { memoryStore, openChat } from "../rookery.js";
import { userOf } from "../account/sign-in.js";
import { until } from "./cluster.js";
import { chatOf } from "./media-node.js";

/** Returns a session with the token `old`, and the tokens of its calls. The node accepts only `new`. @param {object} login */
function sessionOf(login) {
  /** @type {(string | undefined)[]} */
  const sent = [];
  /** @param {string} _call @param {object} _given @param {string} [token] */
  async function call(_call, _given, token) {
    sent.push(token);
    if (token !== "new") throw new Refusal({ code: "unauthenticated" });
    return {};
  }
  const session = new Session(Object.assign(new Nodes("http://127.0.0.1"), { call }), login);
  session.token = "old";
  return { session, sent };
}

test("refused calls ask the application for one new token, and are repeated", async (t) => {
  const token = t.mock.fn((/** @type {string} */ why) => (why === "refused" ? "new" : "old"));
  const { session, sent } = sessionOf({ token });
  await Promise.all([session.call("GET /v1/devices", {}), session.call("GET /v1/blocked", {})]);
  assert.deepEqual([sent, token.mock.callCount()], [["old", "old", "new", "new"], 1]);
});

test("a call is repeated at most once, and only with another token of the application", async () => {
  for (const { login, tokens } of [
    { login: { token: () => "wrong" }, tokens: ["old", "wrong"] },
    { login: { token: () => "old" }, tokens: ["old"] },
    { login: { user: "ann", password: "correct horse" }, tokens: ["old"] },
  ]) {
    const { session, sent } = sessionOf(login);
    await assert.rejects(session.call("GET /v1/devices", {}), { code: "unauthenticated" });
    assert.deepEqual(sent, tokens);
  }
});

test("a refused login is not repeated", async () => {
  const { session, sent } = sessionOf({ token: () => "new" });
  await assert.rejects(session.call("POST /v1/login", { user: "ann", password: "wrong" }), { code: "unauthenticated" });
  assert.deepEqual(sent, ["old"]);
});

test("a request to the media service is repeated with a new token", async (t) => {
  const { session } = sessionOf({ token: () => "new" });
  t.mock.method(globalThis, "fetch", async (/** @type {string} */ _url, /** @type {RequestInit} */ { headers }) =>
    new Headers(headers).get("authorization") === "Bearer new"
      ? Response.json({ url: "http://127.0.0.1" })
      : Response.json({ code: "unauthenticated", retry: false }, { status: 401 }),
  );
  const chat = Object.assign(chatOf("http://127.0.0.1"), { session });
  assert.equal((await atNode(chat, (node) => node.ask("GET", "/file"))).status, 200);
});

/** Returns a function that starts a page of one browser with some claims. Its node names `user`, or is offline without one. */
function browserOf() {
  const stored = new Map();
  const chat = {
    name: "chat",
    remembered: (name) => stored.get(name),
    remember: (value, name) => stored.set(name, value),
  };
  return (claims, user) => {
    const call = async () => (user ? { user } : Promise.reject(offline()));
    return userOf(chat, new Session({ call }, { token: () => `header.${btoa(claims)}.signature` }));
  };
}

test("the token of another user never opens the previous user's chat", async () => {
  for (const [first, second] of [
    ['{"uid":"ann"}', '{"uid":"bob"}'],
    ['{"sub":"shop","uid":"ann"}', '{"sub":"shop","uid":"bob"}'],
    ['{"sub":"7","iss":"shop"}', '{"sub":"7","iss":"club"}'],
    ['{"uid":"ann"}', "no JSON"],
  ]) {
    const start = browserOf();
    assert.equal(await start(first, "ann"), "ann");
    await assert.rejects(start(second), { code: "unavailable" }, second);
    assert.equal(await start(second, "bob"), "bob");
  }
});

test("the next token of a known user needs no node", async () => {
  for (const claim of ["sub", "uid"]) {
    const start = browserOf();
    const claimsAt = (time) => JSON.stringify({ [claim]: "Ann", iat: time, exp: 2 ** 32 + time, jti: `${time}` });
    await start(claimsAt(1), "ann");
    assert.equal(await start(claimsAt(2)), "ann");
  }
});

test("without a node, only a token with a known subject shows a stored chat, and gets no stored token", async (t) => {
  t.mock.method(globalThis, "fetch", () => Promise.reject(new TypeError("offline")));
  // As version 0.5.0 has left it.
  const users = { 7: "ann", 8: "bob", undefined: "ann" };
  const storage = { getItem: (name) => users[name.split(" ").at(-1)], setItem() {} };
  Object.assign(globalThis, { sessionStorage: storage, localStorage: storage });
  const store = memoryStore();
  await store.write([{ table: "self", key: "session", row: ["session", { user: "ann", device: "d", token: "old" }] }]);
  for (const [sub, shown] of [["7", "ann"], ["8"], ["9"], []]) {
    const token = () => `header.${btoa(JSON.stringify({ sub, nonce: "new" }))}.signature`;
    const chat = openChat({ url: "http://127.0.0.1", login: { token }, store });
    t.after(() => chat.close());
    await until(chat.link, ({ refusal }) => refusal);
    assert.deepEqual([chat.me.value?.user, chat.session?.token], [shown, undefined], sub);
  }
});
