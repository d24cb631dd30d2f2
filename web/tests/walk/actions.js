// Actions of a walk: all that users do, and all that happens to their devices and to the node.
//
// `needs` is the least that an action requires: an open `tab`, one with `keys`, or a `repaired` device with keys and a connection.
// `run` gets the chosen user, device, tab and conversation, and returns a sentence if it has done anything.

import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../support/eventually.js";
import { Device } from "./device.js";
import { wordIn } from "./model.js";
import { PEOPLE, RELEASED, RUST, SCRIPT } from "./world.js";

/** Most devices of a user at one time, and in a whole walk. */
const [DEVICES_MAX, DEVICES_EVER] = [3, 6];
/** Timers in seconds: off, the shortest one, which ends during a walk, and the longest one. */
const TIMERS = [0, 5, 5, 2_592_000];
/** Number in the first word that a rollback writes. The words of steps have lower ones. */
const ROLLBACK_WORD = 100_000;
/** Most messages that make a log grow after a rollback. */
const GROWTH_MAX = 40;

const choose = (list, number) => list[number % list.length];
const isReadable = ({ mid, kind, erased }) => mid && !erased && (kind === "text" || kind === "media");

/** The screen shows a refusal, so the walk needs no result. */
const start = (promise) => void promise.catch(() => {});

/** Returns one of the newest messages on the screens of a tab. */
async function messageOf({ world, user, tab, pick }, isWanted = () => true) {
  const convs = world.convsOf(user);
  await tab.scroll(convs, 0);
  const all = convs.flatMap((conv) => tab.screen(conv)).filter((each) => isReadable(each) && isWanted(each));
  const message = tab.isOpen && choose(all.sort((a, b) => b.at - a.at).slice(0, 4), pick);
  return message && { ...message, talk: tab.chat.talk(message.conv), word: wordIn(message.body) };
}

/** Records that the readable messages of a tab must stay with a device or a user. */
function keep(holder, why, { world, user, tab }, convs = world.convsOf(user), isWanted = () => true) {
  for (const { conv, mid } of convs.flatMap((each) => tab.screen(each)).filter((it) => isReadable(it) && isWanted(it)))
    world.model.kept.push({ holder, why, conv, mid, isAfterRestore: world.model.isRestored });
}

async function write({ world, device, tab, conv, word, pauses }, sending) {
  const at = world.model.now();
  start(sending);
  if (!pauses) return;
  await world.clock.calm();
  if (tab.isOpen && !tab.isFrozen && !device.disk.isFull) world.model.written.push({ device, conv, word, at });
}

/** Signs in on another device, which may crash on its way. */
async function signIn({ world, user, pick }) {
  const tab = await new Device(world, user, world.loadPresent).open();
  await world.clock.until(() => tab.isLive && tab.keys !== "starting");
  if (pick % 4 === 0) tab.writesLeft = pick;
  return tab;
}

export async function approve(tab, next) {
  const { id, world } = next.device;
  await world.clock.until(() => tab.seal.requests.value.some(({ device }) => device === id), 6);
  await tab.tries(() => tab.seal.approve(id, next.seal.device.value.digits));
  await world.clock.until(() => !next.isOpen || next.isActive);
}

const logOut = (tab, { id }) =>
  tab.tries(async () => {
    await tab.chat.removeDevice(id);
    await tab.seal.remove(id);
  });

/**
 * Puts the node back to a snapshot while a device is closed, and lets another user write until the log of that device is
 * longer than before. Returns the number of these messages.
 */
async function rollBack(step, writer) {
  const { world, user, device, tab, conv } = step;
  const convs = [`u:${user}`, world.group];
  let words = ROLLBACK_WORD;
  const send = (from, to) => {
    const word = `word~${words++}~`;
    world.model.begun(word);
    return from.tries(() => from.chat.talk(to).send(word));
  };
  await world.takeSnapshot();
  await world.clock.until(() => tab.isLive && writer.isLive);
  // A first message in a conversation uses up key packages, which return with the snapshot.
  await send(tab, conv);
  for (const to of convs) await send(writer, to);
  await tab.scroll(world.convsOf(user));
  await world.clock.calm();
  keep(device, "it was on the screen before the rollback", step);
  device.close();
  const lostHead = await world.headOf(user);
  await world.rollBack();
  await world.clock.until(() => writer.isLive);
  let count = 0;
  while (count < convs.length || (count < GROWTH_MAX && (await world.headOf(user)) <= lostHead))
    await send(writer, choose(convs, count++));
  return count;
}

