// Send: from a file to the message about it. The tab with the socket uploads the files of all tabs.

import { Refusal } from "../network/http.js";
import { newCid } from "../model/draft.js";
import { fileOf, toBase64url } from "../model/file.js";
import { canProveUnsent, move, showProgress } from "../outbox/rows.js";
import { stageOf } from "../outbox/stages.js";
import { pack } from "./compression.js";
import { filesOf } from "./files.js";
import { SealedFile, importKey, storedLength } from "./format.js";
import { fingerprint, hashOf, toHex } from "./hash.js";
import { atNode } from "./nodes.js";
import { inTurn } from "./upload-queue.js";
import { uploadFile } from "./upload.js";
import { renamed, visualTypeOf } from "./visual-type.js";

/** @import { Chat, CompressVideo, Conv, Draft, FileOptions, MediaFile, Message } from "../rookery.js" */
/** @import { Event } from "../outbox/stages.js" */
/** @import { OutboxRow } from "../storage/data.js" */
/** @import { Host } from "./host.js" */
/** @import { Place } from "./upload-queue.js" */

/** Interval in which the progress is shown, in milliseconds. */
const SHOW_EVERY = 250;
/** Part of the progress for the encryption. The rest is for the upload. */
const HASH_PART = 0.1;
/** Part of the progress for shrinking a photo, or for removing the metadata of a video. */
const PREPARATION_PART = 0.05;
/** Part of the progress for the compression of a video. */
const COMPRESSION_PART = 0.5;
/** Most conversions of one file. A phone ends a page that lacks memory, and each new page would begin again. */
const ATTEMPTS_MAX = 3;
/** Messages of the refusals that ask for consent, by their reason codes. */
const QUESTIONS = {
  may_have_location: "the location cannot be removed from this file",
  has_cut_part: "the part that was cut off cannot be removed from this video",
};

/**
 * Description of a file before its upload. `prepare` and `compress` are the steps before it, with the wanted quality.
 * `result` is the fingerprint of the content after these steps. `attempts` counts the conversions that have begun.
 * `consents` marks a file with `askFirst` until a new content has replaced it, and has the questions that its sender has confirmed.
 *
 * @typedef {MediaFile & { prepare?: string, compress?: string, result?: string, attempts?: number, consents?: string[] }} Written
 */
/** @typedef {{ signal: AbortSignal, place: Place, onProgress(part: number): void, onChange(info: Written): Promise<void> }} Work */
/** @typedef {{ signal?: AbortSignal, place?: Place, onProgress?: (part: number) => void }} Storing */

const newKey = () => toBase64url(crypto.getRandomValues(new Uint8Array(32)));

/**
 * Describes a file that is not uploaded yet.
 *
 * @param {Blob} content @param {FileOptions} options
 * @returns {Written}
 */
function describe(content, { caption, type, name, voice, quality = "standard", w, h, thumb, ms, sticker }) {
  const isPlain = w || thumb || voice || quality === "original" || !globalThis.document;
  return {
    key: newKey(),
    size: content.size,
    type: type || content.type || "application/octet-stream",
    name: name ?? /** @type {File} */ (content).name,
    w,
    h,
    thumb,
    ms,
    ...(voice && { ms: voice.ms, wave: toBase64url(Uint8Array.from(voice.wave)) }),
    sticker,
    text: caption || undefined,
    ...(!isPlain && { prepare: quality }),
  };
}

/**
 * Keeps the content of a file. Returns its message, and the fields of its row in the outbox.
 *
 * @param {Host} chat @param {Blob | Message} file @param {FileOptions} [options]
 * @returns {Promise<[Draft, { cid: string, progress: number }]>}
 */
export async function draftOfFile(chat, file, options = {}) {
  const { caption, type, name, voice, quality, w, h, thumb, ms, sticker, askFirst, ...more } = options;
  const { mayHaveLocation, hasCutPart, ...draft } = more;
  await chat.signedIn;
  const isNew = file instanceof Blob;
  /** @type {Written | undefined} */
  const info = isNew ? describe(file, options) : fileOf(file);
  if (!info) throw new Refusal({ code: "bad_request", reasonCode: "no_file", message: "this message has no file" });
  if (isNew && !voice && quality !== "original" && info.type.startsWith("video/") && chat.options.compressVideo)
    info.compress = quality ?? "standard";
  const isOriginal = isNew && !!askFirst && !voice && !!visualTypeOf(info);
  if (isOriginal) Object.assign(info, { prepare: quality ?? "standard", consents: [] });
  const body = JSON.stringify(isNew ? info : { ...info, text: caption ?? info.text });
  const cid = newCid();
  if (isNew) filesOf(chat).put(cid, file, { isOriginal });
  return [
    { ...draft, kind: "media", body },
    { cid, progress: 0 },
  ];
}

