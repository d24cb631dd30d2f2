// Measures an encrypted group on one real node: `node tools/group-speed.js [members] [devices of each]`. Its admin uses the web
// chat in Chromium, one member the library in this process, and one the chat in the terminal, if that is built. The others only
// have keys.

import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { chromium } from "playwright-core";
import { Nodes } from "../client/network/http.js";
import { memoryStore } from "../client/rookery.js";
import { open, program, PRODUCT, start, until } from "../client/tests/cluster.js";
import { limiter } from "../e2ee/concurrency-limit.js";
import { openSeal } from "../e2ee/seal.js";
import { enrol } from "../e2ee/tests/simulated-devices.js";
import { QUIET, shell } from "../tests/support/chromium.js";
import { eventually } from "../tests/support/eventually.js";

const MEMBERS = Number(process.argv[2] ?? 1_024);
const DEVICES = MEMBERS * Number(process.argv[3] ?? 2);
/** Longest time for a step, in milliseconds. */
const PATIENCE = 600_000;
/** Time for which a client uses the device chains for new keys without asking again. A real change is not so soon. */
const CHAINS_RECENT = 10_000;
const TERMINAL = process.env.ROOKERY_CHAT ?? join(dirname(program), "examples/chat");

const cluster = await start(1, "", PRODUCT);
const [url] = cluster.urls;
const nodes = new Nodes(url);

/** Creates a member with keys. @param {string} user @param {number} count Number of devices. */
async function addMember(user, count) {
  const { token } = await nodes.call("POST /v1/register", { user, password: "correct horse" });
  const { chain, devices } = await enrol(user, count);
  for (const entry of chain) await nodes.call("POST /v1/devices", { entry }, token);
  for (const { device, packages } of devices)
    await nodes.call("PUT /v1/devices/{device}/keys", { device, single: [packages[0]], last: packages[1] }, token);
}

/** Signs bob in with the library. */
async function openLibrary() {
  /** @type {import("../client/rookery.js").Seal} */
  const seal = { close: (...given) => encryption.close(...given), open: (message) => encryption.open(message) };
  const chat = open(url, "bob", { store: memoryStore(), seal });
  const encryption = openSeal(chat, memoryStore());
  await until(encryption.device, ({ state }) => state === "active", PATIENCE);
  return { chat, encryption };
}

/** Signs cy in with the chat in the terminal. */
async function openTerminal() {
  const options = ["--url", url, "--user", "cy", "--with", "cy", "--keys", join(cluster.data, "terminal")];
  const child = spawn(TERMINAL, options, { stdio: ["pipe", "pipe", "inherit"] });
  let output = "";
  child.stdout.setEncoding("utf8").on("data", (text) => (output += text));
  const type = (/** @type {string} */ line) => child.stdin.write(`${line}\n`);
  const shows = (/** @type {string} */ text) => eventually(() => output.includes(text), PATIENCE / 1_000);
  type("ready");
  await shows("✓");
  return { child, type, shows };
}

const browser = await chromium.launch({ executablePath: shell, args: QUIET });
const page = await (await browser.newContext({ serviceWorkers: "block", locale: "en-GB" })).newPage();
const session = await page.context().newCDPSession(page);
page.setDefaultTimeout(PATIENCE);
let requests = 0;
page.on("request", (request) => (requests += Number(request.url().includes("/v1/"))));
await session.send("Performance.enable", { timeDomain: "threadTicks" });

/** Prints the duration of a step, and the work of the page and of this process. @param {string} name @param {() => Promise<unknown>} step */
async function measure(name, step) {
  const sample = async () => {
    const { metrics } = await session.send("Performance.getMetrics");
    const { user, system } = process.cpuUsage();
    const ofPage = metrics.find((metric) => metric.name === "TaskDuration")?.value ?? NaN;
    return [performance.now() / 1_000, ofPage, (user + system) / 1e6];
  };
  const before = await sample();
  requests = 0;
  await step();
  const [time, ofPage, own] = (await sample()).map((value, i) => (value - before[i]).toFixed(1));
  console.log(`${name}: ${time} s. Page: ${requests} requests, ${ofPage} s of processor time. Library: ${own} s`);
}

