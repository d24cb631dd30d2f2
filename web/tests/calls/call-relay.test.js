// Browser tests of calls through a relay: coturn on loopback, with the credentials of a node.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { reservePorts } from "../../client/tests/ports.js";
import { browserTest } from "../support/browser.js";
import { call, flows, group, newPerson, pair, press, tile } from "./call-pages.js";

const RELAY_ONLY = { iceTransportPolicy: "relay" };

/** Starts a relay. Returns nothing if none is installed. */
async function startRelay() {
  try {
    execFileSync("which", ["turnserver"]);
  } catch {
    return undefined;
  }
  const { first: port, release } = await reservePorts();
  const secret = randomBytes(16).toString("hex");
  const folder = await mkdtemp(join(tmpdir(), "rookery-relay-"));
  const relay = spawn(
    "turnserver",
    [
      "-n",
      "--listening-ip=127.0.0.1",
      "--relay-ip=127.0.0.1",
      `--listening-port=${port}`,
      "--realm=test",
      "--use-auth-secret",
      `--static-auth-secret=${secret}`,
      "--allow-loopback-peers",
      "--no-cli",
      "--no-tls",
      "--no-dtls",
      "--log-file=stdout",
      `--pidfile=${join(folder, "pid")}`,
      `--userdb=${join(folder, "users")}`,
    ],
    { stdio: ["ignore", "pipe", "pipe"] },
  );
  let log = "";
  for (const stream of [relay.stdout, relay.stderr])
    stream.on("data", (part) => {
      log += part;
    });
  after(async () => {
    relay.kill("SIGKILL");
    await release();
    await rm(folder, { recursive: true, force: true });
  });
  return {
    relay,
    log: () => log.slice(-3_000),
    settings: `\n[turn]\nurls = ["turn:127.0.0.1:${port}?transport=udp"]\nsecret = "${secret}"\n`,
  };
}

const started = await startRelay();
/** @param {string} name @param {(visit: import("../support/browser.js").Visit, relay: NonNullable<typeof started>) => Promise<void>} run */
function relayTest(name, run) {
  if (!started) return void test(name, { skip: "no relay: install `coturn`" }, () => {});
  browserTest(
    name,
    (visit) =>
      run(visit, started).catch((error) => {
        console.error(started.log());
        throw error;
      }),
    { settings: started.settings },
  );
}

relayTest("a call through a relay alone has sound and picture", async (visit, { relay, log }) => {
  assert.equal(relay.exitCode, null, log());
  const [ann, bob] = await pair(newPerson(visit, "Ann", RELAY_ONLY), newPerson(visit, "Bob", RELAY_ONLY));
  await ann.getByRole("button", { name: "Video call" }).click();
  await press(bob, "Accept");
  await Promise.all([flows(ann), flows(bob)]);
});

relayTest("the lost network of one person concerns only this person, and heals", async (visit, { relay }) => {
  const people = [newPerson(visit, "Ann"), newPerson(visit, "Bob", RELAY_ONLY), newPerson(visit, "Cem")];
  const [ann, bob, cem] = await group("Lake", people);
  await ann.getByRole("button", { name: "Video call" }).click();
  await press(bob, "Accept");
  await press(cem, "Accept");
  await Promise.all([ann, bob, cem].map((page) => flows(page, 2)));
  relay.kill("SIGSTOP");
  try {
    for (const page of [ann, cem]) await tile(page, "Bob").getByText("Reconnecting…").waitFor();
    await call(bob).getByRole("status").getByText("Reconnecting…").first().waitFor();
    await Promise.all([flows(ann), flows(cem)]);
  } finally {
    relay.kill("SIGCONT");
  }
  await Promise.all([ann, bob, cem].map((page) => flows(page, 2)));
});
