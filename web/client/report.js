// Report: reveals chosen messages of a conversation to the operator.

import { newCid } from "./kinds.js";
import { fileOf } from "./media/file.js";

/** @import * as rookery from "./rookery.js" */
/** @import { Talk } from "./talk.js" */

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
  if (!media || !isValid(media)) return { from, at, mid, text: wellFormed(body) };
  const { id, key, sha256, size, pack, type, name, text = "" } = media;
  const file = { id, key, sha256, size, pack, type: wellFormed(type), name: name && wellFormed(name) };
  return { from, at, mid, text: wellFormed(text), file };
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
