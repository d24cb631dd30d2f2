// Actions for open pages of version 0.2: such a page imports this address with its first action, also after an upgrade of
// the nodes. The present library never imports this module.
//
// The page keeps its old `chat.js` and `talk.js`, so the modules named here run with the old classes.

import { Client } from "./chat.js";
import { GroupTalk } from "./groups.js";

export {
  changePassword,
  listDevices as devices,
  logoutEverywhere,
  removeDevice,
  sendSignal as signal,
  setBlocked as block,
  signOut,
  takeOver,
  updateProfile as profile,
  updateSettings as settings,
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

/** Returns a function that takes the object of a method as its first argument. @param {Function} method */
const asFunction = (method) => method.call.bind(method);

export const add = asFunction(GroupTalk.prototype.add);
export const leave = asFunction(GroupTalk.prototype.leave);
export const link = asFunction(GroupTalk.prototype.link);
export const load = asFunction(GroupTalk.prototype.load);
export const remove = asFunction(GroupTalk.prototype.remove);
export const role = asFunction(GroupTalk.prototype.role);
export const update = asFunction(GroupTalk.prototype.update);
