// Actions that are rare in a conversation: account, groups, polls, settings and refused messages. Loaded when one of them
// is used first. This part imports no module of the core: bundlers would then split the core into several files.

/** @import { Chat, Conversation, GroupTalk, Message, Ops, Profile, Refusal, Settings, Talk } from "./rookery.js" */
/** @import { Client } from "./chat.js" */
/** @import { History } from "./history.js" */
/** @import { Row } from "./kinds.js" */
/** @import * as talks from "./talk.js" */

export { search } from "./search.js";

/** Number of messages that are loaded after a jump. */
const PAGE = 50;

// The account

/** @param {Client} chat */
export function takeOver(chat) {
  if (chat.tabs?.isLeader ?? true) chat.lead(true);
  else chat.tabs?.claim(true);
}

/** @param {Client} chat @param {{ evenUnsent?: boolean }} [options] */
export async function signOut(chat, { evenUnsent } = {}) {
  if (!evenUnsent && [...chat.tables.outbox.values()].some((row) => row.read === undefined && !row.refusal)) {
    throw new chat.Refusal({ code: "conflict", message: "some messages are not sent yet", retry: true });
  }
  const { data } = chat;
  const { device = "" } = chat.me.value ?? {};
  // Without a connection, at least the data of this device is deleted.
  await chat.call("DELETE /v1/devices/{device}", { device }).catch(() => {});
  await chat.signedOut(true, undefined, data);
}

/** @param {Client} chat @param {{ keepData?: boolean }} [options] */
export async function logoutEverywhere(chat, { keepData } = {}) {
  await chat.ready;
  const { data } = chat;
  await chat.call("POST /v1/logout", { everywhere: true });
  await (keepData ? chat.revoked() : chat.signedOut(true, undefined, data));
}

/** @param {Client} chat */
export async function logoutOthers(chat) {
  await chat.call("POST /v1/logout/others", {});
}

/** @param {Client} chat @param {string} old @param {string} next */
export async function changePassword(chat, old, next) {
  await chat.call("POST /v1/password", { old, new: next });
}

/** @param {Client} chat @param {Partial<Profile>} [changes] @returns {Promise<Profile>} */
export async function profile(chat, changes) {
  const present = await chat.insist("profile", { ...changes });
  await chat.data.commit([{ table: "people", key: chat.user, row: { ...present, at: Date.now() } }]);
  return present;
}

/** @param {Client} chat @param {Partial<Settings>} [changes] @returns {Promise<Settings>} */
export async function settings(chat, changes) {
  return { lastSeen: (await chat.insist("settings", { last_seen: changes?.lastSeen })).last_seen };
}

/** @param {Client} chat @param {string} user */
export async function block(chat, user, on = true) {
  await chat.insist(on ? "block" : "unblock", { user });
  await chat.people.loadBlocked();
}

/** @param {Client} chat @returns {ReturnType<Chat["devices"]>} */
export async function devices(chat) {
  const answer = await chat.call("GET /v1/devices", {});
  return answer.devices.map(({ last_seen_ms: lastSeen, ...device }) => ({
    ...device,
    lastSeen,
    current: device.device === chat.me.value?.device,
  }));
}

/** @param {Client} chat @param {string} device */
export async function removeDevice(chat, device) {
  await chat.call("DELETE /v1/devices/{device}", { device });
  // The user may have made room for this device.
  if (chat.link.value.state !== "live") chat.reconnect();
}

/** @param {Client} chat @param {Parameters<Chat["signal"]>} given @returns {ReturnType<Chat["signal"]>} */
export async function signal(chat, ...[to, body, { urgent } = {}]) {
  return (await chat.insist("signal", { to, body, urgent })).told;
}

// Groups

/** Sends a request about a group. @param {talks.GroupTalk} talk @param {keyof Ops} op @param {object} d @returns {Promise<any>} */
const ask = ({ chat, conv }, op, d) => chat.insist(op, /** @type {any} */ ({ group: conv, ...d }));

/** @param {Client} chat @param {string} title @param {readonly string[]} members @returns {Promise<GroupTalk>} */
export async function createGroup(chat, title, members) {
  const { group } = await chat.insist("group.create", { title, members: [...members], cid: chat.newCid() });
  return chat.talk(`g:${group}`);
}

