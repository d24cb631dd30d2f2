// Hash: SHA-256 of the stored form of a file, and the hash by which this device recognises a file again.

import { SealedFile, importKey, webCrypto } from "./format.js";
import { Sha256 } from "./sha256.js";
import { startWorker } from "./workers.js";

/** Largest stored file that is hashed at once by the browser itself. Larger ones would need too much memory. */
const WHOLE_MAX = 16 * 2 ** 20;
/** Amount of data that is read at once, in bytes. */
const STEP = 2 ** 20;

/** @param {Uint8Array} data */
const native = async (data) =>
  new Uint8Array(await webCrypto().digest("SHA-256", /** @type {Uint8Array<ArrayBuffer>} */ (data)));

/**
 * Returns a hash of the content. It never leaves this device, so it may be one that the browser computes quickly: the
 * hash of the hashes of all parts.
 *
 * @param {Blob} content
 */
export async function fingerprint(content) {
  const hashes = [];
  for (let at = 0; at < content.size; at += STEP) {
    hashes.push(...(await native(new Uint8Array(await content.slice(at, at + STEP).arrayBuffer()))));
  }
  return toHex(await native(Uint8Array.from(hashes)));
}

/** @param {Uint8Array} bytes */
export const toHex = (bytes) => Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");

/**
 * Hashes the stored form of a file in this thread.
 *
 * @param {Blob} content @param {string} key @param {(part: number) => void} onProgress @param {AbortSignal} [signal]
 */
export async function hashHere(content, key, onProgress, signal) {
  const file = new SealedFile(content, await importKey(key));
  if (file.length <= WHOLE_MAX) return native(await file.read(0, file.length));
  const hash = new Sha256();
  for (let at = 0; at < file.length; at += STEP) {
    signal?.throwIfAborted();
    hash.update(await file.read(at, Math.min(at + STEP, file.length)));
    onProgress(at / file.length);
  }
  return hash.digest();
}

/**
 * Hashes the stored form of a file, a large one in a worker.
 *
 * @param {Blob} content @param {string} key @param {(part: number) => void} onProgress @param {AbortSignal} [signal]
 * @returns {Promise<Uint8Array>}
 */
export async function hashOf(content, key, onProgress, signal) {
  const worker = content.size > WHOLE_MAX / 2 && startHashWorker();
  if (!worker) return hashHere(content, key, onProgress, signal);
  try {
    return await new Promise((resolve, reject) => {
      signal?.addEventListener("abort", () => reject(signal.reason));
      worker.onerror = () => resolve(hashHere(content, key, onProgress, signal));
      worker.onmessage = ({ data }) => {
        if (data.part !== undefined) onProgress(data.part);
        else if (data.hash) resolve(data.hash);
        else reject(data.error);
      };
      worker.postMessage({ content, key });
    });
  } finally {
    worker.terminate();
  }
}

function startHashWorker() {
  try {
    return startWorker(new URL("hash-worker.js", import.meta.url));
  } catch {
    // Some bundlers leave no address of this module. The caller then computes the hash in this thread.
    return undefined;
  }
}
