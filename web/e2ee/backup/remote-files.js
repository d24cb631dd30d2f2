// Remote files: uploads and downloads the files of a backup.

import {
  SealedFile,
  atNode,
  contentOf,
  gzip,
  hashHere,
  importKey,
  toBase64url,
  unpack,
  uploadFile,
} from "../../client/encryption-port.js";
import { hash, random, toHex, utf8 } from "../encoding.js";

/** @import { MediaFile } from "../../client/rookery.js" */
/** @import { ChatPort } from "../../client/encryption-port.js" */
/** @import { Part } from "./layout.js" */

/** Longest segment or index after unpacking, in bytes. */
const TEXT_MAX = 4 * 2 ** 20;
/** Time for one attempt to upload an attachment, in milliseconds. The next attempt continues it. */
const UPLOAD_TIME = 300_000;
/** Time for the answer whether a file exists, in milliseconds. */
const CHECK_TIME = 10_000;

/** Whether a file is missing, changed or refused for good, and not only out of reach. @param {any} error */
const isPermanent = ({ code, reasonCode, status }) =>
  status === 416 || (["not_found", "gone", "too_large"].includes(code) && reasonCode !== "no_media_service");

export class RemoteFiles {
  #chat;
  #signal;

  /** @param {ChatPort} chat @param {AbortSignal} signal */
  constructor(chat, signal) {
    this.#chat = chat;
    this.#signal = signal;
  }

  /** Uploads a segment or an index. @param {string} text @returns {Promise<Part>} */
  async store(text) {
    const key = toBase64url(random(32));
    const packed = await gzip(new Blob([text]));
    const file = new SealedFile(packed, await importKey(key));
    const id = await this.#put(await file.read(0, file.length), { "upload-metadata": "sealed" });
    return { id, key, size: packed.size };
  }

  /** Uploads a list, which the nodes read. Returns its id. @param {string} text */
  storeList(text) {
    return this.#put(utf8(text));
  }

  /** @param {Uint8Array} body @param {Record<string, string>} [headers] @returns {Promise<string>} */
  async #put(body, headers) {
    const signal = this.#signal;
    const path = `/v1/media/${toHex(await hash(body))}`;
    const response = await atNode(this.#chat, (node) => node.ask("PUT", path, { headers, body, signal }), { signal });
    return (await response.json()).id;
  }

  /** Returns the text of a segment or an index. Undefined if the file is damaged or gone. @param {Part} part */
  async load(part) {
    const pieces = [];
    try {
      for await (const piece of contentOf(this.#chat, { ...part, type: "" }, { signal: this.#signal }))
        pieces.push(piece);
    } catch (error) {
      if (isPermanent(error)) return undefined;
      throw error;
    }
    // Wrong compression is damage, too.
    return (await unpack(new Blob(pieces), TEXT_MAX).catch(() => undefined))?.text();
  }

  /** Whether the nodes have the last byte of a file. Undefined if they do not answer. @param {{ id: string, bytes: number }} file */
  async has({ id, bytes }) {
    const late = new AbortController();
    const timer = setTimeout(() => late.abort(), CHECK_TIME);
    const signal = AbortSignal.any([this.#signal, late.signal]);
    const request = { headers: { range: `bytes=${bytes - 1}-${bytes - 1}` }, signal };
    try {
      const response = await atNode(this.#chat, (node) => node.ask("GET", `/v1/media/${id}`, request), { signal });
      await response.body?.cancel();
      return true;
    } catch (error) {
      // The texts must not wait for a file that is out of reach.
      return isPermanent(error) ? false : undefined;
    } finally {
      clearTimeout(timer);
    }
  }

  /** Uploads an expired attachment if this device has its content. The same key gives the same id. @param {MediaFile} file */
  async uploadAgain(file) {
    // Another user has written the key.
    const key = await importKey(file.key).catch(() => undefined);
    if (!key) return;
    try {
      // The limit prevents a download.
      const content = await this.#chat.openFile(file, { signal: this.#signal, sizeMax: 0 });
      const packed = file.pack ? await gzip(content) : content;
      const digest = await hashHere(packed, file.key, () => {}, this.#signal);
      // Another browser can compress differently. A key must never encrypt two contents.
      if (toHex(digest) !== file.sha256) return;
      const late = new AbortController();
      const timer = setTimeout(() => late.abort("pause"), UPLOAD_TIME);
      const signal = AbortSignal.any([this.#signal, late.signal]);
      const sealed = new SealedFile(packed, key);
      await uploadFile(this.#chat, sealed, digest, { signal }).finally(() => clearTimeout(timer));
    } catch (error) {
      if (!isPermanent(error) && Object(error).code !== "forbidden") throw error;
    }
  }
}
