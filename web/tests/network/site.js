// Site: nodes with a configuration of the test's own, each in a process that the test starts and kills.

import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { program } from "../../client/tests/cluster.js";
import { reservePorts } from "../../client/tests/ports.js";
import { eventually } from "../support/eventually.js";
import { startServer } from "../support/programs.js";

/** Without this, a node that starts late would delay the level of a new cluster by ten minutes. */
const RISES_AT_ONCE = { ROOKERY_LEVEL_STEADY_MS: "0" };

/** Reserves ports and a folder until the end of a test. Node `index` listens on `port + index`. @param {import("node:test").TestContext} context */
export async function createSite(context) {
  const folder = await mkdtemp(join(tmpdir(), "rookery-site-"));
  const file = join(folder, "cluster.toml");
  const { first: port, release } = await reservePorts();
  /** @type {Awaited<ReturnType<typeof startServer>>[]} */
  const nodes = [];
  context.after(async () => {
    await Promise.all(nodes.map((node) => node.stop()));
    await release();
    await rm(folder, { recursive: true });
  });
  /** Calls the admin API. @param {number} index @param {string} path */
  const admin = (index, path) => fetch(`http://127.0.0.1:${port + 100 + index}${path}`);
  return {
    folder,
    port,
    admin,
    /** Returns the last process of a node. @param {number} index */
    node: (index) => /** @type {(typeof nodes)[number]} */ (nodes[index]),
    /** @param {string[]} lines Further settings of each node. @param {string} sections Further tables. */
    async configure(lines, sections) {
      const secret = () => randomBytes(32).toString("hex");
      const tables = lines.map(
        (line, index) => `[[node]]
name = "n${index}"
listen = "127.0.0.1:${port + index}"
cluster_listen = "127.0.0.1:${port + 200 + index}"
data = "n${index}"
${line}`,
      );
      const cluster = `[cluster]\nname = "site"\nshards = 2\ncookie = "${secret()}"`;
      const auth = `[auth]\ntoken_secret = "${secret()}"\nopen_registration = true`;
      await writeFile(file, [cluster, auth, ...tables, sections].join("\n"));
    },
    /** Starts nodes, and waits only for their ports. @param {number[]} indexes */
    async start(...indexes) {
      const run = async (/** @type {number} */ index) => {
        const options = ["node", "--config", file, "--name", `n${index}`];
        nodes[index] = await startServer(program, options, port + 100 + index, RISES_AT_ONCE);
      };
      await Promise.all(indexes.map(run));
    },
    /** @param {number} index */
    ready: (index) => eventually(async () => (await admin(index, "/readyz")).ok),
    /** Runs a command with this configuration. @param {string[]} given @returns {Promise<{ code: unknown, text: string }>} */
    command: (...given) =>
      new Promise((resolve) => {
        execFile(program, [...given, "--config", file], (error, output, errors) =>
          resolve({ code: error?.code ?? 0, text: output + errors }),
        );
      }),
  };
}