/**
 * Sends a file in a message of the same kind to several conversations. It is kept and uploaded once.
 *
 * @param {Chat} given @param {Blob} file @param {FileOptions & { kind: string }} options
 * @param {Map<Conv, string>} cids Id of the message for each conversation.
 */
export async function sendToAll(given, file, { kind, ttl, client, ...options }, cids) {
  const chat = /** @type {Host} */ (/** @type {unknown} */ (given));
  await chat.signedIn;
  const body = JSON.stringify(describe(file, options));
  const key = newCid();
  filesOf(chat).put(key, file);
  for (const [conv, cid] of cids) chat.talk(conv).post({ kind, ttl, client, body }, { cid, key, progress: 0 });
}

/** End of the last upload of each message. @type {Map<string, Promise<unknown>>} */
const turns = new Map();

/**
 * Uploads the file of an unsent message, and stores the result in its row. An earlier call for it ends first.
 *
 * @param {Host} chat @param {string} cid
 * @param {{ signal?: AbortSignal, onAdvance?: () => void }} [options] `signal` pauses the upload for another tab.
 */
export async function upload(chat, cid, options = {}) {
  const turn = Promise.allSettled([turns.get(cid)]).then(() => uploadRow(chat, cid, options));
  turns.set(cid, turn);
  await turn.finally(() => turns.get(cid) === turn && turns.delete(cid));
}

/** @param {Host} chat @param {string} cid @param {NonNullable<Parameters<typeof upload>[2]>} options */
async function uploadRow(chat, cid, { signal, onAdvance }) {
  const { data } = chat;
  const written = data.tables.outbox.get(cid);
  if (!written || stageOf(written) !== "uploading" || signal?.aborted) return;
  const stop = new AbortController();
  const pause = () => stop.abort("pause");
  signal?.addEventListener("abort", pause);
  let part = 0;
  const timer = setInterval(() => {
    const row = data.tables.outbox.get(cid);
    if (data !== chat.data || chat.link.value.state === "closed") pause();
    else if (!row) stop.abort();
    else if (!stop.signal.aborted) showProgress(chat, row, part);
  }, SHOW_EVERY);
  const record = (/** @type {Event} */ event) => move(chat, cid, event, stop.signal);
  try {
    const info = await complete(chat, written, {
      signal: stop.signal,
      place: { conv: written.conv, cid },
      onChange: (changed) => record({ is: "described", body: JSON.stringify(changed) }),
      onProgress(now) {
        // Each attempt reports the part that the nodes have.
        if (now > part) onAdvance?.();
        part = now;
      },
    });
    await record({ is: "uploaded", body: info && JSON.stringify(info), isProven: canProveUnsent(chat) });
    const key = written.key ?? cid;
    if (!stop.signal.aborted && !isNeeded(data, key)) filesOf(chat).drop(key);
  } catch (error) {
    // Without a session, the upload continues after the next login.
    if (Object(error).code === "unauthenticated") return;
    const unreadable = { code: "gone", reasonCode: "file_unreadable", message: `the file cannot be read: ${error}` };
    await record({ is: "refused", fault: error instanceof Refusal ? error.fault : unreadable });
  } finally {
    clearInterval(timer);
    signal?.removeEventListener("abort", pause);
  }
}

/** Whether a message waits for the upload of a content. Messages to several conversations share one. @param {Host["data"]} data @param {string} key */
const isNeeded = ({ tables }, key) =>
  [...tables.outbox.values()].some((row) => (row.key ?? row.cid) === key && row.progress !== undefined);

/** Returns the description of a new file, once the nodes have it. @param {Host} chat @param {OutboxRow} row @param {Work} options */
async function complete(chat, { kind, body = "", client, key, cid }, options) {
  // Version 0.5.0 has stored forwarded texts in this stage, too.
  if (client?.forwarded && kind !== "media") return;
  /** @type {Written} */
  const info = JSON.parse(body);
  if (!info.id) return storeWritten(chat, key ?? cid, info, options);
  await inTurn(0, () => keepFile(chat, info, { signal: options.signal, isEndless: true }), options.place);
  options.onProgress(1);
}

/** End of the reads of all contents so far. @type {Promise<unknown>} */
let reads = Promise.resolve();

/** Reads contents side by side, and returns them in the order of the calls, in which photos are prepared. @param {Host} chat @param {string} key */
async function readInOrder(chat, key) {
  const reading = filesOf(chat).written(key);
  await (reads = Promise.allSettled([reads, reading]).then(() => {}));
  return reading;
}

