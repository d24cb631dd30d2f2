// Tests of a newcomer's first commands: the README's client on `dev`, and three nodes from the root `cluster.toml`.

import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { mkdir, mkdtemp, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { after, before, describe, test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { program, skip, start } from "../client/tests/cluster.js";
import { reservePorts } from "../client/tests/ports.js";
import { becomes, eventually } from "./support/eventually.js";

const ROOT = fileURLToPath(new URL("../../", import.meta.url));
const run = promisify(execFile);

describe("the README", { skip }, () => {
  let [folder, ports, url] = [];
  const groups = [];

  /** Reads a file of the repository, with free ports in the place of the usual ones. */
  const read = async (path) =>
    (await readFile(join(ROOT, path), "utf8")).replace(/(?<=:)8[0-3]8\d\b/g, (port) => ports.first + (port - 8080));
  const shell = (line) => run("bash", ["-ec", line], { cwd: folder }).catch((failure) => failure);

  /** Returns the commands of the block below a heading, and a pattern for each line of their output. */
  async function blockOf(page, heading) {
    const section = (await read(page)).split(`## ${heading}\n`)[1];
    const lines = /```console\n(.*?)\n```/s.exec(section)[1].split(/(?<!\\)\n/);
    const pattern = (line) => new RegExp(line.replace(/[^\w\s…]/g, "\\$&").replaceAll("…", ".*"));
    return {
      commands: lines.filter((line) => line.startsWith("$ ")).map((line) => line.slice(2)),
      output: lines.filter((line) => !line.startsWith("$ ")).map(pattern),
    };
  }

  const prints = (line, output) =>
    becomes(
      () => shell(line),
      ({ code, stdout }) => !code && output.every((pattern) => pattern.test(stdout)),
    );

  before(async () => {
    [folder, ports] = [await mkdtemp(join(tmpdir(), "rookery-readme-")), await reservePorts()];
    url = `http://127.0.0.1:${ports.first}`;
    await writeFile(join(folder, "cluster.toml"), await read("cluster.toml"));
    await mkdir(join(folder, "target/debug"), { recursive: true });
    await symlink(resolve(program), join(folder, "target/debug/rookery"));
    // With the package at hand, npx downloads nothing.
    await symlink(join(ROOT, "web/node_modules"), join(folder, "node_modules"));
  });

  after(async () => {
    for (const { pid, exitCode } of groups) if (exitCode === null) process.kill(-pid, "SIGKILL");
    await rm(folder, { recursive: true, maxRetries: 5 });
    await ports.release();
  });

  test("links to commands that start three nodes with the web chat, and the first two name the missing one", async () => {
    const { commands, output } = await blockOf("docs/getting-started.md", "Start nodes by hand");
    const [a, b, c, status] = commands;
    const launch = (line) =>
      groups.push(spawn("bash", ["-c", `${line}\nwait`], { cwd: folder, detached: true, stdio: "ignore" }));
    [a, b].forEach(launch);
    const waiting = await becomes(
      () => shell(status).then(({ stdout, stderr }) => stdout + stderr),
      /first start is waiting for node c:/,
    );
    assert.doesNotMatch(waiting, /chat survives|majority/);
    await becomes(() => readFile(join(folder, "a.log"), "utf8"), /first start: waiting.* missing="c"/);

    launch(c);
    await prints(status, output);
    await eventually(async () => (await fetch(`${url}/readyz`)).ok);
    const page = await fetch(url);
    assert.deepEqual([page.status, new URL(page.url).pathname], [200, "/chat/"]);
    assert.equal((await (await fetch(`${url}/v1/sign-in`)).json()).registration, false);
    await prints("target/debug/rookery invite --config cluster.toml", [/\/chat\/#invite\//]);
  });

  test("registers a user on the cluster of `dev`, and sends a message over the socket", async (t) => {
    const dev = await start(1, "", { isDefault: true });
    t.after(() => dev.stop());
    const { commands, output } = await blockOf("README.md", "Write a client");
    const [register, send] = commands.map((line) => line.replace(new URL(url).host, new URL(dev.urls[0]).host));
    const { stdout: token } = await shell(`${register}\nprintf %s "$token"`);
    assert.match(token, /^eyJ/);
    // wscat waits only two seconds for answers, and a retry has the same effect.
    await prints(`token=${token}\n${send}`, output);
  });
});
