// Actions of a family and its club: all that its people do in one visit, and all that happens to their devices.
//
// `run` gets the step with its `user`, `device` and `conv`. With `needsTab`, the device has arrived before. `isRare` actions change
// devices, and the user of a release never takes them.

import { PASSWORD } from "../walk/device.js";
import { DAY, HOUR } from "./ageing-node.js";
import { ADMIN } from "./family.js";

/** Most devices of a user at one time. */
const DEVICES_MAX = 2;
/** Time in which an author can surely erase a message. */
const ERASE_WITHIN = 47 * HOUR;
/** Times of a timer. The first one switches it off. */
const TIMERS = [0, HOUR, DAY, 7 * DAY, 30 * DAY];
/** Number of members who write at a meeting. */
const SPEAKERS = 3;
/** Time after which each device loads the present chains. */
const CHAINS_RELOADED = 2 * HOUR;

const choose = (list, number) => list[number % list.length];

/** Whether a user who must get a message has no device that a sender can invite. */
function isRefusalFair({ family, user, conv }, { reasonCode }) {
  const { model } = family;
  const others =
    conv[0] === "g" ? [...model.membersOf(conv).keys()].filter((other) => other !== user) : [conv.slice(2)];
  return reasonCode === "seal_no_key_packages" && !others.some((other) => model.canReach(other));
}

/** Whether a user can still write in a conversation, apart from blocks. */
export const isOpenFor = ({ model, users }, user, conv) =>
  conv[0] === "g" ? model.membersOf(conv).has(user) : users.includes(conv.slice(2));

/** Judges the refusal of a message, and discards the message. */
async function takeRefusal(step, subject, refusal) {
  const { family, tab, user, conv } = step;
  // The refusal of an invitation has another code than that of a message.
  const isBlocked =
    refusal.message.includes("does not accept messages from you") && family.model.blocks(conv.slice(2), user);
  if (isRefusalFair(step, refusal)) family.excuses.grant("refusal for an unreachable user");
  else if (!isBlocked) family.report([{ kind: "refused", subject, text: refusal.message }]);
  for (const row of tab.screen(conv).filter(({ mid }) => !mid)) await tab.tries(() => tab.chat.talk(conv).discard(row));
}

