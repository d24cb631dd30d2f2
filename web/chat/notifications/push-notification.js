// Push notification: the service worker's notification for a message or a call that no tab has taken in time. The push
// service knows no text and no names: they come from the node, or else from this device.

import { concerns, exceptionOf, isQuiet, isSilent, project, totalUnread, unreadOf } from "../../client/internal.js";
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
  linesOf,
  PICTURES,
  SOUND_OFF,
  TEXT_HIDDEN,
} from "./notification-text.js";
import { storePushedRing } from "./pushed-rings.js";
import { callActions, callTag, listTray, messageActions, READ_TAG, reviseTray, showBadge, showInTray } from "./tray.js";
import { bodyOf, LINES_MAX } from "./tray-rules.js";
import { Namesakes, peopleIn, withUserName } from "../ui/namesakes.js";

/** @import { Conv } from "../../client/rookery.js" */
/** @import { Cut, Nodes, Row, SessionRow, Summary } from "../../client/internal.js" */
/** @import { InTime } from "./deadline.js" */
/** @import { Line } from "./tray-rules.js" */

/**
 * Time for all that a notification needs, in milliseconds. It appears within 7 seconds. Safari ends the worker 12 seconds
 * after a push, and ends the subscription after three pushes without a notification.
 */
const LOAD_WITHIN = 6_500;
/** Time for a read of the database while a tab is open. A stopped tab can block the database for good. */
const READ_WITHIN = 2_000;
/** Sizes of the pages in which the newest messages and their invitation are looked for. */
const PAGES = [20, 200, 200, 200, 200, 200];
/** Number of the author's silent messages about a message that are read. One of them can be an edit. */
const NOTES = 10;
/** Time that a caller waits, in milliseconds. */
const RING_LIFE = 45_000;
/** Time for which a ring stays on the screen, in milliseconds. Browsers stop an idle service worker after 30 seconds. */
const RING_SHOWN = 25_000;

/** Content of a push. A test has only `user` and `kind`. @typedef {{ user: string, conv: Conv, unread: number, n?: number, kind?: string, since_ms?: number }} Push */

/** Access to the messages of the nodes, and to the keys of this device. @typedef {{ nodes: Nodes, session: SessionRow, inReadTime: InTime }} Source */

/**
 * Rows of this device that a push needs.
 *
 * @typedef {{ talks: Map<string, Summary>, people: Map<string, any>, nicknames: Map<string, { user: string, name: string }>,
 *   session?: SessionRow, position?: { n: number }, language?: string, isSilenced?: boolean, isHidden?: boolean,
 *   isRequest?: boolean, picture?: { small: string } }} Stored
 */

/** Stands for a database that cannot be read. @type {Stored} */
const NOTHING_STORED = { talks: new Map(), people: new Map(), nicknames: new Map() };

/**
 * Shows a notification and leaves it visible: browsers end a subscription whose pushes show nothing.
 *
 * @param {ServiceWorkerRegistration} registration @param {Push} push @param {boolean} hasTab Whether a tab is open.
 */
export const showPush = (registration, push, hasTab) =>
  withDeadline(LOAD_WITHIN, async (inTime) => {
    /** @template T @param {Promise<T>} read */
    const inReadTime = (read) => inTime(hasTab ? withDeadline(READ_WITHIN, (soon) => soon(read)) : read);
    const stored = (await inReadTime(readDevice(push))) ?? NOTHING_STORED;
    // The catalogue can come from a node.
    await inTime(useLanguage(chooseLanguage(stored.language)));
    if (push.kind !== "test") return showMessages(registration, push, stored, inTime, inReadTime);
    const body = t("Notifications work on this device.");
    await showInTray(registration, "Rookery", { body, tag: "test", silent: !!stored.isSilenced });
  });

/**
 * @param {ServiceWorkerRegistration} registration @param {Push} push @param {Stored} stored
 * @param {InTime} inTime @param {InTime} inReadTime
 */
