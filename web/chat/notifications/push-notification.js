// Push notification: the service worker's notification for a message or a call that arrived while no tab was open. The push
// service knows no text and no names: they come from the node, or else from this device.

import { isQuiet, isSilent, project, totalUnread, unreadOf } from "../../client/internal.js";
import { Preview } from "../../e2ee/notification-preview.js";
import { readSnapshot } from "../../e2ee/row-snapshot.js";
import { chooseLanguage } from "../i18n/language.js";
import { t, useLanguage } from "../i18n/translation.js";
import { isUnreadable } from "../messages/message-text.js";
import { reachNodes } from "./answering-node.js";
import { withDeadline } from "./deadline.js";
import {
  countText,
  isSoundless,
  LANGUAGE_SETTING,
  notificationText,
  SOUND_OFF,
  TEXT_HIDDEN,
} from "./notification-text.js";
import { callTag, closeInTray, showBadge, showInTray } from "./tray.js";
import { cleanName, Namesakes, peopleIn, withUserName } from "../ui/namesakes.js";

/** @import { Conv, Message } from "../../client/rookery.js" */
/** @import { Cut, Nodes, Row, SessionRow, Summary } from "../../client/internal.js" */
/** @import { InTime } from "./deadline.js" */

/**
 * Time for all that a notification needs, in milliseconds. It appears within 7 seconds. Safari ends the worker 12 seconds
 * after a push, and ends the subscription after three pushes without a notification.
 */
const LOAD_WITHIN = 6_500;
/** Sizes of the pages in which the newest message and its invitation are looked for. */
const PAGES = [20, 200, 200, 200, 200, 200];
/** Number of the author's silent messages about a message that are read. One of them can be an edit. */
const NOTES = 10;
/** Time that a caller waits, in milliseconds. */
const RING_LIFE = 45_000;
/** Time for which a ring stays on the screen, in milliseconds. Browsers stop an idle service worker after 30 seconds. */
const RING_SHOWN = 25_000;

/** Content of a push. A test has only `user` and `kind`. @typedef {{ user: string, conv: Conv, unread: number, kind?: string, since_ms?: number }} Push */

/**
 * Shows a notification and leaves it visible: browsers end a subscription whose pushes show nothing.
 *
 * @param {ServiceWorkerRegistration} registration @param {Push} push
 */
export const showPush = (registration, push) =>
  withDeadline(LOAD_WITHIN, async (inTime) => {
    const settings = readRows(push.user, [
      ["self", LANGUAGE_SETTING],
      ["self", SOUND_OFF],
    ]);
    const [language, silent = false] = (await inTime(settings)) ?? [];
    const hasLanguage = inTime(useLanguage(chooseLanguage(language)));
    if (push.kind !== "test") return showMessages(registration, push, { isSilenced: silent, hasLanguage }, inTime);
    await hasLanguage;
    await showInTray(registration, "Rookery", { body: t("Notifications work on this device."), tag: "test", silent });
  });

/**
 * @param {ServiceWorkerRegistration} registration @param {Push} push
 * @param {{ isSilenced: boolean, hasLanguage: Promise<unknown> }} settings @param {InTime} inTime
 */
