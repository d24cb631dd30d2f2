// Presses: a pressed button goes to its bot in the direct conversation, and the bot can answer with a short text.

import { Refusal, offline } from "../network/http.js";
import { bodyOf } from "../model/content-parser.js";
import { sendRequestOf } from "../model/draft.js";

/** @import { Message, PressAnswer } from "../rookery.js" */
/** @import { Client } from "../chat.js" */
/**
 * Part of the chat that this module uses.
 *
 * @typedef {Pick<Client, "link" | "on" | "options" | "send" | "tables" | "talk">} Host
 */

const PRESS = ".press";
const ANSWER = ".answer";
export const ADDRESSED = ".addressed";

/** Time in which an answer counts, in milliseconds. */
const ANSWER_WITHIN = 60_000;
/** Longest text of an answer, in characters. */
const ANSWER_MAX = 1_000;

/** Returns whether a message is a press that nobody waits for, such as one of a closed tab. @param {string | undefined} kind @param {number} at */
export const isLatePress = (kind, at) => kind === PRESS && at < Date.now() - ANSWER_WITHIN;

/** @param {Host} chat @param {Message} message @param {string} data @returns {Promise<PressAnswer | undefined>} */
export async function press(chat, { conv, from, mid }, data) {
  if (!chat.options.seal) throw new Refusal({ code: "bad_request", message: "buttons need the encryption" });
  // A press that waits in the outbox could open a door hours later.
  if (!["live", "catching-up"].includes(chat.link.value.state)) throw offline();
  const direct = `u:${from}`;
  const body = JSON.stringify({ ...(conv[0] === "g" && { conv }), mid, data });
  const request = sendRequestOf(direct, { kind: PRESS, body });
  const sending = chat.send(request);
  /** @type {(() => void)[]} */
  const ends = [];
  try {
    return await new Promise((resolve, reject) => {
      const timer = setTimeout(resolve, ANSWER_WITHIN);
      const take = (/** @type {any} */ { n, ev, d }) => {
        // Only the events of the log are sure to have passed the encryption.
        if (!n || ev !== "message" || d.kind !== ANSWER || d.conv !== direct || d.from !== from) return;
        const { press, text = "", alert = false } = bodyOf(".answer", d.body);
        const answer = { text: text.slice(0, ANSWER_MAX), alert };
        // The answer can overtake the confirmation of the press.
        sending.then((sent) => sent.mid === press && resolve(answer), reject);
      };
      ends.push(() => clearTimeout(timer), chat.on("other", take));
      ends.push(chat.link.subscribe(({ state }) => state === "closed" && resolve(undefined)));
      sending.catch(reject);
    });
  } finally {
    for (const end of ends) end();
    // The user sees no row from which to send it again.
    const row = chat.tables.outbox.get(request.cid);
    if (row && !row.mid) void chat.talk(direct).discard({ key: request.cid });
  }
}
