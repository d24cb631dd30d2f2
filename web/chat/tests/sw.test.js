// Tests of the service worker, with caches in memory.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { buildServiceWorker } from "../../bundler/bundle.js";
import { catalogueFiles } from "../../bundler/catalogues.js";

const GERMAN = { "Incoming call": "Eingehender Anruf" };
const CATALOGUES = { de: GERMAN, es: {} };
const [DE, ES] = catalogueFiles(CATALOGUES).map(({ name }) => `/chat/assets/${name}`);
const source = await buildServiceWorker(CATALOGUES);
const PAGE = readFileSync(new URL("../index.html", import.meta.url), "utf8");
const origin = "https://chat.example.org";

/** Browser with its caches. `served` has the present files of the node, with their hashes. */
function browser(languages = ["en-GB"], proxy = (answer) => answer) {
  /** @type {Map<string, Map<string, Response>>} */
  const stored = new Map();
  /** @type {Record<string, string>} */
  const served = {};
  /** @type {string[]} */
  const fetched = [];
  const caches = {
    open: async (/** @type {string} */ name) => {
      const files = stored.get(name) ?? new Map();
      stored.set(name, files);
      return {
        put: async (/** @type {string} */ path, /** @type {Response} */ answer) => void files.set(path, answer),
        delete: async (/** @type {string} */ path) => files.delete(path),
      };
    },
    match: async (/** @type {string} */ path, /** @type {{ cacheName?: string }} */ { cacheName } = {}) =>
      [...stored]
        .filter(([name]) => !cacheName || name === cacheName)
        .map(([, files]) => files.get(path))
        .find(Boolean)
        ?.clone(),
    keys: async () => [...stored.keys()],
    delete: async (/** @type {string} */ name) => stored.delete(name),
  };
  const fetch = async (/** @type {string | { url: string }} */ asked) => {
    const path = typeof asked === "string" ? asked : new URL(asked.url).pathname;
    fetched.push(path);
    if (path === DE) return Response.json(GERMAN, { headers: { etag: `"${served[path]}"` } });
    const hash = served[path === "/chat/" ? "/chat/index.html" : path];
    const text = path === "/chat/" ? PAGE.replace('"version" content="', `$&${hash}`) : `${path} ${hash}`;
    return proxy(new Response(text, { status: hash ? 200 : 404, headers: { etag: `"${hash}"` } }), path);
  };
  /** Shown notifications: title and options. @type {[title: string, options: { body: string, renotify: boolean, silent: boolean }][]} */
  const notices = [];
  /** Visible notifications. None replaces another by itself. @type {Set<any>} */
  const tray = new Set();
  const registration = {
    async showNotification(/** @type {string} */ title, /** @type {any} */ options) {
      notices.push([title, options]);
      const shown = { ...options, close: () => void tray.delete(shown) };
      tray.add(shown);
    },
    getNotifications: async ({ tag = "" } = {}) => [...tray].filter((each) => !tag || each.tag === tag),
  };
  const clients = { claim: async () => {}, matchAll: async () => [] };
  /** Numbers that the icon has shown. @type {number[]} */
  const badges = [];
  /** Starts the worker of a version. @param {Record<string, string>} files @param {object} [globals] */
  const start = (files, globals) => {
    /** @type {Record<string, (event: any) => void>} */
    const hear = {};
    const self = {
      registration,
      clients,
      addEventListener: (/** @type {string} */ name, /** @type {(event: any) => void} */ run) => {
        hear[name] = run;
      },
    };
    runInNewContext(source.replace("/* FILES */", JSON.stringify(files)), {
      self,
      caches,
      fetch,
      Response,
      URL,
      Date: { now: () => Date.now() + notices.length },
      TextDecoder,
      TextEncoder,
      setTimeout,
      clearTimeout,
      navigator: { languages, setAppBadge: async (count) => void badges.push(count) },
      location: new URL(origin),
      ...globals,
    });
    /** @param {string} name @param {object} [event] @returns {Promise<Response | undefined>} */
    return async (name, event) => {
      /** @type {Promise<any>[]} */
      const waits = [];
      /** @type {Promise<Response> | undefined} */
      let answer;
      hear[name]?.({
        ...event,
        waitUntil: (/** @type {Promise<any>} */ wait) => waits.push(wait),
        respondWith: (/** @type {Promise<Response>} */ given) => {
          answer = given;
        },
      });
      await Promise.all(waits);
      return answer;
    };
  };
  return { served, fetched, start, stored, notices, tray, badges, clients, registration };
}

