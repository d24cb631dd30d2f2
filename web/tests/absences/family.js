// Family: its people, their devices and their node. A device runs only during a short visit.

import { Agent } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { signatureKeyOf } from "../../e2ee/mls.js";
import { Excuses } from "../../tools/excuses.js";
import { approve } from "../walk/actions.js";
import { Device, PASSWORD, Tab } from "../walk/device.js";
import { countRefusal } from "../walk/refusals.js";
import { createSubtle } from "../walk/web-crypto.js";
import { AgeingNode, DAY } from "./ageing-node.js";
import { Judge } from "./judge.js";
import { Model, emptyMemory } from "./model.js";

/** Users of the present library. The first one is the admin of the group. */
export const PEOPLE = ["ann", "bob", "cy"];
/** User of a release. */
export const RELEASED = "old";

/** Jumps in which a device collects its questions, waits for its turn to answer, and writes its backup. In milliseconds. */
const STAY = [2_100, 3_100, 3_100];
/** Real pauses between the attempts of a wait, in milliseconds. A busy machine delays the events of the node. */
const PATIENCE = [50, 200, 1_000, 3_000, 10_000];

/** Device with a past. */
class Profile extends Device {
  addedAt = this.world.clock.now();
  memory = emptyMemory();
  /** Earlier states of this profile, oldest first: `disk`, `memory` and `day`. */
  copies = [];
  /** Whether a copy has replaced the profile. `restoredAt` is the time of the first visit after that. */
  isRestored = false;
  /** Events of the log in this visit: `ev`, `mid` and `at`. */
  events = [];
  /** Signature keys of the key packages in the last upload that the node has accepted. */
  publishedKeys = [];

  /** As in the web chat, a stored session starts without the password. */
  get login() {
    return this.id ? undefined : { ...super.login, register: this.name === `${this.user}1` };
  }

  /** Whether the library is that of 0.5.0 or before, which has no rules for long absences. */
  get isOutdated() {
    return this.user === RELEASED && this.world.hasOutdated;
  }
}

/** Pool of the devices' connections, which notes when any device writes to a chain. */
class ChainWatch extends Agent {
  /** Users whose chain the model has. */
  known = new Set();

  addRequest(request, ...more) {
    if (`${request.method} ${request.path}` === "POST /v1/devices") request.once("response", () => this.known.clear());
    super.addRequest(request, ...more);
  }
}

export class Family {
  excuses = new Excuses();
  node = new AgeingNode(this.excuses);
  clock = this.node.clock;
  model = new Model(this);
  agent = new ChainWatch({ keepAlive: true });
  subtle = createSubtle();
  devices = [];
  /** Uncaught errors of the tabs. */
  errors = [];
  /** Steps and warnings, for the reader of a failure. */
  story = [];
  /** Faults by their kind and subject. */
  faults = new Map();
  /** Recovery codes by user. */
  codes = {};
  /** Users who are away, with the time of their return. */
  away = new Map();
  #libraries;
  #begunAt = this.clock.now();
  #words = 0;
  /** Kinds of the faults that have made the judge look again, by their kind and subject. */
  #lagging = new Map();

  /** `seed` chooses the delays of storage and requests. */
  constructor(seed) {
    this.seed = seed;
  }

  /** `libraries.released` adds a fourth person. `libraries.isOutdated` says that it is of 0.5.0 or before. */
  async start(libraries, { hasShortTokens }) {
    const { node, model } = this;
    this.#libraries = libraries;
    this.hasOutdated = Boolean(libraries.isOutdated);
    this.users = [...PEOPLE, ...(libraries.released ? [RELEASED] : [])];
    await node.start({ hasShortTokens });
    this.url = node.url;
    const tabs = await Promise.all(this.users.map((user) => this.arrive(this.addDevice(user))));
    const [admin] = tabs;
    const create = async () => (this.group = (await admin.chat.createGroup("Family", this.othersOf("ann"))).conv);
    await this.must(admin, "create the group", create);
    for (const user of this.users) model.members.set(user, 0);
    await this.leave({ looks: false });
  }

