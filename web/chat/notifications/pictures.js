// Pictures for notifications: copies the small pictures of the recent chats to the database, where the service worker reads them.

import { smallAvatars } from "../ui/avatar.js";
import { loadAvatar } from "../ui/avatar-cache.js";
import { PICTURES } from "./notification-text.js";

/** @import { Client } from "../../client/internal.js" */
/** Small picture, and the field of the profile from which it was made. @typedef {{ avatar: string, small: string }} Picture */

/** Number of chats whose pictures are copied. */
const CHATS_MAX = 60;

/** Returns the address of a small picture, if this device has it. @param {string} [avatar] Field of a profile or group. */
export const smallPicture = (avatar = "") => smallAvatars[avatar]?.small;

/** Keeps the copies up to date. Returns the function that checks them at once. @param {Client} chat */
export function copyPictures(chat) {
  let [checked, copied] = ["", ""];
  let queue = Promise.resolve();
  /** @param {boolean} mayBePermitted Whether the permission can be new. Reading it blocks the page until the browser answers. */
  const check = (mayBePermitted) => {
    if (chat.link.value.state !== "live") return;
    const wanted = chat.conversations.value
      .flatMap(({ conv, avatar, request }) => (avatar?.startsWith("media:") && !request ? [[conv, avatar]] : []))
      .slice(0, CHATS_MAX);
    const all = `${chat.me.value?.device} ${wanted.toSorted()}`;
    if (all === checked && !mayBePermitted) return;
    checked = all;
    if (all === copied || window.Notification?.permission !== "granted") return;
    copied = all;
    queue = queue
      .then(() => store(chat, new Map(/** @type {[string, string][]} */ (wanted))))
      .catch((error) => console.warn("notifications may lack pictures:", error));
  };
  chat.conversations.subscribe(() => check(false));
  chat.link.subscribe(() => check(true));
  return () => check(true);
}

/** @param {Client} chat @param {Map<string, string>} wanted Fields of the profiles, by conversation. */
async function store(chat, wanted) {
  const { data } = chat;
  if (data.isClosed) return;
  const rows = /** @type {[string, Picture][]} */ (
    (await data.store?.read(PICTURES, { from: "", to: "\uffff" })) ?? []
  );
  const current = new Set(rows.flatMap(([conv, { avatar }]) => (wanted.get(conv) === avatar ? conv : [])));
  const outdated = rows.flatMap(([key]) => (current.has(key) ? [] : { table: PICTURES, key }));
  if (outdated.length) await data.commit(outdated);
  for (const [key, avatar] of wanted) {
    if (current.has(key) || data.isClosed) continue;
    if (!smallPicture(avatar)) await loadAvatar(chat, avatar, false).catch(console.warn);
    const small = smallPicture(avatar);
    if (small) await data.commit([{ table: PICTURES, key, row: [key, { avatar, small }] }]);
  }
}
