// Delay notice: says why the messages of the open conversation wait, when a limit of the server is reached.

import { limitText } from "../i18n/refusal-text.js";
import { toast } from "../ui/toast.js";

/** Minimum time between two notices. The library repeats a message more often. */
const PAUSE_MS = 60_000;

/**
 * Shows the notices of a conversation. Returns the function that ends this.
 *
 * @param {import("../../client/rookery.js").Chat} chat
 * @param {string} conv
 */
export function showDelays(chat, conv) {
  let shownAt = -Infinity;
  return chat.on("delayed", (delayed, { limit }) => {
    const text = limitText(limit);
    if (delayed !== conv || !text || performance.now() - shownAt < PAUSE_MS) return;
    shownAt = performance.now();
    toast(text);
  });
}