/** @param {string} path */
const get = (path, mode = "cors") => ({ request: { url: origin + path, method: "GET", mode } });

test("the page and its files come from the cache, and calls of the API do not", async () => {
  const { served, fetched, start } = browser();
  const files = { "/chat/index.html": "a1", "/chat/app.js": "b1" };
  Object.assign(served, files);
  const tell = start(files);
  await tell("install");
  fetched.length = 0;
  assert.equal(await (await tell("fetch", get("/chat/app.js")))?.text(), "/chat/app.js b1");
  assert.equal(fetched.length, 0);
  assert.match((await (await tell("fetch", get("/chat/", "navigate")))?.text()) ?? "", /<title>Rookery/);
  for (const path of ["/v1/profile", "/chat/demo.json"]) assert.equal(await tell("fetch", get(path)), undefined, path);
});

test("emoji in other languages and the libraries for videos and PDF files are not stored in advance", async () => {
  const { served, fetched, start } = browser();
  Object.assign(served, {
    "/chat/index.html": "a",
    "/chat/assets/emoji-en-A.json": "b",
    "/chat/assets/emoji-es-A.json": "c",
    "/chat/assets/video-compression-A.js": "d",
    "/chat/assets/pdf-worker-A.js": "e",
  });
  await start(served)("install");
  assert.deepEqual(fetched.sort(), ["/chat/", "/chat/assets/emoji-en-A.json"]);
});

test("only the catalogue in use is stored, also by the next version, and notifications read it there", async () => {
  const { served, fetched, start, stored, notices } = browser(["de"]);
  const catalogues = () => [...stored.values()].flatMap((files) => [DE, ES].filter((path) => files.has(path)));
  const tell = start(Object.assign(served, { "/chat/index.html": "a1", [DE]: "b1", [ES]: "c1" }));
  await tell("install");
  assert.deepEqual(catalogues(), []);
  for (const language of ["es", "de"]) await tell("message", { data: { language } });
  assert.deepEqual(catalogues(), [DE]);

  const tellNext = start(Object.assign(served, { [DE]: "b2" }));
  await tellNext("install");
  await tellNext("activate");
  assert.deepEqual(catalogues(), [DE]);
  fetched.length = 0;
  await tellNext("push", { data: { json: () => ({ user: "bob", conv: "u:ann", kind: "signal" }) } });
  assert.deepEqual([notices[0][1].body, fetched], ["Eingehender Anruf", []]);
});

test("later visits load only the files of the first paint at once", async () => {
  const { served, start } = browser();
  const files = { "/chat/index.html": "a1" };
  Object.assign(served, files);
  const tell = start(files);
  await tell("install");
  const page = (await (await tell("fetch", get("/chat/", "navigate")))?.text()) ?? "";
  const [, first = "", later = ""] = page.match(/^([^]*)<template>([^]*)<\/template>\s*<\/head>/) ?? [];
  const names = (/** @type {string} */ text) =>
    [...text.matchAll(/(?:src|rel="(?:stylesheet|modulepreload)" href)="([^"]+)"/g)].map(([, name]) => name);
  assert.deepEqual(names(first), ["first-paint.css", "browser-check.js", "first-paint.js"]);
  assert.ok(names(later).includes("app.js"));
});

test("the page is stored again when its policy may have changed", async () => {
  const { served, fetched, start } = browser();
  const files = { "/chat/index.html": "a1" };
  Object.assign(served, files);
  const tell = start(files);
  await tell("install");
  fetched.length = 0;
  await tell("message", { data: "refresh" });
  assert.deepEqual(fetched, ["/chat/"]);
});

