// Internet: namespaces of a test, with a network, DNS, a certificate authority and a bucket. Nothing leads out of them.

import assert from "node:assert/strict";
import { execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { get } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { eventually } from "../support/eventually.js";
import { PREDICTABLE, skip as noPebble } from "../support/pebble.js";
import { lacking, pathOf, startServer, writeCertificate } from "../support/programs.js";

/** Address of the servers and of the browser. Relays refuse private and reserved networks. */
export const HUB = "11.0.0.100";
/** All processes of the namespaces end with the shell, which also collects those without a parent. */
const UNSHARE = ["-Urnm", "--pid", "--fork", "--kill-child", "sh", "-c", '"$@"; exit $?', "sh"];
/** Uses each part of the kernel that the tests need. */
const PROBE = `PATH=$PATH:/usr/sbin; mount -t tmpfs run /run; mount --bind /dev/null /etc/resolv.conf; ip netns add 1
  ip link add hub type bridge; ip link add one type veth peer name eth0 netns 1
  nsenter --net=/run/netns/1 nft 'table inet t { chain c { type filter hook input priority 0; th dport 1 drop; }; }'`;
/** Variable with the folder of the test. It is set only inside the namespaces. */
const FOLDER = "ROOKERY_TEST_NAMESPACE";
const moto = process.env.MOTO_SERVER || pathOf("moto_server") || "";

/** Runs lines of a shell. @param {string} script */
export const shell = (script) =>
  promisify(execFile)("sh", ["-ec", script], { env: { PATH: `${process.env.PATH}:/usr/sbin` } });

const whyNot = () =>
  noPebble ||
  lacking("ip", "nft", "unshare", "nsenter") ||
  (!existsSync(moto) && "moto_server is not installed") ||
  (spawnSync("unshare", [...UNSHARE, "sh", "-ec", PROBE]).status !== 0 && "this system permits no such namespaces");

/**
 * Defines the only test of a file. The file runs again in new namespaces, and there `run` gets their servers.
 *
 * @param {string} name @param {string} file URL of the file.
 * @param {string | false} skip @param {(internet: Internet) => Promise<void>} run
 */
export function namespaceTest(name, file, skip, run) {
  const inside = process.env[FOLDER];
  test(name, { skip: !inside && (skip || whyNot()), timeout: 1_200_000 }, async (context) => {
    if (inside) return run(await startInternet(inside, context));
    const folder = await mkdtemp(join(tmpdir(), "rookery-hosting-"));
    const others = Object.entries(process.env).filter(([key]) => !/proxy/i.test(key));
    const env = { ...Object.fromEntries(others), [FOLDER]: folder };
    const command = [...UNSHARE, process.execPath, "--test-reporter=spec", fileURLToPath(file)];
    const child = spawn("unshare", command, { env, stdio: "inherit", signal: context.signal });
    context.after(() => rm(folder, { recursive: true, force: true, maxRetries: 5 }));
    assert.deepEqual(await once(child, "exit"), [0, null]);
  });
}

/** @typedef {Awaited<ReturnType<typeof startInternet>>} Internet */

/** @param {string} folder @param {import("node:test").TestContext} context */
async function startInternet(folder, context) {
  await writeFile(join(folder, "resolv.conf"), `nameserver ${HUB}\n`);
  await shell(`mount --bind ${folder}/resolv.conf /etc/resolv.conf; mount -t tmpfs run /run
    ip link set lo up; ip link add hub type bridge; ip address add ${HUB}/24 dev hub; ip link set hub up
    ip route add default dev hub`);
  const { certificate, key } = await writeCertificate(folder, HUB);
  const ports = { listenAddress: ":14000", managementListenAddress: ":15000", httpPort: 80, tlsPort: 443 };
  const [settings, roots] = [join(folder, "pebble.json"), join(folder, "roots.pem")];
  await writeFile(settings, JSON.stringify({ pebble: { ...ports, certificate, privateKey: key } }));
  const onlyDns = ["-http01=", "-https01=", "-tlsalpn01=", "-defaultIPv6=", "-defaultIPv4="];
  const servers = await Promise.all([
    startServer("pebble-challtestsrv", [...onlyDns, "-dns01", `${HUB}:53`, "-management", ":8055"], 8055),
    startServer("pebble", ["-config", settings, "-dnsserver", `${HUB}:53`], 14_000, PREDICTABLE),
    startServer(moto, ["-H", "0.0.0.0", "-p", "9000"], 9_000),
  ]);
  context.after(() => Promise.all(servers.map((server) => server.stop())));
  const ca = await readFile(certificate);
  const [root] = await eventually(() => once(get(`https://${HUB}:15000/roots/0`, { ca }), "response").catch(() => {}));
  await writeFile(roots, `${ca}${await text(root)}`);
  assert.ok((await fetch(`http://${HUB}:9000/backups`, { method: "PUT" })).ok);
  /** @param {string} path @param {object} body */
  const tellDns = (path, body) => fetch(`http://${HUB}:8055/${path}`, { method: "POST", body: JSON.stringify(body) });
  return {
    folder,
    /** File with the roots of the authority, and of its certificates. */
    roots,
    /** Options of `rookery setup`. */
    authority: [`--acme-directory=https://${HUB}:14000/dir`, `--acme-root=${certificate}`],
    bucket: `s3://backups/chat?endpoint=http://${HUB}:9000`,
    /** Returns the names and dates of all objects in the bucket. */
    objects: async () => (await (await fetch(`http://${HUB}:9000/backups`)).text()).match(/<Key>.*?<.LastModified>/g),
    /** Replaces the A records of a name. @param {string} host @param {string[]} addresses */
    async setRecords(host, addresses) {
      await tellDns("clear-a", { host });
      if (addresses.length) await tellDns("add-a", { host, addresses });
    },
    /** Sets the records that a command has printed. @param {string} output */
    async copyRecords(output) {
      const records = [...output.matchAll(/^ +(\S+)\. +A +(\S+)$/gm)];
      for (const host of new Set(records.map(([, name]) => name)))
        await this.setRecords(
          host,
          records.filter(([, name]) => name === host).map(([, , address]) => address),
        );
    },
  };
}