/** Sends a new word by `post`, and waits for its check mark. Returns its entry, unless it is refused. */
async function send(step, kind, post, target = undefined) {
  const { family, tab, device, conv } = step;
  const word = family.nextWord();
  family.model.written({ word, kind, device, conv, target });
  const refusal = await family.must(tab, `send ${word}`, () => post(word).then(() => undefined, Object));
  const deed = `${kind} ${word}${target ? ` about ${target.word}` : ""} to ${family.nameOf(conv)}`;
  family.tell(device, refusal ? `cannot send the ${deed}: ${refusal.message}` : `sends the ${deed}`);
  if (!refusal) return family.model.entryOf(word);
  await takeRefusal(step, word, refusal);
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
  const convs = family.convsOf(user).filter((conv) => isOpenFor(family, user, conv));
  const found = convs.flatMap((conv) =>
    model.textsFor(user, conv).flatMap((text) => {
      const row = tab.screen(conv).find(({ mid }) => mid === text.mid);
      const isReadable = row?.kind === "text" && !row.refusal && !model.mayHaveEnded(text);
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

/** Returns some other participants of the step's conversation. */
function speakersOf({ family, user, conv, pick }) {
  const users = conv[0] === "g" ? [...family.model.membersOf(conv).keys()] : [conv.slice(2)];
  const others = users.filter((each) => each !== user && !family.away.has(each));
  return others.slice(0, SPEAKERS).map((_, i) => choose(others, pick + i));
}

/** Lets users visit one after another. Each writes in the conversation of the step. */
async function writeInTurn(step, users) {
  const { family, conv, looks } = step;
  for (const user of users) {
    const device = family.devicesOf(user)[0] ?? family.addDevice(user);
    const tab = await family.arrive(device);
    // A device answers the waiting questions first.
    await family.stay();
    await write({ family, user, device, tab, conv: conv[0] === "g" ? conv : `u:${step.user}` });
    await family.leave({ looks });
  }
}

async function erase({ family, tab, device }, { text, talk, row }) {
  family.tell(device, `erases ${text.word}`);
  await family.must(tab, "erase", () => talk.erase(row));
  text.erasedAt = family.clock.now();
}

async function backUp(step) {
  const { family, user, device, tab } = step;
  const { model, codes } = family;
  await write(step);
  if (!model.hasSpare(user)) {
    family.tell(device, "creates a recovery code");
    codes[user] = await tab.modules.createCode();
    await family.must(tab, "add a code", () => tab.seal.addSpare({ code: codes[user] }));
  }
  await family.openBackup(tab);
  const isLasting = (entry) => (entry.target ?? entry).endsAt === Infinity;
  const words = [...device.memory.words].filter((word) => isLasting(model.entryOf(word)));
  family.tell(device, "backs up");
  await family.must(tab, "back up", () => tab.seal.backUp());
  for (const word of words) model.chainOf(user).backup.add(word);
}

/** The admin adds all who are missing in a group, one by one. Otherwise the user of the step leaves, or the admin removes a member. */
async function changeMembership(step) {
  const { family, user, pick } = step;
  const { model } = family;
  const conv = step.conv[0] === "g" ? step.conv : choose([...family.groups.keys()], pick);
  const members = model.membersOf(conv);
  const isWelcome = (each) => family.users.includes(each) && !members.has(each) && !model.blocks(each, ADMIN);
  const absent = family.groups.get(conv).users.filter(isWelcome);
  const leaves = !absent.length && user !== ADMIN && members.has(user);
  const device = leaves ? step.device : (family.devicesOf(ADMIN)[0] ?? family.addDevice(ADMIN));
  const tab = await family.arrive(device);
  const verb = absent.length ? "add" : leaves ? "leave" : "remove";
  const others = [...members.keys()].filter((each) => each !== ADMIN);
  for (const member of absent.length ? absent : [leaves ? user : choose(others, pick)].filter(Boolean)) {
    family.tell(device, `${verb}s ${leaves ? "" : `${member} in `}${family.nameOf(conv)}`);
    await family.must(tab, verb, () => tab.chat.talk(conv)[verb](member));
    family.regrouped(conv, [member], verb === "add");
  }
  await family.stay();
  if (!leaves && pick % 3 < 2) await write({ ...step, user: ADMIN, device, tab, conv });
}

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
      await step.family.agree([step.tab]);
      await read(step);
      await write(step);
    },
  },
  meet: {
    weight: 4,
    needsTab: true,
    async run(step) {
      const { family, device, pick } = step;
      const isNear = ({ user, isLost }) => !isLost && !family.away.has(user) && !family.quiet.has(user);
      const others = family.devices.filter((each) => each !== device && isNear(each));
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
      const { family, user } = step;
      const isRecent = ({ from, at }) => from === user && at > family.clock.now() - ERASE_WITHIN;
      if (!family.model.entries.some(isRecent)) await write(step);
      const found = await chooseText(step, isRecent);
      if (found) await erase(step, found);
    },
  },
  /** Another participant reads a text before its erasure or its edit, so that some devices can miss only the change. */
  regret: {
    weight: 5,
    needsTab: true,
    async run(step) {
      const { family, device } = step;
      const text = await write(step);
      for (const user of speakersOf(step).slice(0, 1))
        for (const reader of family.devicesOf(user)) {
          family.tell(reader, "comes online");
          await family.arrive(reader);
        }
      await family.leave();
      const again = { ...step, tab: await family.arrive(device) };
      const found = await chooseText(again, (each) => each === text);
      if (found && step.pick % 2) await send(again, "edit", (word) => found.talk.edit(found.row, word), text);
      else if (found) await erase(again, found);
      family.model.read(step.user, step.conv);
    },
  },
  setTimer: {
    weight: 4,
    needsTab: true,
    async run(step) {
      const { family, tab, device, conv, pick } = step;
      const ms = choose(TIMERS, pick);
      family.tell(device, `sets the timer of ${family.nameOf(conv)} to ${ms / HOUR} hours`);
      const set = () => tab.chat.talk(conv).setTimer(ms / 1_000);
      const refusal = await family.must(tab, "set a timer", () => set().then(() => undefined, Object));
      if (refusal) await takeRefusal(step, "a timer", refusal);
      await write(step);
    },
  },
  lookOffline: {
    weight: 2,
    async run({ family, device }) {
      if (!device.id) return;
      family.tell(device, "opens the chat without a connection");
      await family.lookOffline(device);
    },
  },

  // Privacy
  changePrivacy: {
    weight: 4,
    needsTab: true,
    async run(step) {
      const { family, tab, device, pick } = step;
      const settings = { lastSeen: choose(["contacts", "nobody", "everyone"], pick), readReceipts: pick % 4 > 0 };
      family.tell(device, `chooses ${JSON.stringify(settings)}`);
      await family.must(tab, "change the settings", () => tab.chat.settings(settings));
      await write(step);
    },
  },
  /** Ends the block of the user, if there is one. */
  block: {
    weight: 3,
    needsTab: true,
    async run(step) {
      const { family, tab, device, user, pick } = step;
      const blocked = family.othersOf(user).find((other) => family.model.blocks(user, other));
      const other = blocked ?? choose(family.othersOf(user), pick);
      family.tell(device, `${blocked ? "unblocks" : "blocks"} ${other}`);
      await family.must(tab, "change a block", () => tab.chat.block(other, !blocked));
      family.model.setBlocked(user, other, !blocked);
      await write(step);
    },
  },

  // Groups
  changeMembership: { weight: 5, run: changeMembership },
  /** Quiet members of the club write, too. */
  gather: {
    weight: 3,
    run(step) {
      const { family } = step;
      const conv = family.club ?? family.group;
      return writeInTurn({ ...step, conv }, speakersOf({ ...step, conv }));
    },
  },

  // Devices
  /** The user recovers on a new phone. The same authors write before that, and answer after it. */
  replacePhone: {
    weight: 2,
    isRare: true,
    needsTab: true,
    async run(step) {
      const { family, user } = step;
      await backUp(step);
      await family.leave(step);
      for (const device of family.devicesOf(user)) {
        family.tell(device, "is lost");
        device.lose();
      }
      const authors = speakersOf(step);
      await writeInTurn(step, authors);
      await family.wait(CHAINS_RELOADED);
      await family.arrive(family.addDevice(user));
      await family.leave();
      await family.wait(CHAINS_RELOADED);
      await writeInTurn(step, authors);
    },
  },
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
  backUp: { weight: 5, isRare: true, needsTab: true, run: backUp },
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
      for (const budget of family.budgetsOf(device.user)) {
        budget.changed();
        budget.recovered(device.user);
      }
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
  deleteAccount: {
    weight: 1,
    isRare: true,
    needsTab: true,
    async run(step) {
      const { family, device, user } = step;
      await write(step);
      // The admin needs a relative to write to.
      if (user === ADMIN || family.othersOf(user).length < 2) return;
      await family.leave(step);
      family.tell(device, "deletes the account");
      await family.deleteAccount(user);
    },
  },

  // Operator
  renew: {
    weight: 2,
    async run({ family }) {
      family.tell({ name: "the operator" }, "renews all mailboxes");
      await family.node.renew();
      family.model.renewedAt = family.clock.now();
      for (const { budget } of family.groups.values()) budget.changed();
    },
  },
};
