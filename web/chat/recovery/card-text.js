// Card text: the content of the QR code on a recovery card. Pure rules.
//
//   rookery-recovery-1 USER CODE
//
// The text is no address, so the code reaches no browser history.

const FORMAT = "rookery-recovery-1";

/** @param {string} user @param {string} code */
export const cardText = (user, code) => [FORMAT, user, code.replaceAll(" ", "")].join(" ");

/** Returns undefined for any other text. @param {string} text */
export function readCardText(text) {
  const [format, user, code, ...rest] = text.trim().split(" ");
  return format === FORMAT && code && !rest.length ? { user, code } : undefined;
}
