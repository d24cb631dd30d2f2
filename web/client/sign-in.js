// Sign-in: token of a password, user of a token, and conversation list of a device that has none.

/** @import { Calls, Conv } from "./rookery.js" */
/** @import { Client } from "./chat.js" */
/** @import { Session } from "./connection.js" */
/** @import { Nodes } from "./http.js" */

/** Names of browser and system, for the list of devices. */
function deviceLabel() {
  const agent = globalThis.navigator?.userAgent ?? "";
  const find = (/** @type {string[]} */ names) => names.find((name) => agent.includes(name))?.replace("/", "");
  const browser = find(["Edg/", "OPR/", "Firefox", "Chrome", "Safari"])?.replace("Edg", "Edge").replace("OPR", "Opera");
  const system = find(["Android", "iPhone", "iPad", "Windows", "Mac", "CrOS", "Linux"]);
  return [browser, system].filter(Boolean).join(" on ") || "JavaScript";
}

/** Adds the default label to a device. @template {{ label?: string | null }} T @param {T} given */
export const withLabel = (given) => ({ ...given, label: given.label ?? deviceLabel() });

/**
 * Returns a token.
 *
 * @param {Nodes} nodes
 * @param {Calls["POST /v1/login"]["given"]} given
 * @param {boolean} [register] Whether to create the account if there is none.
 */
export async function signIn(nodes, given, register) {
  const enter = (/** @type {"POST /v1/register" | "POST /v1/login"} */ call) => nodes.call(call, withLabel(given));
  const answer =
    register &&
    (await enter("POST /v1/register").catch((error) => {
      if (error.code !== "conflict") throw error;
    }));
  return (answer || (await enter("POST /v1/login"))).token;
}

/** Returns the user of a token. @param {Client} chat @param {Session} session */
export async function userOf(chat, session) {
  await session.get("start");
  const name = `${chat.name} ${session.claims.sub}`;
  const known = chat.remembered(name);
  if (known) return known;
  // The cluster can give the users of another issuer other names.
  const { user } = await session.call("GET /v1/profile", {});
  chat.remember(user, name);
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
    start ??= page;
    cursor = page.cursor;
    await chat.unseal(page.conversations.flatMap(({ last }) => /** @type {any} */ (last ?? [])));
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
      if (isFirst) inbox.put("floors", conv, start.n + 1);
      if (name || avatar) inbox.put("people", conv.slice(2), { name, avatar, at: 0 });
    }
    await data.commit(inbox.changes);
  } while (cursor);
  // The settings of all conversations are silent notes to oneself.
  const notes = chat.talk(`u:${chat.user}`);
  for (let pages = 0, before; pages < 10 && before !== 0 && notes.floor; pages++)
    before = (await notes.fetch({ limit: 200, before })).next ?? 0;
  if (start.epoch && !data.position)
    await data.commit([{ table: "self", key: "position", row: { n: start.n, epoch: start.epoch } }]);
}
