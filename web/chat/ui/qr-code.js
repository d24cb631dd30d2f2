// QR codes: encodes them with uqr, and draws them.

import { encode } from "uqr";

/** Longest text in bytes. The standard for transfers (EPC069-12) allows version 13 with the error correction level M. */
const BYTES_MAX = 331;
/** Size of the QR code, in modules of the border and in pixels of a module. */
const BORDER = 4;
const MODULE = 6;

/** Returns the rows of a code, without a border. Dark modules are `true`. @param {string} text @returns {boolean[][]} */
export function qrCode(text) {
  const bytes = [...new TextEncoder().encode(text)];
  if (bytes.length > BYTES_MAX)
    throw new RangeError(`the text has ${bytes.length} bytes, and the limit of this QR code is ${BYTES_MAX}`);
  return encode(bytes, { ecc: "M", border: 0 }).data;
}

/** Returns a code as an element. @param {string} text @param {string} label Text for screen readers. */
export function qrPicture(text, label) {
  return Object.assign(new Image(), { className: "qr-code", alt: label, src: drawCode(qrCode(text)) });
}

/** Returns the address of a picture that phones can save and give to another app. @param {readonly (readonly boolean[])[]} code */
export function drawCode(code) {
  const canvas = document.createElement("canvas");
  canvas.width = canvas.height = (code.length + 2 * BORDER) * MODULE;
  const context = /** @type {CanvasRenderingContext2D} */ (canvas.getContext("2d"));
  context.fillStyle = "#fff";
  context.fillRect(0, 0, canvas.width, canvas.height);
  context.fillStyle = "#000";
  code.forEach((row, y) =>
    row.forEach((isDark, x) => {
      if (isDark) context.fillRect((x + BORDER) * MODULE, (y + BORDER) * MODULE, MODULE, MODULE);
    }),
  );
  return canvas.toDataURL();
}