async function showMessages(registration, push, { isSilenced, hasLanguage }, inTime) {
  const { user, conv, unread, kind, since_ms: since = 0 } = push;
  const isCall = kind === "signal";
  const name = conv.slice(2);
  const [session, position, isHidden, request] =
    (await inTime(
      readRows(user, [
        ["self", "session"],
        ["self", "position"],
        ["self", TEXT_HIDDEN],
        ["requests", conv],
      ]),
    )) ?? [];
  const { talks = new Map(), people = new Map() } = (await inTime(readList(user))) ?? {};
  // The catalogue can come from a node, so the rows of this device do not wait for it.
  await hasLanguage;
  const [talk, person] = [talks.get(conv), people.get(conv[0] === "g" ? conv : name)];
  const nameOf = namesIn(user, talks, people);
  // Another device may have accepted a stored request.
  const mayBeRequest = !!session && conv[0] === "u" && (!!request || !talk?.at);
  const nodes = session && (mayBeRequest || !isCall) && (await inTime(reachNodes(session)));
  const isRequest = mayBeRequest && (nodes && (await inTime(isStranger(nodes, session, name)))) !== false;
  // The caller does not wait long, so a call does not load the conversation.
  const isLoaded = nodes && !isCall;
  const newest = (isLoaded ? await inTime(newestConversations(nodes, session)) : undefined) ?? [];
  const present = newest.find((each) => each.conv === conv);
  const updateBadge = async () =>
    isCall || showBadge(await countUnread(registration, talks, [{ conv, unread }, ...newest]));
  const closeOutdated = () =>
    closeInTray(registration, ({ tag, data }) =>
      // The message about a missed call follows its ring.
      tag === callTag(data?.conv)
        ? (data.conv === conv && !isCall && data.rangAt <= since) || data.shownAt + RING_LIFE < Date.now()
        : newest.some((each) => each.conv === tag && !each.unread),
    );
  if (present?.unread === 0) {
    // The push has waited while this device was offline. All such pushes share one notification.
    await showInTray(registration, "Rookery", {
      body: t("Messages were read on another device, or deleted."),
      tag: "read",
      silent: true,
    });
    return Promise.all([closeOutdated(), updateBadge()]);
  }
  // Nodes below level 3 know no mutes. Another device may also have ended this one, so the text is shown.
  const isMuted = (!isCall || conv[0] === "g") && isQuiet(settingsOf(talk));
  const known = { n: position?.n ?? 0, readUpTo: present?.read_up_to ?? talk?.readUpTo ?? 0 };
  const hasText = isLoaded && !isHidden && !isRequest;
  const message = hasText ? await inTime(newestUnread(nodes, session, conv, known)) : undefined;
  const isHushed = isLoaded && isSoundless(present?.last) && (await inTime(areSoundless(nodes, session, conv, since)));
  const text = isCall
    ? t("Incoming call")
    : ((message && notificationText(message, nameOf, user)) ?? countText(unread));
  const title = present?.title ?? present?.name ?? talk?.title ?? person?.name ?? name;
  await showInTray(registration, conv[0] === "g" ? title : (isRequest ? withUserName : nameOf)(name, title), {
    body: isRequest ? t("Message request") : text,
    requireInteraction: isCall && !isRequest,
    tag: isCall && !isRequest ? callTag(conv) : conv,
    data: { conv, mid: message?.mid, ...(isCall ? { rangAt: since } : { unread: present?.unread ?? unread }) },
    silent: isSilenced || isMuted || isRequest || !!isHushed,
  });
  // The event must not wait for this timer: Chrome would hold back the next push.
  if (isCall) setTimeout(() => void endRing(registration, conv, since).catch(console.warn), RING_SHOWN);
  await Promise.all([closeOutdated(), updateBadge()]);
}

/** @param {Summary} [talk] */
const settingsOf = (talk) => {
  const { archived, muted_until: mutedUntil, unread: markedUnread } = talk?.state ?? {};
  return { archived, mutedUntil, markedUnread };
};

/**
 * Counts the unread messages as a tab does. The stored list lacks the earlier pushes, whose notifications have their numbers.
 *
 * @param {ServiceWorkerRegistration} registration @param {Map<string, Summary>} talks
 * @param {{ conv: string, unread: number }[]} fresh Present numbers of some conversations. A later one replaces an earlier one.
 */
async function countUnread(registration, talks, fresh) {
  const counts = new Map([...talks].map(([conv, talk]) => [conv, talk.at ? unreadOf(talk) : 0]));
  for (const { data } of await registration.getNotifications())
    if (data?.unread) counts.set(data.conv, Math.max(data.unread, counts.get(data.conv) ?? 0));
  for (const { conv, unread } of fresh) counts.set(conv, unread);
  return totalUnread([...counts].map(([conv, unread]) => ({ unread, ...settingsOf(talks.get(conv)) })));
}

/**
 * Replaces a ring with a silent note. No push tells that another device has answered.
 *
 * @param {ServiceWorkerRegistration} registration @param {Conv} conv @param {number} rangAt
 */
async function endRing(registration, conv, rangAt) {
  for (const { title, tag, data } of await registration.getNotifications({ tag: callTag(conv) }))
    if (data.rangAt === rangAt)
      await showInTray(registration, title, { body: t("Recent call"), tag, data, silent: true });
}

/** Name of the library's database. @param {string} user */
export const databaseOf = (user) => `rookery ${location.host} ${user}`;

/** Reads rows of the library's database. @param {string} user @param {[table: string, key: string][]} keys @returns {Promise<any[]>} */
export async function readRows(user, keys) {
  const copy = await readSnapshot(databaseOf(user), keys);
  return Promise.all(
    keys.map(async ([table, key]) => /** @type {any[]} */ (await copy.read(table, { from: key, to: key }))[0]?.[1]),
  );
}

