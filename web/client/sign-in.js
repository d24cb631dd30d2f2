// Sign-in: token of a password, user of a token, and conversation list of a device that has none.

import { Deletions, HINTS, readDeletion } from "./deletion/rules.js";
import { Refusal } from "./http.js";
import { isSilent } from "./kinds.js";

/** @import { Calls, Conv } from "./rookery.js" */
/** @import { Client } from "./chat.js" */
/** @import { Session } from "./connection.js" */
/** @import { TalkRow } from "./data.js" */
/** @import { Deletion } from "./deletion/rules.js" */
/** @import { Nodes } from "./http.js" */
/** @import { Inbox } from "./inbox.js" */
/** @import { Row } from "./kinds.js" */

/** Browsers by their marks in the user agent. Most have the marks of later ones, too. */
const BROWSERS = {
  Edge: /Edg(iOS|A)?\//,
  Opera: /OPR\//,
  Firefox: /Firefox|FxiOS/,
  Chrome: /Chrome|CriOS/,
  Safari: /Safari/,
};

/** Names of browser and system, for the list of devices. */
function deviceLabel() {
  const { userAgent: agent = "", maxTouchPoints = 0 } = globalThis.navigator ?? {};
  const browser = Object.entries(BROWSERS).find(([, mark]) => mark.test(agent))?.[0];
  const system = ["Android", "iPhone", "iPad", "Windows", "Mac", "CrOS", "Linux"].find((name) => agent.includes(name));
  // An iPad calls itself a Mac.
  return (
    [browser, system === "Mac" && maxTouchPoints > 1 ? "iPad" : system].filter(Boolean).join(" on ") || "JavaScript"
  );
}

/** Adds the default label to a device. @template {{ label?: string | null }} T @param {T} given */
export const withLabel = (given) => ({ ...given, label: given.label ?? deviceLabel() });

/**
 * Returns a token.
 *
 * @param {Nodes} nodes
 * @param {Calls["POST /v1/login"]["given"]} given
 * @param {boolean} [register] Whether to create the account if there is none.
 * @param {boolean} [isTyped] Whether a person has asked for that.
 */
export async function signIn(nodes, given, register, isTyped) {
  const enter = (/** @type {"POST /v1/register" | "POST /v1/login"} */ call) => nodes.call(call, withLabel(given));
  if (!register) return (await enter("POST /v1/login")).token;
  const { token } = await enter("POST /v1/register").catch((refusal) => {
    if (refusal.code !== "conflict" && refusal.code !== "forbidden") throw refusal;
    // A closed server refuses the registration also for an account that it has.
    return enter("POST /v1/login").catch((error) => {
      if (refusal.code === "conflict" || error.code !== "unauthenticated") throw error;
      // A program must not repeat a wrong password.
      throw isTyped ? refusal : new Refusal({ ...error.fault, message: `${error.message}; ${refusal.message}` });
    });
  });
  return token;
}

/** Returns the user of a token. @param {Client} chat @param {Session} session */
export async function userOf(chat, session) {
  await session.get("start");
  const name = () => `${chat.name} ${session.claims.sub}`;
  const known = chat.remembered(name());
  if (known) return known;
  // The cluster can give the users of another issuer other names.
  const ask = () => session.call("GET /v1/profile", {});
  const { user } = await ask().catch((error) => {
    if (error?.code !== "unauthenticated" || !session.isRenewable) throw error;
    return session.get("refused").then(ask);
  });
  chat.remember(user, name());
  return user;
}

/**
 * Loads the conversation list. A device without a position begins there. Another one takes only the positions: its own
 * messages are older and more complete than those of the cluster.
 *
 * @param {Client} chat
 */