/** @param {Client} chat @param {string} secret @returns {Promise<GroupTalk>} */
export async function joinGroup(chat, secret) {
  const { group } = await chat.insist("group.join", { secret });
  return chat.talk(`g:${group}`);
}

/** @param {talks.GroupTalk} talk @param {string[]} users */
export async function add(talk, ...users) {
  await ask(talk, "group.add", { users });
}

/** @param {talks.GroupTalk} talk @param {string[]} users */
export async function remove(talk, ...users) {
  await ask(talk, "group.remove", { users });
}

/** @param {talks.GroupTalk} talk @param {string} user @param {"admin" | "member"} role */
export async function role(talk, user, role) {
  await ask(talk, "group.role", { user, role });
}

/** @param {talks.GroupTalk} talk @param {Parameters<GroupTalk["update"]>[0]} changes */
export async function update(talk, changes) {
  await ask(talk, "group.update", changes);
}

/** @param {talks.GroupTalk} talk @returns {ReturnType<GroupTalk["link"]>} */
export async function link(talk, on = true) {
  const link = await ask(talk, "group.link", { on });
  // No event tells of links.
  talk.group.set({ ...talk.group.value, link: on });
  return on ? link : undefined;
}

/** @param {talks.GroupTalk} talk */
export async function leave(talk) {
  await ask(talk, "group.leave", {});
}

/**
 * Loads a group, whenever it has changed.
 *
 * @param {talks.GroupTalk} talk @returns {Promise<void>}
 */
export async function load(talk) {
  const { chat, conv, group, changes } = talk;
  if (talk.loaded === changes) return;
  talk.loaded = changes;
  await chat.ready;
  /** @type {any} */
  let next = chat.tables.people.get(conv);
  if (next) group.set(next);
  try {
    next = await ask(talk, "group.info", {});
    const me = next.members.find((/** @type {{ user: string }} */ { user }) => user === chat.user);
    next = { ...next, myRole: me?.role ?? "gone" };
  } catch (error) {
    if (/** @type {Refusal} */ (error).retry) talk.loaded = 0;
    else next = { ...group.peek(), myRole: "gone" };
  }
  // The group may have changed during the request.
  if (talk.changes !== changes) return load(talk);
  if (!next) return;
  group.set(next);
  await chat.data.commit([{ table: "people", key: conv, row: next }]);
}

// Conversations

/**
 * Returns a message of this device or of the cluster.
 *
 * @param {History} talk @param {string} mid @returns {Promise<Row | undefined>}
 */
async function rowOf(talk, mid) {
  const stored = await talk.storedRow(mid);
  if (stored) return stored;
  const rows = await talk.chat.call("GET /v1/messages/{mid}", { mid }).then(
    (row) => [/** @type {Row} */ (row)],
    (error) => {
      if (error.code !== "not_found") throw error;
      return [];
    },
  );
  return (await talk.chat.unseal(rows))[0];
}

/** @param {talks.Talk} talk @param {string} mid */
export async function find(talk, mid) {
  await talk.chat.ready;
  const row = talk.known.get(mid)?.row ?? (await rowOf(talk, mid));
  return row && talk.project(row);
}

/** Returns the messages after another one, oldest first. @param {talks.Talk} talk @param {Row} row */
async function rowsAfter(talk, { n = 0, mid = "" }) {
  if (n < talk.floor) return (await talk.fetch({ after: n, limit: PAGE })).rows;
  // The place of a message begins with its time.
  const rows = await talk.stored({ from: mid.slice(0, 10), limit: PAGE });
  return rows.slice(rows.findIndex((row) => row.mid === mid) + 1);
}

/** @param {talks.Talk} talk @param {Message} message */
export async function around(talk, { mid = "" }) {
  await talk.loading;
  const { known, gaps } = talk;
  if (!known.has(mid)) {
    const row = await rowOf(talk, mid);
    if (!row) return;
    talk.insert([...(await talk.rowsBefore(row, PAGE / 2)), row]);
  } else if (!gaps.has(mid)) return;
  const entry = /** @type {talks.Entry} */ (known.get(mid));
  const rows = await rowsAfter(talk, entry.row);
  // The gap moves behind the loaded messages, unless they reach the next loaded one.
  const next = talk.entries[talk.entries.indexOf(entry) + 1]?.row.mid;
  entry.item = undefined;
  gaps.delete(mid);
  if (next && rows.length && !rows.some((row) => row.mid === next)) gaps.add(rows[rows.length - 1].mid);
  talk.insert(rows);
}

