// Mutes: tells the nodes which conversations are muted or archived, so that no browser of the user gets a push about them.

import { exceptionOf } from "../../client/internal.js";

/** @import { Client } from "../../client/internal.js" */
/** @import { Conv } from "../../client/rookery.js" */
/** End of a mute, and whether mentions and replies pass it. @typedef {{ until: number, exceptsMentions: boolean }} Mute */

/** Number of conversations in a request. */
const BATCH = 100;
/** Pause after a failure, in milliseconds. */
const RETRY_AFTER = 60_000;

/** Sends all mutes once, and then each change. @param {Client} chat */
export function reportMutes(chat) {
  /** Mutes as the nodes have them. @type {Map<string, Mute>} */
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
      await chat.call("PATCH /v1/push/mutes", {
        until: Object.fromEntries(changes.map(([conv, { until }]) => [conv, until])),
        except_mentions: changes.flatMap(([conv, { exceptsMentions }]) => (exceptsMentions ? conv : [])),
      });
    } catch (error) {
      console.warn("muted conversations still cause pushes:", error);
      isSettled = Object(error).limit === "mutes";
    }
    if (isSettled) for (const [conv, mute] of changes) reported.set(conv, mute);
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
 * @param {Client} chat @param {Map<string, Mute>} reported
 */
function changedMutes(chat, reported) {
  /** @type {[conv: string, mute: Mute][]} */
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
    const mutedExcept = listed.get(conv)?.mutedExcept ?? unlisted?.muted_except;
    const exceptsMentions = conv[0] === "g" && exceptionOf({ archived, mutedUntil, mutedExcept }) === "mentions";
    const known = reported.get(conv);
    if (isKnown && (known?.until !== until || known.exceptsMentions !== exceptsMentions))
      changes.push([conv, { until, exceptsMentions }]);
  }
  const ended = changes.filter(([, { until }]) => !until);
  return ended.length ? ended : changes;
}
