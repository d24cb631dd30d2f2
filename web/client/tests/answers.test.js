// Tests of the judge of HTTP answers: only a node's own answer is final.

import assert from "node:assert/strict";
import { test } from "node:test";
import { ProxyWatch, judgeAnswer } from "../network/answers.js";
import { Nodes } from "../network/http.js";

const judge = (status, type, body, headers) =>
  judgeAnswer(new Response(body, { status, headers: { "content-type": type, ...headers } }));

test("the answers of a node count as they are", async () => {
  assert.equal(await judge(200, "application/json", "{}"), undefined);
  assert.equal(await judge(204, "", null), undefined);
  const { code, retry } = await judge(401, "application/problem+json", '{"code":"unauthenticated","retry":false}');
  assert.deepEqual([code, retry], ["unauthenticated", false]);
});

test("each other answer means no connection, and keeps its status", async () => {
  for (const [status, type, body] of [
    [502, "text/html", "<h1>Bad Gateway</h1>"],
    [200, "text/html", "<h1>Hotel Wi-Fi</h1>"],
    [401, "application/json", '{"code":"unauthenticated"}'],
    [403, "application/json", "null"],
    [404, "application/json", "{"],
  ]) {
    const { code, retry, proxyStatus } = await judge(status, type, body);
    assert.deepEqual([code, retry, proxyStatus], ["unavailable", true, status]);
  }
});

test("a success with a status or a type that no node uses means no connection", async () => {
  for (const [status, type] of [
    [200, "application/xhtml+xml"],
    [202, "text/html"],
    [203, "text/html"],
  ])
    assert.equal((await judge(status, type, "<h1>Are you a robot?</h1>")).proxyStatus, status);
});

test("a call takes a page for an answer only if it asks for the documentation", async (t) => {
  let type = "text/html";
  t.mock.method(globalThis, "fetch", async () => new Response("text", { headers: { "content-type": type } }));
  const nodes = new Nodes("http://node.test");
  assert.equal(await nodes.call("GET /v1/docs", {}), "text");
  await assert.rejects(nodes.call("GET /v1/export", {}), { proxyStatus: 200 });
  type = "application/jsonl";
  assert.equal(await nodes.call("GET /v1/export", {}), "text");
});

test("a proxy's limit of size is final, and its wait is bounded", async () => {
  const { reasonCode, retry, proxyStatus } = await judge(413, "text/html", "too large");
  assert.deepEqual([reasonCode, retry, proxyStatus], ["proxy_refused", false, 413]);
  assert.equal((await judge(503, "text/html", "", { "retry-after": "86400" })).retry_after_ms, 30_000);
});

test("another refusal of a proxy is final after a minute without progress beside a working socket", async (t) => {
  t.mock.timers.enable({ apis: ["Date"] });
  const [refusal, outage] = await Promise.all([403, 502].map((status) => judge(status, "text/html", "")));
  const watch = new ProxyWatch();
  const after = (seconds, fault, isLive = true) => {
    t.mock.timers.tick(seconds * 1_000);
    return watch.failed(fault, isLive)?.reasonCode;
  };
  assert.ok(![after(0, outage), after(61, outage), after(0, refusal, false), after(61, refusal)].some(Boolean));
  watch.advanced();
  assert.deepEqual([after(61, refusal), after(61, refusal)], [undefined, "proxy_refused"]);
});
