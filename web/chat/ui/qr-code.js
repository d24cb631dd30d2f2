// QR codes of payment requests, with uqr.

import { encode } from "uqr";

/** Longest text in bytes. The standard for transfers (EPC069-12) allows version 13 with the error correction level M. */
const BYTES_MAX = 331;

/** Returns the rows of a code, without a border. Dark modules are `true`. @param {string} text @returns {boolean[][]} */
export function qrCode(text) {
  const bytes = [...new TextEncoder().encode(text)];
  if (bytes.length > BYTES_MAX)
    throw new RangeError(`the text has ${bytes.length} bytes, and the limit of this QR code is ${BYTES_MAX}`);
  return encode(bytes, { ecc: "M", border: 0 }).data;
}
