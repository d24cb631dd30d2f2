// Story inbox: keeps stories on this device until their time is over. A story is a silent message without a target. The
// library reports such messages as `other`, and does not store them.

import { fileOf, live, loadFiles, timerDelay } from "../../client/internal.js";
import { moveAnswerToChat } from "./drafts.js";

/** @import { Chat, Conv } from "../../client/rookery.js" */
/** @import { Change, Client } from "../../client/internal.js" */

/**
 * Story of another user, or the copy of an own story for one contact. `seen` has the times at which users have seen it.
 *
 * @typedef {object} Story
 * @property {string} mid
 * @property {Conv} conv
 * @property {string} from
 * @property {number} at
 * @property {string} body
 * @property {number} ttl_s
 * @property {string} [cid] Set for own stories.
 * @property {Record<string, unknown>} [client]
 * @property {Record<string, number>} [seen]
 */

/** Longest time for which a story is shown, in seconds. */
export const STORY_S = 86_400;
/** Event by which the tab with the socket tells all tabs of an erased message. */
const GONE = "story-gone";

/** Stories on this device, by `mid`. @type {import("../../client/internal.js").Live<ReadonlyMap<string, Story>>} */
export const stories = live(/** @type {ReadonlyMap<string, Story>} */ (new Map()));

/** People with stories that the user has not seen, for the rings around their pictures. */
export const unseen = live(/** @type {ReadonlySet<string>} */ (new Set()));

/** Returns the time at which a story disappears. @param {{ at: number, ttl_s?: number }} story */
export const endOf = ({ at, ttl_s = STORY_S }) => at + Math.min(ttl_s, STORY_S) * 1_000;

/** Returns the time on the cluster's clock, which has dated the stories. @param {Chat} chat */
export const clusterTime = (chat) => Date.now() - /** @type {Client} */ (chat).data.clockAhead;

/**
 * Keeps the stories of the signed-in user. Called before the first event arrives, so that no story is lost.
 *
 * @param {Chat} given
 */
export function keepStories(given) {
  const chat = /** @type {Client} */ (given);
  /** @type {Promise<void>} */
  let loading = Promise.resolve();
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let timer;

  async function load() {
    const { data } = chat;
    // Without the stored stories, the strip shows those that arrive later.
    const rows = /** @type {Story[]} */ (
      (await data.store?.read("stories", { from: "", to: "\uffff" }).catch(() => [])) ?? []
    );
    if (data !== chat.data) return;
    stories.set(new Map([...rows.map((row) => /** @type {const} */ ([row.mid, row])), ...stories.value]));
    expire();
  }

  function expire() {
    const ends = [...stories.value].map(([mid, story]) => /** @type {const} */ ([mid, endOf(story)]));
    const over = ends.filter(([, end]) => end <= clusterTime(chat)).map(([mid]) => mid);
    if (over.length) return void remove(over);
    clearTimeout(timer);
    const next = Math.min(...ends.map(([, end]) => end));
    if (next < Infinity) timer = setTimeout(expire, timerDelay(next - clusterTime(chat)));
  }

  /** Deletes stories, the copies of their texts, and their files. @param {string[]} mids */
  async function remove(mids) {
    const gone = mids.flatMap((mid) => stories.value.get(mid) ?? []);
    if (!gone.length) return;
    for (const story of gone) moveAnswerToChat(chat, story);
    stories.set(new Map([...stories.value].filter(([mid]) => !mids.includes(mid))));
    expire();
    await chat.data.commit(mids.map((mid) => ({ table: "stories", key: mid })));
    const files = gone.flatMap(({ body }) => fileOf({ kind: "media", body })?.id ?? []);
    if (files.length) {
      const { filesOf } = await loadFiles();
      await filesOf(chat).forget(...files);
    }
    const { encryption } = await import("../encryption/encryption.js");
    for await (const running of encryption) if (running) break;
    // The encryption deletes its copies of the texts.
    for (const { mid } of gone) chat.emit("erased", mid);
  }

  /** Changes stories. The tab with the socket stores them, before it confirms their arrival. @param {Story[]} changed */
  function put(changed) {
    stories.set(new Map([...stories.value, ...changed.map((story) => /** @type {const} */ ([story.mid, story]))]));
    /** @type {Change[]} */
    const changes = changed.map((row) => ({ table: "stories", key: row.mid, row }));
    if (chat.leader) void chat.data.commit(changes);
    expire();
  }

  chat.me.subscribe((me) => {
    stories.set(new Map());
    if (!me) return;
    // A story that could not be sent in its time is of no use any more.
    const late = [...chat.tables.outbox.values()].filter((row) => row.kind === ".story" && endOf(row) <= Date.now());
    for (const { conv, cid, key = cid, at } of late) void chat.talk(conv).discard({ key, at });
    loading = load();
  });

  // Each connection measures the clock again.
  chat.link.subscribe(({ state }) => {
    if (state === "live") expire();
  });

  // Only the tab with the socket hears this.
  chat.on("erased", (mid) => chat.share({ frame: /** @type {any} */ ({ ev: GONE, d: { mid } }) }));

  // An earlier story, usually from another device.
  chat.on("story", async (/** @type {Story} */ story) => {
    await loading;
    if (!stories.value.has(story.mid) && endOf(story) > clusterTime(chat))
      put([{ ...storyOf(story), seen: story.seen }]);
  });

  chat.on("other", (/** @type {any} */ { n, ev, d }) => {
    if (ev === GONE) return void loading.then(() => remove([d.mid]));
    // Only the events of the log are sure to have passed the encryption.
    if (!n || (ev !== "message" && ev !== "sent")) return;
    // The device that has sent a message takes the content from its outbox, never from the node.
    const row = ev === "sent" ? { ...(chat.tables.outbox.get(d.cid) ?? d), from: chat.user, mid: d.mid, at: d.at } : d;
    if (row.kind === ".story" && endOf(row) > clusterTime(chat)) put([storyOf(row)]);
    if (row.kind === ".seen")
      void loading.then(() => {
        const story = stories.value.get(row.body);
        const isOwnNote = row.from === chat.user && row.conv === `u:${chat.user}`;
        if (story && (story.conv === row.conv || isOwnNote))
          put([{ ...story, seen: { [row.from]: row.at, ...story.seen } }]);
      });
  });
}

/** @param {any} row @returns {Story} */
function storyOf({ mid, conv, from, at, body = "", ttl_s = STORY_S, cid, client }) {
  return { mid, conv, from, at, body, ttl_s, cid, client };
}
