// Pages for tests of calls: they keep their connections, so that tests can see whether sound and pictures arrive.

import assert from "node:assert/strict";
import { makeContacts, talkTo } from "../support/browser.js";

/** @import { BrowserContext, Page } from "playwright-core" */
/** @import { makeContacts, Visit } from "../support/browser.js" */

/** Makes the pages of a profile keep their connections as `connections`. @param {BrowserContext} context @param {RTCConfiguration} [more] */
export async function keepConnections(context, more) {
  await context.addInitScript((/** @type {RTCConfiguration | undefined} */ added) => {
    const { RTCPeerConnection: Original } = window;
    /** @type {RTCPeerConnection[]} */
    const connections = [];
    Object.assign(window, { connections });
    window.RTCPeerConnection = class extends Original {
      /** @param {RTCConfiguration} [configuration] */
      constructor(configuration) {
        super({ ...configuration, ...added });
        connections.push(this);
      }
    };
  }, more);
}

/** Opens a page that keeps its connections. @param {Visit} visit @param {RTCConfiguration} [more] */
export async function open(visit, more) {
  const context = await visit.profile();
  await keepConnections(context, more);
  const page = await context.newPage();
  await page.goto(visit.url);
  return page;
}

/** Two users: Ann has the conversation with Bob open. @param {Visit} visit @param {RTCConfiguration} [more] */
export async function pair(visit, more) {
  const [ann, bob] = await Promise.all([open(visit, more), open(visit, more)]);
  await Promise.all([visit.register(ann, "Ann"), visit.register(bob, "Bob")]);
  await makeContacts(ann, bob);
  await talkTo(ann, visit.user("bob"));
  return { ann, bob };
}

/** @param {Page} page */
export const call = (page) => page.getByRole("dialog", { name: /call/ });

/** @param {Page} page @param {string} name */
export const press = (page, name) => call(page).getByRole("button", { name, exact: true }).click();

/**
 * Creates a group with the members, and opens it on all pages.
 *
 * @param {Visit} visit @param {string[]} names The first one creates it. @param {Record<string, RTCConfiguration>} [more] By name.
 */
export async function group(visit, names, more = {}) {
  const pages = await Promise.all(names.map((name) => open(visit, more[name])));
  await Promise.all(pages.map((page, index) => visit.register(page, names[index] ?? "")));
  const [first, ...others] = /** @type {[Page, ...Page[]]} */ (pages);
  await first.getByRole("button", { name: "New conversation" }).click();
  await first.getByRole("button", { name: "New group" }).click();
  await first.getByLabel("Group name").fill("Lake");
  for (const name of names.slice(1)) {
    await first.getByRole("searchbox", { name: "Find people" }).fill(visit.user(name.toLowerCase()));
    await first.getByRole("checkbox", { name }).check();
  }
  await first.getByRole("button", { name: "Create group" }).click();
  for (const page of others) await page.getByRole("link", { name: "Lake" }).click();
  return pages;
}

/** Tile of a person in the call of a group. @param {Page} page @param {string} name */
export const tile = (page, name) => call(page).getByRole("listitem", { name, exact: true });

/** Received sound in bytes and decoded pictures of each open connection. @param {Page} page */
const received = (page) =>
  page.evaluate(async () => {
    const { connections } = /** @type {{ connections: RTCPeerConnection[] }} */ (/** @type {unknown} */ (window));
    return Promise.all(
      connections
        .filter(({ connectionState }) => connectionState === "connected")
        .map(async (connection) => {
          const flow = { audio: 0, video: 0 };
          for (const report of (await connection.getStats()).values()) {
            if (report.type !== "inbound-rtp") continue;
            if (report.kind === "audio") flow.audio = report.totalAudioEnergy > 0 ? report.bytesReceived : 0;
            else flow.video = report.framesDecoded ?? 0;
          }
          return flow;
        }),
    );
  });

/** Waits until more sound and pictures arrive from each of the other people. @param {Page} page @param {number} [people] */
export async function flows(page, people = 1) {
  /** @type {{ audio: number, video: number }[]} */
  let before = [];
  for (const end = Date.now() + 60_000; Date.now() < end; await page.waitForTimeout(200)) {
    const now = await received(page);
    if (now.length !== people) continue;
    if (before.length !== people) before = now;
    if (
      now.every(({ audio, video }, index) => audio > (before[index]?.audio ?? 0) && video > (before[index]?.video ?? 0))
    )
      return;
  }
  assert.fail(`sound or pictures do not arrive from ${people}: ${JSON.stringify(await received(page))}`);
}
