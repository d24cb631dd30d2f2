// Actions of a family: all that its people do in one visit, and all that happens to their devices.
//
// `run` gets the step with its `user`, `device` and `conv`. With `needsTab`, the device has arrived before. `isRare` actions change
// devices, and the user of a release never takes them.

import { PASSWORD } from "../walk/device.js";
import { HOUR } from "./ageing-node.js";

/** Most devices of a user at one time. */
const DEVICES_MAX = 2;
/** Time in which an author can surely erase a message. */
const ERASE_WITHIN = 47 * HOUR;

const choose = (list, number) => list[number % list.length];

/** Whether a user who must get a message has no device that a sender can invite. */
function isRefusalFair({ family, user, conv }, { reasonCode }) {
  const { model } = family;
  const others = conv[0] === "g" ? [...model.members.keys()].filter((other) => other !== user) : [conv.slice(2)];
  return reasonCode === "seal_no_key_packages" && !others.some((other) => model.canReach(other));
}

/** Sends a new word by `post`, and waits for its check mark. Returns its entry, unless it is refused. */
async function send(step, kind, post, target = undefined) {
  const { family, tab, device, conv } = step;
  const word = family.nextWord();
  family.model.written({ word, kind, device, conv, target });
  const refusal = await family.must(tab, `send ${word}`, () => post(word).then(() => undefined, Object));
  const deed = `${kind} ${word}${target ? ` about ${target.word}` : ""} to ${conv[0] === "g" ? "the group" : conv}`;
  family.tell(device, refusal ? `cannot send the ${deed}: ${refusal.message}` : `sends the ${deed}`);
  if (!refusal) return family.model.entryOf(word);
  if (isRefusalFair(step, refusal)) family.excuses.grant("refusal for an unreachable user");
  else family.report([{ kind: "refused", subject: word, text: refusal.message }]);
  for (const row of tab.screen(conv).filter(({ mid }) => !mid)) await tab.tries(() => tab.chat.talk(conv).discard(row));
}

function markRead({ family, tab, user }, conv) {
  family.model.read(user, conv);
  tab.chat.talk(conv).read();
}

export async function write(step) {
  const { family, tab, user, conv } = step;
  const entry = await send(step, "text", (word) => tab.chat.talk(conv).send(word));
  // A message also tells that its author has read all before it.
  family.model.read(user, conv);
  return entry;
}

async function read(step) {
  const { family, tab, user, device } = step;
  family.tell(device, "reads all chats");
  await family.scroll([tab]);
  for (const conv of family.convsOf(user)) markRead(step, conv);
}

/** Returns one of the newest readable texts of a device, with its row and the step for its conversation. */
async function chooseText(step, isWanted) {
  const { family, tab, user, pick } = step;
  const { model } = family;
  await family.scroll([tab]);
  const convs = family.convsOf(user).filter((conv) => conv[0] !== "g" || model.members.has(user));
  const found = convs.flatMap((conv) =>
    model.textsFor(user, conv).flatMap((text) => {
      const row = tab.screen(conv).find(({ mid }) => mid === text.mid);
      const isReadable = row?.kind === "text" && !row.refusal && !text.erasedAt;
      return isReadable && isWanted(text) ? { text, row, there: { ...step, conv }, talk: tab.chat.talk(conv) } : [];
    }),
  );
  return choose(found.sort((a, b) => b.text.at - a.text.at).slice(0, 3), pick);
}

/** Returns an action that sends an edit or a reaction. A text gets at most one of each kind from a user. */
const annotate = (kind, method) => async (step) => {
  const { family, user } = step;
  const isFree = (text) => !family.model.notesAbout(text).some((note) => note.kind === kind && note.from === user);
  const found = await chooseText(step, (text) => isFree(text) && (kind !== "edit" || text.from === user));
  if (!found) return write(step);
  await send(found.there, kind, (word) => found.talk[method](found.row, word), found.text);
  family.model.read(user, found.there.conv);
};

