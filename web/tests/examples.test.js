// Tests of `examples/README.md`. They run from top to bottom on the data of one cluster, as its reader does.

import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { appendFile, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after } from "node:test";
import { fileURLToPath, pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { Nodes } from "../client/network/http.js";
import { program } from "../client/tests/cluster.js";
import { browserTest, enterPassword } from "./support/browser.js";
import { becomes } from "./support/eventually.js";

const EXAMPLES = fileURLToPath(new URL("../../examples/", import.meta.url));
const SERVER = join(EXAMPLES, "embedded/server.mjs");
const HELLO = join(dirname(program), "examples/hello");
const PYTHON = process.env.BOT_PYTHON;
const cwd = mkdtempSync(join(tmpdir(), "rookery-examples-"));
after(() => rmSync(cwd, { recursive: true }));
const run = promisify(execFile);

for (const [language, [file, ...given], skip] of [
  ["Rust", [HELLO], !existsSync(HELLO) && "run `cargo build --example hello`"],
  ["Python", [PYTHON, join(EXAMPLES, "hello.py")], !PYTHON && "BOT_PYTHON is not set"],
]) {
  browserTest(
    `the ${language} example receives its message, with a new and with an existing account`,
    async ({ url }) => {
      for (let attempt = 0; attempt < 2; attempt++)
        assert.match((await run(file, [...given, url])).stdout, RegExp(`received.*: hello from ${language}`));
    },
    { skip },
  );
}

browserTest("the example page works as it is written", async (visit) => {
  const page = await readFile(join(EXAMPLES, "hello.html"), "utf8");
  const file = join(cwd, "hello.html");
  await writeFile(file, page.replaceAll("http://127.0.0.1:8080", visit.url));
  const context = await visit.profile();
  const [ann, bob] = [await context.newPage(), await context.newPage()];
  // The page connects when its user has an account.
  await Promise.all([ann.waitForEvent("websocket"), ann.goto(`${pathToFileURL(file)}#ann,bob`)]);
  await Promise.all([bob.waitForEvent("websocket"), bob.goto(`${pathToFileURL(file)}#bob,ann`)]);
  await ann.getByRole("textbox", { name: "Message" }).fill("hello");
  await ann.keyboard.press("Enter");
  await bob.getByText("ann: hello (received)").waitFor();
  await ann.getByText("ann: hello (delivered)").waitFor();
});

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
  const { user: ann, device } = await first.evaluate(() => globalThis.chat.me.value);
  assert.deepEqual([await deviceOf(second), await devicesOf(first)], [device, [device]]);

  // Bob has no keys yet.
  await first.getByRole("textbox", { name: "Message" }).fill("too early");
  await first.keyboard.press("Enter");
  await shows(first, ["ann: too early (refused)"]);
  await first.evaluate(() => {
    const talk = globalThis.chat.talk(globalThis.chat.conversations.value[0].conv);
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
  assert.ok(!databases.join().includes(` ${ann}`), databases.join());
}

/** Module for `--import`: the clock is an hour behind while the file `earlier` exists. */
const CLOCK = `data:text/javascript,import { existsSync } from "node:fs"; const { now } = Date;
  Date.now = () => now() - 3_600_000 * existsSync("earlier");`;

async function deleteAnHourAfterLogin({ request }, url, nodes) {
  const logIn = () => request.post(`${url}/login`, { form: { user: "ann", password: "correct horse" } });
  const call = async (name, given = {}) =>
    nodes.call(name, given, (await (await request.get(`${url}/chat-token`)).json()).token);
  await logIn();
  assert.ok((await call("GET /v1/passkeys")).fresh_ms > 0);

  await writeFile(join(cwd, "earlier"), "");
  await logIn();
  await rm(join(cwd, "earlier"));
  const { erased_at: erasedAt } = await call("DELETE /v1/account", { confirm: (await call("GET /v1/profile")).user });
  assert.ok(erasedAt > Date.now() + 13 * 86_400_000, "the deletion has its days of grace");
}

browserTest("the embedded example keeps each user's chat apart, and renews no login with its tokens", async (visit) => {
  await visit.cluster.down();
  const { stdout: settings } = await run(process.execPath, [SERVER, "settings"], { cwd });
  await appendFile(join(visit.cluster.data, "cluster.toml"), settings);
  await visit.cluster.up();
  const env = { ...process.env, PORT: "0", CHAT_URL: visit.url };
  const server = spawn(process.execPath, ["--import", CLOCK, SERVER], {
    cwd,
    env,
    stdio: ["ignore", "pipe", "inherit"],
  });
  try {
    const url = `${await once(server.stdout, "data")}`.trim();
    visit.otherHosts.add(new URL(url).host);
    await switchAccountsAndTabs(await visit.profile(), url);
    await deleteAnHourAfterLogin(await visit.profile(), url, new Nodes(visit.url));
  } finally {
    server.kill();
  }
});
