// Send: from a file to the message about it. The tab with the socket uploads the files of all tabs.

import { Refusal } from "../http.js";
import { newCid } from "../model/draft.js";
import { fileOf, toBase64url } from "../model/file.js";
import { pack } from "./compression.js";
import { filesOf } from "./files.js";
import { SealedFile, importKey, storedLength } from "./format.js";
import { fingerprint, hashOf, toHex } from "./hash.js";
import { atNode } from "./nodes.js";
import { inTurn } from "./upload-queue.js";
import { uploadFile } from "./upload.js";
import { renamed } from "./visual-type.js";

/** @import { Chat, Conv, FileOptions, MediaFile, Message } from "../rookery.js" */
/** @import { OutboxRow } from "../storage/data.js" */
/** @import { Host, Sender } from "./host.js" */

/** Interval in which the progress is shown, in milliseconds. */
const SHOW_EVERY = 250;
/** Part of the progress for the encryption. The rest is for the upload. */
const HASH_PART = 0.1;
/** Part of the progress for the compression of a video. */
const COMPRESSION_PART = 0.5;
/** Most compressions of one video. A phone ends a page that lacks memory, and each new page would begin again. */
const ATTEMPTS_MAX = 3;

/**
 * Description of a file before its upload. `prepare` and `compress` are the steps before it, with the wanted quality.
 * `result` is the fingerprint of the content after these steps. `attempts` counts the compressions that have begun.
 *
 * @typedef {MediaFile & { prepare?: string, compress?: string, result?: string, attempts?: number }} Written
 */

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

