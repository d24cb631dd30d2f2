// Test of `examples/embedded`: two accounts and several tabs in one browser.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after } from "node:test";
import { fileURLToPath } from "node:url";
import { browserTest, enterPassword } from "./support/browser.js";
import { becomes } from "./support/eventually.js";

const SERVER = fileURLToPath(new URL("../../examples/embedded/server.mjs", import.meta.url));
const cwd = mkdtempSync(join(tmpdir(), "rookery-embedded-"));
after(() => rmSync(cwd, { recursive: true }));
const settings = execFileSync(process.execPath, [SERVER, "settings"], { cwd, encoding: "utf8" });

const hasStatus = (page, status) => becomes(() => page.getByRole("status").textContent(), status);
const isReady = (page, user) => hasStatus(page, `${user}: live, keys active`);
const shows = (page, texts) => becomes(() => page.getByRole("listitem").allTextContents(), texts);
const deviceOf = (page) => page.evaluate(() => globalThis.chat.me.value.device);
const devicesOf = (page) => page.evaluate(async () => (await globalThis.chat.devices()).map(({ device }) => device));

async function write(page, text) {
  await page.getByRole("textbox", { name: "Message" }).fill(text);
  await page.keyboard.press("Enter");
  await becomes(() => page.evaluate(() => globalThis.chat.conversations.value[0]?.last?.state), /sent|delivered|read/);
}

async function switchAccountsAndTabs(context, url) {
  const logIn = async (page, user) => {
    await page.goto(`${url}/login`);
    await enterPassword(page, user);
    await isReady(page, user);
  };
  const [first, second] = [await context.newPage(), await context.newPage()];

  // Two tabs that start together make one device.
  await context.request.post(`${url}/login`, { form: { user: "ann", password: "correct horse" } });
  await Promise.all([first, second].map((page) => page.goto(url).then(() => isReady(page, "ann"))));
  const device = await deviceOf(first);
  assert.deepEqual([await deviceOf(second), await devicesOf(first)], [device, [device]]);

  // Bob has no keys yet.
  await first.getByRole("textbox", { name: "Message" }).fill("too early");
  await first.keyboard.press("Enter");
  await shows(first, ["ann: too early (refused)"]);
  await first.evaluate(() => {
    const talk = globalThis.chat.talk("u:bob");
    return talk.discard(talk.messages.value[0]);
  });

  // Bob logs in beside Ann's tab, whose token then expires.
  await logIn(second, "bob");
  await write(second, "hello");
  await shows(first, ["bob: hello"]);
  await first.evaluate(() => {
    const now = Date.now;
    Date.now = () => now() + 3_600_000;
  });
  await assert.rejects(devicesOf(first), /another user/);
  await hasStatus(first, /^signed-out/);
  await shows(first, []);
  await write(second, "while you were away");
  assert.deepEqual(await devicesOf(second), [await deviceOf(second)]);

  // A logout ends all tabs, and each user keeps the keys.
  await first.reload();
  await isReady(first, "bob");
  await first.getByRole("button", { name: "Log out", exact: true }).click();
  await hasStatus(second, "signed-out");
  await first.waitForURL(`${url}/login`);
  await logIn(first, "ann");
  await shows(first, ["bob: hello", "bob: while you were away"]);
  assert.equal(await deviceOf(first), device);

  // The other logout erases only Ann's data.
  await first.getByRole("button", { name: "Log out and erase" }).click();
  await first.waitForURL(`${url}/login`);
  await logIn(second, "bob");
  await shows(second, ["bob: hello", "bob: while you were away"]);
  const databases = await second.evaluate(async () => (await indexedDB.databases()).map(({ name }) => name));
  assert.doesNotMatch(databases.join(), / ann\b/);
}

browserTest(
  "the embedded example keeps each user's chat apart, across logins and tabs",
  async (visit) => {
    const env = { ...process.env, PORT: "0", CHAT_URL: visit.url };
    const server = spawn(process.execPath, [SERVER], { cwd, env, stdio: ["ignore", "pipe", "inherit"] });
    try {
      const url = `${await once(server.stdout, "data")}`.trim();
      visit.otherHosts.add(new URL(url).host);
      await switchAccountsAndTabs(await visit.profile(), url);
    } finally {
      server.kill();
    }
  },
  { settings },
);
