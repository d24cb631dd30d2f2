// Actions on stories: send, answer, delete, mute, and report as seen.

import { loadSend, newCid, sendOnce } from "../../client/internal.js";
import { clusterTime, stories, STORY_S } from "./inbox.js";
import { audienceOf, cidsOf, ownOf, peopleOf, receivers } from "./rules.js";

/** @import { Chat, Conv, Conversation, Message, PreparedFile } from "../../client/rookery.js" */
/** @import { Client } from "../../client/internal.js" */
/** @import { Story } from "./inbox.js" */
/** @import { Audience, OwnStory, Person } from "./rules.js" */

/** Key in the table `self` of the contacts in the nodes' last answer. */
const CONFIRMED = "story contacts";

/** @param {Chat} chat */
const inner = (chat) => /** @type {Client} */ (chat);

/** Settings of a conversation that only this chat uses. @param {Chat} chat @param {Conv} conv @returns {Record<string, unknown>} */
const settingsOf = (chat, conv) => inner(chat).talk(conv).state;

/** Changes them on all devices of the user. @param {Chat} chat @param {Conv} conv @param {object} changes */
const changeSettings = (chat, conv, changes) => chat.talk(conv).set(changes);

// People

/** People with stories, without blocked ones and those who have no accepted conversation with the user. @param {Chat} chat @returns {Person[]} */
export function people(chat) {
  const known = new Set(chat.conversations.value.filter(({ request }) => !request).map(({ conv }) => conv));
  const isKnown = (/** @type {Story} */ { conv, from }) => known.has(conv) && !chat.blocked.value.has(from);
  return peopleOf([...stories.value.values()].filter(isKnown), {
    me: inner(chat).user,
    now: clusterTime(chat),
    isMuted: (user) => settingsOf(chat, `u:${user}`).stories_muted === true,
  });
}

/** @param {Chat} chat @param {string} user @param {boolean} on */
export const mute = (chat, user, on) => changeSettings(chat, `u:${user}`, { stories_muted: on });

/**
 * The user's contacts, as the nodes know them. Somebody who only writes to the user gets no stories, and neither does a bot.
 *
 * @param {Chat} chat
 */
export async function contacts(chat) {
  const { user: me } = inner(chat);
  const isPerson = (/** @type {string} */ user) =>
    user !== me && !chat.blocked.value.has(user) && !chat.person(user).value.bot;
  const listed = chat.conversations.value.filter(
    ({ conv, request }) => conv[0] === "u" && !request && isPerson(conv.slice(2)),
  );
  const guess = () => listed.flatMap((each) => (seemsContact(chat, each) ? each.conv : []));
  const convs = listed.map(({ conv }) => conv);
  const found = chat.link.value.state === "live" ? await confirmedContacts(chat, convs).catch(guess) : guess();
  return found.map((conv) => conv.slice(2));
}

/** Asks the nodes, and keeps their answer for times without a connection. @param {Chat} chat @param {readonly Conv[]} convs */
async function confirmedContacts(chat, convs) {
  const { data, requests } = inner(chat);
  const others = new Set(await requests.nonContactsAmong(convs));
  const row = convs.filter((conv) => !others.has(conv));
  if (requests.areAllKnown) void data.commit([{ table: "self", key: CONFIRMED, row }]);
  return row;
}

/** Judges a listed chat without the nodes. Where requests apply, that of a stranger would be one. @param {Chat} chat @param {Conversation} conversation */
function seemsContact(chat, { conv, last }) {
  const { requests, tables, user } = inner(chat);
  if (requests.areAllKnown === false) return !!last;
  return last?.from === user || !!tables.self.get(CONFIRMED)?.includes(conv);
}

/** The contacts that the user has chosen last. @param {Chat} chat @returns {Audience} */
export const audience = (chat) => audienceOf(settingsOf(chat, `u:${inner(chat).user}`).story_audience);

/** @param {Chat} chat @param {Audience} chosen */
export const setAudience = (chat, chosen) => changeSettings(chat, `u:${inner(chat).user}`, { story_audience: chosen });

// Own stories

