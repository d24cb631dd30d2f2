// Measures the memory for sending ten photos of 12 megapixels, in turns with the previous release:
// `ROOKERY_PREVIOUS=PROGRAM node tools/photo-memory.js [rounds]`. `.ci/build-previous` builds that program. Needs Linux.

import { readFileSync } from "node:fs";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { chromium } from "playwright-core";
import { PRODUCT, start } from "../client/tests/cluster.js";
import { ChatScene, PHONE } from "../tests/support/chat-scene.js";
import { program, QUIET } from "../tests/support/chromium.js";

/** @import { Browser } from "playwright-core" */

const ROUNDS = Number(process.argv[2] ?? 5);
const PHOTOS = 10;
/** Interval of the samples, in milliseconds. */
const SAMPLE_EVERY = 50;
/** Time for which the sender looks at the dialog after its last preview has appeared, and at the sent album. */
const LOOK_MS = 1_000;

const previous = process.env.ROOKERY_PREVIOUS;
if (!previous) throw new Error("ROOKERY_PREVIOUS is not set; `.ci/build-previous` prints its value");

/** @template T @param {(browser: Browser) => Promise<T>} use */
async function withBrowser(use) {
  const browser = await chromium.launch({ executablePath: program, args: QUIET });
  return use(browser).finally(() => browser.close());
}

/** Runs in a page. Returns a JPEG of about 3 MB in Base64: coloured fields with the noise of a camera. @param {number} number */
function drawPhoto(number) {
  const canvas = Object.assign(document.createElement("canvas"), { width: 4_000, height: 3_000 });
  const context = /** @type {CanvasRenderingContext2D} */ (canvas.getContext("2d"));
  for (let at = 0; at < 300; at++) {
    context.fillStyle = `hsl(${at * 37 + number * 50} 60% 50%)`;
    context.fillRect((at % 20) * 200, Math.floor(at / 20) * 200, 200, 200);
  }
  const pixels = context.getImageData(0, 0, canvas.width, canvas.height);
  for (let at = 0; at < pixels.data.length; at++) if (at % 4 < 3) pixels.data[at] += (Math.random() - 0.5) * 22;
  context.putImageData(pixels, 0, 0);
  return canvas.toDataURL("image/jpeg", 0.9).split(",")[1];
}

/** Returns the paths of the photos. @param {Browser} browser @param {string} folder */
async function writePhotos(browser, folder) {
  const page = await browser.newPage();
  const paths = Array.from({ length: PHOTOS }, (_, number) => join(folder, `${number}.jpg`));
  for (const [number, path] of paths.entries()) await writeFile(path, await page.evaluate(drawPhoto, number), "base64");
  return paths;
}

/** Returns a function for the memory of all processes of a browser, in MB. Files that the system can drop do not count. @param {Browser} browser */
async function memoryGauge(browser) {
  const { processInfo } = await (await browser.newBrowserCDPSession()).send("SystemInfo.getProcessInfo");
  const kibOf = (/** @type {{ id: number }} */ { id }) => {
    try {
      const sizes = readFileSync(`/proc/${id}/smaps_rollup`, "utf8").matchAll(/^Pss_(?:Anon|Shmem): +(\d+)/gm);
      return [...sizes].reduce((sum, [, kib]) => sum + Number(kib), 0);
    } catch {
      // The process has ended.
      return 0;
    }
  };
  return () => (processInfo.reduce((sum, each) => sum + kibOf(each), 0) * 1_024) / 1e6;
}

/** Returns the highest rise of the memory, from the choice of the photos until all are sent. @param {Browser} browser @param {string} url @param {number} round @param {string[]} paths */
async function measure(browser, url, round, paths) {
  const page = await browser.newPage({ ...PHONE, serviceWorkers: "block", locale: "en-GB" });
  page.setDefaultTimeout(300_000);
  const scene = new ChatScene(page, url, `${round}`);
  /** @type {ReturnType<typeof setInterval> | undefined} */
  let timer;
  try {
    await scene.signUp();
    const partner = await scene.addChat(2);
    await scene.open(partner);
    await page.getByRole("button", { name: "Add", exact: true }).tap();
    const chooser = page.waitForEvent("filechooser");
    await page.getByRole("menuitem", { name: "Photos and videos" }).tap();
    const memory = await memoryGauge(browser);
    const before = memory();
    let peak = before;
    timer = setInterval(() => (peak = Math.max(peak, memory())), SAMPLE_EVERY);
    await (await chooser).setFiles(paths);
    await page
      .locator(".send-strip :is(img, canvas)")
      .nth(PHOTOS - 1)
      .waitFor();
    await page.waitForTimeout(LOOK_MS);
    await page.locator(".send-files button.send").tap();
    await page
      .locator("media-picture.loaded")
      .nth(PHOTOS - 1)
      .waitFor();
    await page.locator("media-picture .ring-button").first().waitFor({ state: "detached" });
    await page.waitForTimeout(LOOK_MS);
    return Math.round(peak - before);
  } finally {
    clearInterval(timer);
    await scene.close();
  }
}

const folder = await mkdtemp(join(tmpdir(), "rookery-photos-"));
const clusters = { previous: await start(1, "", { previous, isDefault: true }), now: await start(1, "", PRODUCT) };
try {
  const paths = await withBrowser((browser) => writePhotos(browser, folder));
  /** @type {{ previous: number[], now: number[] }} */
  const rises = { previous: [], now: [] };
  const names = /** @type {const} */ (["previous", "now"]);
  for (let round = 0; round < ROUNDS; round++)
    for (const name of round % 2 ? names.toReversed() : names)
      rises[name].push(await withBrowser((browser) => measure(browser, clusters[name].urls[0], round, paths)));
  const [before, now] = names.map((name) => rises[name].toSorted((a, b) => a - b)[ROUNDS >> 1]);
  console.table(rises);
  console.log(`median rise: ${before} MB before, ${now} MB now, ratio ${(now / before).toFixed(2)}`);
} finally {
  for (const cluster of Object.values(clusters)) await cluster.stop();
  await rm(folder, { recursive: true });
}
