// Paragraphs of a text: quotes, lists, and the plain lines between them. Pure rules, without elements.

import { hasWord } from "./message-text.js";

/** A block of code hides its lines. A list needs two lines, because `3. Mai` is a date. */
const PARAGRAPH =
  /```[^]+?```|(?<blockquote>(?:^> (?!.*```).*\n?)+)|(?<ul>(?:^[-*•] (?!.*```).+\n?){2,})|(?<ol>(?:^[1-9]\d?\. (?!.*```).+\n?){2,})/gm;
const TAGS = /** @type {const} */ (["blockquote", "ul", "ol"]);

/** Line without its sign. `value` is the number that the author wrote. @typedef {{ text: string, value?: number }} Line */

/** @param {string} body @returns {(string | { tag: (typeof TAGS)[number], lines: Line[] })[]} */
export function paragraphsOf(body) {
  const paragraphs = [];
  let end = 0;
  for (const { 0: found, index, groups } of body.matchAll(PARAGRAPH)) {
    const tag = TAGS.find((name) => groups?.[name]);
    if (!tag) continue;
    const lines = found.split("\n").filter(Boolean).map(lineOf);
    // `> <` is a face, and `* * *` an ornament.
    if (!lines.some(({ text }) => hasWord(text))) continue;
    paragraphs.push(body.slice(end, index), { tag, lines });
    end = index + found.length;
  }
  return [...paragraphs, body.slice(end)].filter(Boolean);
}

/** @param {string} line @returns {Line} */
const lineOf = (line) => ({ text: line.slice(line.indexOf(" ") + 1), value: parseInt(line, 10) || undefined });
