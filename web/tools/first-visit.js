// Measures the first visit of the chat on a slow network: `node tools/first-visit.js [DIRECTORY FOR SCREENSHOTS]`. It starts a
// node with the pages of this working tree, unless ROOKERY_URL names a running one.

import { join } from "node:path";
import { chromium } from "playwright-core";
import { PRODUCT, start } from "../client/tests/cluster.js";
import { program, QUIET } from "../tests/support/chromium.js";

/** 400 kbit/s in bytes per second, and the latency in milliseconds. */
const NETWORK = { offline: false, downloadThroughput: 50_000, uploadThroughput: 50_000, latency: 400 };
const RUNS = 3;

/** Runs in the page: records the time at which the sign-in form appears. */
function markForm() {
  const observer = new MutationObserver(() => {
    if (!document.querySelector("sign-in input")) return;
    performance.mark("form");
    observer.disconnect();
  });
  observer.observe(document, { childList: true, subtree: true });
}

/** Runs in the page: returns the figures of the visit. */
function figures() {
  const timeOf = (/** @type {string} */ name) => performance.getEntriesByName(name)[0]?.startTime ?? NaN;
  const form = timeOf("form");
  const [page] = /** @type {PerformanceNavigationTiming[]} */ (performance.getEntriesByType("navigation"));
  const files = /** @type {PerformanceResourceTiming[]} */ ([page, ...performance.getEntriesByType("resource")]).filter(
    ({ startTime }) => startTime <= form,
  );
  return {
    requests: files.length + (page?.redirectCount ?? 0),
    KiB: Math.round(files.reduce((sum, { transferSize }) => sum + transferSize, 0) / 1_024),
    "first paint, ms": Math.round(timeOf("first-contentful-paint")),
    "form, ms": Math.round(form),
  };
}

const [screenshots] = process.argv.slice(2);
const cluster = await start(1, "", PRODUCT);
const browser = await chromium.launch({ executablePath: program, args: QUIET });
try {
  const runs = [];
  for (let run = 0; run < RUNS; run++) {
    const context = await browser.newContext({ viewport: { width: 390, height: 780 } });
    const page = await context.newPage();
    await page.addInitScript(markForm);
    const session = await context.newCDPSession(page);
    await session.send("Network.enable");
    await session.send("Network.emulateNetworkConditions", NETWORK);
    await page.goto(cluster.urls[0] ?? "", { waitUntil: "commit" });
    const folder = run === RUNS - 1 && screenshots;
    await page.waitForFunction(() => performance.getEntriesByName("first-contentful-paint").length > 0);
    if (folder) await page.screenshot({ path: join(folder, "first-paint.png") });
    await page.getByLabel("User name").waitFor();
    // A request is listed once it has ended.
    await page.waitForLoadState("load");
    runs.push(await page.evaluate(figures));
    if (folder) await page.screenshot({ path: join(folder, "form.png") });
    await context.close();
  }
  console.table(runs);
} finally {
  await browser.close();
  await cluster.stop();
}
