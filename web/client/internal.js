// Inside of the library, as far as the web chat uses it. Other programs use `rookery.js`: this list can change with each version.
//
// The chat imports no other inner module, which ESLint checks.

export { allMessages, sendOnce } from "./search/archive.js";
export { openChat } from "./chat.js";
export { openConnection } from "./network/connection.js";
export { judgeAnswer } from "./network/answers.js";
export { race } from "./dial/race.js";
export { Nodes, Refusal } from "./network/http.js";
export { isUnreachable, untilLive, untilReachable } from "./network/outage.js";
export { live } from "./live.js";
export { blobUrl } from "./media/blob-url.js";
export { AREA_MAX, SIDE_MAX, drawPicture, isCanvasTrue } from "./media/canvas.js";
export { loadFiles, loadSend } from "./media/loaders.js";
export { mediaEvent } from "./media/media-event.js";
export { isPhotoOrVideo } from "./media/metadata/detection.js";
export { editListsOf, hasCutPart, hidesPart } from "./media/metadata/edit-lists.js";
export { withoutMetadata } from "./media/metadata/removal.js";
export { prepareFile, thumbOf } from "./media/prepare.js";
export { startRetryTimer } from "./media/retry-timer.js";
export { decodeScaled } from "./media/scaled-jpeg.js";
export { keepFile } from "./media/send.js";
export { exceededLimit } from "./media/size-limit.js";
export { renamed, visualTypeOf } from "./media/visual-type.js";
export { startWorker } from "./media/workers.js";
export { isDeletion, isErasure, messageIn } from "./messages/notices.js";
export { hasDisappeared } from "./model/call-record.js";
export { answeredIdOf, concerns } from "./model/concern.js";
export { PREVIEW_PICTURE_MAX } from "./model/content-fields.js";
export { bodyOf, clientFieldsOf, readUnnamed } from "./model/content-parser.js";
export { newCid } from "./model/draft.js";
export { fileOf, statedSize } from "./model/file.js";
export { mayCall, maySend } from "./model/kinds.js";
export { NICKNAME_MAX } from "./model/nickname.js";
export { project } from "./model/projection.js";
export { LATE_FILE, isEdit, isSilent, isUnencrypted, isUnreadable, timeOf } from "./model/row.js";
export { unreadOf } from "./model/summary.js";
export { affectsErasure } from "./model/withdrawal.js";
export { hasOriginal } from "./outbox/originals.js";
export { recentCalls, recipientsOf, starredMessages } from "./search/queries.js";
export { sendReport } from "./people/report.js";
export { notify } from "./seal.js";
export { asciiDigits, fold, hasAll, search, wordsOf } from "./search/search.js";
export { claimsOf, withLabel } from "./account/sign-in.js";
export { BUSY_LOCK } from "./tabs/socket-claim.js";
export { withLock } from "./storage/web-lock.js";
export { timerDelay } from "./timer-delay.js";
export { exceptionOf, isQuiet, totalUnread } from "./views/conversation-list.js";
export { findMessages, firstMessageFrom } from "./views/query.js";

/** @typedef {import("./chat.js").Client} Client */
/** @typedef {import("./storage/data.js").Change} Change */
/** @typedef {import("./storage/data.js").SessionRow} SessionRow */
/** @typedef {import("./model/summary.js").Summary} Summary */
/** @typedef {import("./model/call-record.js").CallRecord} CallRecord */
/** @typedef {import("./model/deletion.js").Cut} Cut */
/** @typedef {import("./model/row.js").Row} Row */
/** @template T @typedef {import("./live.js").Live<T>} Live */
/** @typedef {import("./protocol.js").ErrorCode} ErrorCode */
/** @typedef {import("./conversations/talk.js").Talk} Talk */
export { addresseesOf } from "./model/addressees.js";
