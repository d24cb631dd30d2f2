// Proxies: the examples in `ops/` work with the real programs. Only their addresses and certificates are replaced.

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { test } from "node:test";
import { skip } from "../../client/tests/cluster.js";
import { DEADLINE } from "../support/eventually.js";
import { lacking, startServer, writeCertificate } from "../support/programs.js";
import { assertServed, logInBySocket, openSession, register, request, upload } from "./https-client.js";
import { createSite } from "./site.js";

/** Address of the client. The proxy has 127.0.0.1. */
const CLIENT = "127.0.0.7";
/** Distance from the node's port to the tap between proxy and node. */
const TAP = 101;

/**
 * Records the bytes from the proxy to the node. Nodes ignore a named loopback address, so their logs cannot show `CLIENT`.
 *
 * @param {import("node:test").TestContext} context @param {number} port
 */
async function startTap(context, port) {
  /** @type {Buffer[]} */
  const parts = [];
  const tap = createServer((socket) => {
    socket.on("data", (part) => parts.push(Buffer.from(part)));
    // The requests of the test report a broken connection.
    pipeline(socket, connect(port, "127.0.0.1"), socket, () => {});
  });
  await once(tap.listen(port + TAP, "127.0.0.1"), "listening");
  context.after(() => tap.close());
  return () => Buffer.concat(parts).toString("latin1");
}

/** Reads an example, and replaces parts that must be in it. @param {string} name @param {Record<string, string>} parts */
async function example(name, parts) {
  let text = await readFile(new URL(`../../../ops/${name}`, import.meta.url), "utf8");
  for (const [part, replacement] of Object.entries(parts)) {
    assert.ok(text.includes(part), `${name} lacks ${part}`);
    text = text.replaceAll(part, replacement);
  }
  return text;
}

/** Starts nginx on `port + 1`, for the node on `port`. @param {string} folder @param {number} port */
async function nginx(folder, port) {
  const site = await example("nginx.conf", {
    "127.0.0.1:8080": `127.0.0.1:${port + TAP}`,
    "listen 443": `listen 127.0.0.1:${port + 1}`,
    "listen [::]:443": `listen 127.0.0.1:${port + 2}`,
    "listen 80": `listen 127.0.0.1:${port + 3}`,
    "listen [::]:80": `listen 127.0.0.1:${port + 4}`,
    "/etc/letsencrypt/live/chat.example.org": folder,
  });
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path ${name};`);
  const main = `daemon off; master_process off; pid nginx.pid; events {}\nhttp { access_log off; ${paths.join(" ")}\n${site}}`;
  await writeFile(join(folder, "nginx.conf"), main);
  return startServer("nginx", ["-p", folder, "-e", "stderr", "-c", "nginx.conf"], port + 1);
}

/** The same for Caddy, without its admin endpoint and its automatic certificates. @param {string} folder @param {number} port */
async function caddy(folder, port) {
  const site = await example("Caddyfile", {
    "127.0.0.1:8080": `127.0.0.1:${port + TAP}`,
    "chat.example.org {": `https://:${port + 1} {\nbind 127.0.0.1\ntls ${folder}/fullchain.pem ${folder}/privkey.pem`,
  });
  const file = join(folder, "Caddyfile");
  await writeFile(file, `{\nadmin off\nauto_https off\nocsp_stapling off\n}\n${site}`);
  return startServer("caddy", ["run", "--adapter", "caddyfile", "--config", file], port + 1, { HOME: folder });
}

for (const [name, start] of Object.entries({ nginx, caddy })) {
  const options = { skip: skip || lacking(name, "openssl"), timeout: 3 * DEADLINE };
  test(`the example for ${name} passes socket, files and the client's address`, options, async (context) => {
    const site = await createSite(context);
    const ca = await readFile((await writeCertificate(site.folder)).certificate);
    const url = `https://127.0.0.1:${site.port + 1}`;
    await site.configure([`url = "${url}"\nmedia_url = "${url}"`], "");
    await site.start(0);
    await site.ready(0);
    const forwarded = await startTap(context, site.port);
    const proxy = await start(site.folder, site.port);
    context.after(() => proxy.stop());

    const session = await openSession(context, site.port + 1, { ca, localAddress: CLIENT });
    const { token, headers } = await register(session, "ann", { "x-forwarded-for": "192.0.2.1" });
    assert.deepEqual(forwarded().match(/(?<=^x-forwarded-for: ).*/gim), [CLIENT]);
    assert.equal((await request(session, "GET", "/v1/media", headers)).json().url, url);
    await assertServed(session, headers, await upload(session, headers));
    await logInBySocket(site.port + 1, token, { ca });
  });
}
