// Settled page: tells the browser tests when the page has finished the work that it has begun. No public API.

import { isAnyDrawDue, requestDraw } from "./frame.js";
import { historySettled } from "./layers.js";

/** @import { Client } from "../../client/internal.js" */

/**
 * Answers the event `ask-settled` with two functions in its `detail`. `history` waits only for the browser's history,
 * and `all` also for storage and drawing. Neither waits for a node.
 *
 * @param {Client} chat
 */
export function answerSettled(chat) {
  addEventListener("ask-settled", (event) => {
    Object.assign(/** @type {CustomEvent} */ (event).detail, { history: historySettled, all: () => settled(chat) });
  });
}

/** A write causes a read, and that causes drawing, which can write again. So one whole round must be quiet. @param {Client} chat */
async function settled(chat) {
  for (;;) {
    const writes = chat.data.idle;
    await writes;
    await Promise.all([chat.talks.idle, historySettled()]);
    // Observers of sizes and scrolling report after the first frame.
    await nextDraw();
    await nextDraw();
    if (writes === chat.data.idle && !isAnyDrawDue()) return;
  }
}

/** @returns {Promise<void>} */
const nextDraw = () => new Promise((resolve) => requestDraw(() => resolve));
