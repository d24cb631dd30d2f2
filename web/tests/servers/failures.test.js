// Causes each failure in the table of docs/reference/monitoring.md on a server of `setup`, and checks that row. All servers
// run side by side, because an alert takes a minute.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { on, once } from "node:events";
import { cp, readdir, readFile, rename, rm, statfs, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { get } from "node:https";
import { join } from "node:path";
import { text as textOf } from "node:stream/consumers";
import { setTimeout } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import WebSocket from "ws";
import { longTimers, skip } from "../../client/tests/cluster.js";
import { refusal, SECRETS, startBucket } from "../support/bucket.js";
import { eventually } from "../support/eventually.js";
import { lacking } from "../support/programs.js";
import { HUB, namespaceTest, shell } from "./internet.js";
import { Machine } from "./machine.js";

const MANUAL = new URL("../../../docs/reference/monitoring.md", import.meta.url);
const UNSET_CLOCK = fileURLToPath(new URL("unset-clock.c", import.meta.url));
/** Time in which a healthy server sends a heartbeat, in milliseconds. */
const BEAT_WITHIN = 35_000;
/** Time for a lookup of the domain, for the minute of an alert, and for a busy machine, in seconds. */
const ALERT_WITHIN = 240;
/** Address of no machine. */
const NOWHERE = "11.0.0.99";

/** Server of `setup` under a domain of its own, with a heartbeat and an account that gets alerts. */
class Server {
  /** Times of the heartbeats. */
  beats = [];

  constructor(internet, machines, number, heartbeat) {
    Object.assign(this, { internet, machines, first: machines[0], domain: `chat${number}.example.org`, heartbeat });
  }

  async start() {
    const { internet, first, domain, heartbeat } = this;
    await internet.setRecords(domain, [first.address]);
    const setup = ["setup", domain, "--heartbeat", heartbeat, ...internet.authority];
    // An interrupted setup leaves time to adapt the settings to a busy machine.
    await writeFile(join(first.root, "broken"), "");
    await first.rookery(1, ...setup);
    await this.edit("[cluster]", `${longTimers("")}[cluster]\nshards = 3`, first, false);
    await rm(join(first.root, "broken"));
    await first.rookery(0, ...setup);
    for (const [index, machine] of this.machines.slice(1).entries()) {
      // As after shrinking.
      if (index === 1) await first.rookery(0, "nodes", "copies", "1", "--yes");
      await internet.copyRecords(await machine.rookery(0, ...(await first.invite())));
    }
    if (this.machines.length === 3) await first.isSafe();
    await first.rookery(0, "user", "add", "ann", "--generate");
    await first.rookery(0, "user", "alerts", "ann");
    this.token = (await first.rookery(0, "token", "--user", "ann")).split("\n")[0];
    await this.isClean();
  }

  isClean() {
    return this.first.status(0, (text) => !text.includes("warning"));
  }

  async edit(old, text, machine = this.first, isRunning = true) {
    await writeFile(machine.config, (await readFile(machine.config, "utf8")).replace(old, text));
    if (isRunning) await machine.run("systemctl", "restart", `rookery@${"abc"[this.machines.indexOf(machine)]}`);
  }

  /** Sets the reserve of a section to a multiple of the free space. */
  async reserve(section, share) {
    const { bavail, bsize } = await statfs(this.first.root);
    await this.edit("[http]", `[${section}]\nfree_min_mib = ${Math.round((bavail * bsize * share) / 2 ** 20)}\n[http]`);
  }

  async useBucket() {
    const bucket = await startBucket({ host: HUB });
    this.stop = bucket.stop;
    for (const machine of this.machines) Object.assign(machine.env, SECRETS);
    await this.first.rookery(0, "setup", "--backup-to", bucket.url);
    await this.first.rookery(0, "backup");
    return bucket;
  }

  /** Stops the node while its data changes. */
  async whileStopped(change) {
    await this.first.run("systemctl", "stop", "rookery@a");
    await change(join(this.first.root, "var/lib/rookery/a"));
    await this.first.run("systemctl", "restart", "rookery@a");
    await this.isClean();
  }

  /** Signs a device in, and sends a note to its own user. Returns the reply to `auth`. */
  async visit(device, note, resume) {
    const options = { servername: this.domain, rejectUnauthorized: false };
    const socket = new WebSocket(`wss://${this.first.address}/v1/socket`, "rookery.v1.json", options);
    const frames = on(socket, "message");
    const ask = async (op, d) => {
      socket.send(JSON.stringify({ id: op, op, d }));
      for (;;) {
        const { re, ok, err } = JSON.parse((await frames.next()).value[0]);
        if (re === op) return ok ?? assert.fail(err.message);
      }
    };
    await once(socket, "open");
    const welcome = await ask("auth", { token: this.token, device, resume });
    if (note) await ask("send", { to: "u:ann", cid: note, kind: "text", body: note });
    socket.close();
    return welcome;
  }

  /** Returns status and text of an answer. The status is 0 without one. */
  async get(path) {
    const headers = { authorization: `Bearer ${this.token}` };
    const to = { host: this.first.address, servername: this.domain, rejectUnauthorized: false, agent: false };
    const [response] = await once(get({ ...to, path, headers }), "response").catch(() => []);
    return response ? [response.statusCode, await textOf(response)] : [0, ""];
  }
}

/** Returns the threads of a node. `/proc` has the numbers from outside the namespace, so `strace -f` finds none. */
async function threadsOf({ root }) {
  const { stdout } =
    await shell(`for file in $(grep -la '${root}/usr/local/bin/[r]ookery.node' /proc/[0-9]*/cmdline || true)
    do awk '/^NSpid/ { print $NF }' \${file%/*}/task/*/status; done`);
  return stdout.trim().replaceAll("\n", ",");
}

/** Looks at a server every few seconds. Each look takes a handshake, and all servers share the cores. */
const seldom = (look) => eventually(async () => (await look()) || setTimeout(3_000), ALERT_WITHIN);

/** For each row: the number of its machines, its cause, and words of `status` and of the alert. `remedy` tries the remedy. */
const FAILURES = {
  "One of three machines is down": {
    machines: 3,
    cause: ({ machines }) => machines[2].destroy(),
    says: /no connection to node c/,
  },
  "Two of three machines are down": {
    machines: 3,
    cause: ({ machines }) => Promise.all(machines.slice(1).map((machine) => machine.destroy())),
    says: /without a leader/,
  },
  "A machine has another address than its configuration": {
    machines: 2,
    async cause({ internet, domain, machines: [a, b] }) {
      await shell(`nsenter ${b.network} sh -ec 'ip address flush dev eth0; ip address add 11.0.0.98/24 dev eth0'`);
      await internet.setRecords(domain, [a.address, "11.0.0.98"]);
    },
    says: /node b has another address.*setup --address 11\.0\.0\.98/s,
    async remedy(server) {
      const [, b] = server.machines;
      assert.doesNotMatch(await server.first.rookery(0, "status"), new RegExp(`A ${b.address}\``));
      assert.match(await b.rookery(2, "setup", "--address", server.first.address), /node a has/);
      const [own] = /^ +b\..*$/m.exec(await b.rookery(0, "setup", "--address", "11.0.0.98"));
      assert.ok(!(await readFile(b.config, "utf8")).includes(`"${b.address}`));
      await server.internet.copyRecords(own);
      await server.isClean();
    },
  },
  "A shared setting differs between machines": {
    machines: 2,
    cause: (server) => server.edit("[auth]", "[auth]\nopen_registration = true", server.machines[1]),
    says: /auth\.open_registration differs between the nodes/,
  },
  "The only machine is down": {
    cause: async ({ first }) => process.kill(await first.pid(), "SIGKILL"),
    says: /no node answers/,
  },
  "The data of the only machine is missing": {
    async cause({ first }) {
      await first.rookery(0, "backup");
      await first.run("systemctl", "stop", "rookery@a");
      await rename(join(first.root, "var/lib/rookery/a"), join(first.root, "not-mounted"));
      await first.run("systemctl", "restart", "rookery@a");
    },
    says: /the data of this server is missing.*sudo rookery setup --restore \S+var.backups.rookery/s,
    async remedy(server) {
      const [{ first }, folder] = [server, join(server.first.root, "var/lib/rookery")];
      await rename(join(first.root, "not-mounted"), join(folder, "a"));
      await first.run("systemctl", "restart", "rookery@a");
      await server.isClean();
      await first.rookery(0, "setup", "--restore", join(first.root, "var/backups/rookery"), "--yes");
      assert.deepEqual((await readdir(folder)).sort(), ["a", "a.replaced-1"]);
      assert.match(await first.rookery(0, "user", "list"), /ann/);
    },
  },
  "The server is back at a snapshot": {
    async cause(server) {
      const snapshot = join(server.first.root, "snapshot");
      await server.whileStopped((data) => cp(data, snapshot, { recursive: true }));
      await server.visit("phone", "lost");
      const { n, epoch, mark } = JSON.parse((await server.get("/v1/conversations"))[1]);
      await server.whileStopped((data) => rm(data, { recursive: true }).then(() => rename(snapshot, data)));
      for (const note of ["new", "newer"]) await server.visit("laptop", note);
      const { reason, head } = await server.visit("phone", undefined, { n, epoch, mark });
      assert.deepEqual([reason, head > n], ["unknown_epoch", true]);
    },
    says: /devices report a rollback.*rookery renew/s,
    async remedy(server) {
      await server.first.rookery(0, "renew", "--yes");
      await server.isClean();
      const count = server.beats.length;
      await eventually(() => server.beats.length > count);
    },
  },
  "The only machine starts with a clock that is years behind": {
    async cause({ first }) {
      const [library, file] = [join(first.root, "unset-clock.so"), join(first.root, "unset-clock")];
      await shell(`cc -shared -fPIC -o ${library} '${UNSET_CLOCK}'; touch ${file}`);
      await first.run("systemctl", "stop", "rookery@a");
      Object.assign(first.env, { LD_PRELOAD: library, UNSET_CLOCK: file });
      await first.run("systemctl", "restart", "rookery@a");
      await seldom(async () => (await first.log()).includes("so the node waits"));
    },
    says: /the clock shows .*, years before this version, so the node waits.*timedatectl/,
    async remedy(server) {
      await rm(server.first.env.UNSET_CLOCK);
      await server.isClean();
    },
  },
  "The clock of the only machine goes back": {
    async cause({ first }) {
      const file = (first.env.ROOKERY_CLOCK_OFFSET_FILE = join(first.root, "clock-offset"));
      await first.run("systemctl", "restart", "rookery@a");
      await first.status(0, () => true);
      await writeFile(file, "-600000");
    },
    says: /hint: the clock of this machine has gone back by 10 min/,
  },
  "The disk of the only machine hangs": {
    async cause(server) {
      const calls = "fsync,fdatasync";
      const options = ["-e", `trace=${calls}`, "-e", `inject=${calls}:delay_enter=1000s`];
      const tracer = spawn("strace", [...options, "-p", await threadsOf(server.first)], { stdio: "ignore" });
      server.stop = () => tracer.kill("SIGKILL");
    },
    says: /the disk of node a has not answered/,
  },
  "A disk will soon refuse photos": {
    cause: (server) => server.reserve("media", 0.95),
    says: /is running out of room for photos/,
  },
  "A disk refuses messages": {
    cause: (server) => server.reserve("storage", 3),
    says: /the disk of node a is nearly full/,
  },
  "The nightly backup fails": {
    async cause({ first }) {
      await writeFile(join(first.root, "var/backups/rookery/node.id"), "");
      await first.run("systemctl", "start", "rookery-backup");
    },
    says: /the nightly backup has failed.*sudo rookery backup/s,
    async remedy(server) {
      await rm(join(server.first.root, "var/backups/rookery"), { recursive: true });
      assert.match(await server.first.rookery(0, "backup"), /to \S+var.backups.rookery.*complete/s);
      await server.isClean();
      const count = server.beats.length;
      await eventually(() => server.beats.length > count);
    },
  },
  "The disk for the backups is not mounted": {
    async cause({ first }) {
      const disk = join(first.root, "usb");
      await shell(`mkdir ${disk}; mount -t tmpfs -o size=16g usb ${disk}`);
      try {
        await first.rookery(0, "setup", "--backup-to", disk);
        await first.run("systemctl", "start", "rookery-backup");
        await first.rookery(0, "backup", "--verify", disk);
      } finally {
        await shell(`umount ${disk}`);
      }
      await first.run("systemctl", "start", "rookery-backup");
      assert.deepEqual([await readdir(disk), await readdir(join(first.root, "var/backups/rookery"))], [[], []]);
    },
    says: /the nightly backup has failed.*not mounted/s,
  },
  "Old backups cannot be deleted from the bucket": {
    async cause(server) {
      const bucket = await server.useBucket();
      bucket.trouble = (kind, key) => kind === "DELETE" && !key.includes("/locks/") && refusal(400, "InvalidRequest");
      assert.match(await server.first.rookery(0, "backup", "--keep", "1"), /the backup is complete/);
    },
    says: /old backups stay in the bucket.*status 400, InvalidRequest/,
  },
  "Backups stay on the disk after a restore": {
    async cause(server) {
      const [{ url }, { first, internet }] = [await server.useBucket(), server];
      assert.match(await first.rookery(2, "setup", "--restore", url), /the server runs on this machine/);
      await first.destroy();
      await first.rookery(0, "setup", "--restore", url, "--heartbeat", server.heartbeat, ...internet.authority);
    },
    says: /since the restore, the nightly backups stay/,
  },
  "A certificate cannot be ordered": {
    cause: (server) => server.edit("[http]", '[http]\nformer_urls = ["https://nowhere.example.org"]'),
    says: /cannot get a certificate for nowhere/,
  },
  "A DNS record leads to no running node": {
    cause: ({ internet, domain }) => internet.setRecords(domain, [NOWHERE]),
    says: /with 11\.0\.0\.99 leads to no running node.*add the record `chat\d+\.example\.org A 11\.0\.0\.\d+`/s,
  },
  "A DNS record leads to another server": {
    spare: 1,
    async cause({ internet, domain, first }, [twin]) {
      await first.rookery(0, "backup");
      await twin.rookery(0, "setup", "--restore", join(first.root, "var/backups/rookery"), ...internet.authority);
      await twin.status(0, (text) => text.includes("since the restore, the server sends no heartbeat"));
      await internet.setRecords(domain, [first.address, twin.address]);
    },
    says: /leads to a server outside this cluster/,
  },
  "No account gets alerts": {
    cause: ({ first }) => first.rookery(0, "user", "alerts", "ann", "--off"),
    says: /hint: no account gets alerts/,
  },
};

/** Returns the cells of each row by its first one. */
async function readTable() {
  const [table] = /^\| failure \|.*?\n\n/ms.exec(await readFile(MANUAL, "utf8"));
  const rows = table.trim().split("\n").slice(2);
  const cells = rows.map((row) =>
    row
      .replace(/\[(.*?)\]\(.*?\)/g, "$1")
      .slice(2, -2)
      .split(" | "),
  );
  return new Map(cells.map(([name, ...rest]) => [name, rest]));
}

async function check(server, spare, { cause, says, remedy }, [level, alert, heartbeat, sendz]) {
  const { first, beats } = server;
  const canSend = async () => (await server.get("/sendz"))[0] === 200;
  await seldom(canSend);
  await cause(server, spare);
  const status = await first.status(level === "error" ? 1 : 0, (text) => says.test(text));
  if (level !== "error") assert.equal(status.includes("warning: "), level === "warning", status);
  await seldom(async () => (await canSend()) === (sendz === "passes"));
  // The leader can learn of a failure some seconds later than the asked node.
  const [since, alerts] = [Date.now() + 10_000, async () => (await server.get("/v1/messages?after=0"))[1]];
  if (alert === "yes") await seldom(async () => says.test(await alerts()));
  if (heartbeat === "goes on") await eventually(() => beats.at(-1) > since, ALERT_WITHIN);
  else {
    await setTimeout(Math.max(since + BEAT_WITHIN - Date.now(), 0));
    assert.ok(beats.at(-1) < Date.now() - BEAT_WITHIN, "the heartbeat goes on");
  }
  if (alert === "no") assert.doesNotMatch(await alerts(), /Problem/);
  await remedy?.(server);
}

namespaceTest(
  "the operator learns of each failure as the manual says",
  import.meta.url,
  skip || lacking("strace", "cc"),
  async (internet) => {
    const table = await readTable();
    assert.deepEqual([...table.keys()].sort(), Object.keys(FAILURES).sort());
    const count = Object.values(FAILURES).reduce((sum, { machines = 1, spare = 0 }) => sum + machines + spare, 0);
    const [free, servers] = [await Machine.create(internet, count), []];
    const outside = createServer((request, response) => {
      servers[Number(request.url.slice(1))].beats.push(Date.now());
      response.end();
    });
    await once(outside.listen(0, HUB), "listening");
    const rows = Object.entries(FAILURES).map(async ([name, failure], number) => {
      const heartbeat = `http://${HUB}:${outside.address().port}/${number}`;
      const server = (servers[number] = new Server(internet, free.splice(0, failure.machines ?? 1), number, heartbeat));
      const spare = free.splice(0, failure.spare ?? 0);
      try {
        // Two cores cannot start all nodes at once.
        await setTimeout(number * 2_000);
        await server.start();
        await check(server, spare, failure, table.get(name));
      } catch (error) {
        return `${name}: ${error.stack}\n${(await server.first.log()).slice(-1_500)}`;
      } finally {
        server.stop?.();
        await Promise.allSettled([...server.machines, ...spare].map((machine) => machine.destroy()));
      }
    });
    const failed = (await Promise.all(rows)).filter(Boolean);
    outside.close();
    outside.closeAllConnections();
    assert.ok(!failed.length, failed.join("\n\n"));
  },
);