test("another version gets only the changed files, and replaces the earlier one", async () => {
  const { served, fetched, start, stored } = browser();
  const first = { "/chat/index.html": "a1", "/chat/app.js": "b1" };
  Object.assign(served, first);
  await start(first)("install");
  const second = { ...first, "/chat/app.js": "b2" };
  Object.assign(served, second);
  fetched.length = 0;
  const tell = start(second);
  await tell("install");
  assert.deepEqual(fetched, ["/chat/app.js"]);
  assert.equal(stored.size, 2);
  await tell("activate");
  assert.equal(stored.size, 1);
  assert.equal(await (await tell("fetch", get("/chat/app.js")))?.text(), "/chat/app.js b2");
});

const FILES = { "/chat/index.html": "hash1", "/chat/icon.svg": "hash2", "/chat/assets/app-A.js": "hash3" };

/** Installs the worker of `FILES` from a node with some files, through a proxy. */
function install(files, proxy) {
  const { served, start } = browser(undefined, proxy);
  Object.assign(served, files);
  return start(FILES)("install");
}

test("a version is installed only from a node with its files, whatever a proxy does to the tags", async () => {
  const { "/chat/assets/app-A.js": _, ...withoutScript } = FILES;
  const withHeaders = (headers) => (answer) => new Response(answer.body, { status: answer.status, headers });
  for (const proxy of [undefined, withHeaders({}), withHeaders({ etag: '"proxy"' })]) {
    await install(FILES, proxy);
    for (const files of [{ ...FILES, "/chat/index.html": "hash4" }, withoutScript])
      await assert.rejects(install(files, proxy), /another version/);
  }
});

test("the page of a captive portal takes the place of no file", async () => {
  const portal = () => new Response("<h1>Sign in</h1>", { headers: { "content-type": "text/html" } });
  for (const replaced of ["/chat/", "/chat/assets/app-A.js"]) {
    const proxy = (answer, path) => (path === replaced ? portal() : answer);
    await assert.rejects(install(FILES, proxy), /another version/);
  }
});

test("each push makes a sound and leaves one notification, and only a later message ends that of a call", async ({
  mock,
}) => {
  mock.timers.enable({ apis: ["setTimeout", "Date"] });
  const { start, notices, tray } = browser();
  const tell = start({});
  const push = async (/** @type {string} */ kind, /** @type {number} */ since_ms) => {
    await tell("push", { data: { json: () => ({ user: "bob", conv: "u:ann", unread: 1, kind, since_ms }) } });
    return [...tray].map(({ tag, body, requireInteraction }) => [tag, body, !!requireInteraction]);
  };
  const call = ["call u:ann", "Incoming call", true];
  const message = ["u:ann", "New message", false];
  assert.deepEqual(await push("signal", 2), [call]);
  assert.deepEqual(await push("message", 1), [call, message]);
  assert.deepEqual(await push("message", 3), [message]);
  assert.deepEqual(await push("test", 4), [message, ["test", "Notifications work on this device.", false]]);
  assert.ok(notices.every(([, { renotify, silent }]) => renotify && !silent));
});

test("a ring that no message follows becomes a silent note, which any later push closes", async ({ mock }) => {
  mock.timers.enable({ apis: ["setTimeout", "Date"] });
  const { start, tray } = browser();
  const tell = start({});
  const push = (/** @type {string} */ conv, /** @type {string} */ kind) =>
    tell("push", { data: { json: () => ({ user: "bob", conv, unread: 1, kind, since_ms: 1 }) } });
  const shown = () => [...tray].map(({ body, silent, requireInteraction }) => [body, silent, !!requireInteraction]);
  await push("u:ann", "signal");
  mock.timers.tick(25_000);
  await new Promise(setImmediate);
  assert.deepEqual(shown(), [["Recent call", true, false]]);
  mock.timers.tick(46_000);
  await push("u:cem", "message");
  assert.deepEqual(shown(), [["New message", false, false]]);
});

test("a notification has the language of the browser, and a missing phrase stays English", async ({ mock }) => {
  mock.timers.enable({ apis: ["setTimeout"] });
  const { start, notices } = browser(["fr", "de-AT", "en"]);
  const tell = start({});
  const news = { user: "bob", conv: "u:ann", unread: 2 };
  for (const kind of ["signal", "message"]) await tell("push", { data: { json: () => ({ ...news, kind }) } });
  assert.deepEqual(
    notices.map(([, { body }]) => body),
    ["Eingehender Anruf", "2 new messages"],
  );
});

