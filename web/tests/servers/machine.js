// Machine: a network namespace with a folder that stands for its disk. A script stands for systemd, and runs the units.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdir, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { program } from "../../client/tests/cluster.js";
import { eventually } from "../support/eventually.js";
import { shell } from "./internet.js";

/** @import { Internet } from "./internet.js" */

export const DOMAIN = "chat.example.org";

const SYSTEMCTL = `#!/bin/sh
command_of() { sed -n "s|^ExecStart=||p" "$ROOT/etc/systemd/system/$1.service" | sed "s| /| $ROOT/|g; s|%i|$node|"; }
for word; do case $word in rookery@*) node=\${word#*@} ;; esac; done
# Like systemd, run one job of the node at a time: the caller of an earlier one can have been killed.
case $1 in restart | enable) exec 9> "$ROOT/job"; flock 9 ;; esac
pid=$(cat "$ROOT/pid" 2> /dev/null)
case $1 in
  start) exec $(command_of "$2") ;;
  reload) exec kill -HUP "$pid" ;;
  stop | restart) kill "$pid"; while kill -0 "$pid" 2> /dev/null; do sleep 0.1; done ;;
  enable) [ -e "$ROOT/broken" ] && exit 1; kill -0 "$pid" 2> /dev/null && exit 0 ;;
  *) exit 0 ;;
esac
[ "$1" = stop ] && exit 0
mkdir -p "$ROOT/var/lib/rookery" "$ROOT/var/log/rookery"
sed -n 's|^ExecStartPre=-+||p' "$ROOT"/etc/systemd/system/rookery@.service.d/*.conf 2> /dev/null | sh
$(command_of rookery@) >> "$ROOT/log" 2>&1 < /dev/null 9>&- &
echo $! > "$ROOT/pid"
`;

export class Machine {
  /** Program that the operator runs. */
  program = program;

  /** @param {Internet} internet @param {number} number */
  constructor({ folder, roots }, number) {
    this.address = `11.0.0.${number}`;
    this.root = join(folder, `disk-${number}`);
    this.config = join(this.root, "etc/rookery/cluster.toml");
    this.network = `--net=/run/netns/${number}`;
    /** @type {Record<string, string>} */
    this.env = {
      PATH: `${folder}/tools:${process.env.PATH}`,
      ROOT: this.root,
      TMPDIR: folder,
      SSL_CERT_FILE: roots,
      ROOKERY_CONFIG: this.config,
    };
  }

  /** Returns empty machines. @param {Internet} internet @param {number} count */
  static async create(internet, count) {
    const tools = join(internet.folder, "tools");
    await mkdir(tools);
    for (const [name, text] of Object.entries({ id: "#!/bin/sh\n", chown: "#!/bin/sh\n", systemctl: SYSTEMCTL }))
      await writeFile(join(tools, name), text, { mode: 0o755 });
    const machines = Array.from({ length: count }, (_, index) => new Machine(internet, index + 1));
    for (const [index, { root, address, network }] of machines.entries()) {
      const n = index + 1;
      await shell(`mkdir ${root}; ip netns add ${n}; ip link add to${n} type veth peer name eth0 netns ${n}
        ip link set to${n} master hub up
        nsenter ${network} sh -ec 'ip link set lo up; ip address add ${address}/24 dev eth0; ip link set eth0 up'`);
    }
    return machines;
  }

  /** Runs a program. @param {string[]} command @returns {Promise<{ code: unknown, text: string }>} */
  run(...command) {
    return new Promise((resolve) => {
      execFile("nsenter", [this.network, ...command], { env: this.env }, (error, out, errors) =>
        resolve({ code: error?.code ?? 0, text: out + errors }),
      );
    });
  }

  /** Runs `rookery`, which must end with this code. Returns its output. @param {number} expected @param {string[]} words */
  async rookery(expected, ...words) {
    const { code, text } = await this.run(
      this.program,
      ...words,
      ...(words[0] === "setup" ? ["--root", this.root] : []),
    );
    assert.equal(code, expected, text);
    return text;
  }

  /** Returns the words after `rookery` in the command for a new machine. @param {string[]} replaced */
  async invite(...replaced) {
    const text = await this.rookery(0, "nodes", "invite", ...replaced);
    return /^rookery (setup .*)$/m.exec(text)?.[1].split(" ") ?? assert.fail(text);
  }

  /** Waits until `rookery status` ends with this code, and returns its output. @param {number} expected @param {(text: string) => boolean} fits */
  async status(expected, fits) {
    let last = { code: /** @type {unknown} */ (0), text: "" };
    const start = Date.now();
    await eventually(async () => {
      // Each look starts a process, so a long wait looks less often.
      await new Promise((resolve) =>
        setTimeout(resolve, last.text ? Math.min(500 + (Date.now() - start) / 5, 5_000) : 0),
      );
      last = await this.run(this.program, "status");
      return last.code === expected && fits(last.text);
    }, 120).catch(() => assert.fail(last.text));
    return last.text;
  }

  /** Waits until the chat survives the loss of each of three machines. */
  isSafe() {
    return this.status(0, (text) => text.match(/chat survives/g)?.length === 3 && !text.includes("warning"));
  }

  /** Drops the packets that match a rule of nftables, without an answer. ARP goes on. */
  drop(rule = "") {
    const chain = (/** @type {string} */ hook, /** @type {string} */ side) =>
      `chain ${hook} { type filter hook ${hook} priority 0; ${side} eth0 ${rule} drop; }`;
    return shell(
      `nsenter ${this.network} nft 'table inet wall { ${chain("input", "iifname")}; ${chain("output", "oifname")}; }'`,
    );
  }

  pass() {
    return shell(`nsenter ${this.network} nft delete table inet wall`);
  }

  async isEmpty() {
    return (await readdir(this.root)).length === 0;
  }

  log() {
    return readFile(join(this.root, "log"), "utf8").catch(() => "");
  }

  async pid() {
    return Number(await readFile(join(this.root, "pid"), "utf8"));
  }

  /** Kills the node, and deletes the disk. */
  async destroy() {
    process.kill(await this.pid(), "SIGKILL");
    await rm(this.root, { recursive: true, maxRetries: 5 });
  }
}
