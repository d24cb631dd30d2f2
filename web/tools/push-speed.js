// Measures how soon a push service gets its request, with default settings: `node tools/push-speed.js`. `ROOKERY` names the program.

import { createECDH, randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import WebSocket from "ws";
import { PRODUCT, start } from "../client/tests/cluster.js";

/** Number of recipients for each figure. */
const RUNS = 11;

const service = createServer((_, response) => response.writeHead(201).end());
await once(service.listen(0, "127.0.0.1"), "listening");
const address = `http://127.0.0.1:${Object(service.address()).port}`;
const cluster = await start(3, `[push]\nweb = true\nweb_hosts = ["${address}"]`, PRODUCT);

/** Registers a user, and opens a socket that reports attention, but neither acknowledges nor confirms. @param {string} user @param {number} node */
async function connect(user, node) {
  const url = cluster.urls[node % cluster.urls.length];
  const body = JSON.stringify({ user, password: "correct horse" });
  const registered = await fetch(`${url}/v1/register`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body,
  });
  const socket = new WebSocket(`${url}/v1/socket`);
  /** @param {string} op @param {object} d */
  const ask = async (op, d) => {
    socket.send(JSON.stringify({ id: op, op, d }));
    /** @type {any} */
    const reply = await new Promise((resolve) =>
      socket.on("message", (data) => JSON.parse(`${data}`).re === op && resolve(JSON.parse(`${data}`))),
    );
    if (reply.err) throw new Error(`${op}: ${reply.err.message}`);
  };
  await once(socket, "message");
  await ask("auth", { token: (await registered.json()).token, device: "phone", attended: true });
  return { ask, close: () => (socket.close(), once(socket, "close")) };
}

let users = 0;

/** Returns the time from a node's reply to the push, in milliseconds. @param {"send" | "signal"} op @param {boolean} isFrozen */
async function measure(op, isFrozen) {
  const name = `user${users++}`;
  const [ann, bob] = await Promise.all([connect(`${name}-a`, users), connect(`${name}-b`, users + 1)]);
  const keys = {
    p256dh: createECDH("prime256v1").generateKeys("base64url"),
    auth: randomBytes(16).toString("base64url"),
  };
  await bob.ask("device.push", { subscription: JSON.stringify({ endpoint: `${address}/${name}`, keys }) });
  if (!isFrozen) await bob.close();
  const pushed = once(service, "request").then(() => performance.now());
  await ann.ask(op, { to: `u:${name}-b`, cid: "1", kind: "text", body: "Hi", urgent: op === "signal" });
  const replied = performance.now();
  const time = (await pushed) - replied;
  await Promise.all([ann.close(), isFrozen && bob.close()]);
  return time;
}

try {
  for (const op of /** @type {const} */ (["send", "signal"])) {
    for (const isFrozen of [false, true]) {
      const times = [];
      while (times.length < RUNS) times.push(Math.round(await measure(op, isFrozen)));
      times.sort((a, b) => a - b);
      const what = `${op === "send" ? "message" : "call"}, ${isFrozen ? "frozen page" : "no device connected"}`;
      console.log(`${what}: median ${times[RUNS >> 1]} ms, longest ${times.at(-1)} ms`);
    }
  }
} finally {
  await cluster.stop();
  service.close();
}