/** @param {Sender} talk @param {Blob | Message} file @param {FileOptions} [options] @returns {Promise<Message>} */
export async function sendFile(talk, file, options = {}) {
  const { chat } = talk;
  const { caption, type, name, voice, quality, w, h, thumb, ms, sticker, mayHaveLocation, hasCutPart, ...draft } =
    options;
  await chat.signedIn;
  const isNew = file instanceof Blob;
  /** @type {Written | undefined} */
  const info = isNew ? describe(file, options) : fileOf(file);
  if (!info) throw new Refusal({ code: "bad_request", reasonCode: "no_file", message: "this message has no file" });
  if (isNew && !voice && quality !== "original" && info.type.startsWith("video/") && chat.options.compressVideo)
    info.compress = quality ?? "standard";
  const body = JSON.stringify(isNew ? info : { ...info, text: caption ?? info.text });
  const cid = newCid();
  if (isNew) filesOf(chat).put(cid, file);
  return talk.post({ ...draft, kind: "media", body }, { cid, progress: 0 });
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

/** Whether a row is a forwarded message that waits for its file, or for earlier files. @param {OutboxRow} [row] */
const isQueued = (row) => !!row?.client?.forwarded && row.progress !== undefined && !row.refusal;

/**
 * Uploads the file of an unsent message, and then sends the message. Forwarded messages go one after another.
 *
 * @param {Host} chat @param {string} cid
 */
export async function upload(chat, cid) {
  if (!isQueued(chat.tables.outbox.get(cid))) return uploadOne(chat, cid);
  const first = () => [...chat.tables.outbox.values()].find(isQueued)?.cid;
  // A message stays the first one while another call works on it, and without a session.
  for (let next = first(), last; next && next !== last && chat.leader; last = next, next = first())
    await uploadOne(chat, next);
}

/** @param {Host} chat @param {string} cid */
async function uploadOne(chat, cid) {
  const files = filesOf(chat);
  if (files.running.has(cid)) return;
  files.running.add(cid);
  const { data } = chat;
  const stop = new AbortController();
  let part = 0;
  const row = () => /** @type {OutboxRow | undefined} */ (data.tables.outbox.get(cid));
  const timer = setInterval(() => {
    const shown = row();
    if (data !== chat.data || chat.link.value.state === "closed") stop.abort("pause");
    else if (!shown) stop.abort();
    else if (shown.progress !== undefined && shown.progress !== part)
      chat.share({ changes: [{ table: "outbox", key: cid, row: { ...shown, progress: part } }] });
  }, SHOW_EVERY);
  /** @param {Partial<OutboxRow>} changes */
  const change = async (changes) => {
    const old = row();
    if (old) await data.commit([{ table: "outbox", key: cid, row: { ...old, ...changes } }]);
  };
  try {
    const written = row();
    // A notice about the progress can arrive after the end of the upload.
    if (written?.progress === undefined) return;
    const key = written.key ?? cid;
    /** @type {Written | undefined} */
    let info = isQueued(written) && written.kind !== "media" ? undefined : JSON.parse(written.body ?? "");
    if (info?.id) await keepFile(chat, info, { signal: stop.signal, isEndless: true });
    else if (info) {
      info = await storeWritten(chat, key, info, {
        signal: stop.signal,
        onChange: (changed) => change({ body: JSON.stringify(changed) }),
        onProgress: (now) => {
          part = now;
        },
      });
    }
    if (!row()) return;
    // The progress must not appear again.
    clearInterval(timer);
    await change({ ...(info && { body: JSON.stringify(info) }), progress: undefined });
    // Messages to several conversations share the content.
    if (![...data.tables.outbox.values()].some((other) => other.key === key && other.progress !== undefined))
      files.drop(key);
    // The tab with the socket may be another one by this time.
    const sent = row();
    if (sent) chat.leader?.submit(sent);
  } catch (error) {
    // Without a session, the upload continues after the next login.
    if (stop.signal.aborted || /** @type {Refusal} */ (error).code === "unauthenticated") return;
    const fault =
      error instanceof Refusal
        ? error.fault
        : { code: "gone", reasonCode: "file_unreadable", message: `the file cannot be read: ${error}` };
    await change({ refusal: fault });
  } finally {
    clearInterval(timer);
    files.running.delete(cid);
  }
}

/**
 * Prepares, compresses and uploads the content of an unsent message.
 *
 * @param {Host} chat @param {string} key @param {Written} written
 * @param {{ signal: AbortSignal, onProgress(part: number): void, onChange(info: Written): Promise<void> }} options
 */
async function storeWritten(chat, key, written, { signal, onProgress, onChange }) {
  const files = filesOf(chat);
  const kept = await files.written(key);
  if (!kept)
    throw new Refusal({ code: "gone", reasonCode: "file_lost", message: "the file is not on this device any more" });
  const { prepare: quality, compress, result, attempts = 0, ...plain } = written;
  // The original is still there if the page closed before the new content was stored.
  if (result ? result === (await fingerprint(kept)) : !quality && !compress)
    return store(chat, kept, plain, { signal, onProgress });
  let { content, info } = quality
    ? await prepare(kept, { ...plain, prepare: quality })
    : { content: kept, info: plain };
  let done = 0;
  if (compress && attempts < ATTEMPTS_MAX) {
    /** @type {Promise<void> | undefined} */
    let counted;
    const video = await chat.options
      .compressVideo?.(content, {
        best: compress === "best",
        signal,
        onProgress(part) {
          counted ??= onChange({ ...written, attempts: attempts + 1 });
          onProgress((done = part * COMPRESSION_PART));
        },
      })
      .catch((error) => console.warn("rookery: cannot compress a video:", error));
    await counted;
    signal.throwIfAborted();
    if (video) {
      content = video.file;
      info = {
        ...info,
        w: video.w,
        h: video.h,
        ms: video.ms ?? info.ms,
        type: content.type,
        name: info.name && renamed(info.name, content.type),
      };
    }
  }
  // A key must never encrypt two contents.
  info = { ...info, key: newKey(), size: content.size };
  if (content !== kept) files.put(key, content);
  await onChange({ ...info, prepare: quality, compress, attempts, result: await fingerprint(content) });
  return store(chat, content, info, { signal, onProgress: (part) => onProgress(done + part * (1 - done)) });
}

/** Deletes the content of a message that is not sent. @param {Host} chat @param {string} key */
export const dropContent = (chat, key) => filesOf(chat).drop(key);

/** @param {Blob} content @param {Written} info @returns {Promise<{ content: Blob, info: MediaFile }>} */
async function prepare(content, { prepare: quality, ...info }) {
  const { prepareFile } = await import("./prepare.js");
  const typed = new File([content], info.name ?? "", { type: info.type });
  const { file, mayHaveLocation, hasCutPart, ...found } = await prepareFile(typed, { best: quality === "best" });
  return { content: file, info: { ...info, ...found, size: file.size, type: file.type || info.type } };
}

/** Files that are being uploaded, by their fingerprints. @type {Map<string, Promise<MediaFile>>} */
const current = new Map();

/**
 * Uploads a file, unless this device has done so before, and keeps its copy. Returns its complete description.
 *
 * @param {Host} chat @param {Blob} content @param {MediaFile} info
 * @param {{ signal?: AbortSignal, onProgress?: (part: number) => void }} options
 * @returns {Promise<MediaFile>}
 */
async function store(chat, content, info, options) {
  const file = await uploadOnce(chat, content, info, options);
  // An open page from before 0.5.0 can have loaded its own `files.js`, which keeps no copies.
  await filesOf(chat).keepCopy?.(file.id ?? "", content);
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
  const uploading = inTurn(content.size, () => seal(chat, content, info, options));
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
 * @param {Host} chat @param {Blob} content @param {MediaFile} info
 * @param {{ signal?: AbortSignal, onProgress?: (part: number) => void }} options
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
