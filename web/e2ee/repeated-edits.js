// Repeated edits: encrypts an edit that has expired for a reader, or a notice about such edits in a group.
//
// Promises: a text is encrypted again only for the chain that its record names. A notice has no text, so each member who lacks an
// edit asks for it, and the rules for earlier messages decide. A node sees neither the edited message nor the kind.

import { EDITED, contentFieldsIn, noticeBody } from "../client/encryption-port.js";
import { forgetUnsent } from "./content-copies.js";
import { findAudience, isRecordedChain } from "./earlier-messages/audiences.js";
import { hashOf } from "./encoding.js";
import { envelopeOf } from "./envelope.js";

/** @import { Conv } from "../client/rookery.js" */
/** @import { Repetition, RepetitionOutcome } from "../client/encryption-port.js" */
/** @import { Content } from "./content-copies.js" */
/** @import { Recorded } from "./content-form.js" */
/** @import { Devices, Directory } from "./device-directory.js" */
/** @import { Vault } from "./vault.js" */
/**
 * Parts of the encryption that a repetition needs.
 *
 * @typedef {object} Parts
 * @property {Vault} vault
 * @property {Directory} directory
 * @property {(conv: Conv, content: Content, cid: string) => Promise<Content>} close
 * @property {(conv: Conv) => Promise<boolean>} isClear Whether the messages of a conversation are sent as they are.
 * @property {() => Promise<boolean>} isBehind Whether the backup or another device may still bring edits and erasures.
 */

/** Returns the message that repeats edits. Undefined if there must be none. @param {Parts} parts @param {Repetition} repetition @returns {Promise<RepetitionOutcome>} */
export async function sealRepetition(parts, { conv, edits, cid }) {
  const { vault, directory, close } = parts;
  if (conv[0] === "g") return close(conv, { kind: EDITED, body: noticeBody(edits) }, cid);
  if (await parts.isBehind()) return "later";
  const [edit] = edits;
  const { kind = "", body = "", reply_to: target = "" } = edit;
  // A node can have written clear text, which must not get the user's signature.
  if (!edit.audience) return (await parts.isClear(conv)) ? { kind, body, reply_to: target } : undefined;
  const mayRead = async (/** @type {Devices | undefined} */ chain) =>
    !chain?.isEnded && target > (chain?.withheldUpTo ?? "") && isRecorded(vault, edit, conv, chain);
  if (!(await mayRead(await directory.devices(conv.slice(2))))) return;
  const sealed = await close(conv, { kind, body, ...contentFieldsIn(edit), e: envelopeOf({ reply_to: target }) }, cid);
  // The encryption can have loaded another chain.
  const [copy, chain] = await Promise.all([
    hashOf(sealed.body).then((key) => vault.get("contents", key)),
    directory.known(conv.slice(2)),
  ]);
  if ((await mayRead(chain)) && (await isRecorded(vault, copy ?? {}, conv, chain))) return sealed;
  await forgetUnsent(vault, sealed.body);
}

/** Whether a message was encrypted for a chain, in a conversation of two. @param {Vault} vault @param {Recorded} message @param {Conv} conv @param {Devices} [chain] */
async function isRecorded(vault, { audience }, conv, chain) {
  const record = audience && (await findAudience(vault, audience[0]));
  return record?.conv === conv && isRecordedChain(record.readers[conv.slice(2)], chain);
}
