// Elements for the texts of messages: links, mentions and marks, and previews with icons.

import { isUnencrypted } from "../../client/internal.js";
import { t, tNodes } from "../i18n/translation.js";
import { bdi, el, emit } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { withIsolatedNumbers } from "./digit-groups.js";
import { kindOf, preview } from "./kinds/table.js";
import { atMarks, ELEMENTS, formOf, lengthOf, mediaOf, partsOf } from "./message-text.js";
import { paragraphsOf } from "./paragraphs.js";
import { atSpans } from "./spans.js";

/** @import { Message } from "../../client/rookery.js" */
/** @import { NameOf } from "./message-text.js" */

/** Elements for the styles of spans. A block of code scrolls sideways, so the keyboard must reach it. */
const STYLES = /** @type {const} */ ({
  bold: ["strong"],
  italic: ["em"],
  underline: ["u"],
  strike: ["s"],
  code: ["code"],
  pre: ["pre", { dir: "ltr", tabIndex: 0 }],
  quote: ["blockquote", { class: "paragraph", dir: "auto" }],
});

/**
 * Creates the nodes for the text or the caption of a message. With spans, it has no marks.
 *
 * @param {Message} message @param {string} body @param {NameOf} nameOf @param {boolean} [isInert] As for `textNodes`.
 */
export function writtenNodes({ mentions, spans }, body, nameOf, isInert) {
  if (!spans) return textNodes(body, mentions, nameOf, isInert);
  return atSpans(body, spans, rangeConverter(body, partsOf(body, mentions), nameOf, isInert), (style, inner) => {
    const [tag, properties] = STYLES[style];
    return el(tag, properties, ...inner);
  });
}

/**
 * Creates the nodes of a text with marks.
 *
 * @param {string} body
 * @param {readonly string[]} mentions
 * @param {NameOf} nameOf
 * @param {boolean} [isInert] Whether links stay text.
 * @returns {(Node | string)[]}
 */
export function textNodes(body, mentions, nameOf, isInert) {
  const inline = (/** @type {string} */ text) => inlineNodes(text, mentions, nameOf, isInert);
  return paragraphsOf(body).flatMap((paragraph) => {
    if (typeof paragraph === "string") return inline(paragraph);
    const { tag, lines } = paragraph;
    const children =
      tag === "blockquote"
        ? inline(lines.map(({ text }) => text).join("\n"))
        : lines.map(({ text, value }) => el("li", { value }, el("span", {}, ...inline(text))));
    return el(tag, { class: "paragraph", dir: "auto" }, ...children);
  });
}

/** Creates the links, mentions and marks of one paragraph. @type {typeof textNodes} */
function inlineNodes(body, mentions, nameOf, isInert) {
  const parts = partsOf(body, mentions);
  return atMarks(body, parts, rangeConverter(body, parts, nameOf, isInert), (mark, inner) => [
    el(ELEMENTS[mark], mark === "```" ? { class: "block" } : {}, ...inner),
  ]);
}

/**
 * Returns a function that creates the links, mentions and plain parts in a range of a text.
 *
 * @param {string} body @param {ReturnType<typeof partsOf>} parts @param {NameOf} nameOf @param {boolean} [isInert]
 * @returns {(from: number, to: number) => (Node | string)[]}
 */
function rangeConverter(body, parts, nameOf, isInert) {
  let end = 0;
  const placed = parts.map((part) => ({ ...part, from: end, to: (end += part.text.length) }));
  const nodes = (/** @type {{ text: string, link?: string, user?: string }} */ { text, link, user }) => {
    if (link && !isInert)
      return el("a", { href: link, dir: "ltr", target: "_blank", rel: "noopener noreferrer", text });
    if (!user) return withIsolatedNumbers(text, (number) => el("bdi", { dir: "ltr", text: number }), body);
    const open = (/** @type {Event} */ event) =>
      emit(/** @type {Element} */ (event.currentTarget), "open-sheet", { name: "person", user });
    return el("button", { type: "button", class: "mention", onclick: open }, bdi(`@${nameOf(user)}`));
  };
  return (from, to) =>
    placed
      .filter((part) => from < to && part.from < to && part.to > from)
      .flatMap((part) => nodes({ ...part, text: part.text.slice(Math.max(0, from - part.from), to - part.from) }));
}

/**
 * The same as `preview`, with an icon before the name or caption of a file.
 *
 * @param {Message} message
 * @param {NameOf} nameOf
 * @param {string} me
 * @returns {(Node | string)[]}
 */
export function previewNodes(message, nameOf, me) {
  const mark =
    isUnencrypted(message) && !message.erased
      ? [icon("lock-open"), el("span", { class: "unseen" }, t("Not encrypted:"), " ")]
      : [];
  return [...mark, ...contentNodes(message, nameOf, me)];
}

/** @param {Message} message @param {NameOf} nameOf @param {string} me @returns {(Node | string)[]} */
function contentNodes(message, nameOf, me) {
  if (message.blocked) return [icon("block"), preview(message, nameOf, me)];
  const name = !message.erased && kindOf(message).sign(message).icon;
  const sign = name ? [icon(name)] : [];
  const media = mediaOf(message);
  if (!media?.ms || formOf(media) !== "voice") return [...sign, preview(message, nameOf, me)];
  return [...sign, el("span", { class: "unseen" }, t("Voice message"), ", "), lengthOf(media.ms)];
}

/** Returns the author's name as it stands before a message. @param {string} name */
export const authorPrefix = (name) => [...tNodes("{name}:", { name: bdi(name) }), " "];