export const ACTIONS = {
  // Messages
  write: {
    weight: 16,
    needsTab: true,
    async run(step) {
      const { family, user, conv, pick } = step;
      await write(step);
      if (pick % 2)
        await write({ ...step, conv: conv[0] === "g" ? `u:${choose(family.othersOf(user), pick >> 1)}` : conv });
    },
  },
  read: { weight: 3, needsTab: true, run: read },
  answer: {
    weight: 8,
    needsTab: true,
    async run(step) {
      await step.family.agree(step.tab);
      await read(step);
      await write(step);
    },
  },
  meet: {
    weight: 4,
    needsTab: true,
    async run(step) {
      const { family, device, pick } = step;
      const others = family.devices.filter((each) => each !== device && !each.isLost && !family.away.has(each.user));
      if (others.length) {
        family.tell(choose(others, pick), `is online together with ${device.name}`);
        await family.arrive(choose(others, pick));
      }
      await write(step);
    },
  },
  edit: { weight: 3, needsTab: true, run: annotate("edit", "edit") },
  react: { weight: 3, needsTab: true, run: annotate("reaction", "react") },
  erase: {
    weight: 3,
    needsTab: true,
    async run(step) {
      const { family, tab, device, user } = step;
      await write(step);
      const found = await chooseText(step, ({ from, at }) => from === user && at > family.clock.now() - ERASE_WITHIN);
      if (!found) return;
      family.tell(device, `erases ${found.text.word}`);
      await family.must(tab, "erase", () => found.talk.erase(found.row));
      found.text.erasedAt = family.clock.now();
    },
  },

  // Group
  changeMembership: {
    weight: 4,
    async run(step) {
      const { family, user, pick } = step;
      const { model, group, users } = family;
      const [admin] = users;
      const absent = users.find((each) => !model.members.has(each));
      const leaves = !absent && user !== admin;
      const device = leaves ? step.device : (family.devicesOf(admin)[0] ?? family.addDevice(admin));
      const tab = await family.arrive(device);
      const talk = tab.chat.talk(group);
      const member = absent ?? (leaves ? user : choose(family.othersOf(admin), pick));
      const verb = absent ? "add" : leaves ? "leave" : "remove";
      family.tell(device, leaves ? "leaves the group" : `${verb}s ${member}`);
      await family.must(tab, verb, () => talk[verb](member));
      if (absent) model.members.set(member, family.clock.now());
      else model.members.delete(member);
      await family.stay();
      if (!leaves) await write({ ...step, user: admin, device, tab, conv: group });
    },
  },

  // Devices
  addDevice: {
    weight: 6,
    isRare: true,
    needsTab: true,
    async run(step) {
      const { family, user } = step;
      if (family.devicesOf(user).length < DEVICES_MAX) await family.arrive(family.addDevice(user));
      await write(step);
    },
  },
  backUp: {
    weight: 5,
    isRare: true,
    needsTab: true,
    async run(step) {
      const { family, user, device, tab } = step;
      const { model, codes } = family;
      await write(step);
      if (!model.hasSpare(user)) {
        family.tell(device, "creates a recovery code");
        codes[user] = await tab.modules.createCode();
        await family.must(tab, "add a code", () => tab.seal.addSpare({ code: codes[user] }));
      }
      await family.openBackup(tab);
      const words = [...device.memory.words];
      family.tell(device, "backs up");
      await family.must(tab, "back up", () => tab.seal.backUp());
      for (const word of words) model.chainOf(user).backup.add(word);
    },
  },
  lose: {
    weight: 4,
    isRare: true,
    run({ family, device }) {
      family.tell(device, "is lost");
      device.lose();
    },
  },
  logOut: {
    weight: 2,
    isRare: true,
    needsTab: true,
    async run(step) {
      const { family, device, tab, user, pick } = step;
      await write(step);
      await family.stay();
      family.model.visited(device);
      family.tell(device, "logs out");
      await family.must(tab, "log out", () => tab.chat.signOut({ evenUnsent: true }));
      device.isLoggedOut = true;
      device.lose();
      if (pick % 2) await family.arrive(family.addDevice(user));
    },
  },
  startOver: {
    weight: 1,
    isRare: true,
    needsTab: true,
    async run(step) {
      await write(step);
      await step.family.stay();
      step.family.model.visited(step.device);
      await step.family.startOver(step.tab);
    },
  },
  restoreProfile: {
    weight: 3,
    isRare: true,
    run({ family, device, pick }) {
      const copy = choose(device.copies.slice(-5, -1), pick);
      if (!copy) return;
      family.tell(device, `gets back its profile of day ${copy.day.toFixed(1)}`);
      const [disk, memory] = [copy.disk.copy(), structuredClone(copy.memory)];
      Object.assign(device, { disk, memory, isRestored: true, restoredAt: undefined });
    },
  },
  endSessions: {
    weight: 1,
    isRare: true,
    needsTab: true,
    async run({ family, device, tab, pick }) {
      const { chat } = tab;
      await family.stay();
      family.tell(device, pick % 2 ? "changes the password" : "logs the other devices out");
      await family.must(tab, "end the sessions", () =>
        pick % 2 ? chat.changePassword(PASSWORD, PASSWORD) : chat.logoutOthers(),
      );
    },
  },
};
