// Measures the processor time of the web chat's main thread on a device with years of messages, and with a tenth of them, in
// milliseconds: `node tools/years-speed.js [messages …]`. For each 1,000 messages, the device has 3 chats and 30 files.

import { setTimeout } from "node:timers/promises";
import { chromium } from "playwright-core";
import { PRODUCT, start } from "../client/tests/cluster.js";
import { oldMessages, randomText } from "../e2ee/tests/backup/history.js";
import { program, QUIET } from "../tests/support/chromium.js";
import { threadClock } from "./thread-clock.js";

/** @import { Page } from "playwright-core" */

const SIZES = process.argv.length > 2 ? process.argv.slice(2).map(Number) : [10_000, 100_000];
const RUNS = 3;
const WORD = "plumber came";
/** Time between two typed letters, in milliseconds. */
const KEY_MS = 300;
const CHAT = `document.querySelector("talk-list").chat`;

const cluster = await start(1, "", PRODUCT);
const browser = await chromium.launch({ executablePath: program, args: QUIET });

/** @param {Page} page */
const ready = (page) => page.locator("html[data-ready]").waitFor({ state: "attached" });

/** @param {number} number @param {string} type @param {string} name */
const file = (number, type, name) => ({
  kind: "media",
  body: JSON.stringify({ id: `${number}`.padStart(32, "a"), key: "A".repeat(43), size: 900, type, name }),
});

/** Stores the messages, half of them in one chat, and a copy of each file. @param {Page} page @param {number} size @param {`u:${string}`} main */
async function fill(page, size, main) {
  let number = 0;
  const content = () => {
    if (number++ % 33) return randomText();
    return (number - 1) % 990
      ? file(number, "image/jpeg", "photo.jpg")
      : file(number, "application/pdf", `lease ${number}.pdf`);
  };
  const store = (/** @type {`u:${string}`} */ conv, /** @type {(string | object)[]} */ contents) => {
    const changes = oldMessages(conv, contents);
    const owned = changes.flatMap(({ row }) => (Object(row).kind === "media" ? [row] : []));
    return page.evaluate(`(async (chat) => {
      await chat.data.commit(${JSON.stringify(changes)});
      await chat.data.store.write(${JSON.stringify(owned)}.flatMap(({ conv, mid, body }) => {
        const { id } = JSON.parse(body);
        const owner = { table: "owners", key: [id, conv, mid], row: { id, conv, mid, at: Date.now(), size: 900 } };
        return [owner, { table: "copies", key: id, row: { content: new Blob([new Uint8Array(900)]) } }];
      }));
    })(${CHAT})`);
  };
  for (let part = 0; part < size / 2_000; part++) {
    await store(main, Array.from({ length: 1_000 }, content));
    for (let other = 0; other < 6; other++)
      await store(`u:friend${part}-${other}`, Array.from({ length: 167 }, content));
  }
  await store(main, [`The ${WORD} yesterday`]);
}

/** Loads the page again, and returns the time of each step. @param {Page} page @param {string} conv */
async function measure(page, conv) {
  await page.goto(`${cluster.urls[0]}/chat/icon.svg`);
  const timeOf = await threadClock(page);
  const emit = (/** @type {string} */ event, /** @type {object} */ detail) =>
    page.evaluate(`document.dispatchEvent(new CustomEvent("${event}", ${JSON.stringify({ detail })}))`);
  const input = page.locator("compose-box textarea");
  /** @type {Record<string, () => Promise<unknown>>} */
  const steps = {
    start: () => page.goto(cluster.urls[0]).then(() => ready(page)),
    "open the chat": () => emit("open-talk", { conv }).then(() => page.locator("message-row").first().waitFor()),
    async "send five texts"() {
      for (let count = 0; count < 5; count++) {
        await input.fill(`Text ${count}`);
        await input.press("Enter");
        await page.locator("message-row:last-child :is(.sent, .delivered, .read)").waitFor();
      }
    },
    async "type a search, until its hit"() {
      await page.locator("talk-list search input").pressSequentially(WORD, { delay: KEY_MS });
      await page.locator("talk-list .found").waitFor();
      await page.keyboard.press("Escape");
    },
    async "reach the oldest document"() {
      await page.locator("talk-view .identity").click();
      await page.locator("[data-for=gallery]").click();
      await page.locator("chat-gallery [data-for=files]").click();
      const oldest = `[...document.querySelectorAll("chat-gallery b")].at(-1)?.textContent === "lease 1.pdf"`;
      while (!(await page.evaluate(`document.querySelector("chat-gallery > .note").scrollIntoView(), ${oldest}`)))
        await setTimeout(200);
    },
  };
  /** @type {Record<string, number>} */
  const times = {};
  for (const [name, step] of Object.entries(steps)) times[name] = await timeOf(step);
  return times;
}

try {
  /** @type {Record<string, Record<number, number>>} */
  const medians = {};
  for (const size of SIZES) {
    const page = await browser.newPage({ serviceWorkers: "block", locale: "en-GB", reducedMotion: "reduce" });
    page.setDefaultTimeout(120_000);
    await page.goto(cluster.urls[0]);
    await page.getByRole("group", { name: "Account" }).getByRole("button", { name: "Create account" }).click();
    await page.getByLabel("Your name").fill("Ann");
    await page.getByLabel("User name").fill(`user${size}`);
    await page.getByLabel("Password", { exact: true }).fill("correct horse");
    await page.keyboard.press("Enter");
    await ready(page);
    await fill(page, size, `u:user${size}`);
    /** @type {Record<string, number>[]} */
    const runs = [];
    while (runs.length < RUNS) runs.push(await measure(page, `u:user${size}`));
    for (const step of Object.keys(runs[0])) {
      const sorted = runs.map((run) => run[step]).sort((a, b) => a - b);
      (medians[step] ??= {})[size] = Math.round(sorted[RUNS >> 1]);
    }
    await page.close();
  }
  console.table(medians);
} finally {
  await browser.close();
  await cluster.stop();
}
