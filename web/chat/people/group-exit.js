// Group exit: the question before the user leaves a group. The last admin chooses a successor.

import { encryption } from "../encryption/encryption.js";
import { t } from "../i18n/translation.js";
import { el } from "../ui/element.js";
import { compareNames, isKnownBot, plainName } from "../ui/names.js";
import { ask } from "../ui/sheet.js";
import { toastGroupError } from "./blocks.js";

/** @import { Chat, Group, GroupTalk } from "../../client/rookery.js" */

/** Asks the user, and leaves a group. Resolves with whether the user has left. @param {Chat} chat @param {GroupTalk} talk */
export async function confirmLeaveGroup(chat, talk) {
  const successor = new SuccessorChoice(chat, talk);
  const answer = await ask({
    title: t("Leave “{title}”?", { title: talk.group.value.title }),
    text: t("You keep the messages that you have received. Others see that you left."),
    content: successor.element,
    choices: [{ value: "leave", label: t("Leave"), danger: true }],
  });
  if (!answer) return false;
  try {
    await successor.appoint();
    await talk.leave();
    return true;
  } catch (error) {
    toastGroupError(chat, error);
    return false;
  }
}

export class SuccessorChoice {
  /** Field for a question. Undefined unless the user is the last admin, and other people stay. @type {HTMLElement | undefined} */
  element;
  #select = el("select");
  #talk;

  /** @param {Chat} chat @param {GroupTalk} talk */
  constructor(chat, talk) {
    this.#talk = talk;
    const { members, myRole } = talk.group.value;
    const bots = encryption.value?.state(talk.conv).value.bots ?? {};
    const others = members.filter(
      ({ user, unlisted }) => user !== chat.me.value?.user && !unlisted && !(user in bots) && !isKnownBot(chat, user),
    );
    if (myRole !== "admin" || !others.length || others.some(({ role }) => role === "admin")) return;
    // The nodes would choose the member who has joined first.
    const [{ user: first }] = others;
    others.sort((a, b) => compareNames(plainName(a), plainName(b)));
    this.#select.append(...others.map((member) => optionOf(member, member.user === first)));
    const text = t("You are the only admin. Who takes over?");
    this.element = el("label", { class: "field" }, el("span", { text }), this.#select);
  }

  /** Makes the chosen member an admin, if there was a choice. */
  async appoint() {
    if (this.element) await this.#talk.role(this.#select.value, "admin");
  }
}

/** A member can choose the name of another one. @param {Group["members"][number]} member @param {boolean} selected */
const optionOf = (member, selected) =>
  el("option", {
    value: member.user,
    selected,
    text: `\u2068${plainName(member)}\u2069 \u2066(@${member.user})\u2069`,
  });
