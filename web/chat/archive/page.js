// Page of an export: a whole chat that any browser shows, without a script and without a network.

import { withIsolatedNumbers } from "../messages/digit-groups.js";
import { isFewEmoji, partsOf } from "../messages/message-text.js";
import { STYLE } from "./page-style.js";
import { clock, date, dateWithWeekday, month, periodText } from "./date-formats.js";
import { directionOf } from "../i18n/language.js";
import { formatList, language, t } from "../i18n/translation.js";

/**
 * File of an exported message. Without `path`, it is not in the export.
 *
 * @typedef {{ path?: string, name: string, type: string, size: number, w?: number, h?: number, ms?: number, wave?: string,
 *   sticker?: boolean }} ExportedFile
 */

/**
 * Message of an export, with the field names of `messages.json`.
 *
 * @typedef {object} ExportedMessage
 * @property {string} id
 * @property {string} from
 * @property {number} at
 * @property {string} kind `note` is a sentence about the chat, such as `Ann added Bob`.
 * @property {string} [text]
 * @property {readonly string[]} [mentions]
 * @property {string} [reply_to]
 * @property {boolean} [edited]
 * @property {boolean} [forwarded]
 * @property {number} [expires_at]
 * @property {readonly { emoji: string, users: readonly string[] }[]} [reactions]
 * @property {{ question: string, many: boolean, options: readonly { text: string, users: readonly string[] }[],
 *   unnamed?: import("./archive.js").UnnamedVotes, closed?: { by?: string, at?: number } }} [poll]
 * @property {ExportedFile} [file]
 * @property {object} [location]
 */

/**
 * @typedef {object} Exported
 * @property {string} title
 * @property {string} me User who has made the export. Their messages are at the end of the line.
 * @property {boolean} isGroup
 * @property {number} at Time of the export.
 * @property {(user: string) => string} nameOf
 * @property {readonly ExportedMessage[]} messages In their order.
 */

/** Only this page itself may have styles, and nothing in it can run or load anything from elsewhere. */
const POLICY = "default-src 'none'; style-src 'unsafe-inline'; img-src 'self' file:; media-src 'self' file:";
/** Messages of one person in this time are one block. */
const BLOCK_MS = 5 * 60_000;
const ENTITIES = /** @type {Record<string, string>} */ ({
  "&": "&amp;",
  "<": "&lt;",
  ">": "&gt;",
  '"': "&quot;",
  "'": "&#39;",
});

/** Markup that needs no further escaping. */
class Html {
  /** @param {string} text */
  constructor(text) {
    this.text = text;
  }
}

/**
 * Makes markup. All values become text, except other markup. `false` and `undefined` are left out.
 * Prettier would add white space to templates with the tag `html`, and close their open elements.
 *
 * @param {TemplateStringsArray} strings
 * @param {unknown[]} values
 */
