// Steps of an order. Each has its own seed, so that it does nearly the same after the shrinker has dropped others.

import { DIRECT, GROUP, SELF, isSilent } from "./node.js";
import { dateOf, randomOf } from "./scheduler.js";

/** Number of steps before the device signs in, and after. */
const [BEFORE, AFTER] = [8, 18];
/** Number of additional steps in an order in which the user writes much. */
const WRITING = 16;

const choose = (items, random) => items[Math.floor(random() * items.length)];
const convOf = (random) => (random() < 0.65 ? DIRECT : GROUP);

/** Returns one of the newer messages, mostly the newest. */
function targetOf({ node }, random) {
  const rows = node.messages.filter((row) => !isSilent(row));
  return rows.at(-1 - Math.floor(random() ** 2 * rows.length));
}

/** Returns a step that sends a silent message about another one. */
const relation = (fieldsOf) => (order, random, id) => {
  const target = targetOf(order, random);
  if (!target || order.node.isErased(target.mid)) return;
  const fields = fieldsOf(target, random, id);
  order.node.accept({ conv: target.conv, reply_to: target.mid, ...fields });
  return `${fields.from} sends ${fields.body} about ${target.body}`;
};

/** Returns a step of the user in any tab. */
const inTab = (act) => (order, random, id) => {
  const tab = choose(
    order.browser.tabs.filter(({ chat }) => chat.me.value),
    random,
  );
  const story = tab && act(tab, random, order, id);
  return story && `tab ${tab.name} ${story}`;
};

/** Returns a message that a tab shows. */
const shownIn = (tab, conv, random) =>
  choose(
    tab.shown(conv).filter(({ mid, change }) => mid && !change),
    random,
  );

/** An editor can stay open while its message is erased. */
const isEditable = ({ mid, from, kind, erased }) => mid && from === "ann" && (kind === "text" || erased);

/** What happens on the node and on the other devices, with the weight of each step. */
const ELSEWHERE = {
  message: [
    10,
    ({ node }, random, id) => {
      const [conv, from] = [convOf(random), random() < 0.7 ? "bob" : "ann"];
      const [kind, ttl_s] = [random() < 0.15 ? "mls" : "text", random() < 0.1 ? 3_600 : undefined];
      const client = conv === GROUP && random() < 0.3 ? { mentions: ["ann"] } : undefined;
      node.accept({ conv, from, kind, body: `text-${id}-`, ttl_s, client });
      return `${from} sends ${kind} text-${id}- to ${conv}`;
    },
  ],
  edit: [3, relation(({ from }, _, id) => ({ from, kind: ".edit", body: `edit-${id}-` }))],
  react: [
    3,
    relation((_, random, id) => ({ from: random() < 0.7 ? "bob" : "ann", kind: ".reaction", body: `like-${id}-` })),
  ],
  erase: [
    2,
    (order, random) => {
      const target = targetOf(order, random);
      if (target) order.node.erase(target);
      return target && `${target.body} is erased`;
    },
  ],
  timer: [
    1,
    ({ node }, random) => {
      const [conv, ttl_s] = [convOf(random), choose([0, 3_600, 86_400], random)];
      node.accept({ conv, from: "bob", kind: ".timer", body: JSON.stringify({ ttl_s }) });
      return `bob sets the timer of ${conv} to ${ttl_s}`;
    },
  ],
  rename: [0.5, ({ node }, _, id) => (node.renameGroup(`title-${id}`), "bob renames the group")],
  readElsewhere: [
    2,
    (order, random) => {
      const { conv, seq, from, body } = targetOf(order, random) ?? {};
      if (from !== "bob") return;
      order.node.read(conv, seq);
      return `another device reads up to ${body}`;
    },
  ],
  deleteElsewhere: [
    1.5,
    (order, random) => {
      const { node } = order;
      const { conv, mid, body } = targetOf(order, random) ?? {};
      if (!mid) return;
      const { at } = node.log.findLast(({ d }) => d.conv === conv && d.at).d;
      const cut = { conv, epoch: node.epoch, n: node.log.length, at, seq: node.received(conv), remove: random() < 0.5 };
      const deletion = random() < 0.7 ? { conv, mid } : cut;
      node.accept({ conv: SELF, from: "ann", kind: ".delete", body: JSON.stringify([deletion]), client: { deletion } });
      return `another device deletes ${deletion.mid ? body : `all of ${conv}`}`;
    },
  ],
  backUp: [1, (order) => (order.backUp(), "another device writes its backup")],
};

