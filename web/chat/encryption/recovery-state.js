// Recovery state: facts about spare keys that several screens need.

import { live } from "../../client/internal.js";

const UNSAVED = "unsaved-codes";
/** Names that are remembered: the spare keys of several accounts. */
const UNSAVED_MAX = 16;

/** Whether a spare key is about to approve this device, which then needs no explanation. */
export const isRecovering = live(false);

/** Names of the spare keys whose code was shown, without the user's word that it is saved. */
export const unsavedCodes = live(localStorage.getItem(UNSAVED)?.split(" ") ?? []);
addEventListener("storage", ({ key, newValue }) => key === UNSAVED && unsavedCodes.set(newValue?.split(" ") ?? []));

/** @param {{ name: string }} spare */
export const isUnsaved = ({ name }) => unsavedCodes.value.includes(name);

/** @param {string} name @param {boolean} isSaved */
export function markCode(name, isSaved) {
  const others = unsavedCodes.value.filter((each) => each !== name);
  unsavedCodes.set(isSaved ? others : [...others, name].slice(-UNSAVED_MAX));
  localStorage.setItem(UNSAVED, unsavedCodes.value.join(" "));
}

/** Whether the server takes backups. The encryption asks only for accounts with a spare key. @param {import("../../client/rookery.js").Chat} chat */
export async function takesBackups(chat) {
  try {
    return (await chat.call("GET /v1/backup", {})).enabled;
  } catch {
    // Without a connection, the answer is unknown.
    return undefined;
  }
}
