// Polls in a WhatsApp export: a label, the question, and a line with its number of votes for each option.

import { asciiDigits } from "../../../client/internal.js";
import { MARKS } from "./lines.js";

/** `POLL:` and `OPTION: Yes (2 votes)`. People write lists of this form, too, so a poll in another language stays a text. */
const HEAD =
  /^(POLL|POLLING|UMFRAGE|ENCUESTA|SONDAGE|ENQUETE|SONDAGGIO|PEILING|ANKET|ОПРОС|استطلاع|पोल|投票|アンケート|투표) ?[:：]$/;
const OPTION =
  /^([\p{Lu}\p{Lo}\p{M} ]{2,24})[:：] ?(.{1,200}) ?[(（][^()\p{Nd}]{0,20}(\p{Nd}{1,6})[^()\p{Nd}]{1,20}[)）]$/u;
/** Longest poll. WhatsApp allows 12 options of 100 characters. */
const LENGTH_MAX = 2_500;

/** @param {string} text @returns {import("../archive.js").ArchivedMessage["poll"]} */
export function pollIn(text) {
  if (text.length > LENGTH_MAX || !text.includes("\n")) return undefined;
  const [head, ...lines] = text.replace(MARKS, "").trim().split("\n");
  if (!HEAD.test(head)) return undefined;
  const start = lines.findLastIndex((line) => !OPTION.test(line)) + 1;
  const found = lines.slice(start).map((line) => /** @type {RegExpExecArray} */ (OPTION.exec(line)));
  const question = lines.slice(0, start).join("\n").trim();
  // A typed list has another label in each line.
  if (!question || !found.length || found.some(([, label]) => label !== found[0][1])) return undefined;
  const counts = found.map(([, , , count]) => Number(asciiDigits(count)) || 0);
  const options = found.map(([, , option]) => ({ text: option.trim(), people: [] }));
  // The export does not tell whether a person could choose several options.
  return { question, many: false, options, unnamed: { counts, voters: counts.reduce((sum, count) => sum + count) } };
}
