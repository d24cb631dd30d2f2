// Browser: Chromium for tests. Each test also fails if a page reports an error or asks another host.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { chromium } from "playwright-core";
import { isLive, open, skip as noCluster, start } from "../../client/tests/cluster.js";
import { memoryStore } from "../../client/rookery.js";
import { MICROPHONE, program, QUIET, shell } from "./chromium.js";
import { becomes, DEADLINE, eventually } from "./eventually.js";
import { delayRequests } from "./request-delays.js";
import { navigateWhenSettled, ready, settled } from "./settled.js";

/** @import { Browser, BrowserContext, BrowserContextOptions, Locator, Page } from "playwright-core" */
/** @import { Chat } from "../../client/rookery.js" */

export { program, QUIET, ready, settled };

/** Reason to skip the tests, if any. */
export const skip =
  noCluster || (program ? false : "no browser: install `chromium`, or set BROWSER_UNDER_TEST to the path of one");
if (skip && process.env.CI) throw new Error(skip);

/** The API refuses a request, for example because a user does not exist. Browsers report this as an error of the page. */
const REFUSED = /responded with a status of 4\d\d .*\/v1\//;

/** Errors of the browser about nodes that were stopped on purpose. While nodes start or take over, they answer 503. */
export const UNREACHABLE = new RegExp(
  [
    "ERR_(CONNECTION_|SOCKET_NOT_CONNECTED|INTERNET_DISCONNECTED)",
    "ERR_(EMPTY_RESPONSE|INCOMPLETE_CHUNKED|CONTENT_LENGTH_MISMATCH)",
    "WebSocket connection to .* failed",
    "responded with a status of 503 ",
  ].join("|"),
);

/** Names of the check marks of a message that a node has stored. */
export const TICK = /^(Sent|Delivered|Read)$/;

/** Size of a window, unless the test chooses another. */
const DESKTOP = { width: 1280, height: 720 };

/** @type {Browser | undefined} */
let browser;
/** @type {Awaited<ReturnType<typeof start>> | undefined} */
let cluster;
/** Whether `browser` is the headless shell. */
let isShell = false;
let count = 0;
/** People whom the tests of this file share. Their own visit collects the faults. @type {Map<string, { visit: Visit, page?: Page }>} */
const people = new Map();
/** Profiles that install the service worker. @type {WeakSet<BrowserContext>} */
const withServiceWorker = new WeakSet();

after(async () => {
  await browser?.close();
  await cluster?.stop();
});

/** Runs in a page. The headless shell blocks notifications, and a full browser must lead to the same prompts. */
function blockNotifications() {
  if (globalThis.Notification?.permission === "default")
    Object.defineProperty(Notification, "permission", { value: "denied", configurable: true });
}

/** Separate users of the browser, for one test. */
export class Visit {
  /** Errors, requests to other hosts and breaches of the policy. @type {string[]} */
  faults = [];
  /** @type {BrowserContext[]} */
  contexts = [];
  /** Clients of the library. @type {Chat[]} */
  clients = [];
  /** Servers of the test that pages may open, besides the nodes. @type {Set<string>} */
  otherHosts = new Set();
  /** Open sockets of each page. @type {Map<Page, Set<object>>} */
  sockets = new Map();
  /** Shared people that this test uses, by their names in lower case. @type {Map<string, Visit>} */
  shared = new Map();
  #run = `${(++count).toString(36)}${Date.now().toString(36).slice(-5)}`;

  /**
   * @param {Awaited<ReturnType<typeof start>>} nodes @param {RegExp} [allowed] Errors that the test provokes.
   * @param {boolean} [hasServiceWorker] Whether profiles install the service worker.
   */
  constructor(nodes, allowed, hasServiceWorker = false) {
    this.cluster = nodes;
    this.allowed = allowed;
    this.hasServiceWorker = hasServiceWorker;
    this.url = /** @type {string} */ (nodes.urls[0]);
  }

  /** Returns the user name of a shared person, or one that no other test uses. @param {string} name */
  user(name) {
    return this.shared.get(name)?.user(name) ?? `${name}-${this.#run}`;
  }

