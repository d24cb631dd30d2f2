// Backup status: the head of the settings page, with the age, the size and the failure of the backup.

import { t } from "../i18n/translation.js";
import { sizeOf } from "../media/media-files.js";
import { exactTime } from "../ui/dates.js";
import { el } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { FAULTS, NEEDS_SPARE } from "./backup-line.js";
import { REASONS } from "./errors.js";

/** @typedef {import("../../e2ee/seal.js").Encryption["backup"]["value"]} Backup */

/** @type {Record<Backup["state"], [title: string, text?: string]>} */
const STATES = {
  unknown: [t("Looking for your backup…")],
  get off() {
    return /** @type {[string, string?]} */ ([t("Your chats are not backed up"), REASONS.backup_off]);
  },
  none: [
    t("Your chats are not backed up"),
    t(
      "Choose how to restore them if you lose this device. Rookery then backs them up to the server, where only you can read them.",
    ),
  ],
  locked: [t("This device cannot open your backup yet"), REASONS.backup_locked],
  loading: [t("Restoring chats…"), t("The newest come first. You can start chatting now.")],
  saved: [
    t("Your chats are backed up"),
    t(
      "New messages are backed up automatically while Rookery is open. Stories and disappearing messages are not included.",
    ),
  ],
  failed: [t("The last backup failed")],
};

/** @param {string} text */
const problem = (text) => el("div", { class: "problem" }, icon("info"), el("span", { text }));

/** @param {Backup} backup @param {boolean} needsSpare Whether no spare key works at the present address. */
export function backupStatus(
  { state, at, bytes = 0, limit = 0, progress, reasonCode, notice, filesLeftOut },
  needsSpare,
) {
  const isAtRisk = needsSpare && state === "saved";
  const [title, text] = isAtRisk
    ? [NEEDS_SPARE, t("Without one, you can lose your chats with this device.")]
    : STATES[state];
  const isTold = state === "failed" && reasonCode === `backup_${notice}`;
  return el(
    "div",
    { class: "transfer" },
    el("span", { class: "round-icon" }, icon(isAtRisk ? "key" : state === "saved" ? "check" : "archive")),
    el("h3", { text: title }),
    !!at &&
      el(
        "div",
        {},
        el("div", { text: t("Last backup: {time}", { time: exactTime(at) }) }),
        el("div", { text: t("Size: {size} of {limit}", { size: sizeOf(bytes), limit: sizeOf(limit) }) }),
      ),
    !!text && el("p", { text }),
    state === "loading" && el("progress", { value: progress, "aria-label": title }),
    state === "failed" && problem(REASONS[reasonCode ?? ""] ?? t("This did not work. Try again.")),
    !!notice && !isTold && problem(`${FAULTS[notice]} ${t("This has deleted nothing on this device.")}`),
    !!filesLeftOut && problem(t("Your backup storage is full, so your oldest photos and files are not backed up.")),
  );
}
