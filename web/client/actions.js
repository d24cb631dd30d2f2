// Actions for open pages of version 0.2: such a page imports this address with its first action, also after an upgrade of
// the nodes. The present library never imports this module.
//
// The page keeps its old `chat.js` and `talk.js`, so the modules named here run with the old classes.

import { Client } from "./chat.js";
import { GroupTalk } from "./groups.js";
import { dropContent } from "./media/send.js";
import { timeOf } from "./model/row.js";
import { findRow, remove as removeRow } from "./outbox/rows.js";
import { hasAll, searchedText, wordsOf } from "./search.js";

/** @import { Conv, Message, Settings } from "./rookery.js" */

export {
  changePassword,
  listDevices as devices,
  logoutEverywhere,
  removeDevice,
  sendSignal as signal,
  signOut,
  takeOver,
  updateProfile as profile,
} from "./account.js";
export { createGroup, joinGroup } from "./groups.js";
export { fileUrl, openFile } from "./media/open.js";
export { sendFile } from "./media/send.js";
export {
  changeSettings as set,
  edit,
  erase,
  react,
  sendAgain as again,
  sendPoll as poll,
  setStarred as star,
  vote,
} from "./message-actions.js";

/** @type {any} */
const oldClient = Client.prototype;
oldClient.requestFromLeader ??= oldClient.askLeader;
oldClient.requestWithRetry ??= oldClient.insist;

/** @param {Client} chat @param {{ lastSeen?: Settings["lastSeen"] }} [changes] */
export async function settings(chat, changes) {
  return { lastSeen: (await chat.requestWithRetry("settings", { last_seen: changes?.lastSeen })).last_seen };
}

/** @param {Client & { people: { loadBlocked(): Promise<void> } }} chat @param {string} user */
export async function block(chat, user, on = true) {
  await chat.requestWithRetry(on ? "block" : "unblock", { user });
  await chat.people.loadBlocked();
}

/** The old tab with the socket erases no message that turns up, so it decides first. @param {any} talk @param {Message} message */
export async function discard({ chat, conv }, { key }) {
  const row = findRow(chat.data, conv, key);
  if (!row) return false;
  const isQueued = !row.refusal && row.progress === undefined;
  // Without an answer, the message may be on its way.
  if (isQueued && (await chat.requestFromLeader(["withdraw", row.cid], 1_000).catch(() => false)) === false)
    return false;
  await removeRow(chat, row);
  if (row.progress !== undefined) dropContent(chat, key);
  return true;
}

/** Number of messages that are loaded after a jump. */
const PAGE = 50;

/** @param {any} talk @param {string} mid */
async function rowOf(talk, mid) {
  const stored = talk.known.get(mid)?.row ?? (await talk.storedRow(mid));
  if (stored) return stored;
  const row = await talk.chat.call("GET /v1/messages/{mid}", { mid }).catch((/** @type {any} */ error) => {
    if (error.code !== "not_found") throw error;
  });
  return row && (await talk.chat.unseal([row]))[0];
}

/** @param {any} talk @param {string} mid */
export async function find(talk, mid) {
  const row = await rowOf(talk, mid);
  return row && talk.project(row);
}

/** @param {any} talk @param {Message} message */
export async function around(talk, { mid = "" }) {
  await talk.loading;
  const { known, gaps } = talk;
  const row = (!known.has(mid) || gaps.has(mid)) && (await rowOf(talk, mid));
  if (!row) return;
  if (!known.has(mid)) talk.insert([...(await talk.rowsBefore(row, PAGE / 2)), row]);
  const { rows } =
    row.n < talk.floor
      ? await talk.fetch({ after: row.n, limit: PAGE })
      : { rows: await talk.stored({ from: timeOf(mid), limit: PAGE }) };
  const next = talk.entries[talk.entries.indexOf(known.get(mid)) + 1]?.row.mid;
  known.get(mid).item = undefined;
  gaps.delete(mid);
  if (next && rows.length && !rows.some((/** @type {Message} */ other) => other.mid === next))
    gaps.add(rows.at(-1).mid);
  talk.insert(rows);
}

/** @param {any} chat @param {string} text @param {Conv} [within] */
export async function* search(chat, text, within) {
  const words = wordsOf(text);
  /** @type {Message[]} */
  const found = [];
  // eslint-disable-next-line no-restricted-syntax -- The page has no message store.
  for (const conv of words.length ? (within ? [within] : chat.tables.talks.keys()) : []) {
    const talk = chat.talk(conv);
    /** @type {Message[]} */
    const all = (await talk.stored({})).map(talk.project, talk);
    found.push(...all.filter((message) => hasAll(searchedText(message), words)));
  }
  yield* found.sort((a, b) => b.at - a.at);
}

/** Returns a function that takes the object of a method as its first argument. @param {Function} method */
const asFunction = (method) => method.call.bind(method);

export const add = asFunction(GroupTalk.prototype.add);
export const leave = asFunction(GroupTalk.prototype.leave);
export const link = asFunction(GroupTalk.prototype.link);
export const load = asFunction(GroupTalk.prototype.load);
export const remove = asFunction(GroupTalk.prototype.remove);
export const role = asFunction(GroupTalk.prototype.role);
export const update = asFunction(GroupTalk.prototype.update);
