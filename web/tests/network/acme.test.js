// ACME: nodes get and renew their certificates from a real authority, which validates their names.

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFile, rm, stat } from "node:fs/promises";
import { createServer as createHttpsServer, request as forwardRequest } from "node:https";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { text as readText } from "node:stream/consumers";
import { test } from "node:test";
import { skip as noProgram } from "../../client/tests/cluster.js";
import { eventually } from "../support/eventually.js";
import { skip as noPebble, servedCertificate, startPebble } from "../support/pebble.js";
import { writeCertificate } from "../support/programs.js";
import { assertServed, openSession, register, request, upload } from "./https-client.js";
import { createSite } from "./site.js";

/** @typedef {Awaited<ReturnType<typeof createSite>>} Site */

const OPTIONS = { skip: noProgram || noPebble, timeout: 300_000 };
const NAME = "chat.test";
const URL_LINE = `url = "https://${NAME}"`;

/** @param {number} port */
const serialAt = async (port) => (await servedCertificate(port, NAME))?.serialNumber;

/** Waits until all ports serve the same certificate, other than `last`. @param {number[]} ports @param {string} [last] */
const nextSerial = (ports, last) =>
  eventually(async () => {
    const [first, ...others] = await Promise.all(ports.map(serialAt));
    return first !== last && others.every((other) => other === first) ? first : undefined;
  });

/** Returns the state of a node's first certificate. @param {Site} site */
const stateOf = async (site, index = 0) => (await (await site.admin(index, "/admin/cluster")).json()).certificates?.[0];

/** @param {Site} site @param {number} count */
const failingNames = (site, count) =>
  eventually(async () =>
    (await (await site.admin(0, "/metrics")).text()).includes(`certificate_failing_names ${count}`),
  );

/** Puts a proxy between the node and the authority. `change` returns another status, if any, and the body of each answer. */
async function configureProxy(context, site, pebble, change) {
  const { certificate, key } = await writeCertificate(site.folder);
  const target = {
    host: "127.0.0.1",
    port: new URL(pebble.directory).port,
    ca: await readFile(pebble.rootCertificate),
  };
  const proxy = createHttpsServer({ cert: await readFile(certificate), key: await readFile(key) }, (asked, answer) => {
    const { url: path = "", method, headers } = asked;
    const forwarded = forwardRequest({ ...target, path, method, headers }, async (got) => {
      const [status = got.statusCode, body] = change(path, await readText(got));
      delete got.headers["content-length"];
      answer.writeHead(status, got.headers).end(body);
    });
    asked.pipe(forwarded);
  });
  await once(proxy.listen(site.port + 1, "127.0.0.1"), "listening");
  context.after(() => proxy.close());
  await site.configure(
    [URL_LINE],
    `[acme]\ndirectory = "https://127.0.0.1:${site.port + 1}/dir"\nroot_certificate = "fullchain.pem"`,
  );
}

test("one node gets a certificate for each name, and serves everything on one port", OPTIONS, async (context) => {
  const site = await createSite(context);
  const pebble = await startPebble({ tlsPort: site.port });
  context.after(pebble.stop);
  const lines = `url = "https://Chat.Test/"\nmedia_url = "https://files.test"\nredirect_listen = "127.0.0.1:${site.port + 1}"`;
  await site.configure([lines], `${pebble.settings}contact = "ann@example.org"`);
  await site.start(0);
  const first = await nextSerial([site.port]);
  await eventually(() => servedCertificate(site.port, "files.test"));
  await site.ready(0);

  const { headers } = await register(
    await openSession(context, site.port, { servername: NAME, ca: pebble.issuer }),
    "ann",
  );
  const files = await openSession(context, site.port, { servername: "files.test", ca: pebble.issuer });
  await assertServed(files, headers, await upload(files, headers));
  const redirect = await fetch(`http://127.0.0.1:${site.port + 1}/chat/?a=b`, { redirect: "manual" });
  assert.deepEqual([redirect.status, redirect.headers.get("location")], [308, "https://Chat.Test/chat/?a=b"]);
  const status = await site.command("status");
  assert.match(status.text, /certificate for chat.test: valid for 89 days, next order in 59 days/);
  assert.equal(status.code, 0, status.text);
  assert.equal((await stat(join(site.folder, `n0/certificates/${NAME}.pem`))).mode & 0o777, 0o600);
  assert.doesNotMatch(site.node(0).output(), /PRIVATE KEY/);

  const archive = join(site.folder, "backup");
  const backup = await site.command("backup", "--to", archive);
  assert.equal(backup.code, 0, backup.text);
  await site.node(0).stop();
  await rm(join(site.folder, "n0"), { recursive: true });
  const restore = await site.command("restore", "--from", archive, "--name", "n0");
  assert.equal(restore.code, 0, restore.text);
  await site.start(0);
  assert.equal(await nextSerial([site.port]), first, "a restored node needs no new certificate");
});

