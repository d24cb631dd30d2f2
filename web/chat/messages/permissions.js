// Permissions: the kinds of messages that screens offer in a conversation.

import { mayCall, maySend } from "../../client/internal.js";

/** @import { GroupTalk, Talk } from "../../client/rookery.js" */

/** Whether the user may send a kind in a conversation. @param {Talk} talk @param {string} kind */
export function canSend(talk, kind) {
  const group = /** @type {Partial<GroupTalk>} */ (talk).group?.value;
  return !group || maySend(kind, group.myRole, group);
}

/** Whether the user may start a call in a conversation. @param {Talk} talk */
export function canStartCall(talk) {
  const group = /** @type {Partial<GroupTalk>} */ (talk).group?.value;
  return !group || mayCall(group.myRole, group);
}
