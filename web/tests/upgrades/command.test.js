// Test of `rookery upgrade`: three machines of the previous release go forward, back and forward again under traffic.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { appendFile, readFile, writeFile } from "node:fs/promises";
import { request } from "node:https";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { setTimeout as pause } from "node:timers/promises";
import { program } from "../../client/tests/cluster.js";
import { namespaceTest } from "../servers/internet.js";
import { DOMAIN, Machine } from "../servers/machine.js";
import { eventually } from "../support/eventually.js";
import { PREVIOUS } from "./programs.js";

const installed = (machine) => join(machine.root, "usr/local/bin/rookery");
const backupUnit = (machine) => readFile(join(machine.root, "etc/systemd/system/rookery-backup.service"), "utf8");
const versionOf = async (machine, path) => (await machine.run(path, "--version")).text.trim().split(" ")[1];

/** Sends numbered messages from Ann to Bob, each until some machine confirms it. */
async function startTraffic(internet, machines) {
  const ca = await readFile(internet.roots);
  const tokens = {};
  for (const user of ["ann", "bob"]) {
    await machines[0].rookery(0, "user", "add", user, "--generate");
    tokens[user] = (await machines[0].rookery(0, "token", "--user", user)).match(/^ey\S+/m)[0];
  }
  let turn = 0;
  const attempt = async (user, path, body) => {
    const headers = { host: DOMAIN, authorization: `Bearer ${tokens[user]}`, "content-type": "application/json" };
    const host = machines[turn++ % machines.length].address;
    const options = { host, servername: DOMAIN, ca, path, headers, method: body ? "POST" : "GET" };
    const sent = request({ ...options, signal: AbortSignal.timeout(15_000) }).end(JSON.stringify(body));
    const [answer] = await once(sent, "response");
    const content = await json(answer);
    assert.ok(answer.statusCode < 300 || answer.statusCode >= 500, JSON.stringify(content));
    return answer.statusCode < 300 && content;
  };
  const isNetwork = (error) => (error instanceof assert.AssertionError ? Promise.reject(error) : false);
  const call = (...given) => eventually(() => attempt(...given).catch(isNetwork), 120);
  const confirmed = [];
  let isRunning = true;
  const sending = (async () => {
    while (isRunning) {
      const body = `message ${confirmed.length}`;
      await call("ann", "/v1/messages", { to: "u:bob", cid: `c${confirmed.length}`, kind: "text", body });
      confirmed.push(body);
      await pause(400);
    }
  })();
  const stop = () => {
    isRunning = false;
    return sending;
  };
  const nothingIsLost = async () => {
    await stop();
    const stored = [];
    for (let before = ""; before !== undefined;) {
      const page = await call("bob", `/v1/conversations/u:ann/messages?limit=100${before && `&before=${before}`}`);
      stored.push(...page.messages);
      before = page.more ? page.next : undefined;
    }
    assert.ok(confirmed.length > 20);
    assert.deepEqual(
      stored.sort((one, other) => one.seq - other.seq).map(({ body }) => body),
      confirmed,
    );
  };
  return { stop, nothingIsLost };
}

/** A program that passes the checks, but cannot run a node, is swapped back. So it is after a power cut. */
async function survivesBrokenProgram(internet, machine, old) {
  const broken = join(internet.folder, "broken");
  await writeFile(broken, `#!/bin/sh\n[ "$1" = node ] && exit 2\nexec ${program} "$@"\n`);
  const command = ["upgrade", broken, "--without-backup"];
  const upgrade = spawn("nsenter", [machine.network, program, ...command], { env: machine.env });
  await new Promise((resolve) => upgrade.stderr.on("data", (text) => `${text}`.includes("restarting") && resolve()));
  upgrade.kill("SIGKILL");
  await once(upgrade, "exit");
  assert.equal(await versionOf(machine, installed(machine)), await versionOf(machine, program));
  await machine.run("systemctl", "restart", "rookery@a");
  assert.equal(await versionOf(machine, installed(machine)), old);
  await machine.status(0, (text) => text.includes("an upgrade of this machine has not ended"));

  const refusal = await machine.rookery(1, ...command);
  assert.match(refusal, /interrupted step is undone.*does not start.*swapped back/s);
  assert.equal(await versionOf(machine, installed(machine)), old);
  assert.ok(!existsSync(join(machine.root, "etc/systemd/system/rookery@.service.d/upgrade.conf")));
}

/** The previous release changes nothing while the new one refuses the configuration, and accepts the missing line. */
async function namesMissingLine(machine, old) {
  const config = await readFile(machine.config, "utf8");
  const issuer = `https://${DOMAIN}`;
  for (const settings of [`issuer = "${issuer}"\nclient_id = "chat"`, `jwks_url = "${issuer}/keys"`]) {
    await writeFile(machine.config, `${config}\n[auth.issuer]\n${settings}\n`);
    const refusal = await machine.rookery(2, "upgrade", program);
    const [, line] = /nothing was changed.*add the line `(.*?)`/s.exec(refusal);
    assert.equal(await versionOf(machine, installed(machine)), old);
    await appendFile(machine.config, line);
    await machine.rookery(0, "check");
  }
  await writeFile(machine.config, config);
}

/** Takes a step on each machine. Each names the next one. */
async function onEach(machines, version, ...words) {
  for (const [index, machine] of machines.entries()) {
    const next = index < 2 ? `next: .* node ${"bc"[index]} ` : `all nodes run version ${version}`;
    assert.match(await machine.rookery(0, "upgrade", ...words), new RegExp(next));
  }
}

async function upgradeAndGoBack(internet) {
  const { previous } = PREVIOUS;
  const machines = await Machine.create(internet, 3);
  const [a, b, c] = machines;
  for (const machine of machines) machine.program = previous;
  await internet.setRecords(DOMAIN, [a.address]);
  await a.rookery(0, "setup", DOMAIN, ...internet.authority);
  await b.rookery(0, ...(await a.invite()));
  await internet.copyRecords(await c.rookery(0, ...(await a.invite())));
  const [old, present] = await Promise.all([previous, program].map((path) => versionOf(a, path)));
  const [config, unit] = [await readFile(a.config, "utf8"), await backupUnit(a)];
  await namesMissingLine(a, old);
  const traffic = await startTraffic(internet, machines);
  try {
    for (const machine of machines) machine.program = program;
    assert.match(await a.rookery(2, "upgrade", a.config), /no usable version/);
    assert.match(await a.rookery(2, "upgrade", "--back"), /keeps no earlier version/);
    await survivesBrokenProgram(internet, a, old);
    await onEach(machines, present, program);
    assert.equal(await backupUnit(a), unit);
    assert.match(await a.rookery(0, "upgrade", program), /already runs this program/);
    assert.match(await a.rookery(2, "upgrade", previous), /--back/);

    await appendFile(a.config, "\n[setting_of_the_new_version]\n");
    await onEach(machines, old, "--back");
    assert.deepEqual([await readFile(a.config, "utf8"), await backupUnit(a)], [config, unit]);
    assert.match(await readFile(`${a.config}.replaced`, "utf8"), /setting_of_the_new_version/);

    await onEach(machines, present, program, "--without-backup");
    await a.rookery(0, "upgrade", "--finish");
    assert.match(await a.rookery(2, "upgrade", "--back"), /keeps no earlier version/);
  } finally {
    await traffic.stop();
  }
  await traffic.nothingIsLost();
}

namespaceTest(
  "three machines upgrade by one command each, and go back",
  import.meta.url,
  PREVIOUS.skip,
  upgradeAndGoBack,
);