test("a failed renewal keeps the certificate, is reported, and is repeated", OPTIONS, async (context) => {
  const site = await createSite(context);
  const pebble = await startPebble({ tlsPort: site.port, lifetime: 5 });
  context.after(pebble.stop);
  await site.configure([URL_LINE], pebble.settings);
  await site.start(0);
  await nextSerial([site.port]);
  const session = await openSession(context, site.port, { rejectUnauthorized: false });

  await pebble.down();
  await failingNames(site, 1);
  const kept = await serialAt(site.port);
  assert.ok(kept);
  const status = await site.command("status");
  assert.match(status.text, /cannot renew the certificate for chat.test: /);
  assert.equal(status.code, 1);

  // The restarted authority has also lost the account.
  await pebble.up();
  site.node(0).child.kill("SIGHUP");
  await nextSerial([site.port], kept);
  await failingNames(site, 0);
  assert.equal((await request(session, "GET", "/healthz")).status, 200, "open connections stay open");
});

test("three nodes share one certificate, and renew it after the ordering node is killed", OPTIONS, async (context) => {
  const site = await createSite(context);
  const all = [0, 1, 2];
  const portOf = (/** @type {number} */ index) => site.port + index;
  const begun = (/** @type {number} */ index) => site.node(index).output().split("certificate order begun").length - 1;
  let [running, isHeld] = [all, true];
  /** Validations that wait at the load balancer. @type {import("node:net").Socket[]} */
  const held = [];
  // The load balancer prefers a node that has not ordered. The end of a connection is no error.
  const forward = (/** @type {import("node:net").Socket} */ socket) => {
    const [target = 0] = [...running].sort((a, b) => begun(a) - begun(b));
    pipeline(socket, connect(portOf(target), "127.0.0.1"), socket, () => {});
  };
  const balancer = createServer((socket) => (isHeld ? held.push(socket.on("error", () => {})) : forward(socket)));
  await once(balancer.listen(portOf(4), "127.0.0.1"), "listening");
  const pebble = await startPebble({ tlsPort: portOf(4), lifetime: 5 });
  context.after(async () => {
    for (const socket of held) socket.destroy();
    balancer.close();
    await pebble.stop();
  });
  await site.configure([URL_LINE, URL_LINE, URL_LINE], pebble.settings);
  await site.start(...all);

  await eventually(() => held.length > 0 && all.some(begun));
  // On a busy machine, an earlier order can have ended with a lost link.
  const lines = all.flatMap((index) =>
    site
      .node(index)
      .output()
      .split("\n")
      .map((line) => ({ index, line })),
  );
  const orders = lines.filter(({ line }) => line.includes("order begun")).sort((a, b) => b.line.localeCompare(a.line));
  const ended = lines.filter(({ line }) => /order (failed|abandoned)/.test(line));
  assert.ok(orders.length <= ended.length + 1, "one node orders at a time");
  const killed = orders[0]?.index ?? 0;
  const accounts = () => pebble.output().match(/accounts in memory/g)?.length;
  const accountsBefore = accounts();
  await site.node(killed).stop();
  [running, isHeld] = [all.filter((index) => index !== killed), false];
  const first = await nextSerial(running.map(portOf));
  await nextSerial(running.map(portOf), first);
  assert.ok(accountsBefore && accounts() === accountsBefore, "the other nodes use the same account");

  const [one = 0, other = 0] = running;
  const sessionAt = (/** @type {number} */ index) => openSession(context, portOf(index), { rejectUnauthorized: false });
  const session = await sessionAt(one);
  const { headers } = await register(session, "ann");
  assert.equal((await request(session, "GET", "/v1/media", headers)).json().url, `https://${NAME}`);
  await assertServed(await sessionAt(other), headers, await upload(session, headers));

  await Promise.all([pebble.down(), site.node(one).stop(), site.node(other).stop()]);
  await site.start(one);
  const alone = await serialAt(portOf(one));
  assert.ok(alone && alone !== first, "without a majority, the first connection gets the renewed certificate");
});

