// Visitors: people with a browser in the namespaces of a test.

import { chromium } from "playwright-core";
import { flows, keepConnections, press } from "../calls/call-pages.js";
import { attach, photo } from "../support/attachments.js";
import { QUIET, messages, say } from "../support/browser.js";
import { shell as browserProgram } from "../support/chromium.js";
import { DEADLINE } from "../support/eventually.js";
import { addAuthenticator, joinByLink } from "../support/invitations.js";

/** @import { Browser, Page } from "playwright-core" */

const SWITCHES = [
  "--ignore-certificate-errors",
  "--use-fake-device-for-media-stream=fps=5",
  "--use-fake-ui-for-media-stream",
];

/** Runs steps with a browser. A failure shows its pages, and the logs of the machines. */
export async function withBrowser(machines, run) {
  const browser = await chromium.launch({ executablePath: browserProgram, args: [...QUIET, ...SWITCHES] });
  try {
    await run(browser);
  } catch (error) {
    for (const page of browser.contexts().flatMap((context) => context.pages()))
      console.error(`${page.url()}\n${await page.locator("body").ariaSnapshot({ timeout: 1_000 }).catch(String)}`);
    for (const machine of machines) console.error(`${machine.address}\n${(await machine.log()).slice(-2_500)}`);
    throw error;
  } finally {
    await browser.close();
  }
}

/** Opens a page in a new profile that calls only through a relay. @param {Browser} browser */
export async function newPage(browser) {
  const context = await browser.newContext({ locale: "en-GB", reducedMotion: "reduce" });
  context.setDefaultTimeout(DEADLINE);
  await keepConnections(context, { iceTransportPolicy: "relay" });
  return context.newPage();
}

/** @param {Browser} browser @param {string} link @param {string} name */
export async function newcomer(browser, link, name) {
  const page = await newPage(browser);
  await addAuthenticator(page);
  return joinByLink(page, link, name);
}

/** @param {Page} from @param {Page} to @param {string} text */
export async function reaches(from, to, text) {
  await say(from, text);
  await messages(to).filter({ hasText: text }).waitFor();
}

/** @param {Page} ann @param {Page} bob @param {number} photos Number of photos so far. */
export async function photoAndCall(ann, bob, photos) {
  const dialog = await attach(ann, "Photos and videos", [await photo(ann, ["red", "green", "blue"][photos])]);
  await dialog.getByRole("button", { name: "Send", exact: true }).click();
  await messages(bob).locator("media-picture.loaded").nth(photos).waitFor();
  await ann.getByRole("button", { name: "Video call", exact: true }).click();
  await press(bob, "Accept");
  await Promise.all([flows(ann), flows(bob)]);
  await press(ann, "Hang up");
}
