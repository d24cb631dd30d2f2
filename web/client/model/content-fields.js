// Content fields: the optional parts of an encrypted content, beside `kind` and `body`. Nodes never get them, and never set them.
// Other programs can write anything, so each field has a reader that leaves out invalid parts.

/** @import { Button, ContentFields, LinkPreview, Quote, Span } from "../rookery.js" */

/** Maximum size of the picture of a link preview, in bytes. */
export const PREVIEW_PICTURE_MAX = 8_192;
const URL_MAX = 2_048;
const STYLES = ["bold", "italic", "underline", "strike", "code", "pre", "quote"];
const SPANS_MAX = 100;
/** Maximum numbers of buttons: below a message, and in a row. */
const BUTTONS_MAX = 100;
const ROW_MAX = 8;
/** Maximum sizes of a button's text and of its data, in bytes. */
const LABEL_MAX = 256;
const DATA_MAX = 64;

const READERS = Object.entries({ preview: readPreview, spans: readSpans, buttons: readButtons, quote: readQuote });

/** Names of all fields. */
export const CONTENT_FIELDS = READERS.map(([name]) => name);

/** Returns the valid fields of a content, a row or a draft. @param {object} content @returns {ContentFields} */
export function contentFieldsIn(content) {
  /** @type {Record<string, unknown>} */
  const fields = {};
  for (const [name, read] of READERS) {
    const given = Object(content)[name] ?? (name === "quote" && Object(content).preview?.quote);
    const value = given && read(given);
    if (value) fields[name] = value;
  }
  return fields;
}

/**
 * Returns the fields of a draft for its row in the outbox. A tab of 0.6.0 or before would send an unknown field to the nodes.
 * So the quote waits inside `preview`, which that tab never sends as it is.
 *
 * @param {object} draft
 */
export function outboxFieldsOf(draft) {
  const { quote, ...fields } = contentFieldsIn(draft);
  return quote ? { ...fields, preview: { ...fields.preview, quote } } : fields;
}

/** Returns a copy without these fields. @template {object} T @param {T} content @returns {T} */
export function withoutContentFields(content) {
  const copy = Object({ ...content });
  for (const name of CONTENT_FIELDS) delete copy[name];
  return copy;
}

/** Returns the fields of a message after an edit, which replaces all but the preview and the quote. @param {ContentFields} message @param {ContentFields} edit */
export const editedFields = ({ preview, quote }, edit) => contentFieldsIn({ ...edit, preview, quote });

/** @param {unknown} text @param {number} max In characters. */
const fits = (text, max) => typeof text === "string" && text.length <= max;

/** @param {unknown} text @param {number} max In bytes. */
const hasBytes = (text, max) => !!text && fits(text, max) && new TextEncoder().encode(`${text}`).length <= max;

/** @param {unknown} value @param {number} max @returns {any[]} */
const itemsOf = (value, max) => (Array.isArray(value) ? value.slice(0, max) : []);

/** @param {any} preview @returns {LinkPreview | undefined} */
function readPreview({ url, title, description, picture }) {
  if (!fits(url, URL_MAX) || !fits(title, 300)) return;
  const hasPicture =
    fits(picture, PREVIEW_PICTURE_MAX * 1.4) && /^data:image\/(jpeg|webp);base64,[\w+/=]+$/.test(picture);
  return { url, title, ...(fits(description, 600) && { description }), ...(hasPicture && { picture }) };
}

/** A quote has no text, so that its sender cannot invent one. @param {any} quote @returns {Quote | undefined} */
function readQuote({ conv, mid }) {
  if (fits(conv, 66) && /^g:[\w.-]+$/.test(conv) && fits(mid, 26) && /^[\dA-Z]{26}$/.test(mid)) return { conv, mid };
}

/** An empty list stays, because it switches the marks of a text off. @param {unknown} spans @returns {Span[] | undefined} */
function readSpans(spans) {
  if (!Array.isArray(spans)) return;
  return itemsOf(spans, SPANS_MAX).flatMap((span) => {
    const [start, length, style] = itemsOf(span, 3);
    const isRange = [start, length].every(Number.isSafeInteger) && start >= 0 && length > 0;
    return isRange && STYLES.includes(style) ? [/** @type {Span} */ ([start, length, style])] : [];
  });
}

/** @param {unknown} given @returns {Button[][] | undefined} */
function readButtons(given) {
  const rows = [];
  let left = BUTTONS_MAX;
  for (const row of itemsOf(given, BUTTONS_MAX)) {
    const buttons = itemsOf(row, Math.min(ROW_MAX, left)).flatMap((button) => readButton(Object(button)) ?? []);
    left -= buttons.length;
    if (buttons.length) rows.push(buttons);
  }
  return rows.length ? rows : undefined;
}

/** @param {any} button @returns {Button | undefined} */
function readButton({ text, data, url }) {
  if (!hasBytes(text, LABEL_MAX)) return;
  if (hasBytes(data, DATA_MAX)) return { text, data };
  if (fits(url, URL_MAX) && /^https?:\/\/\S+$/i.test(url)) return { text, url };
}
