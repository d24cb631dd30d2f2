// Order: one device of the user Ann, whose tabs run the real library on a simulated browser and node. The backup and the
// answers of other devices pass through the code of the encryption, without a cipher.

import { BUSY_LOCK } from "../../client/tabs/socket-claim.js";
import { Excuses } from "../../tools/excuses.js";
import { libraryOf, releasedLibrary } from "../walk/library.js";
import { Browser, Tab, globalsOf } from "./browser.js";
import { Database } from "./database.js";
import { judge } from "./judge.js";
import { DIRECT, GROUP, Node, SELF, isSilent } from "./node.js";
import { Scheduler, dateOf, randomOf } from "./scheduler.js";
import { ACTIONS, stepsOf, withCrashedDeletion } from "./steps.js";
import { Writer } from "./writer.js";

const CHAT_ENTRY = `export { openChat } from "./client/rookery.js";`;
const ENTRY = `
  ${CHAT_ENTRY}
  export { isMentioned, unreadOf } from "./client/model/summary.js";
  export { LocalRows } from "./e2ee/backup/local-rows.js";
  export { AnswerReader } from "./e2ee/earlier-messages/answer-reader.js";`;

/** Number of tabs that can be open: two, and the fresh one of the judge. */
const SLOTS = 3;
/** Time in which a tab gets the lock of another one, and repeats its writes. In milliseconds. */
const SETTLE = 12_000;

/** The device has no key for messages of the kind `mls`. Only the backup and other devices have their texts. */
const openSealed = async ({ kind, body }) => ({ kind, body: kind === "mls" ? "" : body });
const VAULT = { locked: (task) => task(), get: async () => {}, all: async () => [], write: async () => {} };

/** Returns a copy of a library for the life of a tab. */
function slotOf(load, hasFiles) {
  const slot = { hasFiles };
  return Object.assign(slot, { exports: load(globalsOf(slot)) });
}

/** Returns a library with a copy for each tab that can be open. */
const withSlots = (load, isPresent) => ({ load, isPresent, slots: Array.from({ length: SLOTS }, () => slotOf(load)) });

/** Returns the library of this tree, with a planted `bug` if given. */
export const present = async (bug) => withSlots(await libraryOf(undefined, bug, ENTRY), true);

/** Returns the library of the last release, or of an `older` commit. Undefined in a clone without its commit. */
export async function released(older) {
  const load = await releasedLibrary(older, older ? CHAT_ENTRY : ENTRY);
  return load && withSlots(load, false);
}

class ChatTab extends Tab {
  watched = new Set();

  constructor({ browser, writer }, name, slot, warn) {
    super(browser);
    Object.assign(slot, { tab: this, warn });
    Object.assign(this, { name, exports: slot.exports });
    const seal = { close: (_, content) => writer.encrypt(this, content), open: openSealed };
    const login = { user: "ann", password: "p" };
    this.chat = slot.exports.openChat({ url: "http://node", login, seal, keepOrder: true });
    this.chat.on("undone", (conv, { reasonCode }) => reasonCode === "already_sent" && writer.warnedIn.add(conv));
  }

  watch(conv) {
    if (!this.watched.has(conv)) this.chat.talk(conv).messages.subscribe(() => {});
    this.watched.add(conv);
    return conv;
  }

  shown(conv) {
    return this.watched.has(conv) ? this.chat.talk(conv).messages.value : [];
  }

  tries(action) {
    action.catch(() => {
      // The network can be off. The judge finds what is missing in the end.
    });
  }
}

export class Order {
  story = [];
  faults = [];
  excuses = new Excuses();
  /** Time that passes after the present step, in milliseconds. */
  pause = 0;
  /** Ids of the unreadable messages whose texts the device has been given: in a finished step, and in any. */
  copied = { surely: new Set(), maybe: new Set() };
  /** Edits that the user has typed on this device, whether sent or not: `{ mid, body }`. */
  edits = [];
  /** Whether a tab has crashed in `crashInDeletion`. */
  hasCrashed = false;
  #backup;
  #libraries;
  #hasFiles;
  #canFill;
  #opened = 0;
  #wasFull = false;
  /** Holder of the lock of a running call. */
  #call;

  /** `libraries`: the tabs take them in turns. */
  constructor(libraries, steps) {
    const has = (name) => steps.some(({ action }) => action === name);
    const { date = dateOf(0) } = steps.at(-1) ?? {};
    this.scheduler = new Scheduler(date);
    this.node = new Node(this.scheduler);
    this.browser = new Browser(this.scheduler, this.node);
    this.writer = new Writer(this);
    this.database = new Database(this);
    this.hasRelease = has("install") || libraries.some(({ isPresent }) => !isPresent);
    // A copy of a library remembers the time of its last id, so it cannot serve an earlier date.
    for (const { load, slots } of [...libraries, ...steps.flatMap(({ library }) => library ?? [])])
      for (const [i, { tab }] of slots.entries()) if (tab?.browser.scheduler.now >= date) slots[i] = slotOf(load);
    this.#libraries = libraries;
    this.#hasFiles = has("sendFile");
    this.#canFill = has("full");
  }

