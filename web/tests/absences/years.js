// Years of a family: takes the steps, brings all devices together, and asks the judge.
// A seed fixes the steps, the date, and the delays of storage and requests. The rest of the timing is real, so a fault can need several runs.

import { setMaxListeners } from "node:events";
import { refusalFaults } from "../walk/refusals.js";
import { ACTIONS, isOpenFor, write } from "./actions.js";
import { DAY, EXPIRED_AFTER, HOUR } from "./ageing-node.js";
import { Family, RELEASED } from "./family.js";
import { Judge } from "./judge.js";

// Browsers have no such limit.
setMaxListeners(0);

/** Pauses between the last visits, at which all devices are online. They cover the longest pause between two questions. */
const LAST_PAUSES = [2 * HOUR, 2 * HOUR, DAY + HOUR, DAY + HOUR, DAY + HOUR];
/** Time after which a new device asks the senders, and a question is first repeated. In milliseconds. */
const ASKS_AGAIN = 61_000;
/** Days after which the questions must have ended. A device makes one attempt in a short visit, and four are always due. */
const QUESTIONS_END_WITHIN = 6;
/** Days in a row without a question that count as their end. */
const QUIET_DAYS = 2;

/**
 * Returns the `faults`, the `excused` differences, a `summary` and the `story`. `seed` chooses the date and the delays.
 * With `endsAtFault`, no step follows a fault.
 */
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
    if (!isOver()) await rest(family);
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
function nextExpiry({ model, clock }, users) {
  for (const entry of model.entries.filter(({ at }) => at + EXPIRED_AFTER > clock.now() + 2 * HOUR)) {
    const user = [...entry.chains.keys()].find(
      (each) => each !== entry.from && users.includes(each) && model.fetchedAt(entry, each) === Infinity,
    );
    if (user) return { user, ms: entry.at + EXPIRED_AFTER - clock.now() };
  }
}

/** Half of the messages of a relative go to a group, and most of those of the others. `number` is below 12. */
function chooseConv(family, user, number) {
  const groups = family.model.groupsOf(user);
  if (groups.length && number < (family.relatives.includes(user) ? 6 : 11))
    return number < 2 ? groups[0] : groups.at(-1);
  const others = family.othersOf(user);
  return `u:${others[number % others.length]}`;
}

/** Steps are more than an hour apart, so each sender loads the present chains. */
async function take(family, step) {
  const { away, clock } = family;
  const { needsTab, isRare, run } = ACTIONS[step.action];
  const active = family.users.filter((user) => !family.quiet.has(user));
  const expiry = step.wait === "expiry" ? (nextExpiry(family, active) ?? { ms: DAY }) : undefined;
  await family.wait(expiry?.ms ?? step.wait * DAY);
  for (const [user, until] of away) if (until < clock.now()) away.delete(user);
  const able = active.filter((user) => !isRare || user !== RELEASED);
  const present = able.some((user) => !away.has(user)) ? able.filter((user) => !away.has(user)) : able;
  const user = able.includes(expiry?.user) ? expiry.user : present[step.user % present.length];
  const devices = family.devicesOf(user);
  const conv = chooseConv(family, user, step.conv);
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

/**
 * Lets authors write to the users who wait for their answers. A device asks again when it has heard from the author,
 * and an author who hides when she is online answers when she writes in the group.
 */
async function greet(family, { awaited }) {
  const greetings = [...awaited].map((line) => {
    const [user, other, conv, name = ""] = line.split(" ");
    const isShared = conv[0] === "g" && [user, other].every((each) => isOpenFor(family, each, conv));
    return `${user} ${isShared ? conv : `u:${other}`} ${name}`;
  });
  for (const [user, conv, name] of [...new Set(greetings)].map((line) => line.split(" "))) {
    // An edit waits for a message on the device that has made it.
    const device = family.devicesOf(user).find((each) => each.name === name) ?? family.devicesOf(user)[0];
    await write({ family, user, device, tab: device.tabs[0], conv });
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
    const devices = family.devices.filter(({ isLost }) => !isLost);
    await family.arriveAll(devices.filter(({ user }) => family.quiet.has(user)));
    for (const device of devices) await family.arrive(device);
    // A device that starts over leaves the others of its user waiting.
    for (const { device } of family.tabs) if (!device.tabs[0].isActive) await family.arrive(device);
    const { tabs } = family;
    await family.agree(tabs);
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

/** Lets days pass on which all devices stay online, and nobody writes. */
async function rest(family) {
  const { questions, tabs } = family;
  const askers = [];
  const isQuiet = () => askers.length >= QUIET_DAYS && !askers.slice(-QUIET_DAYS).flat().length;
  while (!isQuiet() && askers.length < QUESTIONS_END_WITHIN + QUIET_DAYS) {
    const before = questions.all.length;
    await family.wait(DAY + HOUR);
    family.story.push(`day ${family.day.toFixed(1)}: nobody writes`);
    await family.until(() => tabs.every((tab) => tab.isLive));
    await family.stay();
    askers.push(questions.all.slice(before).map(({ device }) => device));
  }
  const names = [...new Set(askers.slice(-QUIET_DAYS).flat())].map(({ name }) => name);
  if (names.length)
    family.report([
      { kind: "endless questions", text: `${names.join(", ")} still ask after ${askers.length} quiet days` },
    ]);
  family.conclude(new Judge(family, tabs).checkTasks());
}
