// The way of a new operator, on loopback: from an empty directory by `rookery setup` to a call between three people.
// Pebble is the certificate authority. The test stands in for systemd, and runs the commands of the written units.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after } from "node:test";
import { promisify } from "node:util";
import { program } from "../../client/tests/cluster.js";
import { reservePorts } from "../../client/tests/ports.js";
import { flows, keepConnections, press } from "./call-pages.js";
import { attach, photo } from "../support/attachments.js";
import { browserTest, messages, say } from "../support/browser.js";
import { filesWith } from "../support/disk-search.js";
import { eventually } from "../support/eventually.js";
import { addAuthenticator, joinByLink } from "../support/invitations.js";
import { servedCertificate, skip, startPebble } from "../support/pebble.js";
import { startServer } from "../support/programs.js";

/** Chromium resolves this name to loopback by itself. */
const NAME = "chat.localhost";

const run = promisify(execFile);
const root = await mkdtemp(join(tmpdir(), "rookery-setup-"));
const { first: port, release } = await reservePorts();
/** @type {{ stop(): Promise<void> }[]} */
const servers = [];

after(async () => {
  for (const server of servers) await server.stop();
  await release();
  await rm(root, { recursive: true });
});

/** Runs `rookery setup` with system tools that do nothing. Returns its output. @param {Awaited<ReturnType<typeof startPebble>>} pebble */
async function setup({ directory, rootCertificate }) {
  const tools = join(root, "tools");
  await mkdir(tools, { recursive: true });
  for (const tool of ["id", "chown", "systemctl"]) await writeFile(join(tools, tool), "#!/bin/sh\n", { mode: 0o755 });
  const addresses = ["--address=127.0.0.1", `--listen=127.0.0.1:${port}`, `--turn-port=${port + 1}`];
  const authority = [`--acme-directory=${directory}`, `--acme-root=${rootCertificate}`];
  const env = { PATH: tools, SSL_CERT_FILE: rootCertificate };
  return (await run(program, ["setup", `${NAME}:${port}`, `--root=${root}`, ...addresses, ...authority], { env }))
    .stdout;
}

/** Waits for a unit, and returns its program and arguments. @param {string} unit @returns {Promise<[string, string[]]>} */
async function commandOf(unit) {
  const text = await eventually(() => readFile(join(root, "etc/systemd/system", unit), "utf8").catch(() => ""));
  const [command = "", ...words] = /^ExecStart=(.*)$/m.exec(text)?.[1]?.split(" ") ?? [];
  return [command, words.map((word) => (word.startsWith("/") ? join(root, word) : word.replace("%i", "a")))];
}

async function startService() {
  const command = await commandOf("rookery@.service");
  for (const directory of ["var/lib/rookery", "var/log/rookery"])
    await mkdir(join(root, directory), { recursive: true });
  servers.push(await startServer(...command, port));
}

/** Joins with a passkey, in a browser that calls only through a relay. @param {import("../support/browser.js").Visit} visit @param {string} link @param {string} name */
async function newcomer(visit, link, name) {
  const context = await visit.profile({ ignoreHTTPSErrors: true });
  await keepConnections(context, { iceTransportPolicy: "relay" });
  context.on("request", (request) => {
    if (request.url().includes(`:${port + 300}/`)) visit.faults.push(`request to a second port: ${request.url()}`);
  });
  const page = await context.newPage();
  await addAuthenticator(page);
  return joinByLink(page, link, name);
}

browserTest(
  "after one command, three people join by one link, and write and call while the certificate is renewed",
  async (visit) => {
    const pebble = await startPebble({ tlsPort: port, lifetime: 15 });
    servers.push(pebble);
    const [output] = await Promise.all([setup(pebble), startService()]);
    assert.match(output, /the clock is right.*certificate until/s);
    const link = /^open (https:\S+)$/m.exec(output)?.[1] ?? assert.fail(output);

    const ann = await newcomer(visit, link, "Ann");
    const others = [await newcomer(visit, link, "Bob"), await newcomer(visit, link, "Cem")];
    await say(ann, "The word is wolpertinger");
    const dialog = await attach(ann, "Photos and videos", [await photo(ann, "red")]);
    await dialog.getByRole("button", { name: "Send", exact: true }).click();
    for (const page of others) {
      await messages(page).filter({ hasText: "wolpertinger" }).waitFor();
      await messages(page).locator("media-picture.loaded").waitFor();
    }

    await ann.getByRole("button", { name: "Video call" }).click();
    for (const page of others) await press(page, "Accept");
    const before = await servedCertificate(port, NAME);
    assert.match(before?.issuer ?? "", /Pebble/);
    const allFlow = () => Promise.all([ann, ...others].map((page) => flows(page, 2)));
    await allFlow();
    await eventually(async () => {
      const now = await servedCertificate(port, NAME);
      return now && now.serialNumber !== before?.serialNumber;
    });
    await allFlow();
    for (const page of [ann, ...others]) await page.close();

    assert.match((await run(...(await commandOf("rookery-backup.service")))).stdout, /the backup is complete/);
    assert.ok(await filesWith(join(root, "var"), "Everyone"));
    assert.equal(await filesWith(join(root, "var"), "wolpertinger"), 0);
    assert.match(await setup(pebble), /the node is running.*kept.*invite more people/s);
  },
  { skip, url: `https://${NAME}:${port}` },
);
