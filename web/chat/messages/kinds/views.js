// Views of the message kinds: the content of a bubble, for each entry of `table.js`.

import { t } from "../../i18n/translation.js";
import { el, emit } from "../../ui/element.js";
import { icon } from "../../ui/icon.js";
import { toastError } from "../../ui/toast.js";
import { cardNode } from "../card-node.js";
import { writtenNodes } from "../message-nodes.js";
import { missingFileOf, missingFileText } from "../missing-files.js";
import { pollNode } from "../poll.js";
import { previewCard, previewOf } from "../preview-card.js";
import { callOf } from "./call.js";
import { unnamedVotesOf } from "./poll.js";
import { kindOf } from "./table.js";
import { unknown } from "./unknown.js";

/** @import { Message } from "../../../client/rookery.js" */
/** @import { Context, MessageRow } from "../message-row.js" */
/** @import { KINDS } from "./table.js" */
/** `meta` has time and check marks. @typedef {(message: Message, place: { row: MessageRow, context: Context, meta: Element }) => Element} View */

/** A text with more characters or lines is folded. */
const FOLDED_FROM = { characters: 1_500, lines: 25 };
/** Rows whose text the user has unfolded. @type {WeakSet<MessageRow>} */
const unfolded = new WeakSet();

/** @param {string} text */
const isLong = (text) => text.length > FOLDED_FROM.characters || text.split("\n").length > FOLDED_FROM.lines;

/** Shows the beginning of a text, and a button for the rest. @param {(Node | string)[]} nodes @param {MessageRow} row */
function folded(nodes, row) {
  const text = el("div", { class: "folded" }, ...nodes);
  const unfold = () => {
    unfolded.add(row);
    row.focus({ preventScroll: true });
    text.replaceWith(...text.childNodes);
    button.remove();
  };
  const button = el("button", {
    type: "button",
    class: "link",
    text: t("Read more"),
    "data-for": "unfold",
    onclick: unfold,
  });
  return [text, button];
}

/** @param {(Node | undefined)[]} nodes */
const block = (...nodes) => el("div", { class: "text" }, ...nodes);

/**
 * The row itself shows files and unreadable messages, because it joins several of them.
 *
 * @type {Record<Exclude<keyof typeof KINDS, "media" | "mls">, View>}
 */
const VIEWS = {
  text(message, { row, context: { nameOf, request }, meta }) {
    const card = !message.spans && cardNode(message, request);
    if (card) return block(card, meta);
    const missing = missingFileOf(message);
    const nodes = writtenNodes(message, missing ? (missing.caption ?? "") : message.body, nameOf, request);
    if (missing) {
      const line = el(
        missing.caption ? "div" : "span",
        { class: "missing-file" },
        icon("file"),
        missingFileText(missing),
      );
      return el("div", { class: "text", dir: missing.caption && "auto" }, line, ...nodes, meta);
    }
    const linked = !request && previewOf(message);
    const words = isLong(message.body) && !unfolded.has(row) ? folded(nodes, row) : nodes;
    return el("div", { class: "text", dir: "auto" }, linked ? previewCard(linked) : null, ...words, meta);
  },
  poll(message, { row, context, meta }) {
    const vote = (/** @type {number[]} */ options) => void context.talk.vote(message, options).catch(toastError);
    const showVotes = () => emit(row, "open-sheet", { name: "message-info", message });
    const poll = message.poll && { ...message.poll, unnamed: unnamedVotesOf(message) };
    return block(poll && pollNode(poll, context, vote, showVotes), meta);
  },
  location: (message, { context, meta }) => block(cardNode(message, context.request), meta),
  call(message, { row, meta }) {
    const { text, isVideo, isMissed } = callOf(message) ?? {};
    const button = el(
      "button",
      {
        type: "button",
        class: `call-line${isMissed ? " missed" : ""}`,
        "data-for": "call",
        onclick: () => emit(row, "start-call", { conv: message.conv, video: isVideo }),
      },
      icon(isVideo ? "video" : "phone"),
      el("span", {}, el("b", { text }), el("small", { text: isMissed ? t("Call back") : t("Call again") })),
    );
    return block(button, meta);
  },
  "payment-request"({ body }, { meta }) {
    const card = document.createElement("payment-card");
    card.dataset.body = body;
    return block(card, meta);
  },
};

/** @type {View} */
export function viewOf(message, place) {
  if (kindOf(message) !== unknown) return VIEWS[/** @type {keyof typeof VIEWS} */ (message.kind)](message, place);
  return el("div", { class: "text erased" }, icon("info"), t("This kind of message cannot be shown here"), place.meta);
}