test("a push shows its notification within 7 seconds, however many of its steps hang", async ({ mock }) => {
  mock.timers.enable({ apis: ["setTimeout"] });
  const { start, notices } = browser(["de"]);
  const tell = start({}, { indexedDB: { open: () => ({}) }, fetch: () => new Promise(() => {}) });
  const pushed = tell("push", { data: { json: () => ({ user: "bob", conv: "u:ann", unread: 2, kind: "message" }) } });
  await new Promise(setImmediate);
  mock.timers.tick(6_900);
  await new Promise(setImmediate);
  assert.deepEqual(
    notices.map(([title, { body }]) => [title, body]),
    [["ann", "2 new messages"]],
  );
  await pushed;
});

test("a call rings within two seconds, although a stopped tab blocks the database", async ({ mock }) => {
  mock.timers.enable({ apis: ["setTimeout"] });
  const { start, notices, clients } = browser();
  clients.matchAll = async () => [{ url: `${origin}/chat/`, postMessage() {} }];
  const tell = start({}, { indexedDB: { open: () => ({}) } });
  const pushed = tell("push", { data: { json: () => ({ user: "bob", conv: "u:ann", kind: "signal" }) } });
  await new Promise(setImmediate);
  mock.timers.tick(2_000);
  await new Promise(setImmediate);
  const [[, { body, silent, actions }]] = notices;
  assert.deepEqual([body, silent, actions.length], ["Incoming call", false, 2]);
  mock.timers.tick(2_000);
  await pushed;
});

test("a push that races a tab leaves the tab's notification, without a second sound", async () => {
  const { start, tray, registration } = browser();
  const data = { conv: "u:ann", unread: 1, shownAt: Date.now() };
  await registration.showNotification("Ann", { tag: "u:ann", body: "Hello", data });
  await start({})("push", { data: { json: () => ({ user: "bob", conv: "u:ann", unread: 1, kind: "message" }) } });
  assert.deepEqual(
    [...tray].map(({ body, silent, renotify }) => [body, silent, renotify]),
    [["Hello", true, false]],
  );
});

test("the icon counts the messages of all pushes, and no call", async () => {
  const { start, badges } = browser();
  const tell = start({}, { setTimeout: () => {} });
  for (const [conv, unread, kind] of [
    ["u:ann", 1],
    ["u:cem", 2],
    ["u:ann", 3],
    ["u:eve", 1, "signal"],
  ])
    await tell("push", { data: { json: () => ({ user: "bob", conv, unread, kind }) } });
  assert.deepEqual(badges, [1, 3, 5]);
});

test("a click on a notification reaches a page that starts later, and that refuses the focus", async () => {
  const heard = [];
  const tab = {
    id: "tab",
    url: `${origin}/chat/`,
    focus: () => Promise.reject(new Error("refused")),
    postMessage: ({ open, until }) => heard.push(`${open} until ${until}`),
  };
  const { start, clients } = browser();
  clients.matchAll = async () => [tab];
  const tell = start({}, { Date: { now: () => 1_000 } });
  await tell("notificationclick", { notification: { close() {}, data: { conv: "u:ann" } } });
  for (const source of [{ ...tab, id: "other" }, tab]) await tell("message", { data: { isStarted: true }, source });
  assert.deepEqual(heard, ["u:ann until 26000", "u:ann until 26000"]);
});

test("a tap that starts the app leads to its chat, even if iOS drops the address", async () => {
  const { start, clients, notices } = browser();
  clients.openWindow = async () => {};
  const tell = start({}, { navigator: { languages: [], userAgent: "(iPhone) AppleWebKit/605.1.15" } });
  await tell("push", { data: { json: () => ({ user: "bob", conv: "u:ann", unread: 1, kind: "message" }) } });
  const [[, { navigate, data }]] = notices;
  assert.equal(navigate, `${origin}/chat/#u:ann`);
  await tell("notificationclick", { notification: { close() {}, data } });
  const heard = [];
  await tell("message", {
    data: { isStarted: true },
    source: { id: "new", postMessage: ({ open }) => heard.push(open) },
  });
  assert.deepEqual(heard, ["u:ann"]);
});
