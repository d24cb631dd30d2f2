// Server: finds a node that answers, while the address of this page may lead to a dead machine. See `src/node/node_directory.rs`.

import { Nodes, race } from "../../client/internal.js";

/** @import { Client } from "../../client/internal.js" */
/** @import { Chat } from "../../client/rookery.js" */
/** @typedef {{ url: string, former: string[], candidates: string[], key: string, urls: string[], signature: string }} Directory */

/** Name of the stored directory. */
const STORED = "node-directory";
/** Only servers with certificates share a domain among their machines. */
const HAS_DIRECTORY = location.protocol === "https:";

/** Addresses for calls without a token. */
const nodes = new Nodes(location.origin);
/** @type {Promise<import("../../client/dial/race.js").Winner<Directory> | undefined> | undefined} */
let search;
/** Request for the directory on a page that needs no search. @type {Promise<unknown> | undefined} */
let ownDirectory;

/** @returns {Directory | undefined} */
function stored() {
  try {
    return JSON.parse(localStorage.getItem(STORED) ?? "");
  } catch {
    // Nothing is stored, or the browser permits no storage.
    return undefined;
  }
}

/** @param {string} text */
const bytesOf = (text) => Uint8Array.from(atob(text), (character) => character.charCodeAt(0));

/** Returns the directory at an address, if it is that of this server. @param {string} url @param {AbortSignal} signal */
async function load(url, signal) {
  /** @type {Directory} */
  const directory = await (await fetch(`${url}/chat/nodes.json`, { signal })).json();
  if (url === location.origin) {
    localStorage.setItem(STORED, JSON.stringify(directory));
    return directory;
  }
  const key = await crypto.subtle.importKey("raw", bytesOf(stored()?.key ?? ""), "Ed25519", false, ["verify"]);
  const text = new TextEncoder().encode(`rookery nodes 1\n${directory.urls.join("\n")}`);
  const isSigned = await crypto.subtle.verify("Ed25519", key, bytesOf(directory.signature), text);
  return isSigned && directory.urls.includes(url) ? directory : undefined;
}

/** @param {string} url @param {(directory?: Directory) => void} end */
function attempt(url, end) {
  const request = new AbortController();
  load(url, request.signal).then(end, () => end());
  return () => request.abort();
}

/** Looks for a node that answers. Calls without a token then go there. */
function findNode() {
  const { urls = [], candidates = [] } = stored() ?? {};
  return (search ??= new Promise((resolve) => {
    race([...new Set([nodes.urls[0], location.origin, ...urls, ...candidates])], attempt, resolve, true);
  }).then((winner) => {
    search = undefined;
    if (winner) nodes.reached(winner.url, winner.silent);
    return winner;
  }));
}

/** Returns the addresses for calls without a token, with one that answers in the first place. */
export async function reachServer() {
  // At the first visit, the page itself has just come from its address.
  if (HAS_DIRECTORY && stored()) await findNode();
  return nodes;
}

/** Makes the calls that need no token. @type {Pick<Nodes, "call">} */
export const server = { call: async (call, given) => (await reachServer()).call(call, given) };

/** Gives a chat the address of a running node whenever it has no connection. @param {Chat} chat */
export function guideToServer(chat) {
  if (!HAS_DIRECTORY) return;
  const isConnected = () => /^(live|catching-up)$/.test(chat.link.value.state);
  const guide = async () => {
    const winner = await findNode();
    if (!winner || winner.url === location.origin || isConnected()) return;
    const { nodes: own } = /** @type {Client} */ (chat);
    own.reached(winner.url, winner.silent);
    own.learn(winner.value.urls);
  };
  void guide();
  chat.link.subscribe(() => void (isConnected() || guide()));
}

/** Returns the present address of the chat, if this page is at a former one. */
export async function movedTo() {
  if (HAS_DIRECTORY) await search;
  else await (ownDirectory ??= new Promise((resolve) => attempt(location.origin, resolve)));
  const directory = stored();
  return directory?.former?.includes(location.origin) ? directory.url : undefined;
}
