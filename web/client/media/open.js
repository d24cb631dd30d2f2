// Open: the decrypted content of a file.

import { Refusal } from "../network/http.js";
import { fileOf, statedSize } from "../model/file.js";
import { blobUrl, safeTypeOf } from "./blob-url.js";
import { unpack } from "./compression.js";
import { filesOf } from "./files.js";
import { PIECE, importKey, storedRange, unseal } from "./format.js";
import { atNode } from "./nodes.js";

/** @import { MediaFile, Message } from "../rookery.js" */
/** @import { Host } from "./host.js" */

/** Size of a stored piece. */
const SEALED = storedRange(2 * PIECE, 0, 1).to;

/** Smallest video that is worth a player of its own, in bytes. */
const STREAMED_MIN = 2 ** 20;
/** Time for which nodes keep each file, in milliseconds. */
const SURELY_KEPT = 86_400_000;
/** Time without data after which a download continues with another request, in milliseconds. */
const SILENCE = 30_000;

/**
 * File that is being loaded, for all who want it.
 *
 * @typedef {{ content: Promise<Blob>, listeners: Set<(part: number) => void>, stop: AbortController }} Load
 */

/** @type {Map<string, Load>} */
const loads = new Map();

/** Throws the reason for an invalid id, a wrong key, changed bytes or wrong compression. @param {unknown} [error] @returns {never} */
function refuse(error) {
  throw error instanceof Refusal
    ? error
    : new Refusal({ code: "gone", reasonCode: "file_damaged", message: "the file is damaged" });
}

/** Throws an error, in plain words if no node has the file. @param {any} error @returns {never} */
function explain(error) {
  if (error?.code !== "not_found" || error.reasonCode) throw error;
  const message = "this file has expired on the server, and this device has no copy";
  throw new Refusal({ code: "not_found", reasonCode: "file_expired", message });
}

/** @param {Message | MediaFile} file */
const infoOf = (file) => {
  const info = "body" in file ? fileOf(file) : file;
  if (!info)
    throw new Refusal({ code: "not_found", reasonCode: "no_file", message: "this message has no readable file" });
  return info;
};

/** Returns the message of a file, unless only its description was given. @param {Message | MediaFile} file */
const messageOf = (file) => ("body" in file ? file : undefined);

/**
 * Returns the content if it is on this device.
 *
 * @param {Host} chat @param {Message | MediaFile} file @returns {Promise<Blob | undefined>}
 */
async function contentHere(chat, file) {
  const { id } = infoOf(file);
  await chat.signedIn;
  if (id) return filesOf(chat).opened(id, messageOf(file));
  const written = "body" in file && (await filesOf(chat).written(file.key));
  if (!written)
    throw new Refusal({ code: "not_found", reasonCode: "file_not_uploaded", message: "the file is not uploaded yet" });
  return written;
}

/**
 * @param {Host} chat @param {Message | MediaFile} file
 * @param {{ onProgress?: (part: number) => void, signal?: AbortSignal, sizeMax?: number }} [options]
 * @returns {Promise<Blob>}
 */
export async function openFile(chat, file, { onProgress = () => {}, signal, sizeMax = Infinity } = {}) {
  const info = infoOf(file);
  const content = (await contentHere(chat, file)) ?? (await load(chat, file, { onProgress, signal, sizeMax }));
  return new Blob([content], { type: safeTypeOf(info) });
}

/**
 * @param {Host} chat @param {Message | MediaFile} file
 * @param {{ onProgress: (part: number) => void, signal?: AbortSignal, sizeMax: number }} options
 */
async function load(chat, file, { onProgress, signal, sizeMax }) {
  const info = infoOf(file);
  if (statedSize(info) > sizeMax)
    throw new Refusal({ code: "too_large", message: "the file is larger than `sizeMax`" });
  // The limit of one caller must not end the load of another one.
  const key = `${info.id} ${info.pack && (info.unpacked ?? sizeMax)}`;
  const listener = (/** @type {number} */ part) => onProgress(part);
  const current = loads.get(key) ?? start(chat, file, sizeMax);
  loads.set(key, current);
  current.listeners.add(listener);
  try {
    return await new Promise((resolve, reject) => {
      current.content.then(resolve, reject);
      signal?.addEventListener("abort", () => reject(signal.reason));
      if (signal?.aborted) reject(signal.reason);
    });
  } finally {
    current.listeners.delete(listener);
    // Nobody wants the file any more, or it is complete.
    if (!current.listeners.size) {
      current.stop.abort();
      loads.delete(key);
    }
  }
}

