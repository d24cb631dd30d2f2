// Drafts of stories: the text of a new story, and the begun answer to each story. They stay on this device.

/** @import { Chat } from "../../client/rookery.js" */
/** @import { Client } from "../../client/internal.js" */
/** @import { Story } from "./inbox.js" */

/** Returns the key in the table `self`. @param {Pick<Story, "mid">} [story] */
const keyOf = (story) => (story ? `story answer ${story.mid}` : "story draft");

/** Returns the begun answer to a story, or else the text of a new story. @param {Chat} chat @param {Story} [story] @returns {string} */
export const draftOf = (chat, story) => /** @type {Client} */ (chat).tables.self.get(keyOf(story)) ?? "";

/** @param {Chat} chat @param {string} text @param {Story} [story] The answered story. */
export function saveDraft(chat, text, story) {
  const row = text.trim() ? text : undefined;
  void (/** @type {Client} */ (chat).data.commit([{ table: "self", key: keyOf(story), row }]));
}

/** Adds the begun answer to a story that has ended to the draft of its conversation. @param {Client} chat @param {Story} story */
export function moveAnswerToChat(chat, story) {
  const answer = draftOf(chat, story);
  if (!answer) return;
  const row = [chat.tables.drafts.get(story.conv), answer].filter(Boolean).join("\n");
  // Each tab does this. With one write, another tab sees both changes or neither, and comes to the same result.
  void chat.data.commit([
    { table: "drafts", key: story.conv, row },
    { table: "self", key: keyOf(story) },
  ]);
  // An input in which the user types does not follow the stored draft.
  chat.emit("answerMoved", story.conv, answer);
}
