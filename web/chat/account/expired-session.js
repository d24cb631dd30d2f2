// Expired session: tells the sign-in page who is returning, if only time has ended that user's session.

import { claimsOf } from "../../client/internal.js";

/** @import { Client } from "../../client/internal.js" */
/** @import { Chat } from "../../client/rookery.js" */

/** Last session of this page. The stored data is closed when the sign-in needs it. @type {{ user: string, name: string, endsAt: number } | undefined} */
let last;

/** Call this at each change of the link. @param {Chat} chat */
export function followSession(chat) {
  if (!chat.me.value) return;
  const { user, tables, data } = /** @type {Client} */ (chat);
  const endsAt = claimsOf(data.session?.token).exp * 1_000 + data.clockAhead;
  last = { user, name: tables.people.get(user)?.name || user, endsAt };
}

/** Returns the user whose session has expired. @param {Chat} chat */
export function returningUser(chat) {
  const { code, reasonCode } = chat.link.value.refusal ?? {};
  const hasExpired = code === "unauthenticated" && reasonCode !== "logged_out" && Number(last?.endsAt) <= Date.now();
  return hasExpired ? last : undefined;
}