function markup(strings, ...values) {
  /** @param {unknown} value @returns {string} */
  const write = (value) =>
    value instanceof Html
      ? value.text
      : Array.isArray(value)
        ? value.map(write).join("")
        : value === false || value === undefined
          ? ""
          : // These characters are not allowed in HTML at all.
            String(value)
              .replace(/(?![\t\n\r])\p{Cc}|[\ufffe\uffff]/gu, "")
              .replace(/[&<>"']/g, (letter) => ENTITIES[letter] ?? "");
  return new Html(strings.map((string, index) => string + write(values[index])).join(""));
}

/**
 * Returns the page in parts.
 *
 * @param {Exported} chat
 * @returns {Generator<string>}
 */
export function* pageOf(chat) {
  const { title, messages, me, at, nameOf } = chat;
  const days = daysOf(messages);
  const written = messages.filter(({ kind }) => kind !== "note").length;
  const period = periodText(days[0]?.at ?? at, days.at(-1)?.at ?? at);
  const amount = t("{count, plural, one {# message} other {# messages}}", { count: written });
  const origin = t("Exported by {name} on {date}", { name: nameOf(me), date: date.format(at) });
  yield markup`<!doctype html>
<html lang="${language}" dir="${directionOf(language)}"><head><meta charset="utf-8"><title>${title}</title>
<meta http-equiv="Content-Security-Policy" content="${POLICY}"><meta name="referrer" content="no-referrer">
<meta name="viewport" content="width=device-width, initial-scale=1"><style>${new Html(STYLE)}</style></head><body>
<header><h1 dir="auto">${title}</h1><p>${amount} · ${period}</p>
<p><small>${origin}</small></p>${calendar(days)}</header>
<main>`.text;
  const byId = new Map(messages.map((message) => [message.id, message]));
  for (const { id, at: start, messages: list } of days) {
    yield markup`<section id="${id}"><h2>${dateWithWeekday.format(start)}</h2>\n`.text;
    for (const [index, message] of list.entries()) yield row(message, list[index - 1], byId, chat).text;
    yield "</section>\n";
  }
  yield markup`</main><footer>${t("End of the export")}</footer></body></html>\n`.text;
}

/** @param {readonly ExportedMessage[]} messages */
function daysOf(messages) {
  /** @type {{ id: string, at: number, messages: ExportedMessage[] }[]} */
  const days = [];
  let shown = "";
  for (const message of messages) {
    const name = new Date(message.at).toDateString();
    if (name !== shown) days.push({ id: `day-${days.length + 1}`, at: message.at, messages: [] });
    shown = name;
    days.at(-1)?.messages.push(message);
  }
  return days;
}

/** Links to the months of a long chat. @param {ReturnType<typeof daysOf>} days */
function calendar(days) {
  /** @type {Map<number, Map<string, string>>} */
  const years = new Map();
  for (const { id, at } of days) {
    const year = new Date(at).getFullYear();
    const months = years.get(year) ?? new Map();
    years.set(year, months);
    if (!months.has(month.format(at))) months.set(month.format(at), id);
  }
  const count = [...years.values()].reduce((sum, { size }) => sum + size, 0);
  const links = [...years].map(
    ([year, months]) =>
      markup`<b>${year}</b><div>${[...months].map(([name, id]) => markup`<a href="#${id}">${name}</a>`)}</div>`,
  );
  return count > 2 && markup`<nav aria-label="${t("Months")}">${links}</nav>`;
}

/**
 * @param {ExportedMessage} message
 * @param {ExportedMessage | undefined} before
 * @param {ReadonlyMap<string, ExportedMessage>} byId
 * @param {Exported} chat
 */
function row(message, before, byId, { me, isGroup, nameOf }) {
  const { id, from, at, kind, text = "", mentions = [], reactions = [], poll, file } = message;
  if (kind === "note") return markup`<p class="note">${text} · ${clock.format(at)}</p>\n`;
  const isOwn = from === me;
  const isNext = before?.from === from && before.kind !== "note" && at - before.at < BLOCK_MS;
  const isLarge = !file && !message.reply_to && isFewEmoji(text);
  const quoted = message.reply_to === undefined ? undefined : byId.get(message.reply_to);
  const marks = [message.forwarded && t("forwarded"), message.edited && t("edited"), clock.format(at)]
    .filter(Boolean)
    .join(" · ");
  const names = (/** @type {readonly string[]} */ users) => formatList(users.map(nameOf));
  const classes = [isOwn && "own", isNext && "next", isLarge && "large"].filter(Boolean).join(" ");
  const content = [
    isGroup && !isOwn && !isNext && markup`<b dir="auto" style="--hue:${hueOf(from)}">${nameOf(from)}</b>`,
    quoted && quoteNode(quoted, nameOf),
    file && fileNode(file),
    text && textNode(text, mentions, nameOf),
    poll && pollNode(poll, names),
    reactions.length > 0 && reactionsNode(reactions, names),
  ];
  return markup`<article id="m-${id}" class="${classes}">${content}<small>${marks}</small></article>\n`;
}

/** @param {ExportedMessage} quoted @param {Exported["nameOf"]} nameOf */
function quoteNode({ id, from, text, poll, file }, nameOf) {
  const start = (text || poll?.question || file?.name || "").slice(0, 200);
  return markup`<a class="quote" href="#m-${id}"><b dir="auto">${nameOf(from)}</b><span dir="auto">${start}</span></a>`;
}

/** @param {string} text @param {readonly string[]} mentions @param {Exported["nameOf"]} nameOf */
function textNode(text, mentions, nameOf) {
  const isolate = (/** @type {string} */ number) => markup`<bdi dir="ltr">${number}</bdi>`;
  const parts = partsOf(text, mentions).map((part) => {
    if (part.link) return markup`<a href="${part.link}" rel="noreferrer">${part.text}</a>`;
    return part.user ? markup`<b>@${nameOf(part.user)}</b>` : withIsolatedNumbers(part.text, isolate, text);
  });
  return markup`<p dir="auto">${parts}</p>`;
}

/** @param {NonNullable<ExportedMessage["poll"]>} poll @param {(users: readonly string[]) => string} names */
function pollNode({ question, options, unnamed, closed }, names) {
  const counts = options.map(({ users }, index) => users.length + (unnamed?.counts[index] ?? 0));
  const most = Math.max(1, ...counts);
  const rows = options.map(({ text, users }, index) => {
    const meter = markup`<meter value="${counts[index]}" max="${most}"></meter>`;
    return markup`<li dir="auto">${text} <small>${names(users)}</small>${meter}</li>`;
  });
  return markup`<b dir="auto">${question}</b><ul>${rows}</ul>${closed && markup`<small>${t("Poll closed")}</small>`}`;
}

/** @param {NonNullable<ExportedMessage["reactions"]>} reactions @param {(users: readonly string[]) => string} names */
function reactionsNode(reactions, names) {
  const marks = reactions.map(
    ({ emoji, users }) =>
      markup`<span title="${names(users)}">${emoji}${users.length > 1 && ` ${users.length}`}</span>`,
  );
  return markup`<div class="reactions">${marks}</div>`;
}

/** @param {ExportedFile} file */
function fileNode({ path, name, type, size, w, h }) {
  if (path === undefined) {
    const text = name ? t("{file} is not in this export", { file: name }) : t("File is not in this export");
    return markup`<p><small>${text}</small></p>`;
  }
  // In an address, some characters of names have another meaning.
  const address = path.split("/").map(encodeURIComponent).join("/");
  const isActive = path.endsWith(".txt");
  if (type.startsWith("image/") && !isActive) {
    const shape = w && h ? markup` width="${w}" height="${h}"` : "";
    return markup`<a href="${address}"><img src="${address}" alt="${name || t("Photo")}" loading="lazy"${shape}></a>`;
  }
  if (type.startsWith("video/")) return markup`<video src="${address}" controls preload="metadata"></video>`;
  if (type.startsWith("audio/")) return markup`<audio src="${address}" controls preload="none"></audio>`;
  const ending = name
    .slice(name.lastIndexOf(".") + 1)
    .slice(0, 4)
    .toUpperCase();
  const sizeText =
    size < 1_048_576
      ? t("{size} KB", { size: Math.ceil(size / 1_024) })
      : t("{size} MB", { size: Number((size / 1_048_576).toFixed(1)) });
  const label = markup`<span>${name}<small>${sizeText}</small></span>`;
  return markup`<a class="file" data-type="${ending || t("FILE")}" href="${address}">${label}</a>`;
}

/** Colour of a name, the same in the whole page. @param {string} user */
function hueOf(user) {
  let sum = 7;
  for (const letter of user) sum = (sum * 31 + (letter.codePointAt(0) ?? 0)) % 65_521;
  return (sum % 12) * 30;
}
