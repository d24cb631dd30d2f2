// JSON of other programs: reads values that can have any form.

/** @param {string} json */
export function parse(json) {
  try {
    return JSON.parse(json);
  } catch {
    // The caller reports that the file is no export.
    return undefined;
  }
}

/** @param {unknown} value */
export const text = (value) => (typeof value === "string" ? value : "");

/** @param {unknown} value @returns {Record<string, any>[]} */
export const list = (value) => (Array.isArray(value) ? value.filter((item) => item && typeof item === "object") : []);

/** @param {unknown} value @returns {string[]} */
export const texts = (value) => (Array.isArray(value) ? value.filter((item) => typeof item === "string") : []);

/** Backslash with the character behind it, or a control character outside of the white space of JSON. */
const ESCAPE = /\\x([\da-f]{2})|\\[^]|[^\P{Cc}\t\n\r\x7f-\x9f]/giu;
/** Value of this field without its quotation marks. */
const BARE_ID = /("document_id": {0,9})(?=[^"\s])[^"{}\r\n]{0,300}?(?=,?\s{0,99}["}])/g;

/** Mends the two faults of the JSON that Telegram Desktop wrote from 2022 to 2024. @param {string} json */
export const repaired = (json) =>
  json
    .replace(ESCAPE, (found, code) => {
      if (code) return `\\u00${code}`;
      return found.length > 1 ? found : JSON.stringify(found).slice(1, -1);
    })
    .replace(BARE_ID, '$1""');
