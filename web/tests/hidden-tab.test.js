// Test of a hidden tab. Playwright tells each page that it is visible, so this test talks to the browser itself.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import WebSocket from "ws";
import { start } from "../client/tests/cluster.js";
import { program, QUIET, skip } from "./support/browser.js";
import { becomes } from "./support/eventually.js";

/** Time after which the browser slows down the timers of a hidden tab. Five minutes without this switch. In seconds. */
const GRACE = 10;
/** A node closes a silent socket after 15 seconds. */
const HIDDEN_FOR = GRACE + 25;

/** Connects to the debugging port of a new browser. @param {string} profile */
async function launch(profile) {
  const child = spawn(
    program,
    [
      ...QUIET,
      "--headless=new",
      "--remote-debugging-port=0",
      `--user-data-dir=${profile}`,
      ...(process.getuid?.() === 0 ? ["--no-sandbox"] : []),
      `--enable-features=IntensiveWakeUpThrottling:grace_period_seconds/${GRACE}`,
      "about:blank",
    ],
    { stdio: ["ignore", "ignore", "pipe"] },
  );
  /** @type {string} */
  const address = await new Promise((resolve, reject) => {
    let text = "";
    child.stderr.on("data", (part) => {
      text += part;
      const found = /DevTools listening on (\S+)/.exec(text)?.[1];
      if (found) resolve(found);
    });
    child.once("exit", () => reject(new Error(`the browser has not started: ${text}`)));
  });
  const socket = new WebSocket(address);
  await new Promise((resolve) => socket.once("open", resolve));
  /** @type {Map<number, (result: any) => void>} */
  const waiting = new Map();
  socket.on("message", (data) => {
    const { id, result, error } = JSON.parse(String(data));
    waiting.get(id)?.(result ?? { error });
  });
  let last = 0;
  /** @param {string} method @param {object} [params] @param {string} [sessionId] */
  const call = (method, params = {}, sessionId) => {
    const id = ++last;
    socket.send(JSON.stringify({ id, method, params, sessionId }));
    return new Promise((resolve) => waiting.set(id, resolve));
  };
  /** Opens a tab in front of the others. Returns a function that evaluates an expression in it. @param {string} url */
  const tab = async (url) => {
    const { targetId } = await call("Target.createTarget", { url });
    const { sessionId } = await call("Target.attachToTarget", { targetId, flatten: true });
    return async (/** @type {string} */ expression) => {
      const answer = await call("Runtime.evaluate", { expression, awaitPromise: true, returnByValue: true }, sessionId);
      if (!answer.result || answer.exceptionDetails) throw new Error(JSON.stringify(answer));
      return answer.result.value;
    };
  };
  const close = async () => {
    child.removeAllListeners("exit");
    const ended = new Promise((resolve) => child.once("exit", resolve));
    call("Browser.close");
    await ended;
  };
  return { tab, close };
}

test("a hidden tab stays connected", { skip, timeout: 400_000 }, async () => {
  const cluster = await start(1);
  const profile = await mkdtemp(join(tmpdir(), "rookery-browser-"));
  const browser = await launch(profile);
  try {
    const [url] = cluster.urls;
    const evaluate = await browser.tab(`${url}/chat/`);
    await becomes(() => evaluate("location.pathname === '/chat/' && document.readyState").catch(String), "complete");
    // The library of the page, with a record of the states of its connection.
    await evaluate(`import("/client/rookery.js").then(({ openChat }) => {
      globalThis.states = [];
      const chat = openChat({ url: location.origin, login: { user: "ann", password: "correct horse", register: true } });
      chat.link.subscribe(({ state }) => states.push(state));
    })`);
    await becomes(() => evaluate("states.at(-1)"), "live");
    await browser.tab("about:blank");
    await becomes(() => evaluate("document.visibilityState"), "hidden");
    const before = await evaluate("states.length");
    // The time is the promise, and no clock of a test drives the browser's throttling.
    await pause(HIDDEN_FOR * 1_000);
    assert.deepEqual(await evaluate(`states.slice(${before})`), [], "the connection was interrupted");
    assert.equal(await evaluate("document.visibilityState"), "hidden");
  } finally {
    await browser.close();
    await cluster.stop();
    await rm(profile, { recursive: true, maxRetries: 5 });
  }
});
