// Walk: takes steps with real devices against a real node, lets everything settle, and asks the judge.
// A seed fixes the steps, the date, and the delays of storage and requests. The rest of the timing is real, so a fault can need several runs.

import { setMaxListeners } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { ACTIONS, approve } from "./actions.js";
import { Judge } from "./judge.js";
import { libraryOf, releasedLibrary } from "./library.js";
import { refusalFaults } from "./refusals.js";
import { hasTerminal } from "./terminal.js";
import { PEOPLE, World } from "./world.js";

// Browsers have no such limit.
setMaxListeners(0);

/** Seconds between the looks of the judge. They cover all repeated questions for missing messages. */
const REPAIR_TIMES = [10, 70, 70, 610, 3_700, 3_700];

/** Returns all clients that this clone has. */
export const allClients = async () => ({ present: await libraryOf(), released: await releasedLibrary(), hasTerminal });

/** Returns the `faults`, the `excused` differences, the number of `compared` messages, and the `story`. `seed` chooses the date and the delays. */
export async function walk(clients, steps, seed = undefined) {
  const world = new World(seed);
  const { excuses, story } = world;
  const record = (error) => world.errors.push(error);
  process.on("unhandledRejection", record);
  try {
    await world.start(clients);
    for (const step of steps) await take(world, step);
    const { faults, compared } = await settle(world);
    const failed = world.devices.reduce((sum, { proxy }) => sum + proxy.failed, 0);
    world.story.push(`the proxies have failed ${failed} requests`);
    return { faults: [...faults, ...refusalFaults(excuses)], excused: excuses.counts, compared, story };
  } catch (error) {
    return { faults: [{ kind: "broken walk", text: error.stack }], excused: excuses.counts, compared: 0, story };
  } finally {
    await world.stop();
    process.off("unhandledRejection", record);
  }
}

async function take(world, step) {
  const { needs, isForAdmin, run } = ACTIONS[step.action];
  const user = PEOPLE[isForAdmin ? 0 : [0, 0, 1, 1, 2][step.user]];
  const devices = world.devicesOf(user);
  const device = devices[step.device % devices.length];
  // Most messages go to the group and to the judged users.
  const convs = world.convsOf(user);
  const conv = convs[[0, 0, 1, 1, 2, 3, 4][step.conv] % convs.length];
  const line = world.story.push(`${step.id} ${device.name} skips ${step.action}`) - 1;
  let tab = device.tabs[step.tab % device.tabs.length];
  // The user prefers a tab that is awake, and otherwise wakes this one.
  if (needs && tab?.isFrozen) (tab = device.tabs.find((each) => !each.isFrozen) ?? tab).resume();
  if (needs === "repaired") tab = await device.repair();
  else if (needs) tab ??= await device.open();
  const isPossible = !needs || (needs === "tab" ? tab.isOpen && tab.chat.me.value : tab.isActive);
  const word = `word~${step.id}~`;
  world.model.begun(word);
  const done = isPossible && (await run({ ...step, world, user, device, tab, conv, word }));
  if (done) world.story[line] = `${step.id} ${device.name} ${done}${step.pauses ? "" : ", without a pause"}`;
  if (step.pauses) await world.clock.calm();
}

/** Repairs all devices, and looks until they agree. Returns the faults of the last look, and the safety faults of each look. */
async function settle(world) {
  const { clock } = world;
  world.story.push("all devices are repaired");
  const devices = world.devices.filter(({ isLost }) => !isLost);
  for (const device of devices) await device.repair();
  for (const { user, tabs } of devices.filter((device) => !device.tabs[0].isActive)) {
    const [tab] = tabs;
    const helper = world.devicesOf(user).find((other) => other.tabs[0].isActive);
    if (await clock.until(() => tab.isActive, 5)) continue;
    if (helper) await approve(helper.tabs[0], tab);
    else await tab.tries(() => tab.seal.recover({ code: world.codes[user] }));
  }
  let judge;
  const earlier = new Map();
  for (const seconds of REPAIR_TIMES) {
    for (const fault of judge?.faults ?? []) earlier.set(`${fault.kind} ${fault.text}`, fault);
    await world.readLogs();
    const next = new Judge(world);
    await clock.pass(seconds * 1_000, 3_100, 3_100);
    await clock.until(() => devices.every(({ tabs }) => tabs[0].isLive));
    await awaitDisappearance(world);
    judge = await next.run();
    if (!judge.faults.length) break;
    // The Rust client and the limits of the node follow real time.
    await sleep(500);
  }
  for (const { kind, text } of judge.faults) earlier.delete(`${kind} ${text}`);
  const healed = [...earlier.values()];
  for (const { kind, isSafety } of healed) if (!isSafety) world.excuses.grant(`${kind} until a later look`);
  world.excuses.add(judge.excuses.counts);
  return { faults: [...healed.filter(({ isSafety }) => isSafety), ...judge.faults], compared: judge.compared };
}

/** Waits for the events of messages that disappear soon. The node hides them in real time, and reports this after a flush. */
async function awaitDisappearance(world) {
  const running = new Set();
  for (let tries = 0; tries < 100; tries++) {
    await world.readLogs();
    for (const user of PEOPLE)
      for (const { mid, ttl_s: ttl, erased } of world.model.rowsOf(user))
        if (ttl === 5 && !erased) running.add(`${user} ${mid}`);
    if ([...running].every((each) => world.erasures.has(each))) return;
    await sleep(500);
  }
}

/** Leaves out steps as long as a fault of this kind stays. Returns the remaining steps with their result. */
export async function shrink(clients, steps, kind, seconds, seed = undefined) {
  const end = Date.now() + seconds * 1_000;
  let best = { steps };
  for (let size = Math.ceil(steps.length / 2); size; size = size > 1 ? Math.ceil(size / 2) : 0) {
    for (let from = 0; from < best.steps.length && Date.now() < end;) {
      const fewer = best.steps.toSpliced(from, size);
      const result = await walk(clients, fewer, seed);
      if (result.faults.some((fault) => fault.kind === kind)) best = { steps: fewer, ...result };
      else from += size;
    }
  }
  return best;
}

/** Returns a result as text. */
export const reportOf = ({ faults, story }) =>
  [...story, ...faults.map(({ kind, text }) => `FAULT ${kind}: ${text}`)].join("\n");
