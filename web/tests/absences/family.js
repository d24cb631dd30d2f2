// Family: its people, their club, their devices and their node. A device runs only during a short visit.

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
import { KeyBudget, generationIn } from "./key-budget.js";
import { Model, emptyMemory } from "./model.js";
import { Questions } from "./questions.js";

/** Users of the present library. The first one is the admin of both groups. */
const PEOPLE = ["ann", "bob", "cy"];
export const [ADMIN] = PEOPLE;
/** User of a release. */
export const RELEASED = "old";
/** Members of the club outside the family who take steps, and those who join it later. All others only write at its meetings. */
const [ACTIVE_MEMBERS, LATE_MEMBERS] = [2, 2];

/** Jumps in which a device collects its questions, waits for its turn to answer, and writes its backup. In milliseconds. */
const STAY = [2_100, 3_100, 3_100];
/** Real pauses between the attempts of a wait, in milliseconds. A busy machine delays the events of the node. */
const PATIENCE = [50, 200, 1_000, 3_000, 10_000];

const isSettled = (tab) => tab.isLive && tab.keys !== "starting";
/** A tab whose storage is only slow starts by itself. A login would make it another device. */
const isSignedOut = ({ chat: { link } }) =>
  link.value.state === "signed-out" && link.value.refusal?.reasonCode !== "no_storage";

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

  get subtle() {
    const { subtle, questions } = this.world;
    const encrypt = (algorithm, key, data) => {
      questions.encrypting(this, data);
      return subtle.encrypt(algorithm, key, data);
    };
    return { ...subtle, encrypt };
  }

  /** Twenty tabs in one process can outlast the patience of one. The judge checks that the wait ends. */
  blocked() {
    this.world.excuses.grant("slow storage");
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
  model = new Model(this);
  agent = new ChainWatch({ keepAlive: true });
  subtle = createSubtle();
  /** The tabs treat the messages of strangers as requests, as the web chat does. */
  hasRequests = true;
  devices = [];
  /** Groups by their conversation: `title`, the `users` who belong in it, and its `budget` of key generations. */
  groups = new Map();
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
  #begunAt;
  #words = 0;
  /** Kinds of the faults that have made the judge look again, by their kind and subject. */
  #lagging = new Map();

  /** `seed` chooses the date, and the delays of storage and requests. */
  constructor(seed) {
    this.seed = seed;
    this.node = new AgeingNode(this.excuses, seed);
    this.clock = this.node.clock;
    this.questions = new Questions(this.clock);
    this.#begunAt = this.clock.now();
  }

  /**
   * `libraries.released` adds a fourth person.
   * `outsiders` is the number of the club's members beside the family. Without any, there is no club.
   */
  async start(libraries, { hasShortTokens, outsiders = 0 }) {
    const { node } = this;
    this.#libraries = libraries;
    this.relatives = [...PEOPLE, ...(libraries.released ? [RELEASED] : [])];
    const members = Array.from({ length: outsiders }, (_, i) => `member-${String.fromCharCode(97 + i)}`);
    this.users = [...this.relatives, ...members];
    this.quiet = new Set(members.slice(ACTIVE_MEMBERS));
    await node.start({ hasShortTokens });
    this.url = node.url;
    const [admin] = await this.arriveAll(this.users.map((user) => this.addDevice(user)));
    this.group = await this.#createGroup(admin, "family", this.relatives, this.relatives);
    if (outsiders) this.club = await this.#createGroup(admin, "club", this.users, this.users.slice(0, -LATE_MEMBERS));
    await this.leave({ looks: false });
  }

  async #createGroup(admin, title, users, first) {
    const { conv } = await this.must(admin, "create a group", () => admin.chat.createGroup(title, first.slice(1)));
    this.groups.set(conv, { title, users, budget: new KeyBudget(this, conv) });
    this.regrouped(conv, first, true);
    return conv;
  }

  /** Users have joined a group, or have left it. */
  regrouped(conv, users, areMembers) {
    this.model.regrouped(conv, users, areMembers);
    this.groups.get(conv).budget.changed();
  }

  budgetsOf(user) {
    return this.model.groupsOf(user).map((conv) => this.groups.get(conv).budget);
  }

  async deleteAccount(user) {
    for (const device of this.devicesOf(user)) device.lose();
    for (const device of this.devices) if (device.user === user) device.isLoggedOut = true;
    await this.node.deleteAccount(user);
    this.model.deleted(user);
    for (const conv of this.model.groupsOf(user)) this.regrouped(conv, [user], false);
    this.users = this.users.filter((each) => each !== user);
  }

  addDevice(user) {
    return new Profile(this, user, this.#libraries[user === RELEASED ? "released" : "present"]);
  }

  devicesOf(user) {
    return this.devices.filter((device) => device.user === user && !device.isLost);
  }

  /** Returns the relatives to whom a user can write. */
  othersOf(user) {
    return this.relatives.filter((other) => other !== user && this.users.includes(other));
  }

  nameOf(conv) {
    return this.groups.has(conv) ? `the ${this.groups.get(conv).title}` : conv;
  }

  /** Returns the groups of a user, and the other conversations in which the user has any message. */
  convsOf(user) {
    const { model } = this;
    const entries = model.entries.filter((entry) => model.isFor(entry, user));
    return [...new Set([...model.everJoinedBy(user), ...entries.map((entry) => model.convOf(entry, user))])];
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
    if (route === "POST messages") this.#posted(device, JSON.parse(body));
    if (route === "POST devices") for (const budget of this.budgetsOf(device.user)) budget.changed();
    if (route !== "PUT devices/*/keys") return;
    const { single = [], last, long } = JSON.parse(body);
    device.publishedKeys = [...single, last, long].filter(Boolean).map(signatureKeyOf);
  }

  #posted(device, { to, cid, body }) {
    const number = generationIn(body);
    if (!number) return this.#checkQuestion(this.questions.posted(device, to));
    if (!this.groups.has(to)) return;
    this.log(`${device.name} begins generation ${number} of ${this.nameOf(to)}`);
    if (this.groups.get(to).budget.begun(device, cid, number)) return;
    const text = `no event justifies generation ${number} of ${this.nameOf(to)}, which ${device.name} has begun`;
    this.report([{ kind: "too many generations", subject: to, text }]);
  }

  #checkQuestion(question) {
    if (!question) return;
    const { device, to, mids } = question;
    const entries = this.model.entries.filter(({ mid }) => mids.includes(mid));
    const asked = mids.length ? entries.map(({ word }) => word).join(" ") || "a setting" : "all messages";
    this.log(`${device.name} asks ${this.nameOf(to)} for ${asked}`);
    const late = to !== `u:${device.user}` && entries.find((entry) => this.model.isPastAsking(entry, device.user));
    if (!late) return;
    const text = `${device.name} asks for ${late.word}, which nobody may send any more`;
    this.report([{ kind: "pointless question", subject: device.name, text }]);
  }

  /** Lets a long time pass. */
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

  /** Opens the chat on devices of different users, all at once. */
  async arriveAll(devices) {
    const tabs = devices.map((device) => device.tabs[0] ?? this.#startTab(device));
    await this.until(() => tabs.every((tab) => isSettled(tab) || isSignedOut(tab)));
    await this.#letCompare();
    for (const tab of tabs) {
      await this.#connect(tab);
      await this.arrive(tab.device);
    }
    return tabs;
  }

  #startTab(device) {
    // Without key packages, the device was left out of the last generations.
    if (!device.isOffline && this.model.keyOf(device) && !this.model.isReachable(device))
      for (const budget of this.budgetsOf(device.user)) budget.recovered(device.user);
    const tab = new Tab(device);
    device.tabs.push(tab);
    return tab;
  }

  async #open(device) {
    const tab = this.#startTab(device);
    await this.until(() => isSettled(tab) || isSignedOut(tab));
    if (!isSignedOut(tab)) await this.#letCompare();
    await this.#connect(tab);
    return tab;
  }

  /** The stored state of the keys counts until a device has compared it with the chain. */
  async #letCompare() {
    await this.clock.calm();
    await this.clock.pass(150);
  }

  /** Signs in if the session has ended, and waits until the tab knows whether it is in the chain. */
  async #connect(tab) {
    const { device } = tab;
    if (isSignedOut(tab)) {
      await this.must(tab, "sign in", () => tab.chat.signIn({ user: device.user, password: PASSWORD }));
      await this.until(() => isSettled(tab));
      await this.#letCompare();
    }
    if (!(await this.until(() => isSettled(tab)))) throw new Error(`${device.name} stays ${tab.chat.link.value.state}`);
    device.id = tab.chat.me.value.device;
    const isInChain = () => this.learnChain(tab).then(() => this.model.keyOf(device));
    await this.until(async () => tab.keys === "waiting" || (await isInChain()));
  }

  /** Opens the chat on a device without a connection, and lets the judge look at its first screens. */
  async lookOffline(device) {
    device.isOffline = true;
    const tab = this.#startTab(device);
    await this.until(() => tab.chat.me.value || isSignedOut(tab));
    for (const conv of this.convsOf(device.user)) tab.screen(conv);
    await this.clock.calm();
    this.report(new Judge(this, [tab]).checkOffline().faults);
    device.close();
    device.isOffline = false;
  }

  /** The user takes another device, or else the recovery code, or else starts over. */
  async #getApproved(tab) {
    const { device, seal } = tab;
    const { user } = device;
    for (const budget of this.budgetsOf(user)) budget.recovered(user);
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

  /** Accepts message requests and new keys of the others, as the chat asks its user to. */
  async agree(tabs) {
    const states = tabs.map((tab) => this.convsOf(tab.device.user).map((conv) => tab.seal.state(conv)));
    const ends = states.flat().map((state) => state.subscribe(() => {}));
    await this.clock.calm();
    await this.until(() => states.flat().every(({ value }) => value.state !== "checking"));
    const decisions = tabs.flatMap((tab, i) => {
      const users = [...new Set(states[i].flatMap(({ value }) => value.newKeys))];
      if (users.length) this.tell(tab.device, `agrees with the new keys of ${users.join(", ")}`);
      const isOpen = ({ conv, request }) => request && this.users.includes(conv.slice(2));
      const requests = tab.chat.conversations.value.filter(isOpen);
      return [
        ...users.map((user) => () => tab.seal.verify(user, false)),
        ...requests.map(
          ({ conv }) =>
            () =>
              tab.chat.talk(conv).accept(),
        ),
      ];
    });
    for (const end of ends) end();
    if (decisions.length) await this.must(tabs[0], "agree", () => Promise.all(decisions.map((decide) => decide())));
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
    const look = async () => (judge = this.noteLook(await new Judge(this, judged).checkVisit().checkDisks()));
    await this.until(async () => this.isClear(await look()), PATIENCE.slice(0, 3));
    this.conclude(judge);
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
    for (const { budget } of this.groups.values()) budget.endVisit();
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