  /** Opens a browser profile of its own. @param {BrowserContextOptions} [options] */
  async profile(options) {
    const serviceWorkers = options?.serviceWorkers ?? (this.hasServiceWorker ? "allow" : "block");
    const context = await /** @type {Browser} */ (browser).newContext({
      locale: "en-GB",
      reducedMotion: "reduce",
      serviceWorkers,
      viewport: DESKTOP,
      ...options,
    });
    context.setDefaultTimeout(DEADLINE);
    this.contexts.push(context);
    if (serviceWorkers === "allow") withServiceWorker.add(context);
    await delayRequests(context);
    navigateWhenSettled(context);
    if (!isShell) await context.addInitScript(blockNotifications);
    // Passkeys need a name. The operator's page and the files have ports of their own.
    const hosts = new Set(
      this.cluster.urls.flatMap((url) => {
        const { host, hostname, port } = new URL(url);
        return [host, `localhost:${port}`, `${hostname}:${Number(port) + 100}`, `${hostname}:${Number(port) + 300}`];
      }),
    );
    const check = (/** @type {string} */ address) => {
      const { protocol, host } = new URL(address);
      if (this.otherHosts.has(host)) return;
      if (/^(http|ws)/.test(protocol) && !hosts.has(host)) this.faults.push(`request to another host: ${address}`);
    };
    context.on("request", (request) => check(request.url()));
    context.on("page", (page) => {
      const open = new Set();
      this.sockets.set(page, open);
      page.on("websocket", (socket) => {
        check(socket.url());
        open.add(socket);
        socket.on("close", () => open.delete(socket));
      });
    });
    context.on("weberror", (error) => this.faults.push(`uncaught: ${error.error().stack || error.error().message}`));
    context.on("console", (message) => {
      const text = `${message.text()} ${message.location().url}`;
      if (message.type() === "error" && !REFUSED.test(text) && !this.allowed?.test(text)) this.faults.push(text);
    });
    return context;
  }

  /** Creates an account with a client of the library that does not encrypt. @param {string} name */
  async plainClient(name) {
    const chat = open(this.url, this.user(name.toLowerCase()), { store: memoryStore() });
    this.clients.push(chat);
    await isLive(chat);
    await chat.profile({ name });
    return chat;
  }

  /** Creates an account with a client of the library that encrypts, as the web chat does. @param {string} name */
  async encryptedClient(name) {
    // Only the files that need the encryption load it.
    const { enter } = await import("./encrypted-clients.js");
    const { chat } = await enter(this.url, this.user(name.toLowerCase()));
    this.clients.push(chat);
    await chat.profile({ name });
    return chat;
  }

  /**
   * Returns the page of a person whom the tests of this file share. It shows the list, with the conversations of earlier
   * tests. A test needs `join` if it stops nodes, or changes the account, the settings or the page for good.
   * The page adds the user name to contacts with equal names, so a test that checks a name needs one of its own.
   *
   * @param {string} name
   */
  async person(name) {
    const key = `${name} ${this.hasServiceWorker}`;
    const person = people.get(key) ?? { visit: new Visit(this.cluster, this.allowed, this.hasServiceWorker) };
    people.set(key, person);
    person.visit.otherHosts = this.otherHosts;
    this.shared.set(name.toLowerCase(), person.visit);
    if (person.page) await showList(person.page);
    else person.page = await person.visit.join(name);
    return person.page;
  }

  /** Closes all profiles and clients. */
  async close() {
    for (const context of this.contexts) await context.close();
    for (const client of this.clients) await client.close();
  }

  /**
   * Opens the chat in a new profile and creates an account.
   *
   * @param {string} name
   * @param {{ url?: string, options?: BrowserContextOptions }} [where]
   */
  async join(name, { url = this.url, options } = {}) {
    const page = await (await this.profile(options)).newPage();
    await page.goto(url);
    return this.register(page, name);
  }

  /** Creates an account in the sign-in form. @param {Page} page @param {string} name */
  async register(page, name) {
    await page.getByRole("group", { name: "Account" }).getByRole("button", { name: "Create account" }).click();
    await page.getByLabel("Your name").fill(name);
    await enterPassword(page, this.user(name.toLowerCase()));
    await page.getByRole("heading", { name: "Chats" }).waitFor();
    await started(page);
    return page;
  }
}