/** Whether the user has deleted a message, which the node still counts as unread. @param {string} user @param {Row} row */
async function isDeleted(user, { conv, mid = "", n = 0, at }) {
  const [single, cuts = []] = await readRows(user, [
    ["deleted", mid],
    ["cuts", conv],
  ]);
  return !!single || cuts.some((/** @type {Cut} */ cut) => n <= cut.n && at <= cut.at);
}

/** @param {Nodes} nodes @param {SessionRow} session */
async function newestConversations(nodes, { token }) {
  const { conversations } = await nodes.call("GET /v1/conversations", { limit: 20 }, token);
  return conversations;
}

/** Whether no message of a push wants a sound. @param {Nodes} nodes @param {SessionRow} session @param {Conv} conv @param {number} since */
async function areSoundless(nodes, { user, token }, conv, since) {
  const page = await nodes.call("GET /v1/conversations/{conv}/messages", { conv, limit: PAGES[0] }, token);
  const rows = /** @type {Row[]} */ (page.messages);
  const isWhole = !page.more || rows.some(({ at }) => at < since);
  return isWhole && rows.every((row) => row.at < since || row.from === user || isSilent(row) || isSoundless(row));
}

/** Whether the user has neither accepted the sender nor written to them. @param {Nodes} nodes @param {SessionRow} session @param {string} sender */
async function isStranger(nodes, { token }, sender) {
  const answer = await nodes.call("GET /v1/strangers", { users: sender }, token).catch((error) => {
    // Older nodes lack this call, and their cluster has no requests.
    if (error.code !== "not_found") throw error;
  });
  return !!answer?.users.length;
}

/** Reads the stored conversations and profiles. @param {string} user */
async function readList(user) {
  const copy = await readSnapshot(databaseOf(user), [["talks"], ["people"]]);
  const rowsOf = async (/** @type {string} */ table) =>
    new Map(/** @type {[string, any][]} */ (await copy.read(table, { from: "", to: "\uffff" })));
  return { talks: await rowsOf("talks"), people: await rowsOf("people") };
}

/** Returns a function that names people as the tabs do. @param {string} me @param {Map<string, Summary>} talks @param {Map<string, any>} people */
function namesIn(me, talks, people) {
  const convs = [...talks].flatMap(([conv, { at }]) => (at ? conv : []));
  const namesakes = new Namesakes(peopleIn([`u:${me}`, ...convs], (key) => people.get(key)));
  return (/** @type {string} */ user, /** @type {string} */ name = people.get(user)?.name || user) =>
    namesakes.isAmbiguous(user, name) ? withUserName(user, name) : cleanName(name);
}

/**
 * Returns the newest unread message of a conversation, decrypted if possible.
 *
 * @param {Nodes} nodes @param {SessionRow} session @param {Conv} conv
 * @param {{ n: number, readUpTo: number }} known `n`: position in the log up to which a tab has opened all messages.
 * @returns {Promise<Message | undefined>}
 */
async function newestUnread(nodes, session, conv, { n, readUpTo }) {
  const { user, token } = session;
  const preview = new Preview(session, nodes, (prefixes) => readSnapshot(`${databaseOf(user)} seal`, prefixes));
  const context = { me: user, delivered: 0, read: 0, starred: [] };
  const blocked = conv[0] === "g" ? (await nodes.call("GET /v1/blocked", {}, token)).users : [];
  const isUnread = (/** @type {Row} */ row) =>
    row.from !== user &&
    !blocked.includes(row.from) &&
    row.seq > readUpTo &&
    !isSilent(row) &&
    !project(row, [], context).erased;
  /** @type {Row[]} */
  const rows = [];
  /** @type {number | undefined} */
  let before;
  for (const limit of PAGES) {
    const page = await nodes.call("GET /v1/conversations/{conv}/messages", { conv, limit, before }, token);
    rows.unshift(.../** @type {Row[]} */ (page.messages));
    const newest = rows.findLast(isUnread);
    if (newest) {
      if (await isDeleted(user, newest)) return undefined;
      const notes = rows.filter((row) => isSilent(row) && row.reply_to === newest.mid && row.from === newest.from);
      const [row, ...opened] = await preview.open(conv, [newest, ...notes.slice(-NOTES)], rows);
      if (!isUnreadable({ kind: row.kind ?? "", erased: false })) return project(row, opened, context);
    }
    before = page.next;
    if (!page.more || (before ?? 0) <= n) break;
  }
  return undefined;
}
