// Announcer: tells screen readers each new message once. The list cannot do so, because its rows render again with each change.

import { t } from "../i18n/translation.js";
import { preview } from "../messages/kinds/table.js";
import { el } from "../ui/element.js";

/** @import { Message } from "../../client/rookery.js" */
/** @import { Context } from "../messages/message-row.js" */

/** Time for which a text stays in the page, in milliseconds. */
const KEPT_FOR = 2_000;
/** Most messages that are read out at once. */
const MOST = 10;

// Screen readers watch only a region that was there before its text.
const region = document.body.appendChild(
  el("div", { class: "unseen announcer", "aria-live": "polite", "aria-relevant": "additions" }),
);

/** Lets screen readers read a text once. @param {string} text */
export function announce(text) {
  const line = region.appendChild(el("p", { text }));
  setTimeout(() => line.remove(), KEPT_FOR);
}

export class Announcer {
  /** Id of the newest message that the list has had. */
  #newest = "";

  /** @param {readonly Message[]} list @param {Context} context @param {boolean} isQuiet Whether the messages are missed or old ones. */
  follow(list, { nameOf, me }, isQuiet) {
    const known = list.findLastIndex(({ mid }) => mid && mid <= this.#newest);
    const added = list.slice(known + 1).filter(({ mid }) => mid);
    this.#newest = added.at(-1)?.mid ?? this.#newest;
    const received = isQuiet ? [] : added.filter(({ from, blocked, erased }) => from !== me && !blocked && !erased);
    for (const message of received.slice(-MOST)) {
      const text = preview(message, nameOf, me);
      announce(message.change ? text : t("{name}: {text}", { name: nameOf(message.from), text }));
    }
  }
}
