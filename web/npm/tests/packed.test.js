// Tests of the result of `npm pack`, against a closed server.

import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { cp, mkdir, mkdtemp, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { after, before, test } from "node:test";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { build } from "esbuild";
import WebSocket from "ws";
import { WEB } from "../../bundler/bundle.js";
import { isLive, skip, start, until } from "../../client/tests/cluster.js";
import { eventually } from "../../tests/support/eventually.js";

const run = promisify(execFile);
const folder = await mkdtemp(join(tmpdir(), "rookery-packed-"));
const installed = join(folder, "node_modules/rookery");
let cluster, url, library;

before(async () => {
  const copy = join(folder, "source");
  await cp(WEB, copy, { recursive: true, filter: (path) => !/^(node_modules|tests|dist)$/.test(basename(path)) });
  await symlink(join(WEB, "node_modules"), join(copy, "node_modules"));
  const { stdout } = await run("npm", ["pack", "--offline", "--silent", "--pack-destination", folder], { cwd: copy });
  await mkdir(installed, { recursive: true });
  await run("tar", ["-xzf", join(folder, stdout.trim()), "-C", installed, "--strip-components", "1"]);
  await symlink(join(WEB, "node_modules/ws"), join(folder, "node_modules/ws"));
  await writeFile(join(folder, "all.mjs"), 'export * from "rookery"; export * from "rookery/encryption";');
  library = await import(pathToFileURL(join(folder, "all.mjs")).href);
  if (skip) return;
  cluster = await start(1, "", { auth: "" });
  [url] = cluster.urls;
});
after(async () => {
  await cluster?.stop();
  await rm(folder, { recursive: true });
});

async function addUser(user) {
  const printed = await cluster.command("user", "add", user, "--generate");
  return { user, password: printed.trim().split(/\s/).at(-1) };
}

function open(t, login, options) {
  const [store, keyStore] = [library.memoryStore(), library.memoryStore()];
  const opened = library.openEncryptedChat({ url, WebSocket, login, store, keyStore, ...options });
  t.after(() => opened.chat.close());
  return opened;
}

function startBot(t, { user, password }) {
  const bot = spawn(process.execPath, ["bot.mjs", url, user], { cwd: folder, env: { PASSWORD: password } });
  let output = "";
  for (const stream of [bot.stdout, bot.stderr]) stream.on("data", (part) => (output += part));
  t.after(() => bot.kill("SIGKILL"));
  const ended = once(bot, "close").then(([code]) => ({ code, output }));
  return { kill: (signal) => bot.kill(signal) && ended, ended, isReady: () => /^ready$/m.test(output) };
}

test("a bundler finds all modules of the package", async () => {
  const options = { bundle: true, format: "esm", write: false, metafile: true, logLevel: "silent" };
  const { metafile } = await build({ ...options, entryPoints: [join(folder, "all.mjs")] });
  const missing = Object.values(metafile.outputs).flatMap(({ imports }) => imports);
  assert.deepEqual(missing, []);
});

test("the README's bot answers each message once and encrypted, also across kill -9", { skip }, async (t) => {
  const readme = await readFile(join(installed, "client/README.md"), "utf8");
  await writeFile(join(folder, "bot.mjs"), readme.split("## A bot\n")[1].split("```js\n")[1].split("```")[0]);
  const [login, annLogin] = [await addUser("echo"), await addUser("ann")];
  const refused = await startBot(t, { ...login, password: "a wrong one" }).ended;
  assert.match(refused.output, /unauthenticated/);
  let bot = startBot(t, login);
  await eventually(bot.isReady);
  assert.match((await startBot(t, login).ended).output, /uses this store/);

  const ann = open(t, annLogin);
  await ann.ready;
  const talk = ann.chat.talk("u:echo");
  const texts = Array.from({ length: 20 }, (_, index) => `wolpertinger ${index}`);
  const answersIn = (messages) => messages.filter(({ from }) => from === "echo").map(({ body }) => body);
  const sending = Promise.all(texts.slice(0, 12).map((text) => talk.send(text)));
  await until(talk.messages, (messages) => answersIn(messages).length > 1);
  await bot.kill("SIGKILL");
  await sending;
  for (const text of texts.slice(12)) await talk.send(text);
  bot = startBot(t, login);
  const messages = await until(talk.messages, (all) => answersIn(all).at(-1)?.endsWith("19"));
  const expected = texts.map((text) => `You said: ${text}`);
  assert.deepEqual(answersIn(messages), expected);
  assert.doesNotMatch(JSON.stringify(await ann.chat.call("GET /v1/messages", {})), /wolpertinger/);
  // The program ends by itself, so `close` has left no timer and no socket. The last answer may still be unconfirmed.
  assert.notEqual((await bot.kill("SIGTERM")).code, null);
});

test("the stream repeats only the unhandled message, and marks clear text", { skip }, async (t) => {
  const [login, other] = [await addUser("reader"), await addUser("script")];
  const stores = { store: library.memoryStore(), keyStore: library.memoryStore() };
  const options = { ...stores, stream: true, neverClearText: true };
  const first = open(t, login, options);
  await first.ready;
  const script = library.openChat({ url, WebSocket, login: { ...other, register: true } });
  t.after(() => script.close());
  for (const text of ["one", "two", "three"]) await script.talk("u:reader").send(text);
  for await (const { body, client } of first.messages) {
    assert.equal(client.unencrypted, true);
    if (body === "two") break;
  }
  await first.chat.close();

  const { chat, messages } = open(t, login, options);
  const bodies = [];
  for await (const { body } of messages) if (bodies.push(body) === 2) await chat.close();
  assert.deepEqual(bodies, ["two", "three"]);
});

test("a chat that cannot start names the cause", { skip }, async (t) => {
  const login = await addUser("bob");
  await assert.rejects(open(t, { ...login, user: "nobody", register: true }).ready, /registration is disabled/);
  const keyStore = { read: () => Promise.reject(new Error("the disk is gone")) };
  await assert.rejects(open(t, await addUser("dora"), { keyStore }).ready, /the disk is gone/);
  await open(t, login).ready;
  await assert.rejects(open(t, login).ready, /must approve/);
  await assert.rejects(open(t, login, { keyStore: undefined }).ready, /store/);
  if (!globalThis.WebSocket) await assert.rejects(open(t, login, { WebSocket: undefined }).ready, /package `ws`/);
});

test("a function for tokens is called again after a failure", { skip }, async (t) => {
  const body = JSON.stringify(await addUser("carol"));
  const headers = { "content-type": "application/json" };
  const { token } = await (await fetch(`${url}/v1/login`, { method: "POST", body, headers })).json();
  let calls = 0;
  const flaky = async () => (calls++ ? token : Promise.reject(new Error("the application is down")));
  const chat = library.openChat({ url, WebSocket, login: { token: flaky } });
  t.after(() => chat.close());
  await until(chat.link, ({ refusal }) => refusal?.message === "the application is down");
  await isLive(chat);
});