/** Runs a function in the page with its chat. @param {(element: any, given: any) => any} task @param {unknown} [given] */
const inPage = (task, given) => page.locator("talk-list").evaluate(task, given, { timeout: PATIENCE });

const bob = await openLibrary();
const terminal = existsSync(TERMINAL) ? await openTerminal() : undefined;
try {
  await nodes.call("POST /v1/register", { user: "ann", password: "correct horse" });
  await page.goto(url);
  await page.getByLabel("User name").fill("ann");
  await page.getByLabel("Password", { exact: true }).fill("correct horse");
  await page.keyboard.press("Enter");
  await page.locator("html[data-ready]").waitFor({ state: "attached" });

  const real = terminal ? ["bob", "cy"] : ["bob"];
  const others = Array.from({ length: MEMBERS - real.length - 1 }, (_, i) => `member-${i}`);
  const limited = limiter(8);
  // The real members have one device each, so some of the others have one more.
  const countOf = (/** @type {number} */ i) => Math.floor((DEVICES - real.length - 1 + i) / others.length);
  await Promise.all(others.map((user, i) => limited(() => addMember(user, countOf(i)))));
  console.log(`${MEMBERS} members with ${DEVICES} devices`);

  const create = async (/** @type {any} */ { chat }, /** @type {string[]} */ members) =>
    (await chat.createGroup("Choir", members)).conv;
  const conv = await inPage(create, [...real, ...others]);
  terminal?.type(`/to ${conv}`);
  const input = page.getByRole("textbox", { name: "Message" });
  /** @param {string} text */
  const send = (text) => inPage(async ({ chat }, [to, body]) => void (await chat.talk(to).send(body)), [conv, text]);
  /** @param {string} text */
  const read = (text) => until(bob.chat.talk(conv).messages, (all) => all.some(({ body }) => body === text), PATIENCE);
  /** @param {string} text */
  const shown = (text) => page.getByRole("log").getByText(text).waitFor();
  /** Removes a member, and waits until the page and the terminal know that. */
  const remove = async () => {
    const user = others.pop();
    await inPage(({ chat }, [from, name]) => chat.talk(from).remove(name), [conv, user]);
    await shown(`${user}`);
    await terminal?.shows(`removed ${user}`);
    await setTimeout(CHAINS_RECENT);
  };
  const invitation = () => page.waitForResponse((it) => it.url().endsWith("/v1/messages") && it.ok());

  await measure("open the group", async () => {
    await page.getByText("Choir").first().click();
    await page.locator("encryption-note button").waitFor();
  });
  await measure("first message", async () => {
    if (await page.getByText("Messages are not end-to-end encrypted").count()) {
      await page.locator("encryption-note button").click();
      await page.getByRole("button", { name: "Encrypt", exact: true }).click();
      await page.getByRole("dialog", { name: "Encrypt this group?" }).getByRole("button", { name: "Encrypt" }).click();
      await invitation();
      await page.locator("dialog[open]").evaluate((/** @type {HTMLDialogElement} */ sheet) => sheet.close());
    }
    await send("one");
  });
  await measure("the library joins", () => read("one"));
  await measure("further message", () => send("two").then(() => read("two")));
  await measure("first message of the library", () => bob.chat.talk(conv).send("three"));
  await remove();
  await measure("message after a member has left", () => send("four"));
  await read("four");
  await remove();
  await measure("new keys while the user types", () => Promise.all([invitation(), input.fill("five")]));
  await measure("message after that", () => send("five"));
  await read("five");
  if (terminal) {
    const write = async (/** @type {string} */ text) => {
      terminal.type(text);
      await Promise.all([shown(text), read(text)]);
    };
    await terminal.shows("five");
    await measure("first message of the terminal", () => write("six"));
    await remove();
    await measure("the terminal writes after a member has left", () => write("seven"));
  }
} finally {
  terminal?.child.kill();
  bob.encryption.stop();
  await bob.chat.close();
  await browser.close();
  await cluster.stop();
}
