// Bot process: `rookery-bot` with a folder of its own. `ROOKERY_BOT` names it, if it is not beside `rookery`.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { program as node, skip as noCluster } from "../../client/tests/cluster.js";
import { reservePorts } from "../../client/tests/ports.js";
import { startServer } from "./programs.js";

const program = process.env.ROOKERY_BOT || join(dirname(node), "rookery-bot");

/** Reason to skip the tests, if any. */
export const skip = noCluster || (!existsSync(program) && "no bot: run `cargo build --workspace --bin rookery-bot`");

export class BotProcess {
  /** Running `serve`. @type {Awaited<ReturnType<typeof startServer>> | undefined} */
  server;
  /** Result of `rookery-bot chats --json` at the last start of `serve`. @type {any} */
  overview;
  folder = "";
  port = 0;
  #release = async () => {};

  /** Returns a bot with an empty folder. */
  static async create() {
    const bot = new BotProcess();
    bot.folder = await mkdtemp(join(tmpdir(), "rookery-bot-"));
    ({ first: bot.port, release: bot.#release } = await reservePorts());
    return bot;
  }

  /** Joins by a link in a new folder. @param {string} link */
  static async join(link) {
    const bot = await BotProcess.create();
    await bot.succeed(["join", link]);
    return bot;
  }

  /** Runs a command. @param {string[]} options @param {string | Buffer} [input] */
  async run(options, input = "") {
    const child = spawn(program, ["--dir", this.folder, ...options]);
    let output = "";
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (part) => (output += part));
    child.stdin.on("error", () => {
      // A command can end without reading its input.
    });
    child.stdin.end(input);
    const [code] = await once(child, "close");
    return { code, output };
  }

  /** Runs a command that must succeed, and returns its output. @param {string[]} options @param {string | Buffer} [input] */
  async succeed(options, input) {
    const { code, output } = await this.run(options, input);
    assert.equal(code, 0, `${options.join(" ")}: ${output}`);
    return output;
  }

  /** Starts `serve`. With `overview` from an earlier start, it does not wait for the cluster. */
  async serve(/** @type {string[]} */ ...flags) {
    const options = ["--dir", this.folder, "serve", "--listen", `127.0.0.1:${this.port}`, ...flags];
    this.server = await startServer(program, options, this.port);
    this.overview ??= JSON.parse(await this.succeed(["chats", "--json"]));
  }

  /** Returns `id` and `hook` of a chat. @param {string} name */
  chat(name) {
    return this.overview.chats.find((/** @type {{ name: string }} */ chat) => chat.name === name);
  }

  /** Calls a method of Telegram's API, and returns the whole answer. @param {string} method @param {object} [parameters] @param {Record<string, string>} [headers] @returns {Promise<any>} */
  async call(method, parameters, headers) {
    const body = parameters instanceof FormData ? parameters : JSON.stringify(parameters);
    const url = `${this.overview.api}/bot${this.overview.token}/${method}`;
    return (await fetch(url, { method: "POST", body, headers })).json();
  }

  /** Returns the resident memory of `serve` or its peak, in MiB. @param {"VmRSS" | "VmHWM"} field */
  async memory(field) {
    const status = await readFile(`/proc/${this.server?.child.pid}/status`, "utf8");
    return Number(new RegExp(`${field}:\\s*(\\d+)`).exec(status)?.[1]) / 1_024;
  }

  async remove() {
    await this.server?.stop();
    await this.#release();
    await rm(this.folder, { recursive: true });
  }
}
