// Inside of the library, as far as the web chat uses it. Other programs use `rookery.js`: this list can change with each version.
//
// The chat imports no other inner module, which ESLint checks.

export { allMessages, sendOnce } from "./archive.js";
export { openChat } from "./chat.js";
export { openConnection } from "./connection.js";
export { PREVIEW_PICTURE_MAX } from "./content-fields.js";
export { isQuiet, totalUnread } from "./conversation-list.js";
export { Deletions, isDeletion } from "./deletion/rules.js";
export { race } from "./dial/race.js";
export { Nodes, Refusal } from "./http.js";
export { unreadOf } from "./inbox.js";
export { isEdit, isSilent, isUnencrypted, LATE_FILE, newCid, project } from "./kinds.js";
export { mayPin } from "./lists/pins.js";
export { recentCalls, recipientsOf, starredMessages } from "./lists/queries.js";
export { live } from "./live.js";
export { AREA_MAX, drawPicture, isCanvasTrue, SIDE_MAX } from "./media/canvas.js";
export { fileOf } from "./media/file.js";
export { loadFiles, loadSend } from "./media/loaders.js";
export { mediaEvent } from "./media/media-event.js";
export { editListsOf, hasCutPart, hidesPart } from "./media/metadata/edit-lists.js";
export { withoutMetadata } from "./media/metadata/removal.js";
export { prepareFile, thumbOf } from "./media/prepare.js";
export { keepFile } from "./media/send.js";
export { renamed, visualTypeOf } from "./media/visual-type.js";
export { startWorker } from "./media/workers.js";
export { sendReport } from "./report.js";
export { notify } from "./seal.js";
export { asciiDigits, fold, hasAll, search, wordsOf } from "./search.js";
export { withLabel } from "./sign-in.js";

/** @typedef {import("./chat.js").Client} Client */
/** @typedef {import("./data.js").Change} Change */
/** @typedef {import("./data.js").SessionRow} SessionRow */
/** @typedef {import("./data.js").TalkRow} TalkRow */
/** @typedef {import("./deletion/rules.js").Cut} Cut */
/** @typedef {import("./kinds.js").Row} Row */
/** @template T @typedef {import("./live.js").Live<T>} Live */
/** @typedef {import("./protocol.js").ErrorCode} ErrorCode */
/** @typedef {import("./talk.js").Talk} Talk */
