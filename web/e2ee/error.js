// Error of the encryption that a user sees: an English reason with a stable code for translations.

/** @import { SealReasonCode } from "./seal.js" */

export class SealError extends Error {
  /** @param {SealReasonCode | undefined} reasonCode @param {string} message @param {ErrorOptions} [options] */
  constructor(reasonCode, message, options) {
    super(message, options);
    this.reasonCode = reasonCode;
  }
}
