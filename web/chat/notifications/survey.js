// Survey: what the service worker asks a node about all chats: their unread messages, their mutes, and who is a stranger.

import { reachNodes } from "./answering-node.js";
import { Announced } from "./announced.js";
import { withDeadline } from "./deadline.js";

/** @import { Calls } from "../../client/rookery.js" */
/** @import { Nodes } from "../../client/internal.js" */
/** @import { Device } from "./device-rows.js" */
/** @typedef {Calls["GET /v1/conversations"]["ok"]["conversations"][number]} Listed */
/** Chats, the newest first. `n`: end of the log. `isWhole`: no page has failed. @typedef {{ chats: Listed[], n: number, epoch?: string, askedAt: number, isWhole: boolean }} List */
/** Each part is missing if no node has answered in time. @typedef {{ nodes?: Nodes, list?: List, mutes?: Calls["GET /v1/push/mutes"]["ok"] }} Survey */

/** Sizes of the pages of chats. No tray holds more notifications. */
const PAGES = [20, 200];
/** Time for the mutes, in milliseconds. The pushed chat needs the rest. */
const MUTES_WITHIN = 3_000;
/** Maximum number of users in a request about strangers. */
const STRANGERS_MAX = 100;

/** @param {Device} device @returns {Promise<Survey>} */
export async function survey(device) {
  const { stored, inTime } = device;
  const nodes = stored.session && (await inTime(reachNodes(stored.session)));
  if (!nodes) return {};
  const mutes = withDeadline(MUTES_WITHIN, (soon) => soon(nodes.call("GET /v1/push/mutes", {}, stored.session?.token)));
  return { nodes, list: await listChats(device, nodes), mutes: await inTime(mutes) };
}

/** Reads the chats that can have news. @param {Device} device @param {Nodes} nodes @returns {Promise<List | undefined>} */
async function listChats({ stored, inTime }, nodes) {
  /** @type {List | undefined} */
  let list;
  /** @type {string | undefined} */
  let cursor;
  const askedAt = Date.now();
  for (const limit of PAGES) {
    const page = await inTime(nodes.call("GET /v1/conversations", { limit, cursor }, stored.session?.token));
    if (!page) return list;
    list ??= { chats: [], n: page.n, epoch: page.epoch, askedAt, isWhole: false };
    list.chats.push(...page.conversations);
    ({ cursor } = page);
    const { floor } = new Announced(stored.announced, list.epoch, stored.position);
    // A group also moves up with a change of its members, so only a direct chat shows that the later ones are older.
    if (!cursor || list.chats.some(({ conv, last }) => conv[0] === "u" && (last?.n ?? Infinity) <= floor)) break;
  }
  return list && { ...list, isWhole: true };
}

/** Whether the device has not seen the user accept a chat. Another device may have done so. @param {Device} device @param {string} conv */
export const mayBeRequest = ({ stored }, conv) =>
  !!stored.session && conv[0] === "u" && (stored.requests.has(conv) || !stored.talks.get(conv)?.at);

/**
 * Returns a function that tells how a chat stands to the user. `isUnknown`: the sender can be a stranger, and gets no sound
 * and no text. That also holds without an answer, as with an expired token. `isRequest`: the sender is known to be one.
 *
 * @param {Device} device @param {Nodes | undefined} nodes @param {readonly string[]} convs
 */
export async function checkStrangers(device, nodes, convs) {
  const users = convs.filter((conv) => mayBeRequest(device, conv)).map((conv) => conv.slice(2));
  const strangers = nodes && (await device.inTime(selectStrangers(nodes, device.stored.session?.token, users)));
  return (/** @type {string} */ conv) => {
    const isStranger = strangers?.includes(conv.slice(2));
    const isUnknown = mayBeRequest(device, conv) && isStranger !== false;
    return { isUnknown, isRequest: isUnknown && (isStranger || device.stored.requests.has(conv)) };
  };
}

/** Returns those whom the user has neither accepted nor written to. @param {Nodes} nodes @param {string | undefined} token @param {string[]} users */
async function selectStrangers(nodes, token, users) {
  const strangers = [];
  for (let from = 0; from < users.length; from += STRANGERS_MAX) {
    const some = users.slice(from, from + STRANGERS_MAX).join();
    const answer = await nodes.call("GET /v1/strangers", { users: some }, token);
    strangers.push(...answer.users);
  }
  return strangers;
}
