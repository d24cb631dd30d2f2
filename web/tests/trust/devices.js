// Devices of both libraries with one interface. Each has a relay of its own in front of the node.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { appendFile, readFile, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { memoryStore } from "../../client/rookery.js";
import { isLive, open, program, until } from "../../client/tests/cluster.js";
import { openSeal } from "../../e2ee/seal.js";
import { Vault } from "../../e2ee/vault.js";
import { eventually } from "../support/eventually.js";

const RUST_DEVICE = join(dirname(program), "examples/device");

export const noRustDevice = !existsSync(RUST_DEVICE) && "run `cargo build --workspace --example device`";

const HOUR = 3_600_000;

/** Returns a store that remembers its writes, so that it can be copied. */
async function copyableStore(earlier = []) {
  const [store, changes] = [memoryStore(), [...earlier]];
  await store.write(earlier);
  const write = (next) => (changes.push(...next), store.write(next));
  return { ...store, write, changes, copy: () => copyableStore(changes) };
}

export class WebDevice {
  #stores;

  constructor(relay, user) {
    Object.assign(this, { relay, user, conv: `u:${user}` });
  }

  /** Returns the digits, if the device waits for its approval. */
  async start() {
    this.#stores ??= [await copyableStore(), await copyableStore()];
    const seal = { close: (...given) => this.keys.close(...given), open: (message) => this.keys.open(message) };
    this.chat = open(this.relay.url, this.user, { store: this.#stores[0], seal });
    this.keys = openSeal(this.chat, this.#stores[1]);
    await isLive(this.chat);
    this.name = this.chat.me.value.device;
    return (await until(this.keys.device, ({ state }) => state !== "starting")).digits;
  }

  isActive() {
    return this.keys.device.value.state === "active";
  }

  /** Returns the id of the message. */
  async send(conv, draft) {
    const talk = this.chat.talk(conv);
    const { key } = await talk.send(draft);
    const find = () => this.#shown(conv).find((each) => each.key === key);
    const { mid, refusal } = await eventually(() => (find()?.mid || find()?.refusal) && find());
    if (refusal) throw refusal;
    return mid;
  }

  #shown(conv) {
    const { messages } = this.chat.talk(conv);
    if (!messages.isWatched) messages.subscribe(() => {});
    return messages.value;
  }

  /** Returns a received message. `body` is null while it is unreadable. */
  message(conv, mid) {
    const found = this.#shown(conv).find((each) => each.mid === mid);
    if (!found) return undefined;
    const { from, at, body, unreadable, replyTo = null, expiresAt, client = null, formerKeys = false } = found;
    const ttl = expiresAt ? Math.round((expiresAt - at) / 1_000) : null;
    return { from, at, body: unreadable ? null : body, replyTo, ttl, client, formerKeys };
  }

  hasGap(conv) {
    return this.#shown(conv).some(({ change }) => change?.change === "gap");
  }

  warnings(conv) {
    return { unannounced: this.#named(conv, "reader"), withOtherKeys: this.#named(conv, "keys") };
  }

  joinedWhileAway(conv) {
    return this.#named(conv, "reader", true);
  }

  #named(conv, kind, whileAway) {
    const changes = this.#shown(conv).flatMap(({ change }) => change ?? []);
    return changes.flatMap((each) => (each.change === kind && each.whileAway === whileAway ? each.users : []));
  }

  async members(conv) {
    const { group } = this.chat.talk(conv);
    return (await until(group, ({ members }) => members.length)).members.map(({ user }) => user).sort();
  }

  contact(user) {
    return this.keys.contact(user);
  }

  async verify(user) {
    await this.contact(user);
    await this.keys.verify(user);
  }

  async approve(device, digits) {
    await until(this.keys.requests, (all) => all.some((each) => each.device === device));
    await this.keys.approve(device, digits);
  }

  remove(device) {
    return this.keys.remove(device);
  }

  /** Returns the bodies of the answers to questions for earlier messages. */
  answers() {
    const tasks = this.#stores[1].changes.filter(({ table }) => table === "tasks");
    return tasks.flatMap(({ row }) => (row?.kind === ".earlier" ? row.body : []));
  }

  /** Returns all that the device has stored, as a text. */
  async stored() {
    const rowsOf = ({ changes, read }) =>
      [...new Set(changes.map(({ table }) => table))].map((table) => read(table, { from: "", to: "\uffff" }));
    return JSON.stringify(await Promise.all(this.#stores.flatMap(rowsOf)));
  }

  /** Whether the device would refuse a late copy of a message. */
  knowsErasure(conv, mid) {
    return this.chat.messages.isGone(conv, mid);
  }

  /** Copies the storage of a stopped device. Returns a function that restores the copy. */
  async copy() {
    const copies = await Promise.all(this.#stores.map((store) => store.copy()));
    return () => (this.#stores = copies);
  }

  /** Changes a stopped device as if it had asked four times for a message, the last time two hours ago. */
  async skipQuestions(mid) {
    const row = await new Vault(this.#stores[1]).get("wanted", mid);
    await this.#stores[1].write([{ table: "wanted", key: mid, row: { ...row, tries: 4, at: Date.now() - 2 * HOUR } }]);
  }

  /** Changes a stopped device as if its last connection had been some time ago. */
  async backdate(time) {
    const row = await new Vault(this.#stores[1]).get("self", "absence");
    await this.#stores[1].write([{ table: "self", key: "absence", row: { ...row, contactAt: Date.now() - time } }]);
  }

  async stop() {
    await this.chat.close();
    this.keys.stop();
  }
}

export class RustDevice {
  /** Lines of the output, also from earlier starts. */
  #lines = [];
  #process;
  #keys;
  #calls = 0;

  constructor(relay, user, name, folder) {
    Object.assign(this, { relay, user, name, conv: `u:${user}` });
    this.#keys = join(folder, `${name}.keys`);
  }

  async start() {
    const from = this.#lines.length;
    const given = [this.relay.url, this.user, "correct horse", this.name, this.#keys];
    this.#process = spawn(RUST_DEVICE, given, { stdio: ["pipe", "pipe", "inherit"] });
    createInterface(this.#process.stdout).on("line", (line) => this.#lines.push(JSON.parse(line)));
    await eventually(() => this.#lines.slice(from).some(({ live }) => live));
    return (await eventually(() => this.#lines.slice(from).find(({ active, digits }) => active || digits))).digits;
  }

  async #call(command) {
    const id = ++this.#calls;
    this.#process.stdin.write(`${JSON.stringify({ id, ...command })}\n`);
    const { ok, error } = await eventually(() => this.#lines.find((line) => line.id === id));
    if (error) throw new Error(error);
    return ok;
  }

  isActive() {
    return this.#lines.some(({ active }) => active);
  }

  send(conv, draft) {
    return this.#call({ do: "send", conv, ...(typeof draft === "string" ? { body: draft } : draft) });
  }

  message(conv, mid) {
    const found = this.#lines.findLast(({ message }) => message?.conv === conv && message.mid === mid)?.message;
    const late = this.#lines.flatMap(({ readable = [] }) => readable).find((each) => each.mid === mid);
    if (!found) return late;
    const { from, at, body, replyTo, ttl, client, formerKeys } = found;
    return { from, at, body: body ?? late?.body ?? null, replyTo, ttl, client, formerKeys };
  }

  hasGap(conv) {
    return this.#lines.some(({ gap }) => gap?.includes(conv));
  }

  warnings(conv) {
    const all = this.#warningsIn(conv);
    return {
      unannounced: all.flatMap((each) => (each.while_away ? [] : each.unannounced)),
      withOtherKeys: all.flatMap((each) => each.with_other_keys),
    };
  }

  joinedWhileAway(conv) {
    return this.#warningsIn(conv).flatMap((each) => (each.while_away ? each.unannounced : []));
  }

  #warningsIn(conv) {
    return this.#lines.flatMap(({ warning }) => (warning?.conv === conv ? warning : []));
  }

  members(conv) {
    return this.#call({ do: "readers", conv });
  }

  contact(user) {
    return this.#call({ do: "contact", user });
  }

  async verify(user) {
    await this.contact(user);
    await this.#call({ do: "verify", user, on: true });
  }

  async approve(device, digits) {
    await eventually(() => this.#lines.some(({ request }) => request === device));
    await this.#call({ do: "approve", device, digits });
  }

  remove(device) {
    return this.#call({ do: "remove", device });
  }

  stored() {
    return readFile(this.#keys, "utf8");
  }

  async knowsErasure(_, mid) {
    return (await this.stored()).includes(`"erased ${mid}"`);
  }

  async copy() {
    const copy = await readFile(this.#keys);
    return () => writeFile(this.#keys, copy);
  }

  skipQuestions(mid) {
    const due = { secs: Math.floor((Date.now() - HOUR) / 1_000), nanos: 0 };
    const changes = Object.entries({ asked: 4, due }).map(([name, value]) => [
      ["earlier", "missing", mid, name],
      value,
    ]);
    return appendFile(this.#keys, `${JSON.stringify(changes)}\n`);
  }

  backdate(time) {
    const at = { secs: Math.floor((Date.now() - time) / 1_000), nanos: 0 };
    return appendFile(this.#keys, `${JSON.stringify([[["watch", "absence", "contact_at"], at]])}\n`);
  }

  async stop() {
    if (this.#process.kill("SIGKILL")) await once(this.#process, "exit");
  }
}