  openTab({ load, slots, isPresent } = this.#libraries[this.#opened % this.#libraries.length]) {
    // The modules for files remember their chat, so their copy serves only one tab.
    const slot = this.#hasFiles
      ? slotOf(load, true)
      : slots.find(({ tab }) => tab?.browser !== this.browser || !tab.isOpen);
    return Object.assign(new ChatTab(this, ++this.#opened, slot, (text) => this.#warn(text)), { isPresent });
  }

  #warn(text) {
    if (/cannot be reached|no connection/.test(text)) this.excuses.grant("warning about the network");
    else if (/cannot write to the store/.test(text) && this.#wasFull)
      this.excuses.grant("warning about a full storage");
    else this.faults.push({ kind: "warning", text });
  }

  /** Closes all tabs, and opens one with a library, which all later tabs have too. */
  install(library) {
    for (const tab of this.browser.tabs) tab.close();
    this.#libraries = [library];
    return this.openTab();
  }

  /** Opens a tab with the first library. */
  openFreshTab() {
    return this.openTab(this.#libraries[0]);
  }

  beginCall() {
    this.#call = { isOpen: true, work: () => new Promise(() => {}) };
    void this.browser.locks.for(this.#call).request(BUSY_LOCK, () => {});
  }

  /** Takeovers of the socket from an older tab by a present one. */
  get #takeovers() {
    const isSocket = (name, { channel }) => name === channel?.name;
    return this.browser.locks.steals.filter(
      ({ name, tab, from }) => isSocket(name, tab) && tab.isPresent && !from.isPresent,
    );
  }

  async endCall() {
    if (!this.#call) return;
    if (this.#takeovers.length)
      this.faults.push({ kind: "takeover in a call", text: `tab ${this.#takeovers[0].tab.name}` });
    this.browser.locks.release(this.#call);
    await this.scheduler.pass(4_000);
  }

  /** No tab freezes in an order, so each has only the takeover of its start. */
  judgeTakeovers() {
    const names = this.#takeovers.map(({ tab }) => tab.name);
    if (new Set(names).size < names.length) this.faults.push({ kind: "second takeover", text: `tabs ${names}` });
    const { tabs, locks } = this.browser;
    const leader = tabs.find(({ chat }) => chat.tabs?.isLeader);
    // A tab that has lost the socket to an older one leaves it there.
    const isWaiting = (tab) => tab.isPresent && tab.chat.tabs && !locks.steals.some(({ from }) => from === tab);
    if (leader && !leader.isPresent && tabs.some(isWaiting))
      this.faults.push({ kind: "older tab has the socket", text: `tab ${leader.name}` });
  }

  setFull(isFull) {
    this.browser.isFull = isFull;
    this.#wasFull ||= isFull;
    return isFull;
  }

  /** Whether a tab deletes safely. In a full storage, the last release removes rows before it records their deletion. */
  mayDelete(tab) {
    return tab.isPresent || !this.#canFill;
  }

  /** Deletes in a full storage, and lets a tab crash after some writes. The next tab must finish a recorded deletion. */
  async crashInDeletion(random, writes) {
    const { browser, scheduler } = this;
    this.setFull(false);
    await scheduler.pass(SETTLE);
    for (const tab of browser.tabs) tab.crash = undefined;
    if (!browser.tabs.length) this.openTab();
    for (const tab of browser.tabs) for (const conv of [DIRECT, GROUP]) tab.watch(conv);
    await scheduler.pass(SETTLE);
    browser.localStorage = {};
    this.setFull(true);
    const story = ACTIONS.delete(this, random);
    if (!story) return;
    const { tabs } = browser;
    const crash = { writes, isStored: true };
    for (const tab of tabs) tab.crash = crash;
    await scheduler.pass(SETTLE);
    this.hasCrashed = crash.writes < 0;
    for (const tab of tabs) tab.close();
    this.openTab();
    await scheduler.pass(SETTLE);
    for (const { body } of this.database.leftovers) this.faults.push({ kind: "deletion makes no room", text: body });
    return `in a full storage, ${story}, and the tabs close after write ${writes + 1}`;
  }

  judgeUnread(isAtRest) {
    const library = this.#libraries.find(({ isPresent }) => isPresent);
    if (library) this.database.judgeUnread(library.slots[0].exports, isAtRest);
  }

  setOffline(isOffline) {
    this.browser.isOffline = isOffline;
    if (isOffline) this.node.disconnect();
    return isOffline;
  }

  /** Begins to lose `answers` or `all` on open connections. Without `loses`, ends that and these connections. */
  setLoss(loses) {
    const { browser } = this;
    if (browser.loses && !loses) for (const socket of browser.sockets.splice(0)) socket.end(1006);
    browser.loses = loses;
    return loses;
  }

  /** Returns what another device has at this moment. */
  #readable() {
    const { node } = this;
    const rows = node.messages.filter((row) => row.conv !== SELF && !node.isErased(row.reply_to));
    return rows.map(({ cid, kind, ...row }) => ({
      ...row,
      kind: kind === "mls" ? "text" : kind,
      isErased: node.isErased(row.mid),
    }));
  }

  backUp() {
    const { epoch } = this.node;
    const rows = this.#readable().filter(
      ({ ttl_s, reply_to }) => !ttl_s && !this.node.messages.find(({ mid }) => mid === reply_to)?.ttl_s,
    );
    this.#backup = rows.map(({ isErased, mid, kind, body, ...row }) =>
      isErased ? { ...row, erased: mid, epoch } : { ...row, mid, kind, body, epoch },
    );
  }

  /** Whether the encryption would work in a tab: it needs the position in the present log. */
  #isCurrent({ chat }) {
    return chat.data.position?.epoch === this.node.epoch;
  }

  /** Gives a tab the last backup, newest lines first. */
  recover(tab) {
    if (!this.#backup) this.backUp();
    if (!this.#isCurrent(tab)) return false;
    const lines = this.#backup.toReversed();
    const rows = new tab.exports.LocalRows(tab.chat, VAULT, { isErased: () => false }, new AbortController().signal);
    return this.#copy(tab, lines, async () => {
      for (let start = 0; start < lines.length; start += 5) await rows.restore(lines.slice(start, start + 5));
    });
  }

  answer(tab) {
    if (!this.#isCurrent(tab)) return false;
    const messages = this.#readable().filter(({ isErased }) => !isErased);
    const reader = new tab.exports.AnswerReader(tab.chat, VAULT, { now: () => 0 }, "ann");
    const answer = { from: "ann", body: JSON.stringify({ messages: messages.slice(-20) }) };
    return this.#copy(tab, messages.slice(-20), () => reader.accept(answer, { wantsAll: true }).next());
  }

  #copy(tab, lines, store) {
    const mids = lines.flatMap((line) => (line.mid && !isSilent(line) ? line.mid : []));
    for (const mid of mids) this.copied.maybe.add(mid);
    tab.tries(store().then(() => mids.forEach((mid) => this.copied.surely.add(mid))));
    return true;
  }

  /** Takes a step, and lets some of the waiting tasks run. Sometimes the socket or the calls are slow. */
  async take({ id, action, seed, ...given }) {
    const { scheduler } = this;
    const random = (scheduler.random = randomOf(seed));
    const taken = ACTIONS[action](this, random, id, given);
    // A needless wait would let the tabs run, and so change the meaning of each seed.
    const story = taken instanceof Promise ? await taken : taken;
    if (story) this.story.push(`${id}: ${story}`);
    const [pace, slow] = [random(), random()];
    const isHeld = ({ isSocket, isNetwork }) => (slow < 0.15 ? isSocket : slow < 0.3 && isNetwork);
    if (this.pause || pace < 0.15 || (action === "openTab" && pace < 0.8)) await scheduler.pass(this.pause || 400);
    else await scheduler.run(Math.floor(pace ** 2 * 40), isHeld);
    this.pause = 0;
    this.judgeUnread();
  }
}

/** Runs steps. Returns their `story`, the `faults` at their end, and the `excused` differences. */
export async function run(libraries, steps) {
  const order = new Order(libraries, steps);
  try {
    for (const step of steps) await order.take(step);
    await order.endCall();
    await judge(order);
    order.judgeUnread(order.browser.tabs.some(({ isPresent }) => isPresent));
    order.judgeTakeovers();
  } catch (error) {
    order.faults.push({ kind: "error", text: error.stack });
  }
  for (const tab of order.browser.tabs) tab.close();
  return { story: order.story, faults: order.faults, excused: order.excuses.counts, hasCrashed: order.hasCrashed };
}

/** Ends the steps of a seed with a deletion in a full storage, and runs them with a crash after each of its writes. Yields steps and result. */
export async function* runCrashes(libraries, seed) {
  for (let writes = 0; ; writes++) {
    const steps = withCrashedDeletion(stepsOf(seed), writes);
    const result = await run(libraries, steps);
    yield { steps, ...result };
    if (!result.hasCrashed) return;
  }
}

/** Drops steps as long as a kind of fault stays. Returns the remaining ones. */
export async function shrink(libraries, all, kind) {
  let steps = all;
  for (let length = Infinity; steps.length < length;) {
    ({ length } = steps);
    for (const step of steps.toReversed()) {
      const fewer = steps.filter((other) => other !== step);
      if ((await run(libraries, fewer)).faults.some((fault) => fault.kind === kind)) steps = fewer;
    }
  }
  return steps;
}

export const reportOf = ({ story, faults }) =>
  [...story, ...faults.map(({ kind, text }) => `${kind}: ${text}`)].join("\n");
