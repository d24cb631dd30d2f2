// WebKit: the engine of Safari, as WebKitGTK on a screen of its own, driven by WebDriver.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { reservePorts } from "../../client/tests/ports.js";
import { DEADLINE, eventually } from "./eventually.js";
import { lacking, startServer } from "./programs.js";

const WINDOW = fileURLToPath(new URL("webkit-window.py", import.meta.url));

/** Reason to skip the tests, if any. */
export const noWebKit = lacking("WebKitWebDriver", "Xvfb");

/** Lines of the console that report an error. */
const ERROR = /CONSOLE (\w+ )?ERROR/;
/** Parts of the page that WebKit does not know, and names in an error. */
const IGNORED = /"interactive-widget"|'manifest-src'/;

/** Runs in a page. WebKitGTK's libgcrypt fails to create about one key in 200 (WebKit bug 307095). Safari has another library. */
function repeatFailedKeys() {
  const create = globalThis.SubtleCrypto?.prototype.generateKey;
  if (!create) return;
  SubtleCrypto.prototype.generateKey = async function (...given) {
    for (;;) {
      try {
        return await create.apply(this, given);
      } catch (error) {
        if (error.name !== "OperationError") throw error;
      }
    }
  };
}

/** Returns the running processes that have this folder as their home, each with its command. */
function processesOf(folder) {
  return readdirSync("/proc").flatMap((id) => {
    try {
      const read = (name) => readFileSync(`/proc/${id}/${name}`, "utf8");
      return read("environ").includes(`HOME=${folder}\0`) ? { id: Number(id), command: read("cmdline") } : [];
    } catch {
      // The entry is no process, or the process has ended.
      return [];
    }
  });
}

/** Sends a signal to those processes of a profile whose command matches. */
function signal(folder, pattern, name) {
  for (const { id, command } of processesOf(folder)) {
    try {
      if (pattern.test(command)) process.kill(id, name);
    } catch (error) {
      if (error.code !== "ESRCH") throw error;
    }
  }
}

async function startScreen(folder, width, height) {
  const options = ["-displayfd", "1", "-nolisten", "tcp", "-screen", "0", `${width}x${height}x24`];
  const screen = spawn("Xvfb", options, {
    env: { PATH: process.env.PATH, HOME: folder },
    stdio: ["ignore", "pipe", "ignore"],
  });
  const [number] = await once(screen.stdout, "data", { signal: AbortSignal.timeout(DEADLINE) });
  return `:${Number(number)}`;
}

/** Returns a tab. A session has one current window, so each command chooses its own first. */
function tabOf(send, session, handle) {
  const command = async (path, body, method) => {
    if (session.current !== handle) await send("/window", { handle: (session.current = handle) });
    return send(path, body, method);
  };
  const idOf = (reference) => Object.values(reference)[0];
  const enter = (element, text) => command(`/element/${idOf(element)}/value`, { text });
  return {
    goto: (url) => command("/url", { url }),
    reload: () => command("/refresh", {}),
    close: () => command("/window", undefined, "DELETE"),
    evaluate: (code, ...args) => command("/execute/sync", { script: `return (${code})(...arguments)`, args }),
    async clickAt(x, y) {
      const actions = [
        { type: "pointerMove", x, y },
        ...["pointerDown", "pointerUp"].map((type) => ({ type, button: 0 })),
      ];
      await command("/actions", { actions: [{ type: "pointer", id: "mouse", actions }] });
    },
    type: async (text) => enter(await command("/element/active"), text.replaceAll("\n", "\uE007")),
    chooseFile: async (value, path) => enter(await command("/element", { using: "css selector", value }), path),
  };
}

/** Starts a browser with the profile in `folder`. See `launch` in engines.js. */
export async function launchWebKit({ folder, width, height, script, userAgent, onError }) {
  const { first: port, release } = await reservePorts();
  const close = async () => {
    // The storage writes its last rows when the window has gone.
    signal(folder, /webkit-window/, "SIGTERM");
    await eventually(() => !processesOf(folder).some(({ command }) => /NetworkProcess/.test(command)));
    signal(folder, /./, "SIGTERM");
    await eventually(() => !processesOf(folder).length);
    await release();
  };
  const request = async (path, body, method = body ? "POST" : "GET") => {
    const options = { method, body: JSON.stringify(body), signal: AbortSignal.timeout(DEADLINE) };
    const answer = await fetch(`http://127.0.0.1:${port}/session${path}`, options);
    const { value } = await answer.json();
    if (!answer.ok) throw new Error(`WebKit: ${value.error}: ${value.message}`);
    return value;
  };
  try {
    const { child } = await startServer("WebKitWebDriver", [`--port=${port}`], port, {
      HOME: folder,
      DISPLAY: await startScreen(folder, width, height),
      LANG: "C.UTF-8",
      // No services of a desktop, no graphics card and no sound device.
      DBUS_SESSION_BUS_ADDRESS: "disabled:",
      GIO_USE_NETWORK_MONITOR: "base",
      GSETTINGS_BACKEND: "memory",
      NO_AT_BRIDGE: "1",
      WEBKIT_SKIA_ENABLE_CPU_RENDERING: "1",
      GST_PLUGIN_FEATURE_RANK: "fakeaudiosink:MAX",
      GST_REGISTRY: join(folder, "../gstreamer-plugins"),
    });
    createInterface(child.stdout).on("line", (line) => ERROR.test(line) && !IGNORED.test(line) && onError(line));
    const options = JSON.stringify({ folder, width, height, userAgent, script: `(${repeatFailedKeys})();${script}` });
    // Only Debian's own Python has the bindings of WebKit.
    const browser = { binary: "stdbuf", args: ["-oL", "/usr/bin/python3", WINDOW, options] };
    const { sessionId } = await request("", { capabilities: { alwaysMatch: { "webkitgtk:browserOptions": browser } } });
    const send = (path, ...more) => request(`/${sessionId}${path}`, ...more);
    const session = { current: await send("/window") };
    return {
      tab: tabOf(send, session, session.current),
      newTab: async () => tabOf(send, session, (await send("/window/new", { type: "window" })).handle),
      /** Ends the process for sockets and storage, as iOS does. WebDriver loses its session with it. */
      endStorage: () => signal(folder, /WebKitNetworkProcess/, "SIGKILL"),
      close,
    };
  } catch (error) {
    await close();
    throw error;
  }
}
