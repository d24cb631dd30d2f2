// Lines of the reader watch: shows its results in the conversation and in the list of members. They stay on this device.

import { messagesOf, readersKey, timeOf, timeText } from "../../client/encryption-port.js";
import { unbrokenLog } from "../earlier-messages/memberships.js";
import { random, toHex } from "../encoding.js";

/** @import { Conv, ReaderChange } from "../../client/rookery.js" */
/** @import { ChatPort, ReadersRow, Row } from "../../client/encryption-port.js" */

/** Name in the place of a stream, for the users who have a line. */
const REPORTED = "reported";

/** Time of the last line, so that no two have the same place. */
let lastAt = 0;

/** Adds a line after the last message. @param {ChatPort} chat @param {Conv} conv @param {Pick<ReaderChange, "change" | "users" | "whileAway">} finding */
export async function addLine(chat, conv, finding) {
  const { data, user } = chat;
  const { last, received } = messagesOf(chat).summary(conv);
  const at = (lastAt = Math.max(Date.now() - data.clockAhead, (last?.at ?? 0) + 1, lastAt + 1));
  // Between two people, each has numbers of their own.
  const from = conv[0] === "g" ? user : conv.slice(2);
  const seq = Math.max(received, last?.from === from ? last.seq : 0);
  const [, time] = [timeOf(last?.mid), timeText(at)].sort();
  const change = { conv, seq, at, by: user, ...finding };
  const place = { conv, mid: `${time}.${toHex(random(4))}`, n: data.position?.n || 1, seq, era: data.era, at, from };
  const row = /** @type {Row} */ (/** @type {unknown} */ ({ ...place, kind: "group", change }));
  await messagesOf(chat).ingest([{ type: "line", row }]);
}

/** Stores the users who have the present keys of a stream. @param {ChatPort} chat @param {Conv} conv @param {string} stream @param {string[]} users */
export async function listReaders(chat, conv, stream, users) {
  const [{ era }, log] = [chat.data, await unbrokenLog(chat.data)];
  const old = storedReaders(chat, conv);
  const streams = old?.era === era && old.log === log ? old.streams : {};
  if (`${streams[stream]}` !== `${users}`)
    await store(chat, conv, { era, log, streams: { ...streams, [stream]: users } });
}

/** Lists users until their removal: the next keys can lack them, and those after them have them again. @param {ChatPort} chat @param {Conv} conv @param {string[]} users */
export const keepListed = (chat, conv, users) =>
  listReaders(chat, conv, REPORTED, [...new Set([...(storedReaders(chat, conv)?.streams[REPORTED] ?? []), ...users])]);

/** @param {ChatPort} chat @param {Conv} conv @param {(user: string) => boolean} stays */
export async function unlistReaders(chat, conv, stays) {
  const old = storedReaders(chat, conv);
  if (!old) return;
  const streams = Object.entries(old.streams).map(([stream, users]) => [stream, users.filter(stays)]);
  await store(chat, conv, stays(chat.user) ? { ...old, streams: Object.fromEntries(streams) } : undefined);
}

/** @param {ChatPort} chat @param {Conv} conv @returns {ReadersRow | undefined} */
const storedReaders = ({ data }, conv) => data.tables.self.get(readersKey(conv));

/** @param {ChatPort} chat @param {Conv} conv @param {ReadersRow} [row] */
const store = ({ data }, conv, row) => data.commit([{ table: "self", key: readersKey(conv), row, conv }]);