export async function loadConversations(chat) {
  const { data } = chat;
  /** @type {string | undefined} */
  let cursor;
  let start;
  const isFirst = !data.position;
  do {
    const page = await chat.call("GET /v1/conversations", { limit: 200, cursor });
    if (!start) await loadNotes(chat, page.epoch ?? undefined);
    start ??= page;
    cursor = page.cursor;
    const deletions = new Deletions(data, { withHints: true, epoch: page.epoch ?? undefined });
    const lasts = page.conversations.flatMap(({ last }) =>
      last ? Object.assign(/** @type {any} */ (last), { era: data.era }) : [],
    );
    await chat.unseal(lasts.filter((last) => !deletions.has(last)));
    for (const entry of page.conversations) entry.unread = await countUnread(chat, entry, deletions);
    const requests = await chat.requests.find(page.conversations.map(({ conv }) => /** @type {Conv} */ (conv)));
    const inbox = chat.inbox();
    let at = Date.now();
    for (const {
      conv,
      last,
      title,
      name,
      avatar,
      unread,
      received,
      read_up_to: readUpTo,
      delivered,
      read,
    } of page.conversations) {
      // A conversation without a readable message keeps its place in the list.
      at = last?.at ?? at - 1;
      const talk = Object.assign(inbox.talk(/** @type {Conv} */ (conv)), {
        title,
        unread,
        recent: [],
        received,
        readUpTo,
        delivered,
        read,
      });
      if (isFirst || !talk.at) Object.assign(talk, { at, last: last ?? undefined });
      if (isFirst && conv !== `u:${chat.user}`) inbox.put("floors", conv, start.n + 1);
      hideDeleted(inbox, talk, deletions);
      if (name || avatar) inbox.put("people", conv.slice(2), { name, avatar, at: 0 });
    }
    await data.commit([...inbox.changes, ...requests]);
  } while (cursor);
  if (start.epoch && !data.position)
    await data.commit([{ table: "self", key: "position", row: { n: start.n, epoch: start.epoch } }]);
}

/**
 * Returns the number of unread messages without deleted ones, which the cluster still counts.
 *
 * @param {Client} chat @param {Calls["GET /v1/conversations"]["ok"]["conversations"][number]} entry @param {Deletions} deletions
 */
async function countUnread(chat, { conv, last, unread, read_up_to: readUpTo }, deletions) {
  const { n = 0, seq = 0 } = deletions.presentCut(conv) ?? {};
  if (!unread || !last || (seq <= readUpTo && !deletions.hasId(last.mid))) return unread;
  if ((last.n ?? Infinity) <= n) return 0;
  const page = await chat.call("GET /v1/conversations/{conv}/messages", {
    conv,
    before: (last.n ?? 0) + 1,
    limit: 200,
  });
  const theirs = /** @type {Row[]} */ (page.messages).filter(
    (row) => row.from !== chat.user && row.seq > readUpTo && !isSilent(row),
  );
  const kept = theirs.filter((row) => !deletions.has({ ...row, era: chat.data.era }));
  const older = page.more && (page.next ?? 0) > n ? Math.max(0, unread - theirs.length) : 0;
  return Math.min(unread, kept.length + older);
}

/** Takes deleted messages out of an entry of the cluster's list. @param {Inbox} inbox @param {TalkRow} talk @param {Deletions} deletions */
function hideDeleted(inbox, talk, deletions) {
  const { conv, last, received } = talk;
  // The purge looks for the message before it.
  if (last?.mid && deletions.hasId(last.mid)) inbox.purge(conv, last.mid);
  // The last message of a large group can be missing for a moment.
  inbox.trim(conv, deletions, !!last || received <= (deletions.presentCut(conv)?.seq ?? 0));
}

/** Loads the settings and deletions of all conversations. They are silent notes to oneself. @param {Client} chat @param {string} [epoch] */
async function loadNotes(chat, epoch) {
  const { data } = chat;
  const notes = chat.talk(`u:${chat.user}`);
  const isFirst = !data.position;
  /** @type {Deletion[]} */
  const hints = [];
  for (let pages = 0, before; pages < 10 && before !== 0 && (isFirst || notes.floor); pages++) {
    /** @type {{ limit: number, before?: number }} */
    const range = { limit: 200, before };
    const page = await chat.call("GET /v1/conversations/{conv}/messages", { conv: notes.conv, ...range });
    const silent = /** @type {Row[]} */ (page.messages).filter(isSilent);
    hints.push(...silent.flatMap((row) => readDeletion(row.client?.deletion, row, epoch) ?? []));
    // A hint can be about a note of the same page.
    if (isFirst && hints.length) await data.commit([{ table: "self", key: HINTS, row: [...hints] }]);
    await notes.storePage(range, page, data);
    before = page.more ? (page.next ?? 0) : 0;
  }
}