const hasRoom = ({ world, user }) => world.devices.filter((device) => device.user === user).length < DEVICES_EVER;

export const ACTIONS = {
  // Messages
  send: {
    weight: 40,
    needs: "keys",
    async run(step) {
      await write(step, step.tab.chat.talk(step.conv).send(step.word));
      return `sends ${step.word} to ${step.conv}`;
    },
  },
  sendFile: {
    weight: 8,
    needs: "keys",
    async run(step) {
      const { world, device, tab, conv, word } = step;
      const [{ isFull }, { fillings }] = [device.disk, device];
      const isStored = () => tab.isOpen && !tab.isFrozen && !isFull && device.fillings === fillings;
      // A message and its file have separate stores, and a crash can come between both writes.
      void world.clock.calm().then(() => isStored() || world.model.interrupted.add(word));
      await write(step, tab.chat.talk(conv).sendFile(new Blob([word]), { caption: word, quality: "original" }));
      return `sends the file ${word} to ${conv}`;
    },
  },
  discard: {
    weight: 8,
    needs: "keys",
    async run(step) {
      const { world, device, tab, conv, word, pick } = step;
      const talk = tab.chat.talk(conv);
      const find = () => tab.screen(conv).find(({ body, mid }) => !mid && wordIn(body) === word);
      start(pick % 4 ? talk.send(word) : talk.sendFile(new Blob([word]), { caption: word, quality: "original" }));
      world.model.interrupted.add(word);
      await sleep(pick % 30);
      const message = tab.isOpen && !tab.isFrozen && find();
      if (!message) return `sends ${word} to ${conv}`;
      const record = (isNowhere) => device.disk.isFull || world.model.discarded.push({ device, conv, word, isNowhere });
      world.model.withdrawn.add(word);
      start(talk.discard(message).then(record));
      return `writes ${word} to ${conv}, and deletes it`;
    },
  },
  edit: {
    weight: 12,
    needs: "keys",
    async run(step) {
      const message = await messageOf(step, ({ from, kind }) => from === step.user && kind === "text");
      if (!message) return;
      step.world.model.owners.set(step.word, message.mid);
      start(message.talk.edit(message, step.word));
      return `edits ${message.word} to ${step.word}`;
    },
  },
  react: {
    weight: 10,
    needs: "keys",
    async run(step) {
      const message = await messageOf(step, ({ sharedBy }) => !sharedBy);
      if (message) start(message.talk.react(message, `r${step.id}`));
      return message && `reacts to ${message.word} with r${step.id}`;
    },
  },
  erase: {
    weight: 10,
    needs: "keys",
    async run(step) {
      const message = step.tab.isLive && (await messageOf(step, ({ from }) => from === step.user));
      if (message) start(message.talk.erase(message));
      return message && `erases ${message.word}`;
    },
  },
  delete: {
    weight: 7,
    needs: "keys",
    async run(step) {
      const message = await messageOf(step);
      if (!message) return;
      step.world.model.attempts.push({ user: step.user, mid: message.mid });
      start(message.talk.deleteForMe(message));
      return `deletes ${message.word}`;
    },
  },
  clear: {
    weight: 2,
    needs: "keys",
    async run({ world, user, tab, conv }) {
      const attempt = { user, conv, before: Infinity };
      world.model.attempts.push(attempt);
      if (await tab.tries(() => tab.chat.talk(conv).clear(), 2)) attempt.before = world.model.now();
      return `clears ${conv}`;
    },
  },
  look: {
    weight: 8,
    needs: "tab",
    async run(step) {
      const { device, tab, conv } = step;
      tab.screen(conv);
      if (!step.pauses) return `opens ${conv}`;
      await tab.scroll([conv], 0);
      for (const file of tab.screen(conv).filter(({ kind, mid }) => kind === "media" && mid))
        start(tab.chat.openFile(file));
      await step.world.clock.calm();
      if (tab.isOpen && !tab.isFrozen && !device.disk.isFull) keep(device, "it was on the screen", step, [conv]);
      return `reads ${conv}`;
    },
  },
  setTimer: {
    weight: 3,
    needs: "keys",
    run({ world, user, tab, conv, pick }) {
      world.model.chosen(user, conv, "timer");
      start(tab.chat.talk(conv).setTimer(choose(TIMERS, pick)));
      return `sets the timer of ${conv} to ${choose(TIMERS, pick)}`;
    },
  },
  set: {
    weight: 6,
    needs: "tab",
    run({ world, user, tab, conv, pick }) {
      const name = choose(["pinned", "archived"], pick);
      const change = { [name]: pick % 3 > 0 };
      world.model.chosen(user, conv, name);
      start(tab.chat.talk(conv).set(change));
      return `sets ${JSON.stringify(change)} in ${conv}`;
    },
  },

  // Other clients
  sendReleased: {
    weight: 6,
    async run({ world, word, pick }) {
      const [tab] = world.devicesOf(RELEASED)[0]?.tabs ?? [];
      if (!tab) return;
      const conv = choose(world.convsOf(RELEASED), pick);
      const own = tab.screen(conv).findLast((message) => isReadable(message) && message.from === RELEASED);
      const talk = tab.chat.talk(conv);
      if (own && pick % 3 === 0) world.model.owners.set(word, own.mid);
      const verb = own ? choose(["edit", "erase", "send"], pick) : "send";
      start(verb === "send" ? talk.send(word) : talk[verb](own, word));
      return `waits while the released client does: ${verb} ${word} in ${conv}`;
    },
  },
  sendRust: {
    weight: 4,
    async run({ world, word, pick }) {
      const { terminal, model } = world;
      const conv = choose(world.convsOf(RUST), pick);
      if (!terminal || !(await terminal.send(conv, word))) return;
      const { body } = await eventually(async () => {
        const { messages } = await world.call(RUST, "GET /v1/conversations/{conv}/messages", { conv });
        const seq = Number(new RegExp(`✓ (\\d+) ${word}`).exec(terminal.output)[1]);
        return messages.find((row) => row.from === RUST && row.seq === seq);
      });
      model.sealed(body, { kind: "text", body: word }, terminal);
      return `waits while the Rust client sends ${word} to ${conv}`;
    },
  },

  // Group
  add: {
    weight: 8,
    needs: "keys",
    isForAdmin: true,
    async run(step) {
      const { world, tab, pick } = step;
      const user = choose(["cy", "bob", "cy", ...(world.marksGroups ? [SCRIPT] : [])], pick);
      if (!tab.isLive) return;
      world.adding.add(user);
      start(
        tab.chat
          .talk(world.group)
          .add(user)
          .finally(() => world.adding.delete(user)),
      );
      return `adds ${user}`;
    },
  },
  remove: {
    weight: 4,
    needs: "keys",
    isForAdmin: true,
    run({ world, tab, pick }) {
      const user = choose(["cy", "bob"], pick);
      if (!tab.isLive) return;
      world.model.removed(user);
      start(tab.chat.talk(world.group).remove(user));
      return `removes ${user}`;
    },
  },
  shareHistory: {
    weight: 3,
    needs: "repaired",
    isForAdmin: true,
    async run(step) {
      const { world, tab, pick } = step;
      const { group, model, clock } = world;
      const user = choose(["cy", "bob"], pick);
      // Such an addition can arrive first, and has no history.
      if (world.adding.has(user)) return;
      const { members } = await world.call(step.user, "GET /v1/groups/{group}", { group: group.slice(2) });
      if (members.some((member) => member.user === user)) return;
      model.isHistoryOn = true;
      const isReady = (await tab.tries(() => tab.seal.setHistory(group, true))) && (await tab.scroll([group]));
      if (!isReady || !(await tab.tries(() => tab.chat.talk(group).add(user)))) return "fails to share the history";
      await clock.pass(2_100, 2_100);
      // Only a message from before the first membership is certain to be shared.
      await world.readLogs();
      const isFirst = !model.rowsOf(user, group).some(({ kind }) => kind?.[0] !== ".");
      const devices = isFirst ? world.devicesOf(user).filter(({ tabs }) => tabs[0]?.isLive && tabs[0].isActive) : [];
      for (const device of devices)
        keep(device, "the admin has shared it", step, [group], ({ expiresAt }) => !expiresAt);
      return `adds ${user} with the history`;
    },
  },

  // Tabs and their troubles
  openTab: {
    weight: 8,
    async run({ device }) {
      if (device.tabs.length < 2) return (await device.open()) && "opens a tab";
    },
  },
  closeTab: { weight: 9, run: ({ tab }) => tab && (tab.close() ?? "closes a tab") },
  crash: {
    weight: 10,
    needs: "tab",
    run: ({ tab, pick }) => `will crash after ${(tab.writesLeft = pick % 12)} writes`,
  },
  freeze: {
    weight: 8,
    needs: "tab",
    async run({ device, tab, pick }) {
      if (device.tabs.length < 2 && pick % 3) await device.open();
      if (pick % 2) return `will freeze a tab after ${(tab.writesUntilFreeze = pick % 11)} writes`;
      return tab.freeze() ?? "freezes a tab";
    },
  },
  resume: { weight: 3, run: ({ tab }) => tab?.isFrozen && (tab.resume() ?? "wakes a tab") },
  breakProxy: { weight: 12, run: ({ device, pick }) => device.proxy.break(pick) ?? "has a failing proxy" },
  goOffline: { weight: 5, run: ({ device }) => device.setOffline(true) ?? "goes offline" },
  slowDown: {
    weight: 3,
    run: ({ device, pick }) => `has a disk that takes ${(device.disk.delay = 2 + (pick % 6))} ms`,
  },
  fillDisk: {
    weight: 3,
    run({ device }) {
      device.disk.isFull = true;
      device.fillings++;
      return "has a full disk";
    },
  },
  repair: { weight: 16, run: async ({ device }) => (await device.repair()) && "is repaired" },

  // Devices and backup
  addDevice: {
    weight: 7,
    needs: "repaired",
    async run(step) {
      if (step.world.devicesOf(step.user).length >= DEVICES_MAX || !hasRoom(step)) return;
      const next = await signIn(step);
      await approve(step.tab, next);
      return `approves ${next.device.name}`;
    },
  },
  logOut: {
    weight: 2,
    needs: "repaired",
    async run({ world, user, device, tab, pick }) {
      const other = choose(
        world.devicesOf(user).filter((each) => each !== device),
        pick,
      );
      if (!other) return;
      other.lose();
      await logOut(tab, other);
      return `logs out ${other.name}`;
    },
  },
  backUp: {
    weight: 7,
    needs: "repaired",
    async run(step) {
      const { world, user, tab } = step;
      const code = !world.codes[user] && (await tab.modules.createCode());
      if (code && (await tab.tries(() => tab.seal.addSpare({ code })))) world.codes[user] = code;
      if (!world.codes[user] || !(await tab.scroll(world.convsOf(user)))) return "fails to prepare a backup";
      const before = world.model.kept.length;
      keep(user, "the backup has it", step, undefined, ({ expiresAt }) => !expiresAt);
      const deletions = world.model.deletionsOf(tab.device);
      if (await tab.tries(() => tab.seal.backUp())) return world.backups.completed(user, deletions) ?? "backs up";
      world.model.kept.splice(before);
      return "fails to back up";
    },
  },
  recover: {
    weight: 6,
    async run(step) {
      const { world, user, pick } = step;
      const code = world.codes[user];
      if (!code || !hasRoom(step)) return;
      const lost = pick % 3 || world.devicesOf(user).length >= DEVICES_MAX ? world.devicesOf(user) : [];
      for (const device of lost) device.lose();
      const next = await signIn(step);
      await next.tries(() => next.seal.recover({ code }));
      if (pick % 2) for (const device of lost) await logOut(next, device);
      return `loses ${lost.length} devices, and recovers on ${next.device.name}`;
    },
  },

  // Time and node
  wait: {
    weight: 5,
    async run({ world, pick }) {
      const seconds = choose([10, 70, 70, 3_700], pick);
      await world.clock.pass(seconds * 1_000, 3_100, 3_100);
      return `waits ${seconds} s`;
    },
  },
  rollBack: {
    weight: 1,
    needs: "repaired",
    async run(step) {
      const { world, user, pick } = step;
      if (world.model.isRestored) return;
      const others = PEOPLE.filter((other) => other !== user).flatMap((other) => world.devicesOf(other));
      const writer = await choose(others, pick).repair();
      if (!writer.isActive) return;
      const count = await rollBack(step, writer);
      return `is closed while the node goes back to a snapshot, and ${writer.device.name} sends ${count} messages`;
    },
  },
  killNode: { weight: 1, run: async ({ world }) => (await world.killNode()) ?? "sees the node killed" },
  restore: {
    weight: 1,
    async run(step) {
      const { world, user, pick, word } = step;
      const { cluster, model, clock } = world;
      if (model.isRestored) return;
      const folder = `${world.folder}/backup`;
      world.isUndoable = true;
      await cluster.command("backup", "--to", folder);
      // The restore undoes this message on the node, but not on a device.
      const tab = await step.device.repair();
      const conv = choose(world.convsOf(user), pick);
      if (tab.isActive) await tab.tries(() => tab.chat.talk(conv).send(word));
      await tab.scroll([conv]);
      await clock.calm();
      keep(step.device, "it was on the screen before the restore", { ...step, tab }, [conv]);
      await world.readLogs();
      model.restored();
      await cluster.restore(folder);
      world.isUndoable = false;
      return `sends ${word} to ${conv} between a backup of the node and its restore`;
    },
  },
};
