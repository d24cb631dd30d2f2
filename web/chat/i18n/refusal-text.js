// Refusal text: translates a refusal by its code. The reasons of the cluster and of the library are always English.

import { ENGLISH } from "./language.js";
import { withContact } from "./operator.js";
import { language, t } from "./translation.js";

/** @type {Record<import("../../client/internal.js").ErrorCode, string>} */
const TEXTS = {
  bad_request: t("The input is not valid."),
  unknown_op: t("The server does not support this."),
  unauthenticated: t("Your login was not accepted."),
  forbidden: t("This is not allowed."),
  not_found: t("This was not found."),
  conflict: t("This already exists, or has changed meanwhile."),
  gone: t("This no longer exists."),
  too_large: t("This is too large."),
  mailbox_full: t("The mailbox is full."),
  blocked: t("This contact is blocked, or has blocked you."),
  rate_limited: t("Too many requests. Try again later."),
  unavailable: t("This needs a connection. Try again later."),
  internal: t("Something went wrong on the server. Try again later."),
};

const STORAGE_FULL = t("Your storage on the server is full.");
const MAILBOX_FULL = t("Too many messages are waiting for this person. Yours will be sent when they are back.");

/** Texts by the name of the limit that was reached. @type {Record<string, string>} */
const LIMITS = {
  stored_bytes: STORAGE_FULL,
  stored_files: STORAGE_FULL,
  disk_space: t("The server’s storage is full."),
  upload_bytes: t("You have sent too many files today. Try again later."),
  mailbox: MAILBOX_FULL,
  stranger_share: MAILBOX_FULL,
  reports: t("You have too many open reports. Try again later."),
  groups: t("You have created or joined too many groups lately."),
  memberships: t("One of these people was added to too many groups. Send them the link of the group."),
};

/** Limits that only the operator can lift. */
const OF_OPERATOR = ["stored_bytes", "stored_files", "disk_space"];

/** Returns the text for a limit, if it has one. @param {string} [limit] */
export function limitText(limit = "") {
  if (!Object.hasOwn(LIMITS, limit)) return undefined;
  return OF_OPERATOR.includes(limit) ? withContact(LIMITS[limit]) : LIMITS[limit];
}

/** Texts by the name of a limit or a reason code of the library, which say more than the code. @type {Record<string, string>} */
const CAUSES = {
  already_sent: t("A deleted message had already been sent, and can no longer be deleted for everyone."),
  backup_bytes: t("Your backup has reached its size limit."),
  blocked_users: t("You have blocked too many people. Unblock some first."),
  devices: t("You have too many devices. Remove one in the settings."),
  group_members: t("This group cannot have more members."),
  invitations: t("You have too many open invitations."),
  passkeys: t("You have too many passkeys. Remove one first."),
  file_damaged: t("This file is damaged."),
  file_expired: t("This file has expired on the server, and this device has no copy."),
  file_lost: t("This file is no longer on this device."),
  file_too_large: t("This file is larger than the server allows."),
  not_erased: t("It was too late to delete a message for everyone."),
  not_fetched: t("This message expired before it was delivered."),
};

/** Returns the text for a refusal. Undefined in English, where its own reason is more exact. @param {unknown} refusal */
export function refusalText(refusal) {
  const { code, limit, reasonCode } = Object(refusal);
  // These reasons are written for programmers.
  if (language === ENGLISH && !["file_too_large", "not_erased"].includes(reasonCode)) return undefined;
  const texts = new Map(Object.entries({ ...TEXTS, ...CAUSES }));
  return texts.get(limit) ?? texts.get(reasonCode) ?? texts.get(code);
}
