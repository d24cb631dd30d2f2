// Commands of bots: suggestions after a `/` at the beginning of the input.

import { t } from "../i18n/translation.js";
import { avatar } from "../ui/avatar.js";
import { bdi, el } from "../ui/element.js";
import { fullName } from "../ui/names.js";

/** @import { Conv } from "../../client/rookery.js" */
/** @import { Client } from "../../client/internal.js" */
/** @import { ConversationState } from "../../e2ee/seal.js" */
/** @import { Source, Suggestion } from "../messages/completion-list.js" */
/** @import { ComposeBox } from "./compose-box.js" */
/** `isWriter`: the bot gets only commands with its name. @typedef {{ user: string, command: string, description: string, isWriter: boolean }} Offer */

const BEGUN = /^\/(\w*)$/;
/** Age from which the commands of a bot are loaded again, in milliseconds. */
const COMMANDS_FOR = 10_000;

/** @implements {Source} */
export class CommandSource {
  label = t("Commands");
  #box;
  #chat;
  #conv;
  #changed;
  /** @type {NonNullable<ConversationState["bots"]>} */
  #bots = {};
  /** Commands of each watched bot, as JSON. @type {Map<string, string | undefined>} */
  #known = new Map();

  /** @param {ComposeBox} box @param {Conv} conv @param {() => void} changed Called when other commands have arrived. */
  constructor(box, conv, changed) {
    this.#box = box;
    this.#chat = /** @type {Client} */ (box.chat);
    this.#conv = conv;
    this.#changed = changed;
  }

  /** Takes the bots of the conversation, and keeps their profiles up to date. @param {ConversationState["bots"]} bots */
  follow(bots = {}) {
    this.#bots = bots;
    for (const user of Object.keys(bots).filter((each) => !this.#known.has(each))) {
      this.#known.set(user, undefined);
      this.#box.watch(this.#chat.person(user), ({ bot }) => {
        const commands = JSON.stringify(bot?.commands);
        if (commands === this.#known.get(user)) return;
        this.#known.set(user, commands);
        this.#changed();
      });
    }
  }

  /** @type {Source["suggest"]} */
  suggest = (before) => {
    const typed = BEGUN.exec(before)?.[1].toLowerCase();
    if (typed === undefined) return [];
    const offers = this.#offers().filter(({ command }) => command.startsWith(typed));
    // Enter sends a complete command.
    if (offers.some(({ command, isWriter }) => command === typed && !isWriter)) return [];
    return offers.map((offer) => this.#suggestion(offer, before.length));
  };

  /** @returns {Offer[]} */
  #offers() {
    return Object.entries(this.#bots).flatMap(([user, access]) => {
      void this.#chat.people.load(user, COMMANDS_FOR);
      const isWriter = access === "write" && this.#conv[0] === "g";
      return (this.#chat.person(user).value.bot?.commands ?? []).map((each) => ({ ...each, user, isWriter }));
    });
  }

  /** @param {Offer} offer @param {number} end Place of the cursor. @returns {Suggestion} */
  #suggestion({ user, command, description }, end) {
    const text = this.#conv[0] === "g" ? `/${command}@${user}` : `/${command}`;
    const lines = [el("b", {}, el("bdi", { dir: "ltr", text })), el("small", {}, bdi(description))];
    const face = avatar({ title: fullName(this.#chat, user), id: user, size: 32 });
    return {
      nodes: [face, el("span", { class: "item-text" }, ...lines)],
      text: `${text} `,
      start: 0,
      end,
    };
  }
}
