// Cluster: a real cluster for tests. The environment variable ROOKERY names its program, if it is not in `target`.

import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { appendFile, mkdtemp, rm } from "node:fs/promises";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import WebSocket from "ws";
import { openChat } from "../rookery.js";

/** @import { Chat, ChatOptions, Live } from "../rookery.js" */

const pages = fileURLToPath(new URL("../../", import.meta.url));
const program = process.env.ROOKERY || fileURLToPath(new URL("../../../target/debug/rookery", import.meta.url));

/** Reason to skip the tests, if any. */
export const skip = existsSync(program) ? false : "no cluster: run `cargo build`, or set ROOKERY to the path of `rookery`";

/** Returns a port that is free, as are the others that a cluster uses. The system gives none of them to clients. */
async function freePort() {
  for (;;) {
    const port = 22_000 + Math.floor(Math.random() * 10_000);
    const free = await Promise.all([0, 100, 200, 300].flatMap((offset) => [0, 1, 2].map((node) => isFree(port + offset + node))));
    if (!free.includes(false)) return port;
  }
}

/** Time to start or to stop all nodes on a busy machine, in milliseconds. */
const PATIENCE = 60_000;

/** @param {number} port @returns {Promise<boolean>} */
function isFree(port) {
  const server = createServer();
  return new Promise((resolve) => {
    server.once("error", () => resolve(false)).listen(port, "127.0.0.1", () => server.close(() => resolve(true)));
  });
}

/**
 * Starts a cluster that serves the pages of this working tree. `ROOKERY_URL` names a running one instead.
 *
 * @param {number} nodes
 * @param {string} [settings] Further tables of `cluster.toml`.
 */
export async function start(nodes, settings = "") {
  const nothing = async () => {};
  if (process.env.ROOKERY_URL) return { urls: process.env.ROOKERY_URL.split(","), kill: nothing, processes: async () => [], down: nothing, up: nothing, stop: nothing };
  const data = await mkdtemp(join(tmpdir(), "rookery-web-"));
  const port = await freePort();
  const options = ["dev", "--empty", "--nodes", `${nodes}`, "--port", `${port}`, "--data", join(data, "dev")];
  const config = join(data, "dev", "cluster.toml");
  /** @type {import("node:child_process").ChildProcess} */
  let child;
  /** @type {string[]} */
  let urls = [];
  let text = "";

  const run = async () => {
    child = spawn(program, options, { stdio: ["ignore", "pipe", "pipe"] });
    text = "";
    child.stderr?.on("data", (part) => { text += part; });
    urls = await new Promise((resolve, reject) => {
      setTimeout(() => reject(new Error(`the cluster has not started in time: ${text}`)), PATIENCE).unref();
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
    }, PATIENCE);
    await ended;
    clearTimeout(late);
  };

  // `dev` writes the configuration first. The cluster then starts again with one more setting.
  child = spawn(program, options, { stdio: "ignore" });
  while (!existsSync(config) && isRunning()) await pause(5);
  await end();
  await appendFile(config, `chat_files = ${JSON.stringify(pages)}\n${settings}`);
  await run();
  /** Returns the process ids of the nodes, in the order of `urls`. `asked` is the index of the node that answers. @returns {Promise<number[]>} */
  const processes = async (asked = 0) => {
    const view = await (await fetch(`http://127.0.0.1:${port + 100 + asked}/admin/cluster`)).json();
    return view.nodes.map((/** @type {{ pid: number }} */ node) => node.pid);
  };
  return {
    urls,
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
    async stop() {
      await end();
      await rm(data, { recursive: true });
    },
  };
}

/** Opens a chat of a user, who is registered if necessary. @param {string} url @param {string} user @param {Partial<ChatOptions>} [options] */
export function open(url, user, options) {
  return openChat({ url, WebSocket: /** @type {any} */ (WebSocket), login: { user, password: "correct horse", register: true }, ...options });
}

/**
 * Waits until a value fulfils a condition.
 *
 * @template T @param {Live<T>} live @param {(value: T) => unknown} isWanted @param {number} [within]
 * @returns {Promise<T>}
 */
export function until(live, isWanted, within = 10_000) {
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
export const isLive = (chat) => until(chat.link, ({ state }) => state === "live", 20_000);
