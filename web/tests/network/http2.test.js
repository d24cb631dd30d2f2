// HTTP/2 and one port: pages, socket and files, with the limits, the timeouts and the drain of HTTP/1.

import assert from "node:assert/strict";
import { once } from "node:events";
import { readdir, readFile } from "node:fs/promises";
import { constants } from "node:http2";
import { Agent, get } from "node:https";
import { createServer } from "node:net";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { connect } from "node:tls";
import { chromium } from "playwright-core";
import { skip } from "../../client/tests/cluster.js";
import { enterPassword, skip as noBrowser, program, QUIET, ready } from "../support/browser.js";
import { becomes, DEADLINE, eventually } from "../support/eventually.js";
import { builtPages } from "../support/built-bundle.js";
import { lacking, writeCertificate } from "../support/programs.js";
import { assertServed, logInBySocket, openSession, register, request, upload } from "./https-client.js";
import { createSite } from "./site.js";

const OPTIONS = { skip: skip || lacking("openssl"), timeout: 3 * DEADLINE };

/** Starts a node with `[tls]` and one public port. @param {import("node:test").TestContext} context */
async function startNode(context, sections = "") {
  const site = await createSite(context);
  const ca = await readFile((await writeCertificate(site.folder)).certificate);
  const url = `https://127.0.0.1:${site.port}`;
  await site.configure(
    [`media_url = "${url}"`],
    `[tls]\ncertificate = "fullchain.pem"\nkey = "privkey.pem"\n${sections}`,
  );
  await site.start(0);
  await site.ready(0);
  const session = await openSession(context, site.port, { ca });
  return { site, url, ca, session, ...(await register(session, "ann")) };
}

/** Returns the number of bytes that the threads named `media` have written. @param {number | undefined} pid */
async function writtenByMediaThreads(pid) {
  let bytes = 0;
  for (const thread of await readdir(`/proc/${pid}/task`)) {
    // A thread can end meanwhile.
    const read = (/** @type {string} */ name) =>
      readFile(`/proc/${pid}/task/${thread}/${name}`, "utf8").catch(() => "");
    if ((await read("comm")) === "media\n") bytes += Number(/wchar: (\d+)/.exec(await read("io"))?.[1]);
  }
  return bytes;
}

test("the threads for files send a file, and its connection still serves API and socket", OPTIONS, async (context) => {
  const { site, url, ca, session, headers, token } = await startNode(context);
  const file = await upload(session, headers);
  await assertServed(session, headers, file);
  assert.equal((await request(session, "GET", "/v1/devices", headers)).status, 200);

  const agent = new Agent({ ca, keepAlive: true, maxSockets: 1 });
  context.after(() => agent.destroy());
  const [answer] = await once(get(url + file.path, { agent, headers }), "response");
  assert.ok(file.bytes.equals(await buffer(answer)), "HTTP/1.1 serves files, too");
  await logInBySocket(site.port, token, { agent });
  if (process.platform === "linux")
    assert.ok((await writtenByMediaThreads(site.node(0).child.pid)) >= 2 * file.bytes.length);
  await assertServed(await openSession(context, site.port + 300, { ca }), headers, file);
});

test("HTTP/2 has limits, and closes only connections without a request", OPTIONS, async (context) => {
  const { site, ca, session, headers } = await startNode(context, "[http]\nidle_timeout_s = 2");
  const file = await upload(session, headers);
  const paused = session.request({ ":path": file.path, ...headers });
  await once(paused, "response");
  assert.equal(session.remoteSettings.maxConcurrentStreams, 100);
  for (const size of [20_000, 40_000]) {
    assert.equal((await request(session, "GET", "/healthz", { long: "a".repeat(size) })).status, 431);
  }
  const silent = connect({ host: "127.0.0.1", port: site.port, ca, ALPNProtocols: ["h2"] }).resume();
  await Promise.all([once(silent, "close"), once(await openSession(context, site.port, { ca }), "goaway")]);
  assert.equal((await request(session, "GET", "/healthz")).status, 200);
  assert.ok(file.bytes.equals(await buffer(paused)));
});