/** @param {talks.Talk} talk @param {Parameters<Talk["sendFile"]>} given */
export async function sendFile(talk, ...given) {
  return (await import("./media/send.js")).sendFile(talk, ...given);
}

/** @param {Client} chat @param {Parameters<Chat["openFile"]>} given */
export async function openFile(chat, ...given) {
  return (await import("./media/open.js")).openFile(chat, ...given);
}

/** @param {Client} chat @param {Parameters<Chat["fileUrl"]>} given */
export async function fileUrl(chat, ...given) {
  return (await import("./media/open.js")).fileUrl(chat, ...given);
}

/** @param {talks.Talk} talk @param {string} question @param {readonly string[]} options */
export function poll(talk, question, options, many = false) {
  return talk.post({ kind: "poll", body: JSON.stringify({ question, options, many }) });
}

/** Sends a silent message about another one. @param {talks.Talk} talk @param {Message} message @param {string} kind @param {string} body */
async function annotate(talk, { mid }, kind, body) {
  if (mid) await talk.post({ kind, body, replyTo: mid });
}

/** @param {talks.Talk} talk @param {Message} message @param {string} emoji */
export const react = (talk, message, emoji) => annotate(talk, message, ".reaction", emoji);

/** @param {talks.Talk} talk @param {Message} message @param {string} text */
export const edit = (talk, message, text) => annotate(talk, message, ".edit", text);

/** @param {talks.Talk} talk @param {Message} message @param {readonly number[]} options */
export const vote = (talk, message, options) => annotate(talk, message, ".vote", JSON.stringify(options));

/** @param {talks.Talk} talk @param {Message} message */
export async function erase({ chat, conv }, { mid = "" }) {
  await chat.insist("erase", { conv, mid });
}

/** @param {talks.Talk} talk @param {Message} message @param {boolean} on */
export async function star(talk, { mid }, on) {
  const starred = (talk.state.starred ?? []).filter((other) => other !== mid);
  await setState(talk, { starred: on && mid ? [...starred, mid] : starred });
}

/** @param {talks.Talk} talk @param {Partial<Pick<Conversation, "mutedUntil" | "pinned" | "archived">>} state */
export async function set(talk, { mutedUntil, ...state }) {
  await setState(talk, { ...state, ...(mutedUntil !== undefined && { muted_until: mutedUntil }) });
}

/** @param {talks.Talk} talk @param {object} changes */
async function setState(talk, changes) {
  const { chat, conv } = talk;
  await chat.ready;
  const { seq, ...state } = talk.state;
  await chat.talk(`u:${chat.user}`).post({ kind: ".state", body: JSON.stringify({ conv, ...state, ...changes }) });
}

/** @param {talks.Talk} talk @param {Message} message */
function unsent({ chat }, { key }) {
  return [...chat.tables.outbox.values()].find((row) => (row.key ?? row.cid) === key);
}

/** @param {talks.Talk} talk @param {Message} message @param {{ unencrypted?: boolean }} [options] */
export async function again(talk, message, { unencrypted } = {}) {
  const { chat } = talk;
  const old = unsent(talk, message);
  if (!old?.refusal) return;
  // The message is encrypted again, for the devices of today.
  const { refusal, cid, sealed, ...row } = old;
  const { kind = "", body = "", client } = old;
  if (unencrypted && refusal.isDowngrade)
    Object.assign(row, { sealed: { kind, body }, client: { ...client, unencrypted } });
  else if (client?.unencrypted) row.client = { ...client, unencrypted: undefined };
  // The cluster may remember that it has refused the old `cid`.
  await chat.write({ ...row, key: message.key, cid: chat.newCid(), at: Date.now() }, [{ table: "outbox", key: cid }]);
}

/** @param {talks.Talk} talk @param {Message} message */
export async function discard(talk, message) {
  const { chat, conv } = talk;
  const row = unsent(talk, message);
  if (!row) return false;
  if (!row.refusal && row.progress === undefined) {
    const isDone = await chat.askLeader(["withdraw", row.cid], 1_000).catch(() => false);
    // Without a connection, no node can have the message.
    if (isDone === false) return false;
  }
  await chat.data.commit([{ table: "outbox", key: row.cid, conv }]);
  if (row.progress !== undefined) (await import("./media/send.js")).dropContent(chat, row.key ?? row.cid);
  return true;
}
