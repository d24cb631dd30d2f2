// Story about pushes: seeded steps of a phone's days, and their run on one platform.

import { numbersOf } from "../walk/steps.js";
import { PLATFORMS } from "./platforms.js";
import { World } from "./world.js";

/** Time in which any platform closes a notification, in milliseconds, in jumps that a socket survives. */
const HALF_A_MINUTE = [12_000, 12_000, 12_000];

/** A tab waits for a report of reading, and then asks whether another tab is attended. */
const UNTIL_ANNOUNCED = [1_000, 200];

const among = (list, pick) => list[pick % list.length];

/** Each action takes the world and two seeded numbers. The stored pushes arrive after each step, if the phone is connected. */
const ACTIONS = {
  text: { weight: 6, run: (world, { conv }) => world.write(among(world.convs, conv)) },
  request: { weight: 1, run: (world) => world.write(world.stranger) },
  concern: {
    weight: 3,
    run: (world, { conv, pick }) =>
      world.write(among(world.groups, conv), 1 + (pick % 3) * 12, among(["mention", "reply"], pick)),
  },
  burst: {
    weight: 2,
    async run(world, { conv, pick }) {
      for (let index = 0; index < 2 + (pick % 4); index++) {
        await world.write(among(world.convs, conv));
        await world.deliver();
        await world.clock.pass(3_000);
      }
    },
  },
  /** A quiet chat has a message, and then a group has about as many as Google stores. */
  night: {
    weight: 1,
    async run(world, { conv, pick }) {
      await world.write(among(world.convs, pick));
      await world.write(among(world.groups, conv), 99 + (pick % 6));
    },
  },
  disconnect: { weight: 3, run: (world) => void (world.isConnected = false) },
  connect: { weight: 3, run: (world) => void (world.isConnected = true) },
  /** The push service gets through, but the phone reaches no node. */
  noNode: {
    weight: 1,
    async run(world, { conv }) {
      await world.write(among(world.convs, conv));
      world.phone.isOffline = true;
      await world.deliver();
      world.phone.isOffline = false;
    },
  },
  readElsewhere: { weight: 3, run: (world, { conv, pick }) => readSome(world, conv, pick) },
  erase: {
    weight: 2,
    async run(world, { pick }) {
      const message = among(world.judge.messages.filter(({ isErased }) => !isErased).slice(-3), pick);
      if (message) await world.erase(message);
    },
  },
  mute: {
    weight: 2,
    run(world, { conv, pick }) {
      const muted = among([...world.groups, ...world.convs], conv);
      return world.mute(
        muted,
        among(muted[0] === "g" ? ["others", "all", "others", undefined] : ["all", undefined], pick),
      );
    },
  },
  swipe: { weight: 1, run: ({ tray }, { pick }) => tray.dismiss(among(tray.visible, pick)) },
  wait: {
    weight: 2,
    run(world) {
      world.phone.endWorker();
      return world.clock.pass(70_000);
    },
  },
  /** The user opens the app, perhaps reads a chat, and leaves at once or stays. */
  visit: {
    weight: 2,
    async run(world, { conv, pick }) {
      await world.visit();
      await readSome(world, conv, 0);
      await world.caughtUp();
      if (pick % 3) {
        await world.clock.pass(...HALF_A_MINUTE);
        await world.caughtUp();
        world.judge.stayed();
      }
      await world.leave();
    },
  },
  /** A tab in the background shows notifications, and the pushes for the same messages come, too. */
  hiddenTab: {
    weight: 2,
    async run(world, { conv, pick }) {
      await world.visit();
      await world.hide();
      for (const next of [conv, conv + (pick % 2), conv]) {
        await world.write(among(world.convs, next));
        await world.caughtUp();
        await world.clock.pass(...UNTIL_ANNOUNCED);
        world.judge.looked();
        if (pick % 3) await world.deliver();
      }
      await world.leave();
    },
  },
  /** A push announces a message while the tab is frozen. The tab wakes after the user has swiped it away. */
  frozenTab: {
    weight: 1,
    async run(world, { conv }) {
      await world.visit();
      await world.hide();
      world.phone.page.freeze();
      await world.write(among(world.convs, conv));
      await world.deliver();
      world.tray.dismiss(world.tray.visible.at(-1));
      world.phone.page.resume();
      await world.caughtUp();
      await world.clock.pass(...UNTIL_ANNOUNCED);
      await world.leave();
    },
  },
  hideText: {
    weight: 1,
    async run(world) {
      await world.visit();
      const { modules, chat } = world.phone.page;
      await modules.setTextShown(chat, world.judge.isTextHidden);
      world.judge.isTextHidden = !world.judge.isTextHidden;
      await world.leave();
    },
  },
};

/** Reads a chat to its end, or with an odd `pick` all but its last message. */
async function readSome(world, conv, pick) {
  const messages = world.judge.messages.filter((each) => each.conv === among(world.convs, conv) && !each.isRead);
  const upTo = messages.at(-1 - (pick % 2));
  if (upTo) await world.read(upTo);
}

/** Returns steps from the names of their actions. */
export const stepsFrom = (...names) =>
  names.map((each) => ({ conv: 0, pick: 0, ...(typeof each === "string" ? { action: each } : each) }));

export function stepsOf(seed, length) {
  const below = numbersOf(seed);
  const names = Object.entries(ACTIONS).flatMap(([name, { weight }]) => Array(weight).fill(name));
  return Array.from({ length }, () => ({ action: names[below(names.length)], conv: below(7), pick: below(60) }));
}

/** Returns the platform of a seed. */
export const platformOf = (seed) => among(Object.keys(PLATFORMS), seed);

/** Plays steps on a new phone, and logs it out. `seed` orders the stored pushes. */
export async function play(node, scripts, platform, steps, seed = 0) {
  const world = new World(node, scripts, platform, numbersOf(seed));
  const { judge } = world;
  try {
    await world.start();
    for (const step of [...steps, ...stepsFrom("connect")]) {
      world.story.push(`  ${step.action} ${step.conv} ${step.pick}`);
      await ACTIONS[step.action].run(world, step);
      await world.deliver();
    }
    await judge.ended();
    await world.visit();
    await world.phone.page.chat.signOut({ evenUnsent: true });
    await world.clock.pass(0, ...HALF_A_MINUTE);
    judge.loggedOut();
  } finally {
    await world.stop();
  }
  const faults = [...judge.faults, ...world.errors.map((error) => ({ kind: "uncaught error", detail: error.stack }))];
  return { faults, excused: judge.excuses.counts, story: world.story, notifications: world.tray.count };
}

export const reportOf = ({ faults, story }) =>
  [...story, ...faults.map(({ kind, detail }) => `${kind}: ${detail}`)].join("\n");
