// Outage: the time for which a user's action waits for a lost connection.
//
// Promises: an action outlasts the change to another node, and is refused within seconds otherwise. A refused action is not
// sent later.

import { offline } from "./http.js";
import { timerDelay } from "../timer-delay.js";

/** @import { Link, Live } from "../rookery.js" */
/** Part of the chat that this module uses. @typedef {{ link: Live<Link>, failure?: Error, share(notice: { reconnect: boolean }): void }} Host */

/** Shortest wait, while attempts reach no node. All times are in milliseconds. */
const WAIT_MIN = 1_000;
/** Longest wait, while attempts get no answer, nodes refuse the login, or missed events arrive. */
const WAIT_MAX = 5_000;
/** Time for all attempts of a request. */
const RETRY_TIME = 60_000;
/** Pauses between two attempts, unless the node asks for a longer one. */
const FIRST_PAUSE = 100;
const LONGEST_PAUSE = 2_000;

/** Whether the connection is lost, or an attempt to connect has failed. @param {Link} link */
export const isInterrupted = ({ state, retryAt }) => state === "connecting" && !!retryAt;

/** The same, without a node's refusal. A user with too many devices has no socket, but can make HTTP calls. @param {Link} link */
export const isUnreachable = (link) =>
  isInterrupted(link) && (!link.refusal || link.refusal.reasonCode === "unreachable");

const isCatchingUp = (/** @type {Link} */ { state }) => state === "catching-up";

/** Resolves at once, unless the socket reaches no node. Then rejects with `offline`, unless it connects in time. @param {Host} chat */
export const untilReachable = (chat) => waitFor(chat, (link) => !isUnreachable(link));

/** Like `untilReachable`, and also waits for the login, and some seconds for the missed events. @param {Host} chat */
export const untilLive = (chat) => waitFor(chat, ({ state }) => state === "live");

/**
 * Sends a request that is safe to repeat, until a node answers or an outage lasts.
 *
 * @template T @param {Host & { data: unknown }} chat @param {() => Promise<T>} send Makes one attempt. @returns {Promise<T>}
 */
export async function repeatWhileConnected(chat, send) {
  await untilLive(chat);
  const { data } = chat;
  const end = Date.now() + RETRY_TIME;
  for (let pause = FIRST_PAUSE; ; pause = Math.min(pause * 2, LONGEST_PAUSE)) {
    try {
      return await send();
    } catch (error) {
      const { retry, retryAfterMs = 0 } = Object(error);
      const wait = Math.max(pause, retryAfterMs);
      if (!retry || Date.now() + wait > end) throw error;
      await new Promise((resolve) => setTimeout(resolve, timerDelay(wait)));
      await untilLive(chat);
      // Another user has signed in.
      if (data !== chat.data) throw error;
    }
  }
}

/**
 * Makes an HTTP call, and cancels it when the socket reaches no node either. A network that drops all packets would
 * otherwise cost the timeout of each attempt.
 *
 * @template T @param {Host} chat @param {(cancel: AbortSignal) => Promise<T>} call
 */
export async function cancelInOutage(chat, call) {
  const cancel = new AbortController();
  const end = whenLasting(chat, isUnreachable, () => cancel.abort());
  return call(cancel.signal).finally(end);
}

/** @param {Host} chat @param {(link: Link) => boolean} isReady @returns {Promise<void>} */
async function waitFor(chat, isReady) {
  const first = chat.link.value;
  if (isReady(first)) return;
  /** Start of the present interruption, or of the wait if that is later. */
  let since = Infinity;
  /** @type {(() => void)[]} */
  const ends = [];
  try {
    await new Promise((resolve, reject) => {
      const follow = (/** @type {Link} */ link) => {
        since = isInterrupted(link) ? Math.min(since, Date.now()) : Infinity;
        const hasFailed = isUnreachable(link) && Date.now() >= since + WAIT_MIN;
        if (isReady(link)) resolve(undefined);
        else if (chat.failure) reject(chat.failure);
        else if (hasFailed || ["signed-out", "elsewhere", "closed"].includes(link.state)) reject(offline());
      };
      ends.push(chat.link.subscribe(follow));
      ends.push(whenLasting(chat, isInterrupted, () => reject(offline())));
      // A full store can hold up the missed events for any time, but the socket works.
      ends.push(whenLasting(chat, isCatchingUp, () => resolve(undefined)));
      // The network may be back long before the next attempt is due.
      if (isInterrupted(first)) chat.share({ reconnect: true });
    });
  } finally {
    for (const end of ends) end();
  }
}

/** Calls `act` when a condition has held for the longest wait. Returns the function that ends the watch. @param {Host} chat @param {(link: Link) => boolean} holds @param {() => void} act */
function whenLasting(chat, holds, act) {
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let timer;
  const end = chat.link.subscribe((link) => {
    if (holds(link)) return void (timer ??= setTimeout(act, WAIT_MAX));
    clearTimeout(timer);
    timer = undefined;
  });
  return () => {
    end();
    clearTimeout(timer);
  };
}