async function showMessages(registration, push, stored, inTime, inReadTime) {
  const { user, conv, unread, kind, since_ms: since = 0 } = push;
  const { session, talks, people } = stored;
  const isCall = kind === "signal";
  const name = conv.slice(2);
  const [talk, person] = [talks.get(conv), people.get(conv[0] === "g" ? conv : name)];
  const nameOf = namesIn(user, stored);
  // Another device may have accepted a stored request.
  const mayBeRequest = !!session && conv[0] === "u" && (!!stored.isRequest || !talk?.at);
  const nodes = session && (mayBeRequest || !isCall) ? await inTime(reachNodes(session)) : undefined;
  const isConfirmed = mayBeRequest && nodes && (await inTime(isStranger(nodes, session, name)));
  // Without an answer, as with an expired token, an unknown sender gets no sound either.
  const isUnknown = mayBeRequest && isConfirmed !== false;
  const isRequest = isUnknown && !!(isConfirmed || stored.isRequest);
  // The caller does not wait long, so a call does not load the conversation.
  const source = session && nodes && !isCall ? { session, nodes, inReadTime } : undefined;
  const newest = (source && (await inTime(newestConversations(source)))) ?? [];
  const present = newest.find((each) => each.conv === conv);
  const tidy = async () => {
    await removeOutdated(registration, push, newest);
    if (!isCall) await showBadge(await countUnread(registration, talks, [{ conv, unread }, ...newest]));
  };
  if (present?.unread === 0) {
    // The push has waited while this device was offline. All such pushes share one notification.
    const body = t("Messages were read on another device, or deleted.");
    await showInTray(registration, "Rookery", { body, tag: READ_TAG, silent: true });
    return tidy();
  }
  // Nodes below level 3 know no mutes. Another device may also have ended this one, so the text is shown.
  const passesMute = !isCall && exceptionOf(settingsOf(talk)) === "mentions";
  const isMuted = (!isCall || conv[0] === "g") && isQuiet(settingsOf(talk)) && !passesMute;
  const readUpTo = present?.read_up_to ?? talk?.readUpTo ?? 0;
  const known = { n: stored.position?.n ?? 0, readUpTo, passed: passesMute ? { n: push.n } : undefined };
  const isOpen = !stored.isHidden && !isUnknown;
  const messages = (source && isOpen && (await inTime(newestUnread(source, conv, known)))) || [];
  const lines = linesOf(messages, nameOf, user);
  const isHushed = source && isSoundless(present?.last) && (await inTime(areSoundless(source, conv, since)));
  const sender = conv[0] === "g" ? messages.at(-1)?.message.from : undefined;
  const picture = stored.picture ?? (sender && (await inReadTime(readRows(user, [[PICTURES, `u:${sender}`]])))?.[0]);
  const title = present?.title ?? present?.name ?? talk?.title ?? person?.name ?? name;
  const rings = isCall && !isUnknown;
  await showInTray(registration, conv[0] === "g" ? title : (isUnknown ? withUserName : nameOf)(name, title), {
    body: isRequest ? t("Message request") : isCall ? t("Incoming call") : bodyOf(lines) || countText(unread),
    icon: isOpen ? picture?.small : undefined,
    actions: rings ? callActions() : present && !isUnknown ? messageActions() : [],
    requireInteraction: rings,
    tag: isCall && !isRequest ? callTag(conv) : conv,
    data: {
      user,
      conv,
      isPush: true,
      ...(isCall ? { rangAt: since } : { lines, seq: present?.received, unread: present?.unread ?? unread }),
    },
    silent: !!stored.isSilenced || isMuted || isUnknown || !!isHushed,
  });
  if (isCall && !isRequest) await inReadTime(storePushedRing(databaseOf(user), conv, since || Date.now()));
  // The event must not wait for this timer: Chrome would hold back the next push.
  if (isCall) setTimeout(() => void endRing(registration, conv, since).catch(console.warn), RING_SHOWN);
  await tidy();
}

/**
 * Removes the rings that are over, and the messages that were read on another device.
 *
 * @param {ServiceWorkerRegistration} registration @param {Push} push
 * @param {{ conv: string, unread: number, read_up_to: number }[]} newest Present state of some conversations.
 */
const removeOutdated = (registration, { user, conv, kind, since_ms: since = 0 }, newest) =>
  reviseTray(registration, ({ tag, data }) => {
    // The message about a missed call follows its ring.
    if (tag === callTag(data?.conv))
      return !(
        (data.conv === conv && kind !== "signal" && data.rangAt <= since) ||
        data.shownAt + RING_LIFE < Date.now()
      );
    const present = (data?.user ?? user) === user && newest.find((each) => each.conv === tag);
    if (!present) return true;
    if (!present.unread || !data.lines?.length) return present.unread > 0;
    return data.lines.filter((/** @type {Line} */ { seq }) => seq > present.read_up_to);
  });

/** @param {Summary} [talk] */
const settingsOf = (talk) => {
  const { archived, muted_until: mutedUntil, muted_except: mutedExcept, unread: markedUnread } = talk?.state ?? {};
  return { archived, mutedUntil, mutedExcept, markedUnread };
};

/**
 * Counts the unread messages as a tab does. The stored list lacks the earlier pushes, whose notifications have their numbers.
 *
 * @param {ServiceWorkerRegistration} registration @param {Map<string, Summary>} talks
 * @param {{ conv: string, unread: number }[]} fresh Present numbers of some conversations. A later one replaces an earlier one.
 */