/** What happens on the device. */
const HERE = {
  openTab: [2, (order) => order.browser.tabs.length < 2 && `tab ${order.openTab()?.name} opens`],
  closeTab: [0.5, inTab((tab) => (tab.close(), "closes"))],
  crash: [
    2,
    inTab((tab, random) => {
      tab.crash = { writes: Math.floor(random() * 2), isStored: random() < 0.6 };
      return `will close ${tab.crash.isStored ? "after" : "before"} write ${tab.crash.writes + 1}`;
    }),
  ],
  look: [3, inTab((tab, random) => `opens ${tab.watch(convOf(random))}`)],
  scroll: [
    1,
    inTab((tab, random) => {
      const conv = tab.watch(convOf(random));
      tab.tries(tab.chat.talk(conv).earlier(2));
      return `scrolls in ${conv}`;
    }),
  ],
  read: [
    1.5,
    inTab((tab, random, { node, scheduler }) => {
      const conv = convOf(random);
      const message = shownIn(tab, conv, random);
      if (!message) return;
      tab.chat.talk(conv).read(message);
      node.readAt.set(conv, scheduler.now);
      return `reads up to ${message.body}`;
    }),
  ],
  send: [
    1.5,
    inTab((tab, random, _, id) => {
      const conv = convOf(random);
      tab.tries(tab.chat.talk(conv).send(`text-${id}-`));
      return `sends text-${id}- to ${conv}`;
    }),
  ],
  editHere: [
    2,
    inTab((tab, random, order, id) => {
      const conv = tab.watch(convOf(random));
      const [message, talk] = [tab.shown(conv).findLast(isEditable), tab.chat.talk(conv)];
      if (!message) return;
      const [edit, fate] = [{ mid: message.mid, body: `edit-${id}-` }, choose(["begun", "refused", "sent"], random)];
      order.edits.push(edit);
      if (fate === "refused") order.node.refusedBodies.add(edit.body);
      if (fate === "begun") talk.draftEdit = edit;
      else tab.tries(talk.edit(message, edit.body));
      return `has a ${fate} ${edit.body} of ${message.body}`;
    }),
  ],
  delete: [
    1,
    inTab((tab, random, order) => {
      const conv = convOf(random);
      const [message, talk] = [shownIn(tab, conv, random), tab.chat.talk(conv)];
      if (!message || !order.mayDelete(tab)) return;
      const isSingle = random() < 0.7;
      tab.tries(isSingle ? talk.deleteForMe(message) : talk.clear());
      return `deletes ${isSingle ? message.body : `all of ${conv}`}`;
    }),
  ],
  recover: [1.5, inTab((tab, _, order) => order.recover(tab) && "reads the backup")],
  answer: [1, inTab((tab, _, order) => order.answer(tab) && "gets the messages of another device")],
  network: [1, (order) => `the network is ${order.setOffline(!order.browser.isOffline) ? "off" : "on"}`],
  full: [0.7, (order) => `the storage ${order.setFull(!order.browser.isFull) ? "is full" : "has space"}`],
  pause: [0.7, (order) => ((order.pause = 6_000), "some seconds pass")],
  backlog: [
    0.1,
    (order, _, id) => {
      order.setOffline(true);
      for (let i = 0; i < 34; i++)
        order.node.accept({ conv: i % 4 ? GROUP : DIRECT, from: "bob", kind: "text", body: `text-${id}.${i}-` });
      order.setOffline(false);
      return "the device returns to a long backlog";
    },
  ],
  restore: [
    0.4,
    ({ node }, random) => {
      const length = Math.max(0, node.log.length - Math.floor(random() * 5));
      node.restore(length);
      return `the node goes back to entry ${length}`;
    },
  ],
};

/** Returns a step about an unsent message of a tab. */
const withUnsent = (method, verb) =>
  inTab((tab, random, { writer }) => {
    const word = writer[method](tab, (all) => choose(all, random));
    return word && `${verb} ${word}`;
  });

