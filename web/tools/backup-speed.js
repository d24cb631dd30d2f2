// Measures the encrypted backup in the web chat, with Chromium on Linux and one real node:
// `node tools/backup-speed.js [messages]`.

import { readFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { chromium } from "playwright-core";
import { isLive, open, PRODUCT, start } from "../client/tests/cluster.js";
import { createCode } from "../e2ee/recovery/spare-code.js";
import { oldMessages, randomText } from "../e2ee/tests/backup/history.js";
import { program, QUIET } from "../tests/support/chromium.js";

/** @import { BrowserContext, Page } from "playwright-core" */

const MESSAGES = Number(process.argv[2] ?? 100_000);
const CONVERSATIONS = 50;
const BATCH = 500;
/** Messages of a day. Each one gets a write of its own, which is the worst case. */
const DAY = 50;
const NEWEST = "the newest message";

const cluster = await start(1, "", PRODUCT);
const browser = await chromium.launch({ executablePath: program, args: QUIET });
const system = await browser.newBrowserCDPSession();

/** Opens the web chat, with `chat` and `encryption` as global variables. @param {BrowserContext} [device] Default: a new one. */
async function openPage(device) {
  const page = await (device ?? (await browser.newContext({ serviceWorkers: "block", locale: "en-GB" }))).newPage();
  page.setDefaultTimeout(600_000);
  await page.route(/\/seal-\w+\.js$/, (route) => {
    const real = JSON.stringify(`${route.request().url()}?real`);
    const body = `import * as real from ${real}; export * from ${real};
      export const openSeal = (chat, ...rest) => (self.encryption = real.openSeal((self.chat = chat), ...rest));`;
    return route.fulfill({ contentType: "text/javascript", body });
  });
  await page.goto(cluster.urls[0]);
  if (!device) {
    await page.getByLabel("User name").fill("bob");
    await page.getByLabel("Password", { exact: true }).fill("correct horse");
    await page.keyboard.press("Enter");
  }
  await page.locator("html[data-ready]").waitFor({ state: "attached" });
  await page.unrouteAll();
  return page;
}

/**
 * Prints the time of a step, and two peaks of the page's memory: its objects with garbage, and all that its process does not share.
 *
 * @param {Page} page @param {string} name @param {() => Promise<unknown>} step
 */
async function measure(page, name, step) {
  const { processInfo } = await system.send("SystemInfo.getProcessInfo");
  const [{ id }] = processInfo.filter(({ type }) => type === "renderer").sort((a, b) => b.cpuTime - a.cpuTime);
  const session = await page.context().newCDPSession(page);
  let [objects, resident, time] = [0, 0, 0];
  const sample = async () => {
    while (!time) {
      const heap = await session.send("Runtime.getHeapUsage");
      objects = Math.max(objects, heap.usedSize + heap.embedderHeapUsedSize + heap.backingStorageSize);
      resident = Math.max(
        resident,
        Number(/RssAnon:\s+(\d+)/.exec(readFileSync(`/proc/${id}/status`, "utf8"))?.[1]) * 1_024,
      );
      await setTimeout(100);
    }
  };
  const begin = performance.now();
  await Promise.all([sample(), step().finally(() => (time = performance.now() - begin))]);
  const memory = `objects ${Math.round(objects / 1e6)} MB, process ${Math.round(resident / 1e6)} MB`;
  console.log(`${name}: ${(time / 1_000).toFixed(1)} s, ${memory}`);
}

/** @param {Page} page @param {number} turn @param {string[]} texts */
const store = (page, turn, texts) =>
  page.evaluate(
    (json) => /** @type {any} */ (self).chat.data.commit(JSON.parse(json)),
    JSON.stringify(oldMessages(`u:friend${turn % CONVERSATIONS}`, texts)),
  );

/** Returns the bytes in the requests of a day's writes. @param {Page} page */
async function writeDay(page) {
  await page.evaluate(`self.bytes = 0; self.realFetch ??= fetch;
    void (self.fetch = (url, options) => ((bytes += options?.body?.length ?? 0), realFetch(url, options)))`);
  for (let i = 0; i < DAY; i++) {
    await store(page, i, [randomText()]);
    // As at a logout, only the changed conversation is compared.
    await page.evaluate(`new Promise((resolve) => chat.emit("logout", resolve))`);
  }
  await page.evaluate("encryption.backUp()");
  return Number(await page.evaluate("bytes"));
}

try {
  const account = open(cluster.urls[0], "bob");
  await isLive(account);
  await account.signOut();
  const seed = JSON.stringify({ code: await createCode() });
  const first = await openPage();
  for (let turn = 0; turn < MESSAGES / BATCH; turn++)
    await store(first, turn, Array.from({ length: BATCH }, randomText));
  await store(first, 0, [NEWEST]);
  // The memory for storing the invented messages does not count.
  await first.close();
  const phone = await openPage(first.context());
  await measure(phone, "first backup", () =>
    phone.evaluate(`encryption.addSpare(${seed}).then(() => encryption.backUp())`),
  );
  console.log(`size: ${(Number(await phone.evaluate("encryption.backup.value.bytes")) / 2 ** 20).toFixed(1)} MiB`);
  await phone.close();

  const next = await openPage();
  await measure(next, "from the code to the newest message", async () => {
    await next.evaluate(`encryption.recover(${seed})`);
    await next.getByText(NEWEST).waitFor({ state: "attached" });
  });
  await measure(next, "all others", () =>
    next.evaluate(
      `new Promise((resolve) => encryption.backup.subscribe(({ state }) => state === "saved" && resolve()))`,
    ),
  );
  await measure(next, `${DAY} writes`, async () =>
    console.log(`upload: ${Math.round((await writeDay(next)) / 1_024)} KiB`),
  );
  const count = `chat.data.store.read("messages", { from: "", to: "~" }).then((rows) => rows.length)`;
  console.log(`messages on the new device: ${await next.evaluate(count)}`);
} finally {
  await browser.close();
  await cluster.stop();
}
