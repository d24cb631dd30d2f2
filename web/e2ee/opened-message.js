// Opened message: a stored message with its decrypted content.

import { outerKindOf } from "../client/encryption-port.js";
import { audienceIn, fieldsIn } from "./content-form.js";
import { corrections, envelopeOf } from "./envelope.js";

/** @import { Row } from "../client/encryption-port.js" */
/** @import { Content } from "./content-copies.js" */
/** @import { Header } from "./envelope.js" */
/** Conversation and sender of a message, by the device that has sent it again. Older clients send none. @typedef {{ conv?: string, from?: string }} Origin */
/** Content from another device. With `n`, it is a whole stored message. @typedef {Content & Header & Origin & { n?: number, origin?: Origin }} Handed */

/** Returns the time by which the chat lets messages disappear. @param {{ data: { clockAhead?: number } }} chat */
export const clusterTime = ({ data }) => Date.now() - (data.clockAhead ?? 0);

/** Returns what another device says about a message, in the form to store. @param {Handed} handed @returns {Handed} */
export function handedContent(handed) {
  const { kind, body, n, conv, from, origin = { conv, from } } = handed;
  return {
    kind,
    body,
    ...fieldsIn(handed),
    ...audienceIn(handed),
    ...(n !== undefined && { e: envelopeOf(handed) }),
    origin,
  };
}

/** Whether a node has delivered a message in the place that another device names. @param {Origin} message @param {Handed} handed */
export function isFrom(message, handed) {
  const { conv = message.conv, from = message.from } = handed.origin ?? handed;
  return conv === message.conv && from === message.from;
}

/** Returns the fields that replace those of an encrypted message. @param {Header & { at: number }} message @param {Content} content @param {number} [now] */
export function openedFields(message, content, now) {
  const { e, ...fields } = fieldsIn(content);
  return { kind: content.kind, body: content.body, ...fields, ...audienceIn(content), ...corrections(message, e, now) };
}

/**
 * Returns a stored message with its content. Undefined if it was readable before, is erased, or is another one.
 *
 * @param {Row} row @param {Handed} [handed] @param {number} [now] @returns {Row | undefined}
 */
export function opened(row, handed, now) {
  const isWaiting = handed && !row.erased && row.kind === outerKindOf(handed.kind);
  return isWaiting && isFrom(row, handed) ? { ...row, ...openedFields(row, handedContent(handed), now) } : undefined;
}