/** Waits until the page is ready, and has its service worker if the profile allows one. @param {Page} page */
async function started(page) {
  await ready(page);
  if (withServiceWorker.has(page.context())) await installed(page);
}

/** Closes menus, dialogs and the conversation, and resets the routes, the colours and the window. @param {Page} page */
async function showList(page) {
  await page.unrouteAll({ behavior: "ignoreErrors" });
  if (await page.locator(".menu:popover-open").count()) await page.keyboard.press("Escape");
  await page.evaluate(() => {
    for (const element of document.querySelectorAll(".toast")) element.remove();
    for (const dialog of document.querySelectorAll("dialog")) dialog.close();
    location.hash = "";
  });
  await page.locator("talk-view, dialog.sheet, dialog[open]").first().waitFor({ state: "detached" });
  await page.emulateMedia({ colorScheme: "light" });
  await page.setViewportSize(DESKTOP);
}

/**
 * Defines a test with a cluster. All tests of a file share the cluster and the browser.
 *
 * @param {string} name
 * @param {(visit: Visit) => Promise<void>} run
 * @param {{ nodes?: number, allowed?: RegExp, settings?: string, skip?: string | false, hasServiceWorker?: boolean,
 *   isFullBrowser?: boolean } & Parameters<typeof start>[2]} [options]
 *   `allowed` are the errors that the test provokes, and `settings` further tables of `cluster.toml`. The service worker is
 *   off by default: its copy of the app doubles the processor time of a profile. `isFullBrowser` is for features that the
 *   headless shell lacks. The first test of a file decides it.
 */
export function browserTest(name, run, options = {}) {
  const { nodes = 1, allowed, settings, skip: reason, hasServiceWorker, isFullBrowser, ...how } = options;
  test(name, { skip: skip || reason, timeout: 400_000 }, async () => {
    cluster ??= await start(nodes, settings, how);
    // An earlier test can have failed while the nodes were stopped.
    await cluster.up();
    if (!browser) isShell = !isFullBrowser && shell !== program;
    browser ??= await chromium.launch({
      executablePath: isFullBrowser ? program : shell,
      args: [...QUIET, ...MICROPHONE],
    });
    const visit = new Visit(cluster, allowed, hasServiceWorker);
    // A shared page stays open during tests that do not use it. Its faults belong to the running test.
    for (const person of people.values()) person.visit.allowed = allowed;
    const visits = () => [visit, ...[...people.values()].map((person) => person.visit)];
    const takeFaults = () => visits().flatMap(({ faults }) => faults.splice(0));
    try {
      await run(visit);
    } catch (error) {
      // The content of the pages usually shows the reason.
      for (const page of visits().flatMap(({ contexts }) => contexts.flatMap((context) => context.pages()))) {
        console.error(`${page.url()}\n${await page.locator("body").ariaSnapshot({ timeout: 1_000 }).catch(String)}`);
      }
      console.error(takeFaults().join("\n"));
      // The next test must not begin in the state of a failure.
      for (const person of people.values()) await person.visit.close();
      people.clear();
      throw error;
    } finally {
      await visit.close();
    }
    assert.deepEqual(takeFaults(), []);
  });
}

/** Explanation that a new device shows. @param {Page} page */
export const approval = (page) => page.getByRole("dialog", { name: "Approve this device" });

/** Submits the sign-in form. @param {Page} page @param {string} user */
export async function enterPassword(page, user) {
  await page.getByLabel("User name").fill(user);
  await page.getByLabel("Password", { exact: true }).fill("correct horse");
  await page.keyboard.press("Enter");
}

/** Signs in with an existing account. The approval of the device is postponed. @param {Page} page @param {string} user */
export async function signIn(page, user) {
  await page.addLocatorHandler(approval(page), (dialog) => dialog.getByRole("button", { name: "Later" }).click());
  await enterPassword(page, user);
  await page.getByRole("heading", { name: "Chats" }).waitFor();
  await started(page);
}

