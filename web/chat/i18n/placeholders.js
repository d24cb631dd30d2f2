// Placeholders: prepares the values of plain placeholders such as `{name}`, which the ICU library inserts unchanged.

/** Type of a plain placeholder in the syntax tree of the library. */
const PLAIN = 1;

const RIGHT_TO_LEFT = /(?=\p{L})[\u0590-\u08ff\ufb1d-\ufdff\ufe70-\ufefc]/u;
const LEFT_TO_RIGHT = new RegExp(`(?!${RIGHT_TO_LEFT.source})\\p{L}`, "u");

/** Returns the name of a value's shown form. A plural needs the number itself, too. @param {string} name */
const shownName = (name) => `${name} shown`;

/** Makes the plain placeholders of a parsed text take the shown forms of their values. @param {any[]} elements */
export function useShownValues(elements) {
  for (const element of elements) {
    if (element.type === PLAIN) element.value = shownName(element.value);
    for (const { value } of Object.values(element.options ?? {})) useShownValues(value);
  }
}

/**
 * Adds the shown form of each value. Numbers get the regional form. In a sentence with both directions, a text against
 * the direction of the page is isolated, so that it does not reorder its neighbours.
 *
 * @param {Record<string, unknown>} values @param {string} text Sentence with the placeholders.
 * @param {"ltr" | "rtl"} direction @param {(value: number) => string} formatNumber
 */
export function withShownValues(values, text, direction, formatNumber) {
  const hasRightToLeft = [text, ...Object.values(values)].some(
    (each) => typeof each === "string" && RIGHT_TO_LEFT.test(each),
  );
  const opposite = direction === "rtl" ? LEFT_TO_RIGHT : RIGHT_TO_LEFT;
  const shown = (/** @type {unknown} */ value) => {
    if (typeof value === "number") return formatNumber(value);
    return hasRightToLeft && typeof value === "string" && opposite.test(value) ? `\u2068${value}\u2069` : value;
  };
  const all = { ...values };
  for (const [name, value] of Object.entries(values)) all[shownName(name)] = shown(value);
  return all;
}