/** A file that exceeds its stated size is damaged. @param {Blob} packed @param {MediaFile} file @param {number} sizeMax */
const unpackFile = (packed, { unpacked }, sizeMax) =>
  unpacked === undefined ? unpack(packed, sizeMax).catch(refuse) : unpack(packed, unpacked).catch(() => refuse());

/** @param {Host} chat @param {Message | MediaFile} file @param {number} sizeMax @returns {Load} */
function start(chat, file, sizeMax) {
  const info = infoOf(file);
  const stop = new AbortController();
  /** @type {Load["listeners"]} */
  const listeners = new Set();
  const read = async () => {
    const parts = [];
    let size = 0;
    // A kept file would otherwise take its space twice.
    const cache = chat.options.keepFiles && "no-store";
    // The browser can move a blob out of the memory, but not the bytes of a script.
    for await (const part of contentOf(chat, info, { signal: stop.signal, cache })) {
      parts.push(new Blob([part]));
      size += part.length;
      for (const listener of listeners) listener(size / info.size);
    }
    const packed = new Blob(parts);
    const content = info.pack ? await unpackFile(packed, info, sizeMax) : packed;
    await filesOf(chat).keep(info.id ?? "", content, messageOf(file));
    return content;
  };
  return { content: read().catch(explain), listeners, stop };
}

/** @param {Host} chat @param {Message | MediaFile} file @returns {Promise<string>} */
export async function fileUrl(chat, file) {
  const info = infoOf(file);
  if (
    info.size >= STREAMED_MIN &&
    /^(video|audio)\//.test(info.type) &&
    !info.pack &&
    info.id &&
    !(await contentHere(chat, file))
  ) {
    // A player cannot tell why it gets no data.
    if ((messageOf(file)?.at ?? Infinity) < Date.now() - SURELY_KEPT)
      await contentOf(chat, info, { to: 1 }).next().catch(explain);
    const url = await (await import("./player.js")).playerUrl(chat, info, messageOf(file));
    if (url) return url;
  }
  return blobUrl(await openFile(chat, file));
}

/**
 * Loads a part of the content, and decrypts it as it arrives. Continues after a broken connection.
 *
 * @param {Host} chat @param {MediaFile} file
 * @param {{ from?: number, to?: number, signal?: AbortSignal, cache?: RequestCache }} range Bytes of the content, without the end.
 */
export async function* contentOf(chat, file, { from = 0, to = file.size, signal, cache }) {
  const { id = "", size } = file;
  // Another user has written the id. It must give a valid request, and must not lead to another address.
  if (!/^[ -~]{0,256}$/.test(id)) refuse();
  const path = `/v1/media/${encodeURIComponent(id)}`;
  const key = await importKey(file.key).catch(refuse);
  const stored = storedRange(size, from, to);
  let at = stored.from;
  while (at < stored.to) {
    const start = at;
    const headers = { range: `bytes=${at}-${stored.to - 1}` };
    const { response, left } = await atNode(
      chat,
      async (node) => ({ response: await node.ask("GET", path, { headers, signal, cache }), left: node.left }),
      { signal },
    );
    if (response.status !== 206 && at)
      throw new Refusal({ code: "unavailable", message: "the answer has the wrong part of the file" });
    for await (const pieces of wholePieces(response, stored.to - at, signal)) {
      const content = await unseal(key, size, at, pieces).catch(refuse);
      const begin = (at / SEALED) * PIECE;
      at += pieces.length;
      yield content.subarray(Math.max(from - begin, 0), Math.max(to - begin, 0));
    }
    if (at === start && !left?.aborted)
      throw new Refusal({ code: "unavailable", message: "the connection is too slow", retry: true });
  }
}

/**
 * Divides an answer into whole pieces. Ends early if the connection breaks.
 *
 * @param {Response} response @param {number} length @param {AbortSignal} [signal]
 */
async function* wholePieces(response, length, signal) {
  const reader = /** @type {ReadableStream<Uint8Array<ArrayBuffer>>} */ (response.body).getReader();
  const cancel = () =>
    void reader.cancel().catch(() => {
      // A broken stream needs no cancellation.
    });
  let rest = new Uint8Array();
  try {
    while (length) {
      // A lost connection can stay open and send nothing.
      const late = setTimeout(cancel, SILENCE);
      // The caller continues after a broken connection.
      const { value } = await reader.read().catch(() => ({ value: undefined }));
      clearTimeout(late);
      signal?.throwIfAborted();
      if (!value) return;
      const all = new Uint8Array(rest.length + value.length);
      all.set(rest);
      all.set(value, rest.length);
      // The last piece can be shorter.
      const end = all.length >= length ? length : all.length - (all.length % SEALED);
      if (end) yield all.subarray(0, end);
      rest = all.subarray(end);
      length -= end;
    }
  } finally {
    cancel();
  }
}