/** Makes two users contacts of each other, so that a first message is no request. @param {Page | Chat} one @param {Page | Chat} other */
export async function makeContacts(one, other) {
  const withChat = (side, run, value) =>
    side.locator ? side.locator("talk-list").evaluate(run, value) : run({ chat: side }, value);
  for (const [side, contact] of [
    [one, other],
    [other, one],
  ]) {
    const user = await withChat(contact, ({ chat }) => chat.user);
    await withChat(side, ({ chat }, name) => chat.talk(`u:${name}`).accept(), user);
  }
}

/** Opens the conversation with a user by the user's exact name. @param {Page} page @param {string} user */
export async function talkTo(page, user) {
  await page.getByRole("button", { name: "New chat", exact: true }).first().click();
  await page.getByRole("searchbox", { name: "Find people" }).fill(user);
  await page.getByRole("list", { name: "People" }).getByRole("button", { name: user }).click();
  await page.getByRole("textbox", { name: "Message" }).waitFor();
}

/** Delays some requests. Returns the function that lets them pass. @param {Page | BrowserContext} from @param {string} pattern */
export async function hold(from, pattern) {
  let release;
  const released = new Promise((resolve) => (release = resolve));
  await from.route(pattern, (route) => released.then(() => route.continue()));
  return release;
}

/**
 * Waits until the service worker has stored the app, and no other version is on its way. It serves all pages from then on.
 * `join`, `register` and `signIn` wait for this by themselves.
 *
 * @param {Page} page
 * @param {{ isUpdate?: boolean }} [how] `isUpdate`: the node has another version than the active worker.
 */
export async function installed(page, { isUpdate = false } = {}) {
  // The page reloads when a worker replaces another, which interrupts the question.
  await becomes(() => page.evaluate(serviceWorkerState, isUpdate).catch(String), "activated", "the service worker");
}

/** Runs in a page. A worker has deleted the app of its predecessor when it is `activated`. @param {boolean} isUpdate */
async function serviceWorkerState(isUpdate) {
  const registration = await navigator.serviceWorker.getRegistration();
  if (isUpdate) await registration.update();
  const state = (registration?.installing ?? registration?.waiting ?? registration?.active)?.state;
  return isUpdate && (await caches.keys()).length > 1 ? `${state}, with the app of another version` : state;
}

/** Returns the rows of one table, or of all, in the databases of a page, each as JSON. @param {Page} page @param {string} [table] */
const stored = (page, table) =>
  page.evaluate(async (wanted) => {
    /** @param {IDBRequest} request @returns {Promise<any>} */
    const result = (request) =>
      new Promise((resolve, reject) => {
        request.onsuccess = () => resolve(request.result);
        request.onerror = () => reject(request.error);
      });
    const range = wanted ? IDBKeyRange.bound([wanted], [wanted, []]) : undefined;
    const rows = [];
    for (const { name = "" } of await indexedDB.databases()) {
      const db = await result(indexedDB.open(name));
      for (const store of db.objectStoreNames)
        rows.push(...(await result(db.transaction(store).objectStore(store).getAll(range))));
      db.close();
    }
    return rows.map((row) => JSON.stringify(row));
  }, table);

/** Returns whether a text is in one table, or in any. @param {Page} page @param {string} text @param {string} [table] */
export const isStored = async (page, text, table) => (await stored(page, table)).some((row) => row.includes(text));

/** Waits until a table has this number of rows. @param {Page} page @param {string} table @param {number} rows */
export const keeps = (page, table, rows) => eventually(async () => (await stored(page, table)).length === rows);

/**
 * Asserts that an element is missing at this moment. Wait first for something that the page shows later than it would
 * show the element. `becomes` would also accept an element that appears wrongly and goes by itself.
 *
 * @param {Locator} locator @param {string} [message]
 */
export async function assertAbsent(locator, message) {
  const found = await locator.count();
  assert.equal(found, 0, message ?? `${locator} is on the page`);
}

/** Returns the place and size of an element. An element that is being drawn again has none. @param {Locator} locator */
export const boxOf = (locator) => eventually(() => locator.boundingBox());

/** Rows of the open conversation. @param {Page} page */
export const messages = (page) => page.getByRole("log").getByRole("listitem");

/** Writes messages in the open conversation. @param {Page} page @param {...string} texts */
export async function say(page, ...texts) {
  for (const text of texts) {
    await page.getByRole("textbox", { name: "Message" }).fill(text);
    await page.keyboard.press("Enter");
  }
}
