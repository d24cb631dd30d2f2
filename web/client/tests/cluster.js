// Cluster: a real cluster for tests. The environment variable ROOKERY names its program, if it is not in `target`.

import { execFile, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { cp, mkdtemp, realpath, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import WebSocket from "ws";
import { DEADLINE } from "../../tests/support/eventually.js";
import { builtPages } from "../../tests/support/built-bundle.js";
import { openChat } from "../rookery.js";
import { reservePorts } from "./ports.js";

/** @import { Chat, ChatOptions, Live } from "../rookery.js" */

/** Folder with a data directory for each node, and the secrets of their cluster. @typedef {{ data: string, secrets: { cookie: string, token: string } }} Recorded */

export const program = process.env.ROOKERY || fileURLToPath(new URL("../../../target/debug/rookery", import.meta.url));

/** Reason to skip the tests, if any. */
export const skip = existsSync(program)
  ? false
  : "no cluster: run `cargo build`, or set ROOKERY to the path of `rookery`";

/** Number of shards, unless a test asks for another one. */
const SHARDS = 6;

/** Timers with which a node that stands still for seconds on a busy machine keeps its links and its shards. */
const LONG_TIMERS = { raft: "election_ticks = 40", link: "suspect_ms = 10000" };

/** Options of `start` for measurements: the shards and the timers of the product. */
export const PRODUCT = { shards: undefined, hasProductTimers: true };

/** Returns the tables with long timers, without those that a test gives itself. @param {string} settings */
export const longTimers = (settings) =>
  Object.entries(LONG_TIMERS)
    .filter(([table]) => !settings.includes(`[${table}]`))
    .map(([table, line]) => `[${table}]\n${line}\n\n`)
    .join("");

/**
 * Writes the configuration that `rookery dev` would write, with the pages of this working tree and further settings.
 *
 * @param {string} data Directory of the cluster. @param {number} nodes @param {number} port @param {string} settings
 * @param {{ pages?: string, auth?: string, hasRelay?: boolean, secrets?: Recorded["secrets"], shards?: number,
 *   hasProductTimers?: boolean }} how
 */
async function configure(
  data,
  nodes,
  port,
  settings,
  { pages, auth = "open_registration = true", hasRelay, secrets, shards, hasProductTimers },
) {
  const secret = () => randomBytes(32).toString("hex");
  const tables = [..."abcde".slice(0, nodes)].map(
    (name, index) => `[[node]]
name = "${name}"
listen = "127.0.0.1:${port + index}"
admin_listen = "127.0.0.1:${port + 100 + index}"
cluster_listen = "127.0.0.1:${port + 200 + index}"
url = "http://127.0.0.1:${port + index}"
data = ${JSON.stringify(join(data, name))}
${hasRelay && index === 0 ? `turn_listen = "127.0.0.1:${port + 4}"` : ""}
`,
  );
  await writeFile(
    join(data, "cluster.toml"),
    `[cluster]
name = "dev"
cookie = "${secrets?.cookie ?? secret()}"
${shards ? `shards = ${shards}` : ""}

${hasProductTimers ? "" : longTimers(settings)}[auth]
token_secret = "${secrets?.token ?? secret()}"
${auth}

${tables.join("\n")}
[http]
chat = true
cors_origins = ["*"]
chat_files = ${JSON.stringify(pages ?? (await builtPages()))}
${settings}`,
  );
}

/**
 * Starts a cluster that serves the pages of this working tree. `ROOKERY_URL` names a running one instead.
 *
 * @param {number} nodes 1 to 5.
 * @param {string} [settings] Further tables of `cluster.toml`.
 * @param {{ isDefault?: boolean, previous?: string, pages?: string, auth?: string, hasRelay?: boolean, url?: string,
 *   recorded?: Recorded, shards?: number, hasProductTimers?: boolean, env?: NodeJS.ProcessEnv }} [how]
 *   `isDefault`: `dev` writes its own configuration, and
 *   serves the pages of its program. `previous`: program that runs until `upgrade`. `pages`: directory with other pages.
 *   `auth`: settings of `[auth]` in the place of the open registration.
 *   `hasRelay`: the first node relays calls, at the port of a fifth node. `url`: replaces `ROOKERY_URL`.
 *   `recorded`: data with which the nodes begin. `shards`: replaces the few shards of a test cluster.
 *   `hasProductTimers`: for a test that suspends a node or measures a failover. `env`: environment of the program.
 *   A cluster with `isDefault`, `previous` or `recorded` has the product's shards and timers.
 */
export async function start(
  nodes,
  settings = "",
  { isDefault, previous, pages, auth, hasRelay, recorded, env, url: known = process.env.ROOKERY_URL, ...preset } = {},
) {
  const nothing = async () => {};
  if (known) {
    return {
      urls: known.split(","),
      data: "",
      output: () => "",
      kill: nothing,
      processes: async () => [],
      down: nothing,
      up: nothing,
      upgrade: nothing,
      stop: nothing,
      command: async () => "",
      backup: async () => "",
      restore: nothing,
    };
  }
  const data = await realpath(await mkdtemp(join(tmpdir(), "rookery-web-")));
  const { first: port, release } = await reservePorts();
  const options = ["dev", "--empty", "--nodes", `${nodes}`, "--port", `${port}`, "--data", data];
  /** @type {import("node:child_process").ChildProcess} */
  let child;
  /** @type {string[]} */
  let urls = [];
  let text = "";
  let running = previous ?? program;

  const run = async () => {
    child = spawn(running, options, { env, stdio: ["ignore", "pipe", "pipe"] });
    text = "";
    child.stderr?.on("data", (part) => {
      text += part;
    });
    urls = await new Promise((resolve, reject) => {
      setTimeout(() => reject(new Error(`the cluster has not started in time: ${text}`)), DEADLINE).unref();
      // Both streams together can mix their lines.
      let printed = "";
      child.stdout?.on("data", (part) => {
        text += part;
        printed += part;
        const ready = /^ready (.*)$/m.exec(printed);
        if (ready?.[1]) resolve(ready[1].split(" "));
      });
      child.once("exit", () => reject(new Error(`the cluster has not started: ${text}`)));
    });
  };
  const isRunning = () => child.exitCode === null && child.signalCode === null;
  const end = async () => {
    if (!isRunning()) return;
    const ended = new Promise((resolve) => child.once("exit", resolve));
    child.kill("SIGINT");
    const late = setTimeout(() => {
      console.error(`the cluster has not stopped in time: ${text}`);
      child.kill("SIGKILL");
    }, DEADLINE);
    await ended;
    clearTimeout(late);
  };

  if (recorded) await cp(recorded.data, data, { recursive: true });
  const usual = previous || recorded ? { hasProductTimers: true } : { shards: SHARDS };
  const how = { pages, auth, hasRelay, secrets: recorded?.secrets, ...usual, ...preset };
  if (!isDefault) await configure(data, nodes, port, settings, how);
  await run();
  /** Returns the process ids of the nodes, in the order of `urls`. `asked` is the index of the node that answers. @returns {Promise<number[]>} */
  const processes = async (asked = 0) => {
    const view = await (await fetch(`http://127.0.0.1:${port + 100 + asked}/admin/cluster`)).json();
    return view.nodes.map((/** @type {{ pid: number }} */ node) => node.pid);
  };
  const names = [..."abcde".slice(0, nodes)];
  /** Runs a command of the program with the configuration of this cluster, and returns its output. @param {string[]} given */
  const command = async (...given) =>
    (await promisify(execFile)(running, [...given, "--config", join(data, "cluster.toml")], { env })).stdout;
  return {
    urls,
    data,
    command,
    /** Saves the data of all nodes, and returns the archive. The nodes stop meanwhile. */
    async backup() {
      await end();
      const archive = await mkdtemp(join(data, "backup-"));
      const sources = names.flatMap((name) => ["--data", join(data, name)]);
      await promisify(execFile)(running, ["archive", ...sources, "--to", archive], { env });
      await run();
      return archive;
    },
    /** Replaces the data of all nodes. @param {string} archive Result of `backup`. */
    async restore(archive) {
      await end();
      for (const name of names) await rm(join(data, name), { recursive: true });
      await command("restore", "--from", archive, ...names.flatMap((name) => ["--name", name]));
      await run();
    },
    /** Returns all that `dev` has printed. */
    output: () => text,
    processes,
    /** Ends a node at once, as a crash does. @param {string} url */
    async kill(url) {
      const index = urls.indexOf(url);
      process.kill(/** @type {number} */ ((await processes(index ? 0 : 1))[index]), "SIGKILL");
    },
    /** Stops all nodes until `up`. */
    down: end,
    /** Starts the nodes if they are stopped. */
    async up() {
      if (!isRunning()) await run();
    },
    /** Replaces the previous program, on the same addresses and data. */
    async upgrade() {
      await end();
      running = program;
      await run();
    },
    async stop() {
      await end();
      await release();
      await rm(data, { recursive: true });
    },
  };
}

/** Opens a chat of a user, who is registered if necessary. @param {string} url @param {string} user @param {Partial<ChatOptions>} [options] */
export function open(url, user, options) {
  return openChat({
    url,
    WebSocket: /** @type {any} */ (WebSocket),
    login: { user, password: "correct horse", register: true },
    ...options,
  });
}

/**
 * Waits until a value fulfils a condition.
 *
 * @template T @param {Live<T>} live @param {(value: T) => unknown} isWanted @param {number} [within]
 * @returns {Promise<T>}
 */
export function until(live, isWanted, within = DEADLINE) {
  return new Promise((resolve, reject) => {
    const timeout = setTimeout(() => {
      end();
      reject(new Error(`not within ${within} ms: ${isWanted}; last value: ${JSON.stringify(live.value)?.slice(-500)}`));
    }, within);
    const end = live.subscribe((value) => {
      if (!isWanted(value)) return;
      clearTimeout(timeout);
      resolve(value);
      queueMicrotask(() => end());
    });
  });
}

/** @param {Chat} chat */
export const isLive = (chat) => until(chat.link, ({ state }) => state === "live");
