// Report: reveals chosen messages of a conversation to the operator.

import { newCid } from "../model/draft.js";
import { fileOf } from "../model/file.js";

/** @import * as rookery from "../rookery.js" */
/** @import { Talk } from "../conversations/talk.js" */

/** Maximum sizes of a quoted text, and of a file's name or type, in bytes of JSON. A report of one message always fits. */
const TEXT_MAX = 48 * 1_024;
const LABEL_MAX = 1_024;

/** @type {typeof rookery.sendReport} */
export async function sendReport(talk, { reason, comment = "", messages = [], cid = newCid() }) {
  const { chat, conv } = /** @type {Talk} */ (talk);
  const quoted = [...messages].sort((a, b) => a.at - b.at).map(quote);
  const { id } = await chat.call("POST /v1/reports", {
    cid,
    conv,
    reason,
    comment: wellFormed(comment),
    messages: quoted,
  });
  return id;
}

/** Returns a message as a report has it. Its author must not be able to make nodes refuse the report. @param {rookery.Message} message */
function quote(message) {
  const { from, at, mid, body } = message;
  const media = fileOf(message);
  if (!media || !isValid(media)) return { from, at, mid, text: excerpt(body, TEXT_MAX) };
  const { id, key, sha256, size, pack, type, name, text = "" } = media;
  const file = { id, key, sha256, size, pack, type: excerpt(type, LABEL_MAX), name: name && excerpt(name, LABEL_MAX) };
  return { from, at, mid, text: excerpt(text, TEXT_MAX), file };
}

/** Returns a text, without its middle if it is too long. @param {string} text @param {number} bytesMax */
function excerpt(text, bytesMax) {
  let quoted = wellFormed(text);
  let kept = Math.min(text.length, bytesMax) / 2;
  while (new Blob([JSON.stringify(quoted)]).size > bytesMax) {
    kept = Math.floor(kept * 0.9);
    quoted = wellFormed(`${text.slice(0, kept)} […] ${text.slice(-kept)}`);
  }
  return quoted;
}

/** Whether nodes accept the description of a file. The last character of a key has two unused bits. @param {rookery.MediaFile} file */
const isValid = ({ id = "", key, sha256 = "", size, pack = "gzip" }) =>
  /^[a-z2-7]{32}$/.test(id) &&
  /^[\w-]{42}[AEIMQUYcgkosw048]$/.test(key) &&
  /^[\da-f]{64}$/i.test(sha256) &&
  size <= 2 ** 47 &&
  pack === "gzip";

/** Replaces lone surrogates, which UTF-8 cannot encode. @param {string} text */
const wellFormed = (text) => text.replace(/[\ud800-\udfff]/gu, "\ufffd");
