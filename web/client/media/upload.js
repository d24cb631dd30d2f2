// Upload of an encrypted file by the protocol tus 1.0. Continues at the offset that the nodes have stored, also through
// another node.

import { Refusal } from "../network/http.js";
import { toHex } from "./hash.js";
import { atNode } from "./nodes.js";

/** @import { Host } from "./host.js" */
/** @import { SealedFile } from "./format.js" */
/** @import { Node } from "./nodes.js" */

const TUS = { "tus-resumable": "1.0.0" };
/** Size of a request in bytes. Adapted, so that the user sees the progress and a slow line needs no long request. */
const STEP_MIN = 2 ** 16;
const STEP_MAX = 2 ** 23;
/** Duration of a request, in milliseconds, below which the next one is larger, and above which it is smaller. */
const SHORT = 2_000;
const LONG = 8_000;

/**
 * Uploads a file, and returns its id. Tries again until it succeeds, is refused for good, or is cancelled. A cancelled
 * upload is removed from the nodes, unless the reason is `"pause"`.
 *
 * @param {Host} chat
 * @param {SealedFile} file
 * @param {Uint8Array} hash SHA-256 of the stored form.
 * @param {{ signal?: AbortSignal, onProgress?: (part: number) => void }} options
 * @returns {Promise<string>}
 */
export async function uploadFile(chat, file, hash, { signal, onProgress = () => {} }) {
  const { length } = file;
  let path = "";
  let offset = 0;
  // On a slow link, a larger first request would look like a stall.
  let step = STEP_MIN;
  let isInterrupted = false;

  /** Returns the id if the file is complete. @param {Response} response */
  const takeProgress = ({ headers }) => {
    offset = Number(headers.get("upload-offset") ?? offset);
    onProgress(offset / length);
    return headers.get("media-id");
  };
  /** @param {Node} node */
  const create = async (node) => {
    if (length > node.service.size_max) {
      const message = `the file is larger than ${Math.floor(node.service.size_max / 2 ** 20)} MiB, the limit of this cluster`;
      throw new Refusal({ code: "too_large", reasonCode: "file_too_large", message });
    }
    const metadata = `sha256 ${btoa(String.fromCharCode(...hash))},sealed`;
    const headers = { ...TUS, "upload-length": `${length}`, "upload-metadata": metadata };
    const response = await node.ask("POST", "/v1/uploads", { headers, signal });
    path = new URL(response.headers.get("location") ?? "", node.service.url).pathname;
    return takeProgress(response);
  };
  /** @param {Node} node */
  const send = async (node) => {
    let id = path ? undefined : await create(node);
    // The node tells how much it has. Of a file that is already stored, it wants only the end.
    const readOffset = async () => takeProgress(await node.ask("HEAD", path, { headers: TUS, signal }));
    if (isInterrupted && !id) id = await readOffset();
    while (!id) {
      const body = await file.read(offset, Math.min(offset + step, length));
      const headers = { ...TUS, "upload-offset": `${offset}`, "content-type": "application/offset+octet-stream" };
      const start = performance.now();
      const request = node.ask("PATCH", path, { headers, body, signal });
      id = await request.then(takeProgress, (error) => {
        if (error.status !== 409) throw error;
        return readOffset();
      });
      const time = performance.now() - start;
      if (time < SHORT) step = Math.min(step * (time < SHORT / 2 ? 4 : 2), STEP_MAX);
      else if (time > LONG) step = Math.max(step / 2, STEP_MIN);
      if (!id && offset >= length)
        throw new Refusal({ code: "unavailable", message: `${toHex(hash)} has no id`, retry: true });
    }
    return id;
  };

  try {
    return await atNode(
      chat,
      async (node) => {
        try {
          return await send(node);
        } catch (error) {
          isInterrupted = true;
          step = Math.max(step / 4, STEP_MIN);
          const { status = 0 } = /** @type {{ status?: number }} */ (error);
          if (!path || (status !== 404 && status !== 410)) throw error;
          // The nodes have forgotten an old upload.
          path = "";
          offset = 0;
          throw new Refusal({ code: "unavailable", message: "the upload has expired", retry: true });
        }
      },
      { signal, isEndless: true },
    );
  } catch (error) {
    if (path && signal?.aborted && signal.reason !== "pause") {
      atNode(chat, (node) => node.ask("DELETE", path, { headers: TUS })).catch(() => {
        // The nodes delete an abandoned upload after some time.
      });
    }
    throw error;
  }
}
