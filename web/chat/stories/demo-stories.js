// Stories of the demonstration. A new device gets no earlier stories, but each visitor is meant to find one.

import { STORY_S } from "./inbox.js";

/** @import { Chat } from "../../client/rookery.js" */
/** @import { Client } from "../../client/chat.js" */
/** @import { Story } from "./inbox.js" */

/** Hands the stories of the last day to the story inbox, unless this device has them. @param {Chat} given */
export async function loadStories(given) {
  const chat = /** @type {Client} */ (given);
  for await (const { state } of chat.link) if (state === "live") break;
  const { messages } = await chat.call("GET /v1/messages", { since_ms: Date.now() - STORY_S * 1_000, limit: 200 });
  const stored = /** @type {Story[]} */ ((await chat.data.store?.read("stories", { from: "", to: "\uffff" })) ?? []);
  const known = new Set(stored.map(({ mid }) => mid));
  for (const message of messages) {
    if (message.kind === ".story" && !known.has(message.mid)) chat.emit("other", { ev: "message", d: message });
  }
}
