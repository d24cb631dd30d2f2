// The tab with the newest version takes the socket, beside a real tab of the previous release.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { Agent } from "node:http";
import { tmpdir } from "node:os";
import { after, test } from "node:test";
import { BUSY_LOCK, VERSION } from "../../client/tabs/socket-claim.js";
import { skip, start } from "../../client/tests/cluster.js";
import { eventually } from "../support/eventually.js";
import { Clock } from "../walk/clock.js";
import { Device } from "../walk/device.js";
import { libraryOf, releasedLibrary } from "../walk/library.js";
import { globalsOf } from "../walk/page.js";
import { Scope } from "../walk/scope.js";
import { RELEASES } from "./recordings.js";
import { lacks } from "./released-sources.js";

const ENTRY = 'export { openChat } from "./client/rookery.js";';
/** Longer than the pauses in which tabs check each other. */
const SOME_CHECKS = [1_000, 1_000, 1_000, 1_000, 1_000, 1_000, 1_000];

const cluster = skip ? undefined : await start(1, "", { pages: tmpdir() });
after(() => cluster?.stop());
const present = await libraryOf(undefined, undefined, ENTRY);

/** Returns a browser of a new user, and a function that opens a tab with a library. */
function browserOf(t, user) {
  const world = {
    clock: new Clock(),
    agent: new Agent(),
    devices: [],
    errors: [],
    subtle: {},
    log() {},
    received() {},
  };
  const device = new Device(world, user);
  t.after(() => {
    device.close();
    world.clock.stop();
  });
  const openTab = async (library, document = { hidden: false }) => {
    const tab = new Scope(device);
    device.tabs.push(tab);
    const { openChat } = library({ ...globalsOf(tab), document });
    tab.chat = openChat({ url: cluster.urls[0], login: { ...device.login, register: device.tabs.length === 1 } });
    await eventually(() => tab.chat.link.value.state === "live");
    return tab;
  };
  const leads = (tab) =>
    eventually(() => world.clock.until(() => tab.chat.leader && tab.chat.link.value.state === "live"));
  return { device, clock: world.clock, openTab, leads };
}

test("the library states the version of its package", () => {
  assert.equal(VERSION, JSON.parse(readFileSync(new URL("../../package.json", import.meta.url))).version);
});

const { commit } = RELEASES.at(-1);

test(
  "a tab takes the socket from the previous release once for its start and each thaw, and never in a call",
  { skip: skip || lacks(commit) },
  async (t) => {
    const { device, clock, openTab, leads } = browserOf(t, "ann");
    const old = await openTab(await releasedLibrary(commit, ENTRY));
    const hangUp = await new Promise(
      (granted) => void device.locks.for(old).request(BUSY_LOCK, () => new Promise(granted)),
    );
    const tab = await openTab(present, { hidden: true });
    const takeovers = () => device.locks.steals.filter((steal) => steal.tab === tab).length;
    await clock.pass(...SOME_CHECKS);
    assert.equal(takeovers(), 0);
    hangUp();
    await leads(tab);

    tab.freeze();
    await leads(old);
    tab.resume();
    await leads(tab);
    await clock.pass(...SOME_CHECKS);
    assert.equal(takeovers(), 2);

    // The browser slows a hidden tab without an event, and the visible one takes it for frozen.
    void old.chat.tabs.claim(true);
    await leads(old);
    await clock.pass(...SOME_CHECKS);
    assert.equal(takeovers(), 2);
    tab.events.dispatchEvent(new Event("resume"));
    await leads(tab);
  },
);

test("an older tab leaves the socket to a newer one, unless that hangs", { skip }, async (t) => {
  const { device, clock, openTab, leads } = browserOf(t, "bob");
  const later = { file: "client/tabs/socket-claim.js", from: `"${VERSION}"`, to: '"0.100.0"' };
  const [first, second] = [await openTab(present), await openTab(present)];
  await clock.pass(...SOME_CHECKS);
  assert.deepEqual([!!first.chat.leader, device.locks.steals], [true, []]);
  second.close();
  const newer = await openTab(await libraryOf(undefined, later, ENTRY), { hidden: true });
  await leads(newer);
  // Safari stops a tab without the event `freeze`, so it keeps its lock.
  newer.events = new EventTarget();
  newer.freeze();
  await leads(first);
});
