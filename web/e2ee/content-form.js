// Content form: the fields of an encrypted content, as this device stores them and as JSON has them. Pure rules.
//
// Fields that only other clients know stay with the content as `unknown`, for other devices and for the backup.

import { CONTENT_FIELDS, contentFieldsIn } from "../client/encryption-port.js";
import { readEnvelope } from "./envelope.js";

/** @import { ContentFields } from "../client/rookery.js" */
/** @import { Envelope } from "./envelope.js" */
/** @typedef {ContentFields & { e?: Envelope, formerKeys?: boolean, unknown?: Record<string, unknown> }} Fields */
/** Id of a record in `earlier-messages/audiences.js`, and time of the encryption. @typedef {{ audience?: [id: string, at: number] }} Recorded */

/** Names with a meaning in answers, shared histories or lines of the backup. With these, a sender could move or erase a message. */
const RESERVED = new Set([
  ...["mid", "kind", "body", "conv", "from", "at", "seq", "n", "epoch", "restores", "reply_to", "client", "ttl_s"],
  ...["extra", "erased", "deleted", "change", "id", "contact", "talk", "setting", "notes", "e", ...CONTENT_FIELDS],
  ...["audience", "coverage", "formerKeys"],
]);
/** Deepest nesting of an unknown field. */
const DEPTH_MAX = 16;

/** @param {unknown} value @param {number} depth @returns {boolean} */
const isFlatterThan = (value, depth) =>
  !value ||
  typeof value !== "object" ||
  (depth > 0 && Object.values(value).every((each) => isFlatterThan(each, depth - 1)));

/** Reads the fields of a content, or of a line that has one. @param {Record<string, unknown>} json @returns {Fields} */
export function readFields(json) {
  const unknown = Object.entries(json).filter(
    ([name, value]) => !RESERVED.has(name) && value !== undefined && isFlatterThan(value, DEPTH_MAX),
  );
  return fieldsIn({
    ...json,
    e: readEnvelope(json.e),
    unknown: unknown.length ? Object.fromEntries(unknown) : undefined,
  });
}

/** Returns the fields of a stored content or message. @param {Fields} stored @returns {Fields} */
export const fieldsIn = ({ e, formerKeys, unknown, ...others }) => ({
  ...contentFieldsIn(others),
  ...(e && { e }),
  ...(formerKeys && { formerKeys: true }),
  ...(unknown && { unknown }),
});

/** Returns the same in the form for JSON. @param {Fields} stored */
export function writtenFields(stored) {
  const { unknown, ...fields } = fieldsIn(stored);
  // An earlier release has stored it among the unknown fields.
  const { audience, ...others } = unknown ?? {};
  return { ...others, ...fields };
}

/** Returns the field that names the record of an own message's readers. No other user may get it. @param {{ audience?: unknown }} message @returns {Recorded} */
export const audienceIn = ({ audience }) =>
  Array.isArray(audience) && typeof audience[0] === "string" && Number.isSafeInteger(audience[1])
    ? { audience: [audience[0], audience[1]] }
    : {};