async function countUnread(registration, talks, fresh) {
  const counts = new Map([...talks].map(([conv, talk]) => [conv, talk.at ? unreadOf(talk) : 0]));
  for (const { data } of await listTray(registration))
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
  for (const { title, tag, icon, data } of await listTray(registration))
    if (tag === callTag(conv) && data.rangAt === rangAt)
      await showInTray(registration, title, { body: t("Recent call"), tag, icon, data, silent: true });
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

/** @param {Source} source */
async function newestConversations({ nodes, session: { token } }) {
  const { conversations } = await nodes.call("GET /v1/conversations", { limit: 20 }, token);
  return conversations;
}

/** Whether no message of a push wants a sound. @param {Source} source @param {Conv} conv @param {number} since */
async function areSoundless({ nodes, session: { user, token } }, conv, since) {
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

/** @param {Push} push @returns {Promise<Stored>} */
async function readDevice({ user, conv = "u:" }) {
  const rows = readRows(user, [
    ["self", "session"],
    ["self", "position"],
    ["self", LANGUAGE_SETTING],
    ["self", SOUND_OFF],
    ["self", TEXT_HIDDEN],
    ["requests", conv],
    [PICTURES, conv],
  ]);
  const [[session, position, language, isSilenced, isHidden, isRequest, picture], list] = await Promise.all([
    rows,
    readList(user),
  ]);
  return { ...list, session, position, language, isSilenced, isHidden, isRequest, picture };
}

/** Reads the stored conversations, profiles and nicknames. @param {string} user */
async function readList(user) {
  const copy = await readSnapshot(databaseOf(user), [["talks"], ["people"], ["nicknames"]]);
  const rowsOf = async (/** @type {string} */ table) =>
    new Map(/** @type {[string, any][]} */ (await copy.read(table, { from: "", to: "\uffff" })));
  return { talks: await rowsOf("talks"), people: await rowsOf("people"), nicknames: await rowsOf("nicknames") };
}

/** Returns a function that names people as the tabs do. @param {string} me @param {Stored} stored */
function namesIn(me, { talks, people, nicknames }) {
  const convs = [...talks].flatMap(([conv, { at }]) => (at ? conv : []));
  const namesakes = new Namesakes(
    peopleIn([`u:${me}`, ...convs], (key) => people.get(key)),
    [...nicknames.values()],
  );
  return (/** @type {string} */ user, /** @type {string} */ name = people.get(user)?.name || user) =>
    namesakes.fullName(user, nicknames.get(user)?.name || name);
}

/**
 * Returns the newest unread messages of a conversation, oldest first. Empty unless the newest one can be decrypted.
 *
 * @param {Source} source @param {Conv} conv
 * @param {{ n: number, readUpTo: number, passed?: { n?: number } }} known `n`: position in the log up to which a tab has opened all
 *   messages. `passed`: entry that the nodes have let through a mute. Other messages then count only if they concern the user.
 * @returns {Promise<import("./notification-text.js").Unread[]>}
 */
async function newestUnread({ nodes, session, inReadTime }, conv, { n, readUpTo, passed }) {
  const { user, token } = session;
  const preview = new Preview(session, nodes, async (prefixes) => {
    const copy = await inReadTime(readSnapshot(`${databaseOf(user)} seal`, prefixes));
    if (!copy) throw new Error("the keys cannot be read");
    return copy;
  });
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
  const isWanted = (/** @type {Row} */ row) =>
    !passed ||
    row.n === passed.n ||
    concerns(row, user, row.reply_to ? rows.find(({ mid }) => mid === row.reply_to) : undefined);
  /** @type {number | undefined} */
  let before;
  for (const limit of PAGES) {
    const page = await nodes.call("GET /v1/conversations/{conv}/messages", { conv, limit, before }, token);
    rows.unshift(.../** @type {Row[]} */ (page.messages));
    const newest = rows.filter((row) => isUnread(row) && isWanted(row)).slice(-LINES_MAX);
    if (newest.length) {
      const deleted = await inReadTime(Promise.all(newest.map((row) => isDeleted(user, row))));
      const wanted = newest.filter((_, index) => deleted?.[index] === false);
      const notes = wanted.flatMap(({ mid, from }) =>
        rows.filter((row) => isSilent(row) && row.reply_to === mid && row.from === from).slice(-NOTES),
      );
      const opened = await preview.open(conv, [...wanted, ...notes], rows);
      const unread = wanted.map(({ seq, mid }, index) => {
        const relations = opened.slice(wanted.length).filter((note) => note.reply_to === mid);
        return { seq, message: project(opened[index], relations, context) };
      });
      if (!unread.slice(-1).some(({ message }) => isUnreadable(message))) return unread;
    }
    before = page.next;
    if (!page.more || (before ?? 0) <= n) break;
  }
  return [];
}
