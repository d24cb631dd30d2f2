// WhatsApp exports: messages, people and files in `_chat.txt` or `WhatsApp Chat with ….txt`.

import { nameFor } from "./text-file.js";
import { headOf, isBracketed, MARKS, ordersOf, timeOf } from "./whatsapp-lines.js";

/** @import { Archive, ArchivedMessage, DateOrder, Source } from "./archive.js" */
/** @import { Head } from "./whatsapp-lines.js" */

/** `<attached: photo.jpg>` of an iPhone, in any language. */
const ATTACHED = /[\u200e\u200f]*<[^<>:\n]{2,40}: ?([^<>/\\\n]+\.\w{1,8})>/;
/** `photo.jpg (file attached)` of Android, in any language. A caption follows in the next line. */
const FILE_FIRST = /^[\u200e\u200f]*([^<>/\\\n]+\.\w{1,8}) \([^()\n]{3,60}\)(?:\n|$)/;
/** Names that WhatsApp gives to photos, videos, voice messages and stickers. */
const OWN_NAME = /^(?:(?:IMG|VID|AUD|PTT|STK|DOC)-\d{8}-WA\d+|\d{8}-[A-Z]+-\d{4}-)/;
const OMITTED =
  /omi[st]|omess|omesso|weggelassen|ausgeschlossen|weggelaten|ocult|пропущ|отсутств|pomini|edilmedi|省略|略去|생략|除外|محذوف|excluid/i;
const EDITED =
  /[\s\u200e]+<[^<>:\n]*(?:edit|bearbeitet|modifi|bewerkt|изменен|düzenlendi|编辑|編輯|edytowa)[^<>\n]*>$/i;
const DELETED = new RegExp(
  `^(?:${[
    "this message was deleted",
    "you deleted this message",
    "diese nachricht wurde gelöscht",
    "du hast diese nachricht gelöscht",
    "se eliminó este mensaje",
    "eliminaste este mensaje",
    "este mensaje fue eliminado",
    "ce message a été supprimé",
    "vous avez supprimé ce message",
    "(?:essa |esta )?mensagem (?:foi )?apagada",
    "você apagou esta mensagem",
    "apagaste esta mensagem",
    "questo messaggio è stato eliminato",
    "hai eliminato questo messaggio",
    "dit bericht is verwijderd",
    "(?:je|u) hebt dit bericht verwijderd",
  ].join("|")})\\.?$`,
  "i",
);
/** Invisible mark before a text that WhatsApp itself has written, on iPhones. */
const BY_PROGRAM = /^\u200e/;
/** Polls and places have such a text, too: `POLL:`, `Location: https://…`. */
const WITH_LABEL = /^\u200e+[^\n:]{2,24}:/;

/**
 * Reads an export. Returns `undefined` if the text is none.
 *
 * @param {string} text Lines end with `\n`.
 * @param {{ name?: string, files?: ReadonlyMap<string, Source>, order?: DateOrder, now?: number }} [options] `name`: name
 *   of the file, which usually has the title of the chat.
 * @returns {Archive | undefined}
 */
export function readWhatsApp(text, { name = "", files = new Map(), order, now = Date.now() } = {}) {
  const parts = divide(text);
  if (!parts.length) return undefined;
  const heads = parts.map(({ head }) => head);
  const orders = ordersOf(heads, now);
  const chosen = order ?? orders[0] ?? "dmy";
  /** @type {ArchivedMessage[]} */
  const messages = [];
  /** @type {Map<string, number>} */
  const counts = new Map();
  /** @type {Map<string, number>} */
  const seen = new Map();
  const used = new Map();
  let notes = 0;
  let missing = 0;
  let last = 0;
  for (const { head, lines } of parts) {
    const message = messageOf(lines.join("\n"), files);
    const at = timeOf(head, chosen) || last;
    last = at;
    if (!message) {
      notes++;
      continue;
    }
    const { from, content, isMissing, file, ...others } = message;
    if (isMissing) missing++;
    const source = file === undefined ? undefined : files.get(file);
    if (source) used.set(file, source);
    // Equal messages of one minute are told apart by their number.
    const id = nameFor(`${head.text}\n${from}\n${content}${file ?? ""}`);
    const count = (seen.get(id) ?? 0) + 1;
    seen.set(id, count);
    counts.set(from, (counts.get(from) ?? 0) + 1);
    messages.push({
      id: count > 1 ? `${id}-${count}` : id,
      from,
      at,
      text: content,
      ...(source && { file }),
      ...others,
    });
  }
  if (!messages.length) return undefined;
  const people = [...counts].sort((a, b) => b[1] - a[1]).map(([id, count]) => ({ id, name: id, count }));
  return {
    source: "WhatsApp",
    id: nameFor(
      `WhatsApp\n${messages
        .slice(0, 3)
        .map(({ id }) => id)
        .join("\n")}`,
    ),
    title: titleOf(name),
    people,
    messages,
    files: used,
    notes,
    missing,
    ...(orders.length > 1 && {
      dates: /** @type {[DateOrder, DateOrder]} */ (chosen === orders[0] ? orders : orders.reverse()),
    }),
  };
}

