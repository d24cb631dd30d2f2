// Blocks: the question before a block, and the notice for a user whom a block or a setting has stopped.

import { t } from "../i18n/translation.js";
import { fullName } from "../ui/names.js";
import { ask } from "../ui/sheet.js";
import { toast, toastError } from "../ui/toast.js";

/** @param {import("../../client/rookery.js").Chat} chat @param {string} user @param {boolean} on */
export async function changeBlocking(chat, user, on) {
  const name = fullName(chat, user);
  const question = {
    title: t("Block {name}?", { name }),
    text: t("Blocked people cannot write to you, call you, add you to groups or see when you are online."),
    choices: [{ value: "block", label: t("Block"), danger: true }],
  };
  if (on && !(await ask(question))) return;
  try {
    await chat.block(user, on);
    toast(on ? t("{name} is blocked.", { name }) : t("{name} is no longer blocked.", { name }));
  } catch (error) {
    toastError(error);
  }
}

/** Shows why a change of a group has failed. A block and a setting get the same text. @param {import("../../client/rookery.js").Chat} chat @param {unknown} error */
export function toastGroupError(chat, error) {
  const { code, user } = Object(error);
  if (!user || (code !== "blocked" && code !== "forbidden")) return toastError(error);
  toast(t("You cannot add {name} to groups. They can join by an invite link.", { name: fullName(chat, user) }));
}
