// Chat sender: the title and the picture of a notification that the service worker shows.

import { withUserName } from "../ui/namesakes.js";
import { readRows } from "./device-rows.js";
import { PICTURES } from "./notification-text.js";

/** @import { Device } from "./device-rows.js" */

/**
 * @param {Device} device @param {(user: string, name?: string) => string} nameOf @param {string} conv
 * @param {{ name?: string, from?: string, isUnknown: boolean }} known `name`: title that a node has listed. `from`: author,
 *   whose picture stands for that of a group.
 * @returns {Promise<{ title: string, icon?: string }>}
 */
export async function senderOf({ user, stored, inReadTime }, nameOf, conv, { name, from, isUnknown }) {
  const [id, isGroup] = [conv.slice(2), conv[0] === "g"];
  const given = name ?? stored.talks.get(conv)?.title ?? stored.people.get(isGroup ? conv : id)?.name ?? id;
  const title = isGroup ? given : (isUnknown ? withUserName : nameOf)(id, given);
  if (!stored.session || stored.isHidden || isUnknown) return { title };
  const keys = [conv, `u:${from}`].map((key) => /** @type {[string, string]} */ ([PICTURES, key]));
  const pictures = await inReadTime(readRows(user, keys));
  return { title, icon: pictures?.find(Boolean)?.small };
}