test("a connection survives many cookies, and a page that cancels all its requests", OPTIONS, async (context) => {
  const { site, session } = await startNode(context);
  const cookie = Array.from({ length: 150 }, (_, index) => `cookie${index}=value`);
  assert.equal((await request(session, "GET", "/healthz", { cookie })).status, 200);
  // The stopped node finds all requests and their resets at once.
  site.node(0).child.kill("SIGSTOP");
  const streams = Array.from({ length: 90 }, () => session.request({ ":path": "/healthz" }).on("error", () => {}));
  await new Promise(setImmediate);
  await Promise.all(streams.map((stream) => new Promise((resolve) => stream.close(constants.NGHTTP2_CANCEL, resolve))));
  site.node(0).child.kill("SIGCONT");
  assert.equal((await request(session, "GET", "/healthz")).status, 200);
});

test("a request that its client cancels is completed and audited", OPTIONS, async (context) => {
  const { site, session } = await startNode(context, '[admin]\naudit_log = "audit.log"');
  const stream = session.request({ ":method": "POST", ":path": "/v1/register", "content-type": "application/json" });
  await once(stream.end(JSON.stringify({ user: "bob", password: "correct horse" })), "finish");
  // After this marker, the node has the request, and hashes the password.
  await request(session, "GET", "/healthz");
  stream.close(constants.NGHTTP2_CANCEL);
  await eventually(async () => /"bob".*"ok"/.test(await readFile(`${site.folder}/audit.log`, "utf8")));
});

test("many downloads of one connection do not take all transfers of the node", OPTIONS, async (context) => {
  const { session, headers } = await startNode(context, "[http]\ntrusted_proxies = []\n[media]\ntransfers_max = 16");
  const file = await upload(session, headers, 512 << 10);
  await Promise.all(Array.from({ length: 40 }, () => assertServed(session, headers, file)));
});

test("a stopping node sends GOAWAY, and completes a download", OPTIONS, async (context) => {
  const { site, session, headers } = await startNode(context);
  const file = await upload(session, headers, 1 << 20);
  const paused = session.request({ ":path": file.path, ...headers });
  await once(paused, "response");
  const stopped = site.node(0).stop("SIGTERM");
  assert.equal((await once(session, "goaway"))[0], 0, "without an error");
  assert.ok(file.bytes.equals(await buffer(paused)));
  await stopped;
  assert.equal(site.node(0).child.exitCode, 0);
});

test("a node without the media service does not report files as deleted", OPTIONS, async (context) => {
  const site = await createSite(context);
  const occupant = createServer().listen(site.port + 300, "127.0.0.1");
  context.after(() => occupant.close());
  await site.configure([""], "");
  await site.start(0);
  await site.ready(0);
  assert.equal((await fetch(`http://127.0.0.1:${site.port}/v1/media/any`)).status, 503);
});

test(
  "a browser loads the chat by HTTP/2, and opens its socket",
  { ...OPTIONS, skip: OPTIONS.skip || noBrowser },
  async (context) => {
    const { url } = await startNode(context, `[http]\nchat = true\nchat_files = ${JSON.stringify(await builtPages())}`);
    const browser = await chromium.launch({ executablePath: program, args: QUIET });
    context.after(() => browser.close());
    const page = await browser.newPage({ ignoreHTTPSErrors: true, serviceWorkers: "block" });
    page.setDefaultTimeout(DEADLINE);
    await page.goto(url);
    const frame = new Promise((resolve) => page.once("websocket", (socket) => socket.once("framereceived", resolve)));
    await enterPassword(page, "ann");
    await Promise.all([frame, ready(page)]);
    await becomes(
      () => page.evaluate(() => performance.getEntriesByType("navigation")[0]?.toJSON().nextHopProtocol),
      "h2",
    );
  },
);
