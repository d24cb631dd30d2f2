// Tests of the result of `npm pack` and of all examples in its README, against a closed server.

import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { cp, mkdir, mkdtemp, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { after, before, test } from "node:test";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { chromium } from "playwright-core";
import * as vite from "vite";
import WebSocket from "ws";
import { WEB } from "../../bundler/bundle.js";
import { isLive, program, skip, start, until } from "../../client/tests/cluster.js";
import { QUIET, shell } from "../../tests/support/chromium.js";
import { DEADLINE, eventually } from "../../tests/support/eventually.js";
import { backdate } from "../../tests/support/tokens.js";

const run = promisify(execFile);
const folder = await mkdtemp(join(tmpdir(), "rookery-packed-"));
const installed = join(folder, "node_modules/rookery");
const PASSWORD = "correct horse";
/** Stands in for React: returns a list that gets each value. */
const REACT = `export function useSyncExternalStore(subscribe, read) {
  const seen = [];
  subscribe(() => seen.push(read()));
  return seen;
}`;
/** File for each example of the README, in its order. */
const EXAMPLES = [
  "hello.html",
  "live.mjs",
  "files.mjs",
  "bot.mjs",
  "echo.mjs",
  "echo-start.mjs",
  "tokens.mjs",
  "sqlite.mjs",
  "encrypted.mjs",
];
let cluster, url, library;

const load = (name) => import(pathToFileURL(join(folder, name)).href);

before(async () => {
  const copy = join(folder, "source");
  await cp(WEB, copy, { recursive: true, filter: (path) => !/^(node_modules|tests|dist)$/.test(basename(path)) });
  await symlink(join(WEB, "node_modules"), join(copy, "node_modules"));
  const { stdout } = await run("npm", ["pack", "--offline", "--silent", "--pack-destination", folder], { cwd: copy });
  await mkdir(installed, { recursive: true });
  await run("tar", ["-xzf", join(folder, stdout.trim()), "-C", installed, "--strip-components", "1"]);
  await symlink(join(WEB, "node_modules/ws"), join(folder, "node_modules/ws"));
  await writeFile(join(folder, "all.mjs"), 'export * from "rookery"; export * from "rookery/encryption";');
  library = await load("all.mjs");
  await mkdir(join(folder, "node_modules/react"));
  await writeFile(join(folder, "node_modules/react/package.json"), '{ "type": "module", "exports": "./index.js" }');
  await writeFile(join(folder, "node_modules/react/index.js"), REACT);
  if (!skip) cluster = await start(1, "", { auth: "" });
  url = cluster?.urls[0];
  await writeExamples();
});
after(async () => {
  await cluster?.stop();
  await rm(folder, { recursive: true });
});

/** Saves the examples as they are printed, except for the address of the node. */
async function writeExamples() {
  const readme = await readFile(join(installed, "client/README.md"), "utf8");
  const blocks = [...readme.matchAll(/^```(?:js|html)\n(.*?)^```/gms)].map(([, code]) => code);
  assert.equal(blocks.length, EXAMPLES.length, "each example of the README needs a file and a test");
  for (const [i, name] of EXAMPLES.entries()) {
    const code = name === "echo-start.mjs" ? blocks[i - 1] + blocks[i] : blocks[i];
    await writeFile(join(folder, name), code.replaceAll("http://127.0.0.1:8080", url));
  }
}

async function addUser(user) {
  const adding = run(program, [
    "user",
    "add",
    user,
    "--password-stdin",
    "--config",
    join(cluster.data, "cluster.toml"),
  ]);
  adding.child.stdin.end(`${PASSWORD}\n`);
  await adding;
  return { user, password: PASSWORD };
}

async function tokenOf(login) {
  const request = { method: "POST", body: JSON.stringify(login), headers: { "content-type": "application/json" } };
  return (await fetch(`${url}/v1/login`, request)).json();
}

/** Builds an application of the examples with Vite, and serves it from another origin than the node's. */
async function serveApplication(t) {
  const modules = ["live", "files", "echo", "tokens", "sqlite", "encrypted"];
  const lines = modules.map((name) => `import * as ${name} from "./${name}.mjs";`);
  const script = `${lines.join("\n")}\nwindow.examples = { ${modules} };`;
  await writeFile(join(folder, "index.html"), `<!doctype html><script type="module">${script}</script>`);
  const options = { root: folder, configFile: false, logLevel: "error" };
  await vite.build(options);
  const server = await vite.preview({ ...options, preview: { host: "127.0.0.1", port: 0 } });
  t.after(() => server.close());
  return server.resolvedUrls.local[0];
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

test(
  "the examples work in a browser, also after `vite build`",
  { skip: skip || (!shell && "no browser") },
  async (t) => {
    const [address, browser, eve, fay] = await Promise.all([
      serveApplication(t),
      chromium.launch({ executablePath: shell, args: QUIET }),
      addUser("eve"),
      addUser("fay"),
    ]);
    t.after(() => browser.close());
    const other = open(t, fay);
    await other.ready;
    const page = await browser.newPage();
    page.setDefaultTimeout(DEADLINE);
    await page.goto(address);
    const shown = await page.evaluate(
      async ([url, login]) => {
        const { encrypted, files, live } = globalThis.examples;
        const { chat, ready } = encrypted.enter(url, login);
        await ready;
        const talk = chat.talk("u:fay");
        const seen = live.useLive(talk.messages);
        await talk.send("wolpertinger");
        const photo = await new OffscreenCanvas(4, 3).getContext("2d").canvas.convertToBlob();
        const image = await files.pictureOf(chat, await talk.sendFile(photo, { caption: "Lake" }));
        await image.decode();
        await chat.close();
        return [seen.at(-1)[0].body, image.alt, image.naturalWidth];
      },
      [url, eve],
    );
    assert.deepEqual(shown, ["wolpertinger", "Lake", 4]);
    await until(other.chat.talk("u:eve").messages, ([first]) => first?.body === "wolpertinger");
    assert.doesNotMatch(JSON.stringify(await other.chat.call("GET /v1/messages", {})), /wolpertinger/);

    // The stored chat can be read before the application has a token.
    await page.reload();
    const offline = await page.evaluate(
      async ([url, answer]) => {
        let isDown = true;
        const chat = globalThis.examples.tokens.enter(url, async () =>
          isDown ? Promise.reject(new Error("down")) : answer,
        );
        for await (const { refusal } of chat.link) if (refusal) break;
        const { text } = JSON.parse(chat.conversations.value[0].last.body);
        const sending = chat.talk("u:eve").send("written without a token");
        isDown = false;
        chat.reconnect();
        await sending;
        return text;
      },
      [url, await tokenOf(eve)],
    );
    assert.equal(offline, "Lake");

    await page.goto(`${pathToFileURL(join(folder, "hello.html"))}#eve,fay`);
    await page.getByRole("textbox", { name: "Message" }).fill("hello");
    await page.keyboard.press("Enter");
    await page.getByText("eve: hello (delivered)").waitFor();
  },
);

test("the example for the protocol alone answers", { skip }, async (t) => {
  const [login] = await Promise.all([addUser("gil"), addUser("echo")]);
  // Node.js 20 has its WebSocket behind this switch.
  const bot = spawn(process.execPath, ["--experimental-websocket", "echo-start.mjs"], {
    cwd: folder,
    stdio: "inherit",
  });
  const chat = library.openChat({ url, WebSocket, login });
  t.after(() => bot.kill() && chat.close());
  const { mid } = await chat.talk("u:echo").send("hi");
  const [, answer] = await until(chat.talk("u:echo").messages, ({ length }) => length === 2);
  assert.deepEqual([answer.body, answer.replyTo], ["You said: hi", mid]);
});

test("the README's bot answers each message once and encrypted, also across kill -9", { skip }, async (t) => {
  const [login, annLogin] = await Promise.all([addUser("parrot"), addUser("ann")]);
  const refused = await startBot(t, { ...login, password: "a wrong one" }).ended;
  assert.match(refused.output, /unauthenticated/);
  let bot = startBot(t, login);
  await eventually(bot.isReady);
  assert.match((await startBot(t, login).ended).output, /uses this store/);

  const ann = open(t, annLogin);
  await ann.ready;
  const talk = ann.chat.talk("u:parrot");
  const texts = Array.from({ length: 20 }, (_, index) => `wolpertinger ${index}`);
  const answersIn = (messages) => messages.filter(({ from }) => from === "parrot").map(({ body }) => body);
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
  // The program ends by itself in the middle of its work, so `close` has left no timer, no socket and no pending call.
  for (const text of texts) void talk.send(text);
  await until(talk.messages, (all) => answersIn(all).length > texts.length);
  assert.equal((await bot.kill("SIGTERM")).code, 0);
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

test("pending and later actions reject with the cause", { skip }, async (t) => {
  const login = await addUser("hal");
  const actionsOf = (chat) => [
    chat.talk("u:hal").send("hi"),
    library.sendOnce(chat.talk("u:hal"), { body: "hi" }, crypto.randomUUID()),
    chat.talk("u:hal").sendFile(new Blob(["hi"])),
    chat.talk("u:hal").set({ pinned: true }),
    chat.devices(),
    chat.profile(),
  ];
  const allReject = (actions, cause) => Promise.all(actions.map((action) => assert.rejects(action, cause)));
  const refused = open(t, { ...login, password: "a wrong one" }).chat;
  for (let i = 0; i < 2; i++) await allReject(actionsOf(refused), { code: "unauthenticated" });

  const { chat, ready } = open(t, login);
  await ready;
  const pending = allReject(actionsOf(chat), { reasonCode: "closed" });
  await chat.close();
  await pending;
  await allReject(actionsOf(chat), { reasonCode: "closed" });
});

test("a function for tokens is called again after a failure, also for another user", { skip }, async (t) => {
  const [carol, ida] = await Promise.all(["carol", "ida"].map(async (user) => tokenOf(await addUser(user))));
  const store = library.memoryStore();
  const enter = ({ token }) => {
    let calls = 0;
    const flaky = async () => (calls++ ? token : Promise.reject(new Error("the application is down")));
    const chat = library.openChat({ url, WebSocket, store, login: { token: flaky } });
    t.after(() => chat.close());
    return until(chat.link, ({ refusal }) => refusal?.message === "the application is down").then(() => chat);
  };
  const first = await enter(carol);
  const note = await first.talk("u:carol").send("note");
  // A program may ignore such a promise.
  void first.talk("u:carol").star(note, true);
  await first.close();

  const second = await enter(ida);
  assert.equal(second.conversations.value[0].last.body, "note");
  const unsent = second.talk("u:carol").send("late");
  await assert.rejects(second.devices(), { reasonCode: "offline" });
  await assert.rejects(unsent, /another user/);
  await isLive(second);
  assert.deepEqual([second.me.value.user, second.conversations.value], ["ida", []]);
});

test("an expired token of the application ends no action", { skip }, async (t) => {
  const { token } = await tokenOf(await addUser("kim"));
  const expired = await backdate(cluster, token, 31);
  // A browser can remember the user of a token. Then the socket is refused, and otherwise the first call.
  for (const remembered of ["kim", undefined]) {
    const chat = library.openChat({ url, WebSocket, login: { token: (why) => (why === "refused" ? token : expired) } });
    t.mock.method(chat, "remembered", () => remembered);
    t.after(() => chat.close());
    assert.equal((await chat.talk("u:kim").send("note")).body, "note");
  }
});

test("a message arrives that is written while the function for tokens recovers", { skip }, async (t) => {
  const { token } = await tokenOf(await addUser("lea"));
  const rows = library.memoryStore();
  const first = library.openChat({ url, WebSocket, store: rows, login: { token } });
  await first.talk("u:lea").send("first");
  await first.close();

  let [calls, sending] = [0, undefined];
  const flaky = async () => (calls++ ? token : Promise.reject(new Error("the application is down")));
  const read = async (table, range) => {
    const found = await rows.read(table, range);
    if (table === "outbox" && calls > 1) sending ??= chat.talk("u:lea").send("second");
    return found;
  };
  const chat = library.openChat({ url, WebSocket, store: { ...rows, read }, login: { token: flaky } });
  t.after(() => chat.close());
  await isLive(chat);
  await until(chat.talk("u:lea").messages, (all) => all.at(-1)?.body === "second");
  await sending;
});

test("a device beyond the limit rejects its message with the cause", { skip }, async (t) => {
  const login = await addUser("max");
  const sendFromNewDevice = () => {
    const chat = library.openChat({ url, WebSocket, login });
    t.after(() => chat.close());
    return chat.talk("u:max").send("hi");
  };
  for (let i = 0; i < 8; i++) await sendFromNewDevice();
  await assert.rejects(sendFromNewDevice(), /devices/);
});

test("TypeScript finds the types of all imports", async () => {
  const source = `import { sendOnce } from "rookery";
    import { openEncryptedChat } from "rookery/encryption";
    import { fileStore } from "rookery/node";
    const { chat, encryption, messages } = openEncryptedChat({ url: "", keyStore: fileStore("keys") });
    for await (const { conv, body } of messages) await sendOnce(chat.talk(conv), { body }, "key");
    // @ts-expect-error
    encryption.unknown();`;
  await writeFile(join(folder, "typed.mts"), source);
  const options = ["--strict", "--noEmit", "--skipDefaultLibCheck", "--module", "nodenext", "typed.mts"];
  await run(join(WEB, "node_modules/.bin/tsc"), options, { cwd: folder });
});

test("the examples for tokens and for live values work in Node.js", { skip }, async (t) => {
  const [{ enter }, { useLive }] = await Promise.all([load("tokens.mjs"), load("live.mjs")]);
  const login = await addUser("jo");
  globalThis.WebSocket ??= WebSocket;
  const chat = enter(url, () => tokenOf(login));
  t.after(() => chat.close());
  const seen = useLive(chat.me);
  await isLive(chat);
  assert.deepEqual(
    seen.map((me) => me?.user),
    [undefined, "jo"],
  );
});

test("the store for React Native keeps rows in order", async () => {
  const { sqliteStore } = await load("sqlite.mjs");
  const { default: initSqlJs } = await import(/** @type {string} */ ("sql.js"));
  const db = new (await initSqlJs()).Database();
  /** Same functions as `expo-sqlite`. */
  const expo = {
    execAsync: async (/** @type {string} */ sql) => void db.exec(sql),
    runAsync: async (/** @type {string} */ sql, /** @type {any[]} */ given) => void db.run(sql, given),
    getAllAsync: async (/** @type {string} */ sql, /** @type {any[]} */ given) =>
      (db.exec(sql, given)[0]?.values ?? []).map((/** @type {string[]} */ [row]) => ({ row })),
    withTransactionAsync: async (/** @type {() => Promise<void>} */ act) => act(),
  };
  const store = await sqliteStore(expo);
  await store.write(
    [
      ["a", "2"],
      ["a", "1"],
      ["b", "1"],
    ].map((key) => ({ table: "t", key, row: key })),
  );
  await store.write([
    { table: "t", key: ["b", "1"] },
    { table: "t", key: "c", row: { x: 1 } },
  ]);
  assert.deepEqual(await store.read("t", { from: ["a"], to: ["a", "\uffff"], newestFirst: true, limit: 1 }), [
    ["a", "2"],
  ]);
  assert.deepEqual(await store.read("t", { from: "", to: "\uffff" }), [["a", "1"], ["a", "2"], { x: 1 }]);
});
