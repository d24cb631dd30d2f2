// Pages for tests of calls: they keep their connections, so that tests can see whether sound and pictures arrive.

import { makeContacts, talkTo } from "../support/browser.js";
import { becomes, eventually } from "../support/eventually.js";

/** @import { BrowserContext, Page } from "playwright-core" */
/** @import { Visit } from "../support/browser.js" */

/** Runs in a page, which then keeps its connections as `connections`. @param {RTCConfiguration} [more] */
function recordConnections(more) {
  const { RTCPeerConnection: Original } = window;
  /** @type {RTCPeerConnection[]} */
  const connections = [];
  Object.assign(window, { connections });
  window.RTCPeerConnection = class extends Original {
    /** @param {RTCConfiguration} [configuration] */
    constructor(configuration) {
      super({ ...configuration, ...more });
      connections.push(this);
    }
  };
}

/** Makes the later pages of a profile keep their connections. @param {BrowserContext} context @param {RTCConfiguration} [more] */
export const keepConnections = (context, more) => context.addInitScript(recordConnections, more);

/** Opens a page that keeps its connections. @param {Visit} visit @param {RTCConfiguration} [more] */
export async function open(visit, more) {
  const context = await visit.profile();
  await keepConnections(context, more);
  const page = await context.newPage();
  await page.goto(visit.url);
  return page;
}

/** Creates an account on a page that keeps its connections. @param {Visit} visit @param {string} name @param {RTCConfiguration} [more] */
export const newPerson = async (visit, name, more) => visit.register(await open(visit, more), name);

/** Returns the page of a person whom the tests of a file share. A test must end its calls. @param {Visit} visit @param {string} name */
export async function sharedPerson(visit, name) {
  const page = await visit.person(name);
  if (await page.evaluate(() => "connections" in window)) return page;
  await keepConnections(page.context());
  await page.evaluate(recordConnections);
  return page;
}

/** @param {Page} page @returns {Promise<string>} */
const userOf = (page) => page.locator("talk-list").evaluate(({ chat }) => chat.user);

/** Makes two people contacts, and opens their conversation on the first page. @param {...(Page | Promise<Page>)} people */
export async function pair(...people) {
  const [caller, other] = await Promise.all(people);
  await makeContacts(caller, other);
  await talkTo(caller, await userOf(other));
  return [caller, other];
}

/** @param {Page} page */
export const call = (page) => page.getByRole("dialog", { name: /call/ });

/** @param {Page} page @param {string} name */
export const press = (page, name) => call(page).getByRole("button", { name, exact: true }).click();

/** Waits until the pages show no call. @param {...Page} pages */
export async function ended(...pages) {
  for (const page of pages) await call(page).waitFor({ state: "detached" });
}

/**
 * Creates a group, and opens it on all pages.
 *
 * @param {string} title @param {Promise<Page>[]} people The first one creates it. @param {string[]} [others] Members without a page.
 */
export async function group(title, people, others = []) {
  const pages = await Promise.all(people);
  const members = [...(await Promise.all(pages.slice(1).map(userOf))), ...others];
  await pages[0]
    .locator("talk-list")
    .evaluate(async ({ chat }, given) => void (await chat.createGroup(...given)), [title, members]);
  for (const page of pages) await page.getByRole("link", { name: title }).click();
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
  const hasGrown = (/** @type {typeof before} */ now) => {
    if (now.length !== people) return false;
    if (before.length !== people) before = now;
    return now.every(({ audio, video }, index) => audio > before[index].audio && video > before[index].video);
  };
  await becomes(() => received(page), hasGrown, `sound and pictures from ${people}`);
}

/** Waits until the page plays the sound of the other person. Bytes can arrive for an element that never starts. @param {Page} page */
export const hears = (page) =>
  becomes(
    () =>
      call(page)
        .locator("audio")
        .evaluate(({ currentTime, paused }) => currentTime > 0 && !paused),
    true,
  );

/** Advances the installed clock of a page until an element appears. @param {Page} page @param {import("playwright-core").Locator} element */
export const skipUntil = (page, element) =>
  eventually(async () => {
    if (await element.isVisible()) return true;
    await page.clock.fastForward(4_000);
    return false;
  });
