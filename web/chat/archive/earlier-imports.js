// Earlier imports: finds the group that has messages of an export already. The groups themselves are the only record.

import { allMessages, fileOf } from "../../client/internal.js";
import { importOf } from "../messages/imported-messages.js";
import { DAY } from "./calendars.js";
import { gistOfImported } from "./gist.js";
import { outgoingOf, planImport } from "./import-plan.js";
import { periodOf, signOf } from "./message-match.js";

/** @import { Chat, GroupTalk, Ops } from "../../client/rookery.js" */
/** @import { Client, Row } from "../../client/internal.js" */
/** @import { Archive } from "./archive.js" */
/** @import { Known } from "./import-plan.js" */

/**
 * Group to which an export can add. Unless it `isSameChat`, it only has the same title, or very few messages in common.
 *
 * @typedef {{ talk: GroupTalk, info: Ops["group.info"]["ok"] } & Omit<ReturnType<typeof planImport>, "steps">} EarlierImport
 */

/** Number of first messages among which an imported group has an imported one. */
const START = 20;
/** Number of groups that are looked at together. */
const AT_ONCE = 8;
/** Number of messages in the time of an export, and not in it, after which a group is another chat. */
const FOREIGN_MAX = 50;

/**
 * Returns the messages of a group that an export can repeat, newest first: those that the user has imported, and all
 * that were exported from this group itself.
 *
 * @param {Chat} chat @param {GroupTalk} talk @param {Archive} archive @returns {AsyncGenerator<Known>}
 */
export async function* knownIn(chat, talk, archive) {
  const ids = new Set(archive.source === "Rookery" ? archive.messages.map(({ id }) => id) : []);
  for await (const message of allMessages(talk)) {
    const { mid, from, at, erased, state } = message;
    const isExported = mid && ids.has(mid) && !erased;
    const data = isExported ? { id: mid, at } : from === chat.me.value?.user && importOf(message);
    if (data && (mid || state === "waiting")) yield { ...gistOfImported(message, data, fileOf(message)), mid };
  }
}

/**
 * Whether a group begins with an import of the user.
 *
 * @param {Chat} given @param {GroupTalk["conv"]} conv @param {boolean} [withCleared] Whether messages count that only the nodes still have.
 */
export async function isImported(given, conv, withCleared) {
  const chat = /** @type {Client} */ (given);
  const isOwnImport = (/** @type {Row} */ row) => row.from === chat.user && !!importOf(row);
  if ((await chat.messages.after(conv, START)).some(isOwnImport)) return true;
  // This device has the whole conversation.
  if (!chat.messages.completeFrom(conv) && !withCleared) return false;
  const { messages } = await chat.call("GET /v1/conversations/{conv}/messages", { conv, after: 0, limit: START });
  return /** @type {Row[]} */ (messages).some(isOwnImport);
}

/** Describes a group. Undefined if the user cannot write there. @param {Chat} chat @param {string} group */
export async function writableGroup(chat, group) {
  const info = await chat.ask("group.info", { group }).catch((error) => {
    if (error.code !== "forbidden" && error.code !== "not_found") throw error;
  });
  const role = info?.members.find(({ user }) => user === chat.me.value?.user)?.role;
  return info && (info.post === "all" || role === "admin") ? info : undefined;
}

/** @param {Chat} chat @param {Archive} archive @param {AbortSignal} signal @returns {Promise<EarlierImport | undefined>} */
export async function findEarlierImport(chat, archive, signal) {
  /** @type {EarlierImport | undefined} */
  let similar;
  /** @type {ReturnType<typeof evidenceOf> | undefined} */
  let evidence;
  for await (const { conv, title } of importedGroups(chat, archive.title)) {
    signal.throwIfAborted();
    const [talk, info] = [chat.talk(conv), await writableGroup(chat, conv)];
    if (!info) continue;
    const isNamesake = title === archive.title;
    const known = await readUnlessForeign(
      knownIn(chat, talk, archive),
      isNamesake ? () => 0 : (evidence ??= evidenceOf(archive)),
      signal,
    );
    if (!known.length) continue;
    const { steps, ...plan } = planImport(known, archive);
    if (plan.isSameChat || (plan.overlaps && isNamesake)) return { talk, info, ...plan, isSameChat: true };
    if (plan.overlaps || isNamesake) similar ??= { talk, info, ...plan };
  }
  return similar;
}

/** Returns the user's imported groups: those with this title first, and the newest first. @param {Chat} chat @param {string} wanted */
async function* importedGroups(chat, wanted) {
  const groups = chat.conversations.value
    .flatMap(({ conv, title }) => (conv[0] === "g" ? { conv: /** @type {`g:${string}`} */ (conv), title } : []))
    .sort((a, b) => Number(b.title === wanted) - Number(a.title === wanted));
  while (groups.length) {
    const some = groups.splice(0, AT_ONCE);
    const areImported = await Promise.all(some.map(({ conv }) => isImported(chat, conv)));
    yield* some.filter((_, index) => areImported[index]);
  }
}

/** Returns a test of known messages: -1 for one that the export has, 1 for one that it should have, and else 0. @param {Archive} archive */
function evidenceOf(archive) {
  const { gists } = outgoingOf(archive);
  const signs = new Set(gists.flatMap((gist) => [gist.id, signOf(gist)]));
  const { first, last } = periodOf(gists);
  return (/** @type {Known} */ known) => {
    if (!known.content) return 0;
    if (signs.has(known.id) || signs.has(signOf(known))) return -1;
    return Number(known.at > first + DAY && known.at < last - DAY);
  };
}

/**
 * Returns the messages in their order. Empty as soon as they prove to be of another chat, so that few chats are read whole.
 *
 * @param {AsyncGenerator<Known>} newestFirst @param {(known: Known) => number} evidence @param {AbortSignal} signal
 */
async function readUnlessForeign(newestFirst, evidence, signal) {
  const known = [];
  let foreign = 0;
  for await (const each of newestFirst) {
    signal.throwIfAborted();
    const sign = evidence(each);
    foreign += sign < 0 ? -FOREIGN_MAX : sign;
    if (foreign >= FOREIGN_MAX) return [];
    known.push(each);
  }
  return known.reverse();
}
