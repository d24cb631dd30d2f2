// A server of `setup --behind-proxy`, behind real Caddy and nginx with the printed settings.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { program } from "../../client/tests/cluster.js";
import { skip } from "../support/browser.js";
import { filesWith } from "../support/disk-search.js";
import { eventually } from "../support/eventually.js";
import { lacking, pathOf, writeCertificate } from "../support/programs.js";
import { namespaceTest, shell } from "./internet.js";
import { DOMAIN, Machine } from "./machine.js";
import { newcomer, photoAndCall, reaches, withBrowser } from "./visitors.js";

/** Returns the settings that `setup` has printed for a program. */
const printed = (output, name) => new RegExp(`settings for ${name} -+\n(.*?)# -+ end`, "s").exec(output)[1];

/** Only the source of the certificate differs from the printed settings. */
const COMMANDS = {
  async caddy(folder, site) {
    const file = join(folder, "Caddyfile");
    const tls = `${DOMAIN} {\ntls ${folder}/fullchain.pem ${folder}/privkey.pem`;
    await writeFile(file, `{\nadmin off\nocsp_stapling off\n}\n${site.replace(`${DOMAIN} {`, tls)}`);
    return ["run", "--adapter", "caddyfile", "--config", file];
  },
  async nginx(folder, site) {
    const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path ${name};`);
    const http = `access_log off; ${paths.join(" ")}\n${site.replaceAll(`/etc/letsencrypt/live/${DOMAIN}`, folder)}`;
    const main = `user root; daemon off; master_process off; pid nginx.pid; events {}\nhttp { ${http} }`;
    await writeFile(join(folder, "nginx.conf"), main);
    return ["-p", folder, "-e", "stderr", "-c", "nginx.conf"];
  },
};

async function run(internet, [machine, successor, outsider], browser) {
  const folder = join(internet.folder, "proxy");
  await mkdir(folder);
  outsider.env.SSL_CERT_FILE = (await writeCertificate(folder, undefined, DOMAIN)).certificate;
  let proxy;
  const startProxy = async (on, name, site) => {
    if (proxy?.kill("SIGKILL")) await once(proxy, "exit");
    const command = [on.network, pathOf(name), ...(await COMMANDS[name](folder, site))];
    proxy = spawn("nsenter", command, { env: { HOME: folder, PATH: process.env.PATH }, stdio: "ignore" });
    // The last proxy ends with the namespace.
    proxy.unref();
    await eventually(async () => (await on.run("bash", "-c", ": > /dev/tcp/127.0.0.1/443")).code === 0);
  };
  const probe = (code) => outsider.rookery(code, "probe", DOMAIN);
  const passes = async () => {
    // Caddy takes a node for dead until its next health check.
    const { text } = await eventually(() => outsider.run(program, "probe", DOMAIN).then((it) => !it.code && it));
    assert.deepEqual(
      text.match(/^\S+ +\w+(?=: )/gm).map((line) => line.replace(/^ok +/, "")),
      ["page", "worker", "api", "socket", "upload", "address", "relay", "relay"],
    );
  };

  await internet.setRecords(DOMAIN, [machine.address]);
  assert.match(await probe(1), /FAILED +page: .*refused.*start the node, or the proxy/s);
  await startProxy(machine, "caddy", `${DOMAIN} {\nrespond "another site"\n}`);
  const refusal = await machine.rookery(1, "setup", DOMAIN, ...internet.authority);
  assert.ok(refusal.includes("--behind-proxy") && !refusal.includes("--listen"), refusal);
  assert.match(await probe(1), /another site answers/);
  const first = await machine.rookery(0, "setup", DOMAIN, "--behind-proxy", "--proxy", "caddy");
  assert.match(first, /rookery probe chat.example.org/);
  await startProxy(machine, "caddy", printed(first, "caddy"));
  await passes();

  const link = /^open (\S+)$/m.exec(first)[1];
  const [ann, bob] = [await newcomer(browser, link, "Ann"), await newcomer(browser, link, "Bob")];
  await reaches(ann, bob, "The word is wolpertinger");
  await photoAndCall(ann, bob, 0);
  assert.match(await readFile(join(machine.root, "var/log/rookery/audit.jsonl"), "utf8"), /"11\.0\.0\.100"/);
  assert.match(await machine.rookery(2, "nodes", "invite"), /"Add machines" in docs.operate.proxy.md/);

  const nginx = printed(await machine.rookery(0, "setup", DOMAIN, "--behind-proxy", "--proxy", "nginx"), "nginx");
  await startProxy(machine, "nginx", nginx.replace(/^.*(Upgrade|X-Forwarded-For|client_max_body_size).*$/gm, ""));
  await machine.drop("udp dport 3478");
  const faults =
    /socket: .*Upgrade.*upload: .*client_max_body_size.*address: .*X-Forwarded-For.*relay: .*open UDP.*4 tests failed/s;
  assert.match(await probe(1), faults);
  await machine.pass();
  await startProxy(machine, "nginx", nginx.replace("X-Forwarded-For $remote_addr", "X-Real-IP $remote_addr"));
  assert.match(await probe(1), /FAILED +address/);
  const withSettings = (lines) => startProxy(machine, "nginx", nginx.replace("proxy_pass", `${lines} proxy_pass`));
  await withSettings('proxy_hide_header ETag; proxy_set_header Authorization "";');
  assert.match(await probe(1), /ok +worker.*FAILED +api: .*`Authorization`/s);
  await withSettings("proxy_intercept_errors on; error_page 401 /healthz; rewrite ^/chat/$ /healthz break;");
  assert.match(await probe(1), /FAILED +worker.*FAILED +api: .*proxy_intercept_errors/s);
  await startProxy(machine, "nginx", nginx);
  await passes();
  await reaches(bob, ann, "Through nginx");
  await photoAndCall(ann, bob, 1);

  await machine.rookery(0, "backup");
  assert.ok(
    (await filesWith(machine.root, "Everyone")) && !(await filesWith(join(machine.root, "var"), "wolpertinger")),
  );
  process.kill(await machine.pid(), "SIGKILL");
  assert.match(await probe(1), /the proxy does not reach the node/);
  const restored = await successor.rookery(0, "setup", "--restore", join(machine.root, "var/backups/rookery"));
  // The browsers remember the lost address for a minute, so the new machine takes it.
  await shell(`nsenter ${machine.network} ip address flush dev eth0
    nsenter ${successor.network} ip address add ${machine.address}/24 dev eth0
    ip neighbour flush dev hub; nsenter ${outsider.network} ip neighbour flush dev eth0`);
  await internet.setRecords(DOMAIN, [successor.address]);
  await startProxy(successor, "caddy", printed(restored, "caddy"));
  await passes();
  for (const page of [ann, bob]) await page.reload();
  await reaches(ann, bob, "All is back");

  // Each warning stops the heartbeat.
  await eventually(() => existsSync(join(successor.root, "var/lib/rookery/a/hairpin")), 120);
  proxy.kill("SIGKILL");
  await successor.status(0, (text) => text.includes(`warning: the node is no longer reached at https://${DOMAIN}`));
}

namespaceTest(
  "people join, chat and call behind Caddy and nginx, and the probe names each fault",
  import.meta.url,
  skip || lacking("caddy", "nginx"),
  async (internet) => {
    const machines = await Machine.create(internet, 3);
    await withBrowser(machines, (browser) => run(internet, machines, browser));
  },
);