/** Own stories, also those that wait for a connection. @param {Chat} chat @returns {OwnStory[]} */
export function ownStories(chat) {
  const sent = [...stories.value.values()];
  const known = new Set(sent.map(({ cid }) => cid));
  const waiting = [...inner(chat).tables.outbox.values()]
    .filter(({ kind, cid }) => kind === ".story" && !known.has(cid))
    .map((row) => (row.mid ? row : { ...row, at: row.at - inner(chat).data.clockAhead }));
  return ownOf([...sent, .../** @type {any[]} */ (waiting)], { me: inner(chat).user, now: clusterTime(chat) });
}

/**
 * Sends a story to the chosen contacts. It waits if there is no connection.
 *
 * @param {Chat} chat
 * @param {{ text: string, colour: string } | { prepared: PreparedFile, caption: string }} content
 * @returns {Promise<number>} Number of contacts.
 */
export async function sendStory(chat, content) {
  const cids = cidsOf(newCid(), receivers(await contacts(chat), audience(chat)));
  if (!cids.size) return 0;
  // Nodes delete this setting after some weeks, and a new device would then send to all contacts.
  setAudience(chat, audience(chat)).catch((error) => console.warn("cannot renew the audience of stories:", error));
  if ("text" in content) {
    const draft = { kind: ".story", body: content.text, ttl: STORY_S, client: { colour: content.colour } };
    for (const [conv, cid] of cids) {
      sendOnce(chat.talk(conv), draft, cid).catch(() => {
        // The list of receivers shows a refusal.
      });
    }
  } else {
    const {
      prepared: { file, ...about },
      caption,
    } = content;
    const { sendToAll } = await loadSend();
    await sendToAll(chat, file, { ...about, caption, kind: ".story", ttl: STORY_S }, cids);
  }
  return cids.size;
}

/** Deletes an own story on all devices. Resolves with false after a refusal, which the event `undone` reports. @param {Chat} chat @param {OwnStory} story */
export async function deleteStory(chat, story) {
  // All deletions are stored before any waits for a connection.
  const deletions = story.map((copy) => {
    const talk = chat.talk(copy.conv);
    if (copy.mid) return talk.erase(/** @type {Message} */ (/** @type {unknown} */ (copy)));
    return talk.discard(/** @type {Message} */ ({ key: /** @type {{ key?: string }} */ (copy).key ?? copy.cid }));
  });
  return (await Promise.allSettled(deletions)).every(({ status }) => status === "fulfilled");
}

/** Whether the deletion of an own story waits for a node. @param {Chat} chat @param {OwnStory} story */
export const isBeingDeleted = (chat, story) =>
  story.some(
    ({ conv, mid, from, at }) => inner(chat).talk(conv).project({ conv, mid, from, at, seq: 0 }).erasure === "waiting",
  );

// Stories of others

/** Reports a story as seen, once. Without read receipts, only the user's other devices learn of it. @param {Chat} chat @param {Story} story */
export function reportSeen(chat, { mid, conv }) {
  const me = inner(chat).user;
  const story = stories.value.get(mid);
  if (!story || story.from === me || story.seen?.[me]) return;
  const next = { ...story, seen: { ...story.seen, [me]: Date.now() } };
  stories.set(new Map(stories.value).set(mid, next));
  void inner(chat).data.commit([{ table: "stories", key: mid, row: next }]);
  const talk = chat.talk(chat.privacy.value.readReceipts ? conv : `u:${me}`);
  sendOnce(talk, { kind: ".seen", body: mid }, newCid()).catch(() => {
    // The story only stays unseen elsewhere. The user cannot change that.
  });
}

/** Answers a story in the conversation. The draft there stays. @param {Chat} chat @param {Story} story @param {string} body */
export function answer(chat, { conv, mid }, body) {
  sendOnce(chat.talk(conv), { body, replyTo: mid, client: { story: true } }, newCid()).catch(() => {
    // The row of the message shows a refusal.
  });
}

/** The story as a message with a file, for the functions that open files. @param {Story} story */
export const fileMessage = (story) =>
  /** @type {Message} */ (
    /** @type {unknown} */ ({
      key: story.cid,
      ...story,
      kind: "media",
      mid: story.mid,
      expiresAt: story.at + story.ttl_s * 1_000,
    })
  );
