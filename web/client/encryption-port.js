// Encryption port: all that `web/e2ee` uses of the library's inside. This list can change with each version.
//
// The encryption imports no other inner module, which ESLint checks. It reaches stored messages only by `messagesOf`.

export { readersKey } from "./conversations/group-readers.js";
export { Nodes, Refusal, offline } from "./network/http.js";
export { live } from "./live.js";
export { gzip, pack, unpack } from "./media/compression.js";
export { SealedFile, importKey, storedLength } from "./media/format.js";
export { hashHere } from "./media/hash.js";
export { atNode } from "./media/nodes.js";
export { contentOf } from "./media/open.js";
export { uploadFile } from "./media/upload.js";
export { erasuresOf, fetchPage, messagesOf } from "./message-port.js";
export { readErasure } from "./messages/erasures.js";
export { presentGapsOf } from "./messages/gaps.js";
export { changedConversation, messageIn } from "./messages/notices.js";
export { CONTENT_FIELDS, contentFieldsIn, editedFields, withoutContentFields } from "./model/content-fields.js";
export { DELETE, readDeletion } from "./model/deletion.js";
export { fileOf, toBase64url } from "./model/file.js";
export { fitsInto, isEncryptedOnly, outerKindOf } from "./model/kinds.js";
export { NICKNAMES, readNickname, replacesNickname } from "./model/nickname.js";
export { EDITED, noticeBody, pointersIn } from "./model/repetition.js";
export { CLOSE_POLL, VOTE, tallyOf } from "./model/poll.js";
export { without } from "./model/ranges.js";
export { withRight } from "./model/roles.js";
export {
  LATE_FILE,
  attachmentOf,
  changesText,
  conversationId,
  isEdit,
  isMid,
  isSilent,
  isUnencrypted,
  isUnreadable,
  isValidEdit,
  sharedBy,
  timeOf,
  timeText,
} from "./model/row.js";
export { TIMER, readTimer } from "./model/timer.js";
export { ProxyWatch } from "./network/answers.js";
export { untilReachable } from "./network/outage.js";
export { UNBROKEN_LOG, applyCoverage, coverageOf, coveredBy, holesOf, isNewGap, lastHoleOf } from "./sources/holes.js";
export { frozenError } from "./storage/freeze.js";
export { indexedDbStore } from "./storage/indexed-db.js";
export { memoryStore } from "./storage/memory-store.js";
export { WaitWatch } from "./storage/wait-watch.js";
export { acquireLock, withLock } from "./storage/web-lock.js";
export { WriteQueue } from "./storage/write-queue.js";
export { timerDelay } from "./timer-delay.js";

/** @typedef {import("./storage/data.js").Change} Change */
/**
 * Part of the chat that the encryption uses.
 *
 * @typedef {Pick<import("./chat.js").Client, "call" | "conversations" | "data" | "history" | "leader" | "link" | "me"
 *   | "messages" | "name" | "nodes" | "on" | "openFile" | "options" | "privacyState" | "remembered" | "requestWithRetry"
 *   | "requests" | "share" | "signedIn" | "storageState" | "tables" | "talk" | "user">} ChatPort
 */
/** @typedef {import("./sources/holes.js").Coverage} Coverage */
/** @typedef {import("./storage/data.js").Data} Data */
/** @typedef {import("./model/deletion.js").Deletion} Deletion */
/** @typedef {import("./messages/deletions.js").Deletions} Deletions */
/** @typedef {import("./messages/erasures.js").Erasure} Erasure */
/** @typedef {import("./storage/write-queue.js").Failure} Failure */
/** @typedef {import("./network/http.js").Fault} Fault */
/** @template T @typedef {import("./live.js").Live<T>} Live */
/** @typedef {import("./model/nickname.js").Nickname} Nickname */
/** @typedef {import("./conversations/group-readers.js").ReadersRow} ReadersRow */
/** @typedef {import("./leader/repeater.js").Repetition} Repetition */
/** @typedef {import("./leader/repeater.js").Outcome} RepetitionOutcome */
/** @typedef {import("./model/row.js").Row} Row */
/** @typedef {import("./storage/data.js").SessionRow} SessionRow */
