// Account notice: the newest step in the user's account that the nodes have reported, until the user has looked at it.

import { live } from "../../client/internal.js";

/** @typedef {{ step?: string, at: number }} Notice */

/** Kind of the message by which the nodes report a step. A device of the user can forge it, so it only informs. */
export const ACCOUNT_NOTICE = ".account";
/** Time in which the report of an own step arrives, in milliseconds. */
const OWN_WITHIN = 15_000;
/** Time of the last own step. Another tab can receive its report. */
const OWN_STEP = "account-step";

/** Changes with each notice. */
export const noticeChanges = live(0);

/** @param {string} user */
const keyOf = (user) => `account-notice ${user}`;

/** @param {string} user @returns {Notice} */
export const noticeOf = (user) => JSON.parse(localStorage.getItem(keyOf(user)) ?? '{"at":0}');

/** @param {string} user @param {Notice} notice */
function store(user, notice) {
  localStorage.setItem(keyOf(user), JSON.stringify(notice));
  noticeChanges.set(noticeChanges.peek() + 1);
}

/** @param {string} user @param {{ body?: string, at: number }} message */
export function takeNotice(user, { body, at }) {
  const isOwn = Math.abs(Date.now() - Number(localStorage.getItem(OWN_STEP))) < OWN_WITHIN;
  if (at > noticeOf(user).at) store(user, { step: isOwn && body === "passkey_removed" ? undefined : body, at });
}

/** Hides the report of the passkey that this browser is about to remove. */
export const expectOwnRemoval = () => localStorage.setItem(OWN_STEP, `${Date.now()}`);

/** @param {string} user */
export const dismissNotice = (user) => store(user, { at: noticeOf(user).at });
