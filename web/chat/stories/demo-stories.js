// Stories of the demonstration. No other device passes them on, but each visitor is meant to find one.

import { STORY_S } from "./inbox.js";

/** @import { Chat } from "../../client/rookery.js" */
/** @import { Client } from "../../client/internal.js" */

/** Hands the stories of the last day to the story inbox. @param {Chat} given */
export async function loadStories(given) {
  const chat = /** @type {Client} */ (given);
  for await (const { state } of chat.link) if (state === "live") break;
  const { messages } = await chat.call("GET /v1/messages", { since_ms: Date.now() - STORY_S * 1_000, limit: 200 });
  for (const message of messages) if (message.kind === ".story") chat.emit("story", message);
}
