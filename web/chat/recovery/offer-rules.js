// Offer rules: the question that the list of conversations asks about the backup. Pure rules.

const DAY = 86_400_000;
/** Time until the first reminder, and until the offer of a second spare key. */
const WEEK = 7 * DAY;
/** Time between further reminders. */
const MONTH = 30 * DAY;

/** @typedef {"first" | "second" | "unsaved"} Offer */
/** Offer that the user has put off: how often, and when at last. @typedef {{ offer: Offer, count: number, at: number }} Delay */

/**
 * @param {import("../../e2ee/seal.js").SparesState} spares
 * @param {{ hasUnsaved: boolean, delay?: Delay, now: number }} facts
 * @returns {Offer | undefined}
 */
export function offerOf({ canAdd, list }, { hasUnsaved, delay, now }) {
  const wantsSecond = list.length === 1 && (list[0].addedAt ?? now) <= now - WEEK;
  if (!hasUnsaved && !(canAdd && (!list.length || wantsSecond))) return undefined;
  const offer = hasUnsaved ? "unsaved" : wantsSecond ? "second" : "first";
  if (delay?.offer !== offer) return offer;
  const isDue = Math.abs(now - delay.at) >= (delay.count > 1 ? MONTH : WEEK);
  return isDue && offer !== "second" ? offer : undefined;
}

/** @param {Offer} offer @param {Delay | undefined} before @param {number} at @returns {Delay} */
export const delayOf = (offer, before, at) => ({ offer, at, count: before?.offer === offer ? before.count + 1 : 1 });
