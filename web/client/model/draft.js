// Draft: the request `send` for a text that the user has written.

/** @import { Draft } from "../rookery.js" */
/** @import { SendRequest } from "../rules/effects.js" */

let last = 0;

/** Returns an id for a message. Later ids of a device come later in the order of the alphabet. */
export function newCid() {
  last = Math.max(last + 1, Date.now());
  return last.toString(36) + Math.random().toString(36).slice(2, 9);
}

/**
 * Turns the reply to a group message into a private one, if it goes to a user. Nodes would see a `reply_to`.
 *
 * @param {string} to @param {string | Draft} draft @returns {string | Draft}
 */
export function withQuote(to, draft) {
  if (typeof draft === "string" || to[0] !== "u") return draft;
  const { conv, mid } = Object(draft.replyTo);
  return conv?.[0] === "g" ? { ...draft, replyTo: undefined, quote: { conv, mid } } : draft;
}

/**
 * Returns the parameters of `send`.
 *
 * @param {string} to
 * @param {string | (Omit<Draft, "replyTo"> & { replyTo?: Draft["replyTo"] })} draft
 * @param {string} [cid]
 * @returns {SendRequest}
 */
export function sendRequestOf(to, draft, cid = newCid()) {
  const {
    kind = "text",
    body,
    replyTo,
    client,
    ttl,
    mentions,
    urgent,
  } = typeof draft === "string" ? { body: draft } : draft;
  return JSON.parse(
    JSON.stringify({
      to,
      cid,
      kind,
      body,
      urgent,
      reply_to: Object(replyTo).mid ?? replyTo,
      client: mentions?.length ? { ...client, mentions } : client,
      ttl_s: ttl,
    }),
  );
}
