// Port allocator: blocks of loopback ports that no other test uses. The Rust tests (`tests/kit`) follow the same rules.
//
// A block has five ports from each of `first`, `first + 100`, `first + 200` and `first + 300`. Its lock is a socket
// that listens on `first + 400`, so the system releases the block of a process that dies.

import { randomInt } from "node:crypto";
import { createServer } from "node:net";

/** @import { Server } from "node:net" */

/** First port of the first block. Browsers and `fetch` refuse some lower ports, of which 10080 is the highest. */
const FIRST = 11_000;
/** Number of blocks. The last one ends below the ports that the system gives to clients. */
const BLOCKS = 840;
/** Distances of the ports of a block from its first one. */
const OFFSETS = [0, 100, 200, 300].flatMap((offset) => [0, 1, 2, 3, 4].map((node) => offset + node));
const LOCK_OFFSET = 400;

/** Returns the first port of a block. @param {number} block */
export const firstPortOf = (block) => FIRST + Math.floor(block / 20) * 500 + (block % 20) * 5;

/**
 * Reserves a block until `release` is called or the process ends.
 *
 * @param {number} [from] Block at which the search begins.
 * @returns {Promise<{ first: number, release: () => Promise<void> }>}
 */
export async function reservePorts(from = randomInt(BLOCKS)) {
  for (let step = 0; step < BLOCKS; step++) {
    const first = firstPortOf((from + step) % BLOCKS);
    const lock = await listen(first + LOCK_OFFSET);
    if (!lock) continue;
    if (await areFree(first)) return { first, release: () => close(lock) };
    await close(lock);
  }
  throw new Error(`all ${BLOCKS} blocks of ports are in use: stop the nodes that earlier tests have left`);
}

/** Whether all ports of a block are free. @param {number} first */
async function areFree(first) {
  const servers = await Promise.all(OFFSETS.map((offset) => listen(first + offset)));
  await Promise.all(servers.map((server) => server && close(server)));
  return !servers.includes(undefined);
}

/** Listens without keeping the process alive. Returns nothing if the port is in use. @param {number} port @returns {Promise<Server | undefined>} */
function listen(port) {
  const server = createServer((socket) => socket.destroy()).unref();
  return new Promise((resolve, reject) => {
    server.once("error", (/** @type {NodeJS.ErrnoException} */ error) =>
      error.code === "EADDRINUSE" ? resolve(undefined) : reject(error),
    );
    server.listen(port, "127.0.0.1", () => resolve(server));
  });
}

/** @param {Server} server @returns {Promise<void>} */
const close = (server) =>
  new Promise((resolve) => {
    server.close(() => resolve());
  });
