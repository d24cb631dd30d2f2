// Move messages: sends and reads the questions and answers of `move-rules.js`.

import { isUnencrypted } from "../../client/internal.js";
import { MOVE, VALID_FOR } from "./move-rules.js";

/** @import { Change, Client, Talk } from "../../client/internal.js" */
/** @import { Answer, Question } from "./move-rules.js" */

/** Id of no message. The library stores a silent message only if it has a target. */
const TARGET = "1".padStart(26, "0");

/** Unlike `send`, this keeps the conversation's draft. @param {Client} chat @param {Question | Answer} content */
export function postMove(chat, content) {
  const talk = /** @type {Talk} */ (chat.talk(`u:${chat.user}`));
  return talk.post({ kind: MOVE, body: JSON.stringify(content), replyTo: TARGET, ttl: VALID_FOR / 1_000 });
}

/** Returns the valid ones, oldest first. @param {Client} chat @returns {Promise<{ questions: Question[], answers: Answer[] }>} */
export async function readMoves(chat) {
  await chat.data.idle;
  const since = Date.now() - chat.data.clockAhead - VALID_FOR;
  const contents = (await chat.messages.relations(`u:${chat.user}`, TARGET))
    .filter((row) => row.kind === MOVE && row.body && row.at > since && !isUnencrypted(row))
    .sort((a, b) => a.at - b.at)
    .map(({ body = "" }) => contentOf(body));
  return { questions: contents.filter((each) => each.inventory), answers: contents.filter((each) => each.question) };
}

/** @param {string} body */
function contentOf(body) {
  try {
    return JSON.parse(body) ?? {};
  } catch {
    // Another client has used the kind for something else.
    return {};
  }
}

/** Calls a listener when one is stored. Returns the function that ends this. @param {Client} chat @param {() => void} listener */
export const onMove = (chat, listener) =>
  chat.on("changed", (/** @type {Change[]} */ changes) => {
    if (changes.some(({ row }) => row?.kind === MOVE && row.mid)) listener();
  });