/** Prepares, compresses and uploads the content of an unsent message. @param {Host} chat @param {string} key @param {Written} written @param {Work} work */
async function storeWritten(chat, key, written, work) {
  const { signal, place, onProgress, onChange } = work;
  const files = filesOf(chat);
  const kept = await readInOrder(chat, key);
  const { prepare: quality, compress, result, attempts = 0, consents, ...plain } = written;
  if (!kept)
    throw new Refusal({ code: "gone", reasonCode: "file_lost", message: "the file is not on this device any more" });
  const isOriginal = files.isOriginal(kept);
  // The original is still there if the page closed before the new content was stored.
  if (result ? result === (await fingerprint(kept)) : !isOriginal && !quality && !compress)
    return store(chat, kept, plain, { signal, place, onProgress });
  let done = 0;
  const { content, info: found } = await convert(
    chat,
    kept,
    { ...written, consents: consents ?? (isOriginal ? [] : undefined) },
    { ...work, onProgress: (part) => onProgress((done = part)) },
  );
  // The signal follows a deletion only with the next progress, and nothing would delete the new content.
  if (!isNeeded(chat.data, key)) throw new Error("the message is deleted");
  // A key must never encrypt two contents.
  const info = { ...found, key: newKey(), size: content.size };
  if (content !== kept) files.put(key, content);
  // An unchanged original is not stored a second time, so its row keeps the mark.
  const steps = { prepare: quality, compress, attempts, ...(content === kept && { consents }) };
  await onChange({ ...info, ...steps, result: await fingerprint(content) });
  return store(chat, content, info, { signal, place, onProgress: (part) => onProgress(done + part * (1 - done)) });
}

/**
 * Returns a file in the form in which it is uploaded. With `consents`, throws a refusal for each open question.
 *
 * @param {Host} chat @param {Blob} kept @param {Written} written @param {Work} work
 * @returns {Promise<{ content: Blob, info: MediaFile }>}
 */
async function convert(chat, kept, written, { signal, onProgress, onChange }) {
  const { prepare: quality, compress, result, attempts = 0, consents, ...plain } = written;
  const mayDecode = async () => {
    if (attempts >= ATTEMPTS_MAX || signal.aborted) return false;
    await onChange({ ...written, attempts: attempts + 1 });
    return true;
  };
  const prepared = quality ? await prepare(kept, { ...plain, prepare: quality }, mayDecode) : undefined;
  signal.throwIfAborted();
  const { content, info } = prepared ?? { content: kept, info: plain };
  // The message shows the thumbnail during a compression or a question.
  const described = { ...written, w: info.w, h: info.h, ms: info.ms, thumb: info.thumb };
  const requireConsent = async (/** @type {keyof typeof QUESTIONS} */ reasonCode) => {
    if (!consents || consents.includes(reasonCode) || quality === "original") return;
    await onChange(described);
    throw new Refusal({ code: "forbidden", reasonCode, message: QUESTIONS[reasonCode] });
  };
  if (prepared?.mayHaveLocation) await requireConsent("may_have_location");
  const done = prepared ? PREPARATION_PART : 0;
  onProgress(done);
  /** @type {Awaited<ReturnType<CompressVideo>> | void} */
  let video = undefined;
  if (compress && attempts < ATTEMPTS_MAX) {
    if (prepared) await onChange(described);
    /** @type {Promise<void> | undefined} */
    let counted;
    video = await chat.options
      .compressVideo?.(content, {
        best: compress === "best",
        signal,
        onProgress(part) {
          counted ??= onChange({ ...described, attempts: attempts + 1 });
          onProgress(done + part * COMPRESSION_PART);
        },
      })
      .catch((error) => console.warn("rookery: cannot compress a video:", error));
    await counted;
    signal.throwIfAborted();
  }
  // Copied frames need those before them, back to a key frame.
  if (prepared?.hasCutPart && (!video || (await (await import("./metadata/edit-lists.js")).hasCutPart(video.file))))
    await requireConsent("has_cut_part");
  if (!video) return { content, info };
  const { file, w, h, ms = info.ms } = video;
  return {
    content: file,
    info: { ...info, w, h, ms, type: file.type, name: info.name && renamed(info.name, file.type) },
  };
}

/** Deletes the content of a message that is not sent. @param {Host} chat @param {string} key */
export const dropContent = (chat, key) => filesOf(chat).drop(key);

const importPrepare = () => import("./prepare.js");
/** @type {Promise<unknown>} */
let lastImport = Promise.resolve();

