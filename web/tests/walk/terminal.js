// Terminal chat in a walk: the Rust client, as a process with the clock of the node.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { program } from "../../client/tests/cluster.js";
import { eventually } from "../support/eventually.js";
import { PASSWORD } from "./device.js";

const CHAT = process.env.ROOKERY_CHAT ?? join(dirname(program), "examples/chat");

export const hasTerminal = existsSync(CHAT);

export class Terminal {
  output = "";
  #process;
  #keys;

  constructor(url, user, keys, env) {
    this.user = this.name = user;
    this.#keys = keys;
    const options = { url, user, password: PASSWORD, keys, with: user };
    this.#process = spawn(
      CHAT,
      Object.entries(options).flatMap(([name, value]) => [`--${name}`, value]),
      { env },
    );
    for (const stream of [this.#process.stdout, this.#process.stderr])
      stream.setEncoding("utf8").on("data", (text) => (this.output += text));
  }

  /** Opens a conversation, which prints its missed messages. */
  open(conv) {
    this.#process.stdin.write(`/to ${conv.replace("u:", "")}\n`);
  }

  /** Returns whether a node has accepted the text. */
  async send(conv, text) {
    this.open(conv);
    this.#process.stdin.write(`${text}\n`);
    const result = new RegExp(`(✓ \\d+ |not sent: ")${text}`);
    return (await eventually(() => result.exec(this.output)))[1].startsWith("✓");
  }

  /** Returns the content of the file of keys. */
  stored() {
    const files = readdirSync(this.#keys, { recursive: true }).filter((name) => name.endsWith(".keys"));
    return files.map((name) => readFileSync(join(this.#keys, name), "utf8")).join();
  }

  async stop() {
    if (this.#process.kill("SIGKILL")) await once(this.#process, "exit");
  }
}