/** What happens to the messages that the user writes. */
const UNSENT = {
  write: [
    5,
    inTab((tab, random, { writer, node }, id) => {
      const [conv, isRefused] = [convOf(random), random() < 0.2];
      const word = writer.write(tab, conv, id);
      if (isRefused) node.refusedOnce.set(word);
      return `writes ${word} to ${conv}${isRefused ? ", which the node will refuse" : ""}`;
    }),
  ],
  sendFile: [
    3,
    inTab((tab, random, { writer }, id) => {
      const [conv, size] = [convOf(random), choose([...Array(18).fill(20), 100_000, 5_000_001], random)];
      return `sends the file ${writer.write(tab, conv, id, size)} of ${size} bytes to ${conv}`;
    }),
  ],
  discard: [3.5, withUnsent("discard", "deletes")],
  again: [1.5, withUnsent("again", "sends again")],
  slowEncryption: [
    1,
    ({ writer }, random) => `encrypting takes ${(writer.encryptionTime = choose([0, 50, 3_000], random))} ms`,
  ],
  loss: [
    2,
    (order, random) => {
      const loses = order.setLoss(order.browser.loses ? undefined : choose(["answers", "answers", "all"], random));
      return loses ? `the link loses ${loses}` : "the link recovers";
    },
  ],
  uploads: [
    1,
    ({ node, writer }, random) => {
      const state = (node.media.state = choose(["works", "works", "stalls", "refuses", "fails"], random));
      writer.hasStalled ||= state === "stalls" || state === "fails";
      return `the media service ${state}`;
    },
  ],
  longPause: [1, (order) => ((order.pause = 35_000), "half a minute passes")],
  tooOld: [0.3, ({ node }) => ((node.forbidsErasure = true), "messages become too old to be erased")],
};

export const ACTIONS = {
  ...Object.fromEntries(Object.entries({ ...ELSEWHERE, ...HERE, ...UNSENT }).map(([name, [, act]]) => [name, act])),
  crashInDeletion: (order, random, _, { writes }) => order.crashInDeletion(random, writes),
  install: (order, _, __, { library }) =>
    `tab ${order.install(library).name} replaces all others, with ${library.isPresent ? "this tree" : "a release"}`,
  call: (order) => (order.beginCall(), "a call begins, and lasts until the last step"),
};

/** Puts a call before the steps of each second pair of seeds. An older tab then keeps the socket beside a newer one. */
export const withCall = (steps, seed) => (seed % 4 < 2 ? steps : [{ id: -2, action: "call", seed: 0 }, ...steps]);

/** Adds a last step that deletes in a full storage, and crashes after `writes` complete writes and one more. */
export const withCrashedDeletion = (steps, writes) => [
  ...steps,
  { ...steps.at(-1), id: 200, action: "crashInDeletion", writes },
];

/** Divides the steps of the device between libraries, as upgrades and rollbacks do. The order begins with another one. */
export function withInstalls(steps, libraries) {
  const first = steps.findIndex(({ action }) => action === "openTab");
  const share = Math.floor((steps.length - first) / (libraries.length + 1));
  return libraries.reduce(
    (all, library, i) =>
      all.toSpliced(first + (i + 1) * share + i, 0, { ...steps[i], id: -3 - i, action: "install", library }),
    steps,
  );
}

function pick(table, random) {
  let left = random() * Object.values(table).reduce((sum, [weight]) => sum + weight, 0);
  return Object.keys(table).find((name) => (left -= table[name][0]) < 0);
}

/** Returns the steps of a seed: `{ id, action, seed, date }`. Each has the date of the order, so that a shrunk order keeps it. */
export function stepsOf(seed) {
  const random = randomOf(seed);
  const actions = [
    ...Array.from({ length: Math.floor(random() * BEFORE) }, () => pick(ELSEWHERE, random)),
    "openTab",
    ...Array.from({ length: AFTER }, () => pick(random() < 0.5 ? ELSEWHERE : HERE, random)),
  ];
  const stepOf = (action, id) => ({ id, action, seed: Math.floor(random() * 2 ** 30), date: dateOf(seed) });
  const steps = actions.map(stepOf);
  for (let id = 100; seed % 5 < 2 && id < 100 + WRITING; id++)
    steps.splice(steps.length - Math.floor(random() * (AFTER + id - 100)), 0, stepOf(pick(UNSENT, random), id));
  return steps;
}