/** Divides a text into messages. @param {string} text */
function divide(text) {
  /** @type {{ head: Head, lines: string[] }[]} */
  const parts = [];
  /** @type {boolean | undefined} */
  let bracketed;
  for (const full of text.split("\n")) {
    const line = full.trimEnd();
    const head = headOf(line, bracketed);
    if (head) {
      bracketed ??= isBracketed(head);
      parts.push({ head, lines: [head.rest] });
    } else if (parts.length) parts[parts.length - 1]?.lines.push(line);
    // A chat begins near the start. Other long texts are not searched to their end.
    else if (line.length > 10_000) return parts;
  }
  return parts;
}

/**
 * Returns `undefined` for a line about the chat itself, and for a deleted message.
 *
 * @param {string} text Author and text.
 * @param {ReadonlyMap<string, Source>} files
 */
function messageOf(text, files) {
  const colon = text.search(/:(?=\s|$|\u200e)/);
  const name = text.slice(0, Math.max(colon, 0));
  // `Ann changed the subject to “Lake: Sunday”` has no author.
  if (!name || name.length > 100 || /["“”„«»\n]/.test(name)) return undefined;
  // People who are not in the address book have a `~` before the name that they chose.
  const from = name.replace(MARKS, "").replace(/^~\s*/u, "").trim();
  const body = text
    .slice(colon + 1)
    .replace(/^ /, "")
    .trimEnd();
  const found = ATTACHED.exec(body) ?? FILE_FIRST.exec(body);
  const file = found?.[1]?.normalize("NFC");
  if (found && file !== undefined && (files.has(file) || OWN_NAME.test(file) || found[0].includes("<"))) {
    const isMissing = !files.has(file);
    const rest = body.replace(found[0], "").replace(MARKS, "").trim();
    const own = file.replace(/^\d{8}-/, "");
    // The name of a document stands before it a second time, sometimes with its number of pages.
    const caption = rest.startsWith(own) ? "" : rest;
    return {
      from,
      content: isMissing ? body.replace(MARKS, "").trim() : caption,
      file,
      isMissing,
      about: { name: own },
    };
  }
  const plain = body.replace(/^[\u200e\u200f]+/, "");
  const isMissing = OMITTED.test(plain) && (BY_PROGRAM.test(body) || /^<[^<>\n]+>$/.test(plain));
  if (DELETED.test(plain)) return undefined;
  if (BY_PROGRAM.test(body) && !isMissing && !WITH_LABEL.test(body)) return undefined;
  const edited = EDITED.test(plain);
  const content = (edited ? plain.replace(EDITED, "") : plain).replace(/(^|\n)\u200e+/g, "$1");
  return content ? { from, content, isMissing, ...(edited && { edited }) } : undefined;
}

/** Title of the chat in the name of its file: `WhatsApp Chat with Ann.txt`. @param {string} name */
function titleOf(name) {
  const plain = name
    .replace(MARKS, "")
    .replace(/\.(txt|zip)$/i, "")
    .replace(/ ?\(\d+\)$/, "")
    .replace(/_/g, " ");
  return /whatsapp.*?(?: - | (?:with|mit|con|com|avec|met|med|ile|с|z|do) )(.+)$/iu.exec(plain)?.[1]?.trim() ?? "";
}