/**
 * @param {Blob} content @param {Written} info @param {() => Promise<boolean>} [mayDecode]
 * @returns {Promise<{ content: Blob, info: MediaFile, mayHaveLocation?: boolean, hasCutPart?: boolean }>}
 */
async function prepare(content, { prepare: quality, ...info }, mayDecode) {
  // Simultaneous imports would resolve in any order, and so would the photos take their turns.
  const { prepareFile } = await (lastImport = lastImport.then(importPrepare, importPrepare));
  const typed = new File([content], info.name ?? "", { type: info.type });
  const options = { best: quality === "best", mayDecode };
  const { file, mayHaveLocation, hasCutPart, ...found } = await prepareFile(typed, options);
  if (quality === "original") return { content, info: { ...found, ...info } };
  const described = { ...info, ...found, size: file.size, type: file.type || info.type };
  return { content: file === typed ? content : file, info: described, mayHaveLocation, hasCutPart };
}

/** Files that are being uploaded, by their fingerprints. @type {Map<string, Promise<MediaFile>>} */
const current = new Map();

/**
 * Uploads a file, unless this device has done so before, and keeps its copy. Returns its complete description.
 *
 * @param {Host} chat @param {Blob} content @param {MediaFile} info @param {Storing} options
 * @returns {Promise<MediaFile>}
 */
async function store(chat, content, info, options) {
  const file = await uploadOnce(chat, content, info, options);
  await filesOf(chat).keepCopy(file.id ?? "", content);
  return file;
}

/** @type {typeof store} */
async function uploadOnce(chat, content, info, options) {
  const files = filesOf(chat);
  await files.ready;
  const print = await fingerprint(content);
  // The same file to several conversations is uploaded once.
  while (current.has(print)) {
    await current.get(print)?.catch(() => {
      // The other upload reports its own failure. This one makes another attempt.
    });
  }
  const known = files.uploaded(print);
  if (known) {
    const isKept = await keepFile(chat, known, { signal: options.signal, isEndless: true }).then(
      () => true,
      (error) => {
        if (error.code !== "not_found" && error.code !== "gone") throw error;
        return false;
      },
    );
    if (isKept) return { ...info, ...known };
    files.remember(print);
  }
  const place = { ...options.place, isPhoto: info.type.startsWith("image/") };
  const uploading = inTurn(content.size, () => seal(chat, content, info, options), place);
  current.set(print, uploading);
  try {
    const { id, key, sha256, size, pack: packing, unpacked } = await uploading;
    files.remember(print, /** @type {MediaFile} */ ({ id, key, sha256, size, pack: packing, unpacked }));
    return await uploading;
  } finally {
    current.delete(print);
  }
}

/**
 * @param {Host} chat @param {Blob} content @param {MediaFile} info @param {Storing} options
 * @returns {Promise<MediaFile>}
 */
async function seal(chat, content, info, { signal, onProgress = () => {} }) {
  signal?.throwIfAborted();
  const packed = await pack(content, info.type);
  const stored = packed ?? content;
  const hash = await hashOf(stored, info.key, (part) => onProgress(part * HASH_PART), signal);
  const file = new SealedFile(stored, await importKey(info.key));
  const id = await uploadFile(chat, file, hash, {
    signal,
    onProgress: (part) => onProgress(HASH_PART + part * (1 - HASH_PART)),
  });
  return {
    ...info,
    id,
    sha256: toHex(hash),
    size: stored.size,
    ...(packed && { pack: "gzip", unpacked: content.size }),
  };
}

/**
 * @param {Chat} chat @param {Blob} file
 * @param {FileOptions & { onProgress?: (part: number) => void, signal?: AbortSignal }} [options]
 */
export async function storeFile(chat, file, options = {}) {
  const client = /** @type {Host} */ (/** @type {unknown} */ (chat));
  await client.signedIn;
  const written = describe(file, options);
  const { content, info } = written.prepare ? await prepare(file, written) : { content: file, info: written };
  return JSON.parse(JSON.stringify(await store(client, content, info, options)));
}

/** @param {Chat | Host} chat @param {MediaFile} file @param {Parameters<typeof atNode>[2]} [options] */
export async function keepFile(chat, { id, size }, options) {
  // The file counts for this account, and its sender can have understated the size.
  const condition = size === undefined ? "" : `?size_max=${storedLength(size)}`;
  const path = `/v1/media/${encodeURIComponent(id ?? "")}/keep${condition}`;
  await atNode(
    /** @type {Host} */ (/** @type {unknown} */ (chat)),
    (node) => node.ask("POST", path, { signal: options?.signal }),
    options,
  );
}
