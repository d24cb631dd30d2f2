// Elements for the texts of messages: links, mentions and marks, and previews with icons.

import { isUnencrypted } from "../../client/internal.js";
import { t, tNodes } from "../i18n/translation.js";
import { bdi, el, emit } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { withIsolatedNumbers } from "./digit-groups.js";
import { kindOf, preview } from "./kinds/table.js";
import { atMarks, ELEMENTS, formOf, lengthOf, mediaOf, partsOf } from "./message-text.js";
import { paragraphsOf } from "./paragraphs.js";

/** @import { Message } from "../../client/rookery.js" */
/** @import { NameOf } from "./message-text.js" */

/**
 * Creates the nodes of a text.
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
  /** @type {(from: number, to: number) => (Node | string)[]} */
  const plain = (from, to) =>
    placed
      .filter((part) => from < to && part.from < to && part.to > from)
      .flatMap((part) => nodes({ ...part, text: part.text.slice(Math.max(0, from - part.from), to - part.from) }));
  return atMarks(body, parts, plain, (mark, inner) => [
    el(ELEMENTS[mark], mark === "```" ? { class: "block" } : {}, ...inner),
  ]);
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
