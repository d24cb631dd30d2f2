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
  const modules = code.flatMap((row, y) => row.map((isDark, x) => ({ x: x + BORDER, y: y + BORDER, isDark })));
  const dark = modules.filter(({ isDark }) => isDark);
  for (const { x, y } of dark) context.fillRect(x * MODULE, y * MODULE, MODULE, MODULE);
  const { data, width } = context.getImageData(0, 0, canvas.width, canvas.height);
  const isTrue = modules.every(({ x, y, isDark }) => data[(y * width + x) * MODULE * 4] < 128 === isDark);
  return isTrue ? canvas.toDataURL() : vectorPicture(dark, width);
}

/** Picture for a browser that guards its canvas. Few other apps read this format. @param {{ x: number, y: number }[]} dark @param {number} width */
function vectorPicture(dark, width) {
  const side = width / MODULE;
  const path = dark.map(({ x, y }) => `M${x} ${y}h1v1h-1z`).join("");
  const size = `width="${width}" height="${width}" viewBox="0 0 ${side} ${side}"`;
  const shapes = `<path fill="white" d="M0 0h${side}v${side}H0z"/><path d="${path}"/>`;
  const picture = `<svg xmlns="http://www.w3.org/2000/svg" ${size} shape-rendering="crispEdges">${shapes}</svg>`;
  return `data:image/svg+xml,${encodeURIComponent(picture)}`;
}
