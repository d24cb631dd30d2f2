// Tests of the session: calls whose token is refused.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Session } from "../connection.js";
import { Nodes, Refusal } from "../http.js";
import { atNode } from "../media/nodes.js";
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
  session.resume({ token: "old" });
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
      : Response.json({ code: "unauthenticated" }, { status: 401 }),
  );
  const chat = Object.assign(chatOf("http://127.0.0.1"), { session });
  assert.equal((await atNode(chat, (node) => node.ask("GET", "/file"))).status, 200);
});
