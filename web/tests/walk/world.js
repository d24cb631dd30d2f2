// World of a walk: a node of its own, the users, and their devices.

import { cp, mkdtemp, rename, rm } from "node:fs/promises";
import { Agent } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Nodes } from "../../client/network/http.js";
import { start } from "../../client/tests/cluster.js";
import { Excuses } from "../../tools/excuses.js";
import { eventually } from "../support/eventually.js";
import { Backups } from "./backups.js";
import { Clock } from "./clock.js";
import { Device, PASSWORD } from "./device.js";
import { Model } from "./model.js";
import { NodeClock, leadOf } from "./node-clock.js";
import { countRefusal } from "./refusals.js";
import { Terminal } from "./terminal.js";
import { createSubtle } from "./web-crypto.js";

/** Users whose screens are judged. The first one is the admin of the group. */
export const PEOPLE = ["ann", "bob", "cy"];
/** Users of the last release, of the Rust client, and without keys. */
export const [RELEASED, RUST, SCRIPT] = ["old", "rust", "script"];

export class World {
  backups = new Backups();
  agent = new Agent({ keepAlive: true });
  subtle = createSubtle();
  devices = [];
  /** Uncaught errors of the tabs. */
  errors = [];
  /** Steps and warnings, for the reader of a failure. */
  story = [];
  /** Recovery codes by user. */
  codes = {};
  /** Users whose addition to the group has no answer yet. */
  adding = new Set();
  /** Whether a restore or a rollback can undo the present changes on the node. */
  isUndoable = false;
  /** User and `mid` of each event `erased` that has reached a tab. */
  erasures = new Set();
  /** Excuses during the steps. Each look of the judge has its own. */
  excuses = new Excuses();
  #tokens = {};
  #lead;

  /** `seed` chooses the date, and the delays of storage and requests. */
  constructor(seed) {
    this.seed = seed;
    this.#lead = leadOf(seed);
    this.clock = new Clock(this.#lead);
    this.model = new Model(() => Date.now() + this.#lead);
  }

  /** `libraries.released` and `hasTerminal` add the other clients. */
  async start({ present, released, hasTerminal }) {
    this.loadPresent = present;
    this.folder = await mkdtemp(join(tmpdir(), "rookery-walk-"));
    const { env } = await NodeClock.create(this.folder, this.#lead);
    this.cluster = await start(1, "", { url: "", pages: this.folder, shards: 2, env });
    [this.url] = this.cluster.urls;
    this.nodes = new Nodes(this.url);
    this.users = [...PEOPLE, ...(released ? [RELEASED] : []), ...(hasTerminal ? [RUST] : [])];
    for (const user of [...this.users, SCRIPT])
      this.#tokens[user] = (await this.nodes.call("POST /v1/register", { user, password: PASSWORD })).token;
    const pairs = this.users.flatMap((user) => this.users.flatMap((other) => (other === user ? [] : [[user, other]])));
    await Promise.all(pairs.map(([user, other]) => this.call(user, "PUT /v1/contacts/{user}", { user: other })));
    if (hasTerminal) this.terminal = new Terminal(this.url, RUST, this.folder, env);
    for (const user of PEOPLE) new Device(this, user, present);
    if (released) new Device(this, RELEASED, released);
    const tabs = await Promise.all(this.devices.map((device) => device.open()));
    await eventually(() => this.clock.until(() => tabs.every((tab) => tab.isLive && tab.isActive)));
    if (hasTerminal)
      await eventually(async () => (await this.call(RUST, "GET /v1/users/{user}/devices", { user: RUST })).entries[0]);
    const members = this.users.filter((user) => user !== "ann" && user !== "cy");
    const group = await tabs[0].chat.createGroup("Choir", members);
    this.group = group.conv;
    if (!(await tabs[0].tries(() => group.send("word~1000~")))) throw new Error("the group has no first message");
    // Without this mark of level 4, a member without keys makes newcomers write clear text.
    this.marksGroups = (await this.call("ann", "GET /v1/groups/{group}", { group: this.group.slice(2) })).encrypted;
  }

  /** Makes a call as a user, without any device. */
  call(user, call, given) {
    return this.nodes.call(call, given, this.#tokens[user]);
  }

  /** Takes a frame or an answer of the node. */
  received({ user }, value) {
    countRefusal(this.excuses, value);
    if (value?.ev === "erased") this.erasures.add(`${user} ${value.d.mid}`);
    if (value?.ev === "group" && value.d.conv === this.group) this.#groupChanged(value.d);
  }

  /** Takes a request of a device that the node has accepted. @param {Device} device @param {string} route */
  accepted({ user, disk }, route) {
    if (route === "PUT backup") this.backups.written(user, disk.valuesOf("backup-segments"), this.isUndoable);
  }

  #groupChanged({ change, users, at }) {
    if (change === "removed") for (const user of users) this.model.removed(user, at);
    if (change !== "added" || this.isUndoable) return;
    // A new message can share the refusal of a request that is still running.
    void this.clock.calm().then(() => users.forEach((user) => this.model.added(user, at)));
  }

  log(line) {
    this.story.push(`    ${line}`);
  }

  devicesOf(user) {
    return this.devices.filter((device) => device.user === user && !device.isLost);
  }

  convsOf(user) {
    return [this.group, ...this.users.filter((other) => other !== user).map((other) => `u:${other}`)];
  }

  /** Gives the model the present logs of all users. */
  async readLogs() {
    for (const user of this.users) {
      const rows = [];
      for (let page = { more: true }; page.more; rows.unshift(...page.messages))
        page = await this.call(user, "GET /v1/messages", { limit: 200, before: page.next });
      const { epoch } = await this.call(user, "GET /v1/conversations", { limit: 1 });
      this.model.learn(user, epoch, rows);
    }
  }

  /** Returns the number of the newest entry in the log of a user. */
  async headOf(user) {
    return (await this.call(user, "GET /v1/conversations", { limit: 1 })).n;
  }

  /** Copies the data directory of the stopped node. */
  async takeSnapshot() {
    const { cluster } = this;
    this.isUndoable = true;
    await cluster.down();
    await cp(join(cluster.data, "a"), join(cluster.data, "snapshot"), { recursive: true });
    await cluster.up();
  }

  /** Puts the snapshot back without any command of the node, as a provider does. */
  async rollBack() {
    const { cluster } = this;
    await this.readLogs();
    this.model.rolledBack();
    await cluster.down();
    await rm(join(cluster.data, "a"), { recursive: true });
    await rename(join(cluster.data, "snapshot"), join(cluster.data, "a"));
    await cluster.up();
    this.isUndoable = false;
  }

  async killNode() {
    const [pid] = await this.cluster.processes();
    process.kill(pid, "SIGKILL");
    await this.cluster.down();
    await this.cluster.up();
  }

  async stop() {
    for (const device of this.devices) device.close();
    this.clock.stop();
    this.agent.destroy();
    await this.terminal?.stop();
    await this.cluster?.stop();
    await rm(this.folder, { recursive: true });
  }
}
