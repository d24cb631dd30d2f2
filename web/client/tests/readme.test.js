// Tests of the code in the README.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { pathToFileURL } from "node:url";
import WebSocket from "ws";
import { eventually } from "../../tests/support/eventually.js";
import { live } from "../live.js";
import { isLive, open, skip, start, until } from "./cluster.js";

const readme = await readFile(new URL("../README.md", import.meta.url), "utf8");
const folder = await mkdtemp(join(tmpdir(), "rookery-readme-"));
let url = "";
/** @type {() => Promise<void>} */
let stop = async () => {};

before(async () => {
  if (!skip)
    ({
      urls: [url],
      stop,
    } = await start(1));
});
after(async () => {
  await rm(folder, { recursive: true });
  await stop();
});

/** Loads the first code below a heading. @param {string} heading @param {string} [prefix] */
async function load(heading, prefix = "") {
  const code = readme.split(`## ${heading}\n`)[1].split("```js\n")[1].split("```")[0];
  const file = join(folder, `${heading.replace(/\W/g, "")}.mjs`);
  const library = JSON.stringify(new URL("../rookery.js", import.meta.url).href);
  await writeFile(file, prefix + code.replace('"rookery"', library).replace(/^import .* from "react";$/m, ""));
  return import(pathToFileURL(file).href);
}

test("the bot answers", { skip }, async () => {
  await load("The protocol alone");
  const run = Date.now().toString(36);
  const login = { user: `echo-${run}`, password: "correct horse", register: true };
  const file = join(folder, "run.mjs");
  const ws = JSON.stringify(import.meta.resolve("ws"));
  const options = JSON.stringify({ url, device: "bot-1", login });
  await writeFile(
    file,
    `import { echo } from "./Theprotocolalone.mjs"; import WebSocket from ${ws}; echo({ ...${options}, WebSocket });`,
  );
  const bot = spawn(process.execPath, [file], { stdio: "inherit" });
  const ann = open(url, `ann-${run}`);
  try {
    await isLive(ann);
    // The bot registers itself when it starts.
    const isThere = () =>
      ann.call("GET /v1/users/{user}/profile", { user: login.user }).then(
        () => true,
        () => false,
      );
    await eventually(isThere);
    const talk = ann.talk(`u:${login.user}`);
    const { mid } = await talk.send("hi");
    const messages = await until(talk.messages, ({ length }) => length === 2);
    assert.deepEqual([messages[1].body, messages[1].replyTo], ["You said: hi", mid]);
  } finally {
    await ann.close();
    bot.kill();
  }
});

test("a chat uses the tokens of an application", { skip }, async () => {
  const { enter } = await load("Tokens of your own issuer");
  const user = `tok-${Date.now().toString(36)}`;
  /** @type {string[]} */
  const asked = [];
  Object.assign(globalThis, { WebSocket });
  const chat = enter(url, async (/** @type {string} */ why) => {
    asked.push(why);
    const method = asked.length > 1 ? "login" : "register";
    const body = JSON.stringify({ user, password: "correct horse" });
    return (
      await fetch(`${url}/v1/${method}`, { method: "POST", body, headers: { "content-type": "application/json" } })
    ).json();
  });
  await isLive(chat);
  assert.equal(chat.me.value?.user, user);
  assert.equal(asked[0], "start");
  await chat.close();
});

test("React gets the value and each change", async () => {
  const { useLive } = await load(
    "Values that change",
    "const useSyncExternalStore = (subscribe, read) => { const seen = []; subscribe(() => seen.push(read())); return seen; };\n",
  );
  const value = live(1);
  const seen = useLive(value);
  value.set(2);
  assert.deepEqual(seen, [1, 2]);
});

test("a page shows the picture of a message", async () => {
  class Image {
    /** @param {number} width @param {number} height */
    constructor(width, height) {
      Object.assign(this, { width, height });
    }
  }
  Object.assign(globalThis, { Image });
  const { pictureOf } = await load("Files");
  const message = {
    kind: "media",
    body: JSON.stringify({ key: "k", size: 1, type: "image/webp", w: 4, h: 3, text: "Lake" }),
  };
  const picture = await pictureOf(
    { fileUrl: async (/** @type {object} */ file) => (file === message ? "blob:1" : "") },
    message,
  );
  assert.deepEqual({ ...picture }, { width: 4, height: 3, alt: "Lake", src: "blob:1" });
});

test("the store for React Native keeps rows in order", async () => {
  const { sqliteStore } = await load("React Native");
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
