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
