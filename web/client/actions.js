// Actions for open pages of version 0.2: such a page imports this address with its first action, also after an upgrade of
// the nodes. The present library never imports this module.
//
// The page keeps its old `chat.js` and `talk.js`, so the modules named here run with the old classes.

import { Client } from "./chat.js";
import { GroupTalk } from "./groups.js";

/** @import { Settings } from "./rookery.js" */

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
  discard,
  edit,
  erase,
  findMessage as find,
  loadAround as around,
  react,
  sendAgain as again,
  sendPoll as poll,
  setStarred as star,
  vote,
} from "./message-actions.js";
export { search } from "./search.js";

/** @type {any} */
const oldClient = Client.prototype;
oldClient.enqueue ??= oldClient.write;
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

/** Returns a function that takes the object of a method as its first argument. @param {Function} method */
const asFunction = (method) => method.call.bind(method);

export const add = asFunction(GroupTalk.prototype.add);
export const leave = asFunction(GroupTalk.prototype.leave);
export const link = asFunction(GroupTalk.prototype.link);
export const load = asFunction(GroupTalk.prototype.load);
export const remove = asFunction(GroupTalk.prototype.remove);
export const role = asFunction(GroupTalk.prototype.role);
export const update = asFunction(GroupTalk.prototype.update);