test("an issued certificate is fetched after a failed download and a restart", OPTIONS, async (context) => {
  const site = await createSite(context);
  const pebble = await startPebble({ tlsPort: site.port });
  context.after(pebble.stop);
  let [isBroken, finalized] = [true, 0];
  await configureProxy(context, site, pebble, (path, body) => {
    if (path.startsWith("/finalize")) finalized++;
    return isBroken && path.startsWith("/cert") ? [502, "<h1>Bad gateway</h1>"] : [undefined, body];
  });
  await site.start(0);
  assert.match(await eventually(async () => (await stateOf(site))?.error), /answers with 502/);
  await site.node(0).stop();
  isBroken = false;
  await site.start(0);
  await nextSerial([site.port]);
  assert.equal(finalized, 1);
});

for (const isEarly of [false, true]) {
  test(
    `the status has the reason of a validation that fails ${isEarly ? "at once" : "later"}`,
    OPTIONS,
    async (context) => {
      const site = await createSite(context);
      const pebble = await startPebble({ tlsPort: site.port + 2 });
      context.after(pebble.stop);
      const early = isEarly ? { type: "urn:ietf:params:acme:error:connection", detail: "no answer" } : undefined;
      await configureProxy(context, site, pebble, (path, body) => [
        undefined,
        path.startsWith("/chal") ? JSON.stringify({ ...JSON.parse(body), error: early }) : body,
      ]);
      await site.start(0);
      const error = await eventually(async () => (await stateOf(site))?.error);
      assert.match(error, new RegExp(`could not validate the name: .*:${site.port + 2}`));
      assert.equal(await serialAt(site.port), undefined);
    },
  );
}

test("the pause that an authority asks for outlasts a restart", OPTIONS, async (context) => {
  const site = await createSite(context);
  const { certificate, key } = await writeCertificate(site.folder);
  const url = `https://127.0.0.1:${site.port + 1}`;
  let refusals = 0;
  const authority = createHttpsServer(
    { cert: await readFile(certificate), key: await readFile(key) },
    (asked, answer) => {
      answer.setHeader("replay-nonce", "nonce");
      if (asked.method !== "POST") return answer.end(JSON.stringify({ newNonce: url, newAccount: url, newOrder: url }));
      refusals++;
      const problem = { type: "urn:ietf:params:acme:error:rateLimited", detail: "too many accounts" };
      return answer.writeHead(429, { "retry-after": 3.5 * 86_400 }).end(JSON.stringify(problem));
    },
  );
  await once(authority.listen(site.port + 1, "127.0.0.1"), "listening");
  context.after(() => authority.close());
  await site.configure([URL_LINE], `[acme]\ndirectory = "${url}"\nroot_certificate = "fullchain.pem"`);
  for (let starts = 0; starts < 2; starts++) {
    await site.start(0);
    await eventually(async () => (await stateOf(site))?.next_order);
    assert.match(
      (await site.command("status")).text,
      /not issued yet, next order in 3 days.*too many accounts.*rate limit.*again at \w+, \d+/s,
    );
    await site.node(0).stop();
  }
  assert.equal(refusals, 1);
});

test("settings that cannot give a certificate are refused with their remedy", OPTIONS, async (context) => {
  const site = await createSite(context);
  const acme = (/** @type {string} */ scheme) => `[acme]\ndirectory = "${scheme}://127.0.0.1:${site.port + 1}"`;
  const lines = `url = "https://127.0.0.1"\nredirect_listen = "127.0.0.1:${site.port}"`;
  await site.configure([lines], `${acme("http")}\ncontact = "ann"\n[tls]\ncertificate = "a"\nkey = "b"`);
  const { code, text } = await site.command("node", "--name", "n0");
  assert.equal(code, 2);
  for (const part of ["combined with [tls]", "acme.directory", "acme.contact", "a domain name", "already listen"]) {
    assert.ok(text.includes(part), `${part}: ${text}`);
  }
  await site.configure([URL_LINE], `${acme("https")}\nroot_certificate = "missing.pem"`);
  const unreadable = await site.command("node", "--name", "n0");
  assert.equal(unreadable.code, 2);
  assert.match(unreadable.text, /missing.pem.*acme.root_certificate/s);
});
