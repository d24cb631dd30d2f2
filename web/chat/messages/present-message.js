// Present form of a message that a screen holds: read from the store, whether or not the open chat has loaded it.

import { asWritten } from "./imported-messages.js";

/** @import { Message, Talk } from "../../client/rookery.js" */
/** @import { Talk as InnerTalk } from "../../client/internal.js" */

/**
 * Calls `show` with the stored form of a message, and again after each change. The message is undefined once it is
 * deleted, erased or has disappeared. Returns the function that ends the calls.
 *
 * @param {Talk} talk @param {Message} message @param {(message: Message | undefined) => void} show
 * @returns {() => void}
 */
export function followMessage(talk, message, show) {
  if (!message.mid) return followUnsent(talk, message, show);
  const showPresent = (/** @type {Message | undefined} */ found) =>
    show(found && !found.erased ? asWritten(found) : undefined);
  const inner = /** @type {InnerTalk} */ (talk);
  // The nodes must not learn which group message a private reply answers.
  if (message.conv !== talk.conv) return inner.chat.talk(message.conv).followStored(message.mid, showPresent);
  return inner.follow(message.mid, showPresent, message);
}

/** A message has no id before a node has accepted it, and only the open chat has it. @type {typeof followMessage} */
function followUnsent(talk, message, show) {
  /** @type {Message | undefined} */
  let last = message;
  let isSubscribed = false;
  const end = talk.messages.subscribe((messages) => {
    if (!isSubscribed) return;
    const present = messages.findLast(({ key, erased }) => key === message.key && !erased);
    if (present !== last) show((last = present));
  });
  isSubscribed = true;
  return end;
}

/** Sent messages of one conversation in their present form. A message that is gone leaves the set. */
export class MessageSet {
  #talk;
  #onChange;
  /** @type {Map<string, { message: Message, end: () => void }>} */
  #entries = new Map();

  /** @param {Talk} talk @param {() => void} onChange Called after a read of the store. */
  constructor(talk, onChange) {
    this.#talk = talk;
    this.#onChange = onChange;
  }

  /** Messages in the order in which they were added. */
  get messages() {
    return [...this.#entries.values()].map(({ message }) => message);
  }

  get size() {
    return this.#entries.size;
  }

  /** @param {Message} message */
  has({ mid = "" }) {
    return this.#entries.has(mid);
  }

  /** @param {Message} message */
  add(message) {
    if (!message.mid || this.has(message)) return;
    const end = followMessage(this.#talk, message, (present) => {
      if (present) entry.message = present;
      else this.delete(message);
      this.#onChange();
    });
    const entry = { message, end };
    this.#entries.set(message.mid, entry);
  }

  /** @param {Message} message */
  delete({ mid = "" }) {
    this.#entries.get(mid)?.end();
    this.#entries.delete(mid);
  }

  clear() {
    for (const message of this.messages) this.delete(message);
  }
}
