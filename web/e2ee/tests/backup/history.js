// Invented history: stored messages that no node has, as after years of use.

import { randomBytes, randomInt } from "node:crypto";
import { placeOf } from "../../../client/model/row.js";

const DIGITS = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";
const START = Date.UTC(2020, 0);
let count = 0;

/** Returns 20 to 100 random characters, which compress worse than any language. */
export const randomText = () =>
  randomBytes(randomInt(15, 76))
    .toString("base64")
    .toLowerCase()
    .replace(/[\d+/=]/g, " ");

/** Returns the changes that store messages, each newer than all before. @param {`u:${string}`} conv @param {(string | object)[]} contents */
export function oldMessages(conv, contents) {
  const rows = contents.map((content) => {
    const at = START + ++count * 60_000 + randomInt(60_000);
    const time = Array.from(at.toString(32).padStart(10, "0"), (digit) => parseInt(digit, 32));
    const mid = [...time, ...randomBytes(16)].map((value) => DIGITS[value % 32]).join("");
    const fields = typeof content === "string" ? { body: content } : content;
    return { conv, mid, at, n: count, seq: count, era: -1, from: conv.slice(2), kind: "text", ...fields };
  });
  return [
    ...rows.map((row) => ({ table: "messages", key: [conv, placeOf(row)], row })),
    { table: "floors", key: conv, row: 0 },
  ];
}
