// Years of a family: takes the steps, brings all devices together, and asks the judge.
// A seed fixes the steps and the delays of storage and requests. The rest of the timing is real, so a fault can need several runs.

import { setMaxListeners } from "node:events";
import { refusalFaults } from "../walk/refusals.js";
import { ACTIONS, write } from "./actions.js";
import { DAY, EXPIRED_AFTER, HOUR } from "./ageing-node.js";
import { Family, RELEASED } from "./family.js";
import { Judge } from "./judge.js";

// Browsers have no such limit.
setMaxListeners(0);

/** Pauses between the last visits, at which all devices are online. They cover the longest pause between two questions. */
const LAST_PAUSES = [2 * HOUR, 2 * HOUR, DAY + HOUR, DAY + HOUR, DAY + HOUR];
/** Time after which a new device asks the senders, and a question is first repeated. In milliseconds. */
const ASKS_AGAIN = 61_000;

/** Returns the `faults`, the `excused` differences, a `summary` and the `story`. `seed` chooses the delays. With `endsAtFault`, no step follows a fault. */
export async function liveThrough(libraries, { steps, seed, endsAtFault, ...options }) {
  const family = new Family(seed);
  const record = (error) => family.errors.push(error);
  let summary = "no end";
  process.on("unhandledRejection", record);
  try {
    await family.start(libraries, options);
    const isOver = () => endsAtFault && family.faults.size;
    for (const step of steps) if (!isOver()) await take(family, step);
    if (!isOver()) summary = summaryOf(family, await reunite(family));
  } catch (error) {
    family.report([{ kind: "stuck", text: error.stack }]);
  } finally {
    await family.stop();
    process.off("unhandledRejection", record);
  }
  family.report(family.errors.map(({ stack }) => ({ kind: "uncaught error", subject: stack, text: stack })));
  family.report(refusalFaults(family.excuses));
  return { faults: [...family.faults.values()], excused: family.excuses.counts, summary, story: family.story };
}

function summaryOf({ day, node }, { counts: { readable, placeholders, missing } }) {
  const texts = `${readable} readable, ${placeholders} placeholders, ${missing} missing`;
  return `${Math.round(day)} days, ${node.expiries} expiries, ${texts}`;
}

/** Returns the user who has waited longest for a message that has not expired, and the time until it does. */
function nextExpiry({ model, clock }) {
  for (const entry of model.entries.filter(({ at }) => at + EXPIRED_AFTER > clock.now() + 2 * HOUR)) {
    const user = [...entry.chains.keys()].find(
      (each) => each !== entry.from && model.fetchedAt(entry, each) === Infinity,
    );
    if (user) return { user, ms: entry.at + EXPIRED_AFTER - clock.now() };
  }
}

/** Steps are more than an hour apart, so each sender loads the present chains. */
async function take(family, step) {
  const { model, away, clock } = family;
  const { needsTab, isRare, run } = ACTIONS[step.action];
  const expiry = step.wait === "expiry" ? (nextExpiry(family) ?? { ms: DAY }) : undefined;
  await family.wait(expiry?.ms ?? step.wait * DAY);
  for (const [user, until] of away) if (until < clock.now()) away.delete(user);
  const able = family.users.filter((user) => !isRare || user !== RELEASED);
  const present = able.some((user) => !away.has(user)) ? able.filter((user) => !away.has(user)) : able;
  const user = able.includes(expiry?.user) ? expiry.user : present[step.user % present.length];
  const devices = family.devicesOf(user);
  // Half of the messages go to the group.
  const others = family.othersOf(user);
  const conv = step.conv < 6 && model.members.has(user) ? family.group : `u:${others[step.conv % others.length]}`;
  const device = devices[step.device % devices.length] ?? (needsTab || !isRare ? family.addDevice(user) : undefined);
  if (!device) return;
  const tab = needsTab && (await family.arrive(device));
  await run({ ...step, family, user, device, tab, conv });
  const visitors = family.tabs.map((each) => each.device);
  if (visitors.length) await family.leave(step);
  for (const { copies, disk, memory } of visitors)
    copies.push({ disk: disk.copy(), memory: structuredClone(memory), day: family.day });
  if (step.absence) away.set(user, clock.now() + step.absence * DAY);
}

/** Lets authors write to the users who wait for their answers. A device asks again when it has heard from the author. */
async function greet(family, { awaited }) {
  for (const [user, other] of [...awaited].map((pair) => pair.split(" "))) {
    const [device] = family.devicesOf(user);
    await write({ family, user, device, tab: device.tabs[0], conv: `u:${other}` });
  }
}

/** Brings all devices together until nothing is left to repair. Returns the last judge. */
async function reunite(family) {
  const { clock } = family;
  let judge;
  for (const [visit, pause] of LAST_PAUSES.entries()) {
    await family.wait(pause);
    family.story.push(`day ${family.day.toFixed(1)}: all devices are online`);
    for (const user of family.users) if (!family.devicesOf(user).length) family.addDevice(user);
    for (const device of family.devices.filter(({ isLost }) => !isLost)) await family.arrive(device);
    // A device that starts over leaves the others of its user waiting.
    for (const { device } of family.tabs) if (!device.tabs[0].isActive) await family.arrive(device);
    const { tabs } = family;
    for (const tab of tabs) await family.agree(tab);
    for (const tab of tabs) await family.openBackup(tab);
    await family.scroll(tabs);
    if (visit) await greet(family, judge);
    const look = () => (judge = family.noteLook(new Judge(family, tabs).checkVisit().checkRepair()));
    await family.stay();
    if (!family.isClear(look())) {
      await clock.pass(ASKS_AGAIN);
      await family.until(() => tabs.every((tab) => tab.isLive));
      await family.stay();
      await family.stay();
    }
    await family.scroll(tabs);
    if (family.isClear(look()) || visit === LAST_PAUSES.length - 1) break;
    await family.leave();
  }
  family.conclude(await judge.checkDisks());
  return judge;
}