  addDevice(user) {
    return new Profile(this, user, this.#libraries[user === RELEASED ? "released" : "present"]);
  }

  devicesOf(user) {
    return this.devices.filter((device) => device.user === user && !device.isLost);
  }

  othersOf(user) {
    return this.users.filter((other) => other !== user);
  }

  /** Returns the conversations in which a user has any message. */
  convsOf(user) {
    const { model } = this;
    const entries = model.entries.filter((entry) => model.isFor(entry, user));
    return [...new Set(entries.map((entry) => model.convOf(entry, user)))];
  }

  get tabs() {
    return this.devices.flatMap(({ tabs }) => tabs);
  }

  nextWord() {
    return `word~${++this.#words}~`;
  }

  get day() {
    return (this.clock.now() - this.#begunAt) / DAY;
  }

  tell(device, deed) {
    this.story.push(`day ${this.day.toFixed(1)}: ${device.name} ${deed}`);
  }

  /** Adds a warning to the story, without its stack. Each long absence ends a token. */
  log(warning) {
    if (!warning.includes("the token has expired")) this.story.push(`    ${warning.split("\n")[0]}`);
  }

  /** Takes a frame or an answer of the node. */
  received(device, value) {
    countRefusal(this.excuses, value);
    this.#record(device, value);
  }

  #record(device, value) {
    if (value?.ev === "message" || value?.ev === "erased")
      device.events.push({ ev: value.ev, mid: value.d.mid, at: this.clock.now() });
    if (value?.mid && value.body) this.model.fetched(device, value.mid);
    else if (typeof value === "object") for (const part of Object.values(value ?? {})) this.#record(device, part);
  }

  /** Takes a request of a device that the node has accepted. */
  accepted(device, route, body) {
    if (route !== "PUT devices/*/keys") return;
    const { single = [], last, long } = JSON.parse(body);
    device.publishedKeys = [...single, last, long].filter(Boolean).map(signatureKeyOf);
  }

  /** Lets a long time pass while all pages are closed. */
  async wait(ms) {
    this.agent.destroy();
    await this.node.age(ms, this.users.filter((user) => this.model.hasSpare(user)).length);
  }

  /** Lets seconds pass until a condition holds. Returns whether it does. */
  async until(isMet, pauses = PATIENCE) {
    for (const pause of pauses) {
      if (await this.clock.until(isMet, 6)) return true;
      await sleep(pause);
    }
    return !!(await isMet());
  }

  /** Runs an action of a user that has no reason to fail. */
  async must(tab, name, action) {
    let outcome;
    void Promise.allSettled([action()]).then(([result]) => (outcome = result));
    await this.until(() => outcome);
    if (outcome?.status !== "fulfilled")
      throw new Error(`${tab.device.name} cannot ${name}: ${outcome?.reason.message ?? "no result"}`);
    return outcome.value;
  }

  /** Opens the chat on a device, and does all that the chat asks for. Returns the tab when it can write. */
  async arrive(device) {
    const tab = device.tabs[0] ?? (await this.#open(device));
    if (!tab.isActive) await this.#getApproved(tab);
    if (!(await this.until(() => tab.isActive))) throw new Error(`${device.name} stays ${tab.keys}`);
    await this.learnChain(tab);
    return tab;
  }

  async #open(device) {
    const tab = new Tab(device);
    device.tabs.push(tab);
    const isSettled = () => tab.isLive && tab.keys !== "starting";
    const isSignedOut = () => tab.chat.link.value.state === "signed-out";
    await this.until(() => isSettled() || isSignedOut());
    if (isSignedOut())
      await this.must(tab, "sign in", () => tab.chat.signIn({ user: device.user, password: PASSWORD }));
    if (!(await this.until(isSettled))) throw new Error(`${device.name} stays ${tab.chat.link.value.state}`);
    device.id = tab.chat.me.value.device;
    // The stored state of the keys counts until the device has compared it with the chain.
    await this.clock.calm();
    await this.clock.pass(150);
    const isInChain = () => this.learnChain(tab).then(() => this.model.keyOf(device));
    await this.until(async () => tab.keys === "waiting" || (await isInChain()));
    return tab;
  }

  /** The user takes another device, or else the recovery code, or else starts over. */
  async #getApproved(tab) {
    const { device, seal } = tab;
    const { user } = device;
    if (!seal.device.value.digits) {
      await this.must(tab, "agree with the new chain", () => seal.verify(user, false));
      await this.until(() => tab.isActive || seal.device.value.digits);
    }
    await this.learnChain(tab);
    for (const other of this.devicesOf(user).filter((each) => each !== device && this.model.keyOf(each))) {
      const helper = other.tabs[0] ?? (await this.#open(other));
      if (tab.isActive || !helper.isActive) continue;
      this.tell(other, `approves ${device.name}`);
      await this.until(() => helper.seal.requests.value.some((request) => request.device === device.id));
      await approve(helper, tab);
      return;
    }
    if (tab.isActive) return;
    if (!this.model.hasSpare(user)) return this.startOver(tab);
    this.tell(device, "recovers with the code");
    await this.must(tab, "recover", () => seal.recover({ code: this.codes[user] }));
  }

  async startOver(tab) {
    this.tell(tab.device, "starts over");
    await this.must(tab, "start over", () => tab.seal.beginAnew());
    await this.learnChain(tab);
  }

  async learnChain({ device: { user } }) {
    if (this.agent.known.has(user)) return;
    this.agent.known.add(user);
    const old = this.model.chainOf(user)?.id;
    this.model.learnChain(user, await this.node.chainOf(user));
    if (old && old !== this.model.chainOf(user).id) this.log(`${user} has a new chain`);
  }

  /** Agrees with new keys of the others, as the chat asks its user to. */
  async agree(tab) {
    const states = this.convsOf(tab.device.user).map((conv) => tab.seal.state(conv));
    const ends = states.map((state) => state.subscribe(() => {}));
    await this.clock.calm();
    await this.until(() => states.every(({ value }) => value.state !== "checking"));
    const users = new Set(states.flatMap(({ value }) => value.newKeys));
    for (const end of ends) end();
    for (const user of users) {
      this.tell(tab.device, `agrees with the new keys of ${user}`);
      await this.must(tab, "agree", () => tab.seal.verify(user, false));
    }
  }

  /** Enters the recovery code if the chat asks for it. */
  async openBackup(tab) {
    const { user } = tab.device;
    if (tab.seal.backup.value.state !== "locked" || !this.model.hasSpare(user)) return;
    this.tell(tab.device, "opens the backup with the code");
    await this.must(tab, "open the backup", () => tab.seal.openBackup({ code: this.codes[user] }));
  }

  /** Opens all conversations of tabs, and scrolls them to their start. */
  async scroll(tabs) {
    const toStart = async (tab, conv) => {
      tab.screen(conv);
      while (await tab.chat.talk(conv).earlier());
    };
    const all = (tab) => Promise.all(this.convsOf(tab.device.user).map((conv) => toStart(tab, conv)));
    if (tabs.length) await this.must(tabs[0], "scroll", () => Promise.all(tabs.map(all)));
  }

  /** Lets the open tabs work for some seconds. */
  async stay() {
    await this.clock.pass(...STAY);
    for (const tab of this.tabs) {
      const { device } = tab;
      // An event of the last moment may not be stored yet.
      const isStored = ({ at }) => at < this.clock.now() - STAY.at(-1);
      for (const { ev, mid } of device.events.filter(isStored))
        device.memory[ev === "message" ? "delivered" : "erasures"].add(mid);
    }
  }

  /** Whether the judge has found only faults that are known. */
  isClear(judge) {
    return judge.faults.every(({ kind, subject }) => this.faults.has(`${kind} ${subject}`));
  }

  /** Reports the safety faults of a look, which no later look can excuse. Returns its judge. */
  noteLook(judge) {
    this.report(judge.faults.filter(({ isSafety }) => isSafety));
    for (const { kind, subject } of judge.faults) this.#lagging.set(`${kind} ${subject}`, kind);
    return judge;
  }

  /** Reports all faults of the last look, and counts its excuses and the faults that have healed before it. */
  conclude(judge) {
    this.report(judge.faults);
    this.excuses.add(judge.excuses.counts);
    for (const [id, kind] of this.#lagging) if (!this.faults.has(id)) this.excuses.grant(`${kind} until a later look`);
    this.#lagging.clear();
  }

  report(faults) {
    for (const { kind, subject, text } of faults) {
      if (this.faults.has(`${kind} ${subject}`)) continue;
      this.faults.set(`${kind} ${subject}`, { kind, text });
      this.story.push(`    FAULT ${kind}: ${text}`);
    }
  }

  /** Ends the visit of all open tabs. With `looks`, their users open each conversation before, and the judge watches. */
  async leave({ looks = true } = {}) {
    const judged = looks ? this.tabs.filter((tab) => tab.isActive) : [];
    await this.scroll(judged);
    await this.stay();
    for (const tab of this.tabs) await this.learnChain(tab);
    let judge;
    const look = () => (judge = this.noteLook(new Judge(this, judged).checkVisit()));
    await this.until(() => this.isClear(look()), PATIENCE.slice(0, 3));
    this.conclude(await judge.checkDisks());
    judge.remember();
    await this.close();
  }

  async close() {
    for (const tab of this.tabs) {
      // Only a user with several devices can have a forgotten one.
      const asks = tab.isLive && tab.isActive && this.model.deviceIdsOf(tab.device.user).length > 1;
      this.model.visited(
        tab.device,
        asks ? await this.must(tab, "list the devices", () => tab.chat.devices()) : undefined,
      );
    }
    this.report(Judge.faultsBesideScreens(this));
    await this.clock.calm();
    for (const device of this.devices) {
      device.close();
      device.events = [];
    }
  }

  async stop() {
    for (const device of this.devices) device.close();
    this.agent.destroy();
    await this.node.stop();
  }
}
