// Makes the pictures of the README and of the manual: `node tools/screenshot.js`. It shows the demonstration of
// `rookery dev`, with the pages of this working tree, as Mia sees it on a desktop and Leo on a phone. The machine needs
// Roboto as its system font, and a font with emoji, such as Noto Color Emoji.

import { writeFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { chromium } from "playwright-core";
import { start } from "../client/tests/cluster.js";
import { program, QUIET } from "../tests/support/chromium.js";

/** @import { Browser, BrowserContextOptions, Locator, Page } from "playwright-core" */

const ACCOUNTS = `demo_accounts = [
  { user = "mia-keller", name = "Mia Keller", password = "look around" },
  { user = "leo-brandt", name = "Leo Brandt", password = "look around" },
]`;

/** Pixels of the picture for each pixel of the layout. */
const SCALE = 1.5;

/** @type {BrowserContextOptions} */
const DESKTOP = { viewport: { width: 1000, height: 720 }, colorScheme: "light" };
/** @type {BrowserContextOptions} */
const PHONE = { viewport: { width: 375, height: 720 }, colorScheme: "dark", isMobile: true, hasTouch: true };

/** Frames of the two screens, on a transparent background. */
const STYLE = `
  body { display: flex; align-items: center; gap: 28px; width: max-content; margin: 0; }
  img { height: 720px; }
  .desktop { border: 1px solid #8b909a; border-radius: 12px; }
  .phone { border: 8px solid #3b3f47; border-radius: 32px; }`;

/** Distance from the port of a node's chat to its admin port. */
const ADMIN_PORT_OFFSET = 100;

/** Longest wait for a step, in milliseconds. */
const DEADLINE = 60_000;

/** Opens a page on a new device. @param {Browser} browser @param {string} url @param {BrowserContextOptions} device */
async function openPage(browser, url, device) {
  const page = await browser.newPage({
    locale: "en-GB",
    reducedMotion: "reduce",
    serviceWorkers: "block",
    deviceScaleFactor: SCALE,
    ...device,
  });
  page.setDefaultTimeout(DEADLINE);
  await page.goto(url);
  return page;
}

/** @param {Page} page */
const ready = (page) => page.locator("html[data-ready]").waitFor({ state: "attached" });

/**
 * Signs in as one of the invented people.
 *
 * @param {Browser} browser
 * @param {string} url
 * @param {{ name: string, device: BrowserContextOptions }} visitor
 */
async function signIn(browser, url, { name, device }) {
  const page = await openPage(browser, url, device);
  await page.getByRole("button", { name: `Look around as ${name}` }).click();
  await ready(page);
  return page;
}

/** @param {Page} page @param {RegExp} title */
const openConversation = (page, title) => page.getByRole("link", { name: title }).click();

/** Sends a message, and waits until the other person sees it. @param {Page} from @param {Page} to @param {string} text */
async function sendMessage(from, to, text) {
  await from.getByRole("textbox", { name: "Message" }).fill(text);
  await from.getByRole("button", { name: "Send", exact: true }).click();
  await to.getByRole("log").getByText(text).waitFor();
}

/** Returns a screen as an element `img`. @param {Page} page @param {string} frame Class in `STYLE`. */
async function imageOf(page, frame) {
  await page.mouse.move(0, 0);
  await page.locator(".toast").evaluateAll((toasts) => toasts.forEach((toast) => toast.remove()));
  const bytes = await page.screenshot({ animations: "disabled" });
  return `<img class="${frame}" src="data:image/png;base64,${bytes.toString("base64")}">`;
}

/** Runs in a page: converts a PNG to WebP, which is far smaller. @param {string} png Base64. */
async function toWebp(png) {
  const image = Object.assign(new Image(), { src: `data:image/png;base64,${png}` });
  await image.decode();
  const canvas = Object.assign(document.createElement("canvas"), { width: image.width, height: image.height });
  canvas.getContext("2d")?.drawImage(image, 0, 0);
  return canvas.toDataURL("image/webp", 0.9).replace(/^.*,/, "");
}

/** Writes a picture into the manual. @param {string} name @param {Buffer} png @param {Page} page Converts it. */
async function save(name, png, page) {
  const path = fileURLToPath(new URL(`../../docs/images/${name}.webp`, import.meta.url));
  await writeFile(path, await page.evaluate(toWebp, png.toString("base64")), "base64");
  console.log(path);
}

/** Saves the small pictures for the tasks of `docs/use`. @param {Page} page With an open group. @param {Page} converter */
async function saveTasks(page, converter) {
  /** @param {string} name @param {Locator} part */
  const saveAndClose = async (name, part) => {
    await save(name, await part.screenshot({ animations: "disabled", scale: "css" }), converter);
    await page.keyboard.press("Escape");
  };
  await page.getByRole("log").getByText("The forecast").click({ button: "right" });
  await saveAndClose("message-menu", page.getByRole("menu"));
  await page.locator("talk-view > .bar").getByRole("button", { name: "Actions" }).click();
  await page.getByRole("menuitem", { name: "Disappearing messages" }).click();
  await saveAndClose("timer", page.getByRole("dialog", { name: "Disappearing messages" }));
  await page.getByRole("button", { name: "New chat" }).click();
  await page.getByRole("button", { name: "New group" }).click();
  await page.getByLabel("Group name").fill("Book club");
  await saveAndClose("new-group", page.locator("new-group-sheet"));
}

/**
 * Saves screens side by side.
 *
 * @param {Browser} browser @param {string} name @param {string} screens Results of `imageOf`. @param {number} scale
 */
async function saveScreens(browser, name, screens, scale) {
  const page = await browser.newPage({ viewport: { width: 1500, height: 800 }, deviceScaleFactor: scale });
  await page.setContent(`<!doctype html><style>${STYLE}</style>${screens}`);
  await save(name, await page.locator("body").screenshot({ omitBackground: true }), page);
}

/** @param {Page} page */
async function enterAnnsPassword(page) {
  await page.getByLabel("User name").fill("ann");
  await page.getByLabel("Password", { exact: true }).fill("correct horse");
  await page.keyboard.press("Enter");
}

/** Saves both sides of the approval of a device. @param {Browser} browser @param {string} url */
async function saveApproval(browser, url) {
  /** @type {BrowserContextOptions} */
  const phone = { ...PHONE, colorScheme: "light" };
  const inUse = await openPage(browser, url, phone);
  await inUse.getByRole("group", { name: "Account" }).getByRole("button", { name: "Create account" }).click();
  await inUse.getByLabel("Your name").fill("Ann");
  await enterAnnsPassword(inUse);
  await ready(inUse);
  const added = await openPage(browser, url, phone);
  await enterAnnsPassword(added);
  await added.getByRole("img", { name: "QR code of this device" }).waitFor();
  await inUse.getByRole("button", { name: "Approve it" }).click();
  await inUse.getByRole("button", { name: "Scan QR code" }).waitFor();
  await inUse.getByText("This device", { exact: true }).waitFor();
  await saveScreens(browser, "approval", (await imageOf(added, "phone")) + (await imageOf(inUse, "phone")), 0.8);
  await Promise.all([inUse.close(), added.close()]);
}

/** Saves the top of the operator's page. @param {Browser} browser @param {string} url @param {Page} converter */
async function saveOperatorsPage(browser, url, converter) {
  const admin = new URL(url);
  admin.port = `${Number(admin.port) + ADMIN_PORT_OFFSET}`;
  const page = await openPage(browser, admin.href, { ...DESKTOP, viewport: { width: 900, height: 420 } });
  await page.getByRole("heading", { name: "The cluster is complete." }).waitFor();
  await save("operator", await page.screenshot({ animations: "disabled", scale: "css" }), converter);
  await page.close();
}

const cluster = await start(3, ACCOUNTS);
const browser = await chromium.launch({ executablePath: program, args: QUIET });
try {
  const [url = ""] = cluster.urls;
  const converter = await browser.newPage();
  await cluster.command("backup");
  await saveOperatorsPage(browser, url, converter);
  await saveApproval(browser, url);

  const mia = await signIn(browser, url, { name: "Mia", device: DESKTOP });
  const leo = await signIn(browser, url, { name: "Leo", device: PHONE });

  // Both people have keys from here on, so these messages are encrypted.
  await openConversation(mia, /^Leo Brandt/);
  await openConversation(leo, /^Mia Keller/);
  await sendMessage(leo, mia, "On my way 🚲");
  await sendMessage(mia, leo, "The door is open");

  await openConversation(mia, /Lake weekend/);
  await mia.getByRole("log").locator("media-picture.loaded").waitFor();
  await mia
    .getByRole("log")
    .getByText("The forecast")
    .evaluate((text) => text.scrollIntoView());

  const screens = (await imageOf(mia, "desktop")) + (await imageOf(leo, "phone"));
  await saveScreens(browser, "chat", screens, SCALE);
  await saveTasks(mia, converter);
} finally {
  await browser.close();
  await cluster.stop();
}
