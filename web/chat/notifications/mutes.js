// Mutes: tells the nodes which conversations are muted or archived, so that no browser of the user gets a push about them.

/** @import { Client } from "../../client/internal.js" */
/** @import { Conv } from "../../client/rookery.js" */

/** Number of conversations in a request. */
const BATCH = 100;
/** Pause after a failure, in milliseconds. */
const RETRY_AFTER = 60_000;

/** Sends all mutes once, and then each change. @param {Client} chat */
export function reportMutes(chat) {
  /** End of each mute as the nodes have it. @type {Map<string, number>} */
  const reported = new Map();
  let isBusy = false;
  const report = async () => {
    // Before that state, this device may lack the changes of another one.
    if (isBusy || chat.link.value.state !== "live") return;
    const changes = changedMutes(chat, reported).slice(0, BATCH);
    if (!changes.length) return;
    isBusy = true;
    let isSettled = true;
    try {
      await chat.call("PATCH /v1/push/mutes", { until: Object.fromEntries(changes) });
    } catch (error) {
      console.warn("muted conversations still cause pushes:", error);
      isSettled = Object(error).limit === "mutes";
    }
    if (isSettled) for (const [conv, until] of changes) reported.set(conv, until);
    else await new Promise((resolve) => setTimeout(resolve, RETRY_AFTER));
    isBusy = false;
    void report();
  };
  chat.conversations.subscribe(() => void report());
  chat.link.subscribe(({ state }) => (state === "signed-out" ? reported.clear() : void report()));
}

/**
 * Returns the changes to send next. Ended mutes go first and alone, because they cannot exceed the limit.
 *
 * @param {Client} chat @param {Map<string, number>} reported
 */
function changedMutes(chat, reported) {
  /** @type {[conv: string, until: number][]} */
  const changes = [];
  const listed = new Map(chat.conversations.value.map((each) => [`${each.conv}`, each]));
  // A deleted chat leaves the list and the archive, so its next message must cause a push.
  for (const { conv, state } of chat.messages.summaries) {
    const unlisted = state && !listed.has(conv) ? chat.talk(conv).state : undefined;
    const { archived = unlisted?.archived, mutedUntil = unlisted?.muted_until ?? 0 } = listed.get(conv) ?? {};
    const end = archived ? Infinity : mutedUntil > Date.now() ? Math.ceil(mutedUntil) : 0;
    const until = Math.min(end, Number.MAX_SAFE_INTEGER);
    // A new device must not end a mute of which it has not heard.
    const isKnown = until || reported.has(conv) || (state?.muted_until ?? state?.archived) !== undefined;
    if (isKnown && reported.get(conv) !== until) changes.push([conv, until]);
  }
  const ended = changes.filter(([, until]) => !until);
  return ended.length ? ended : changes;
}
