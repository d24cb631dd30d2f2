// Media node: a stand-in for the media service, for failures that a real one does not have at the wanted moment.

import { createHash, randomBytes } from "node:crypto";
import { createServer } from "node:http";
import { Nodes } from "../network/http.js";
import { live } from "../live.js";

/** @import { IncomingMessage, ServerResponse } from "node:http" */

/** Bytes that the owner of a stored file has to send again. */
const PROOF = 65_536;

const NOT_FOUND = { code: "not_found", retry: false };

/** Files and uploads that all nodes share. @typedef {{ files: Map<string, Buffer>, uploads: Map<string, { length: number, hash: string, data: Buffer }> }} Disk */

/** @returns {Disk} */
export const disk = () => ({ files: new Map(), uploads: new Map() });

/** Returns the id of a file. @param {string} hash */
const idOf = (hash) => createHash("sha256").update(`key ${hash}`).digest("hex").slice(0, 32);

/**
 * Starts a node.
 *
 * @param {Disk} shared
 * @param {(request: IncomingMessage, response: ServerResponse) => boolean | void} [disturb] Returns true if it has dealt
 *   with the request.
 */
export async function startNode({ files, uploads }, disturb = () => {}) {
  /** Requests in their order, such as `PATCH 0`. @type {string[]} */
  const log = [];
  let url = "";
  const server = createServer(async (request, response) => {
    const { method = "", headers, url: path = "" } = request;
    const name = path.split("/")[3] ?? "";
    log.push([method, headers["upload-offset"] ?? headers.range].filter(Boolean).join(" "));
    /** @param {number} status @param {Record<string, string | number>} [fields] @param {Buffer | object} [body] */
    const answer = (status, fields = {}, body = Buffer.alloc(0)) => {
      const isFile = Buffer.isBuffer(body);
      const type = isFile ? "octet-stream" : status < 400 ? "json" : "problem+json";
      response.writeHead(status, { ...fields, "content-type": `application/${type}` });
      response.end(isFile ? body : JSON.stringify(body));
    };
    if (disturb(request, response)) return;
    /** @type {Buffer[]} */
    const parts = [];
    // A broken request leaves the bytes that have arrived.
    try {
      for await (const part of request) parts.push(part);
    } catch {
      // The client has cancelled the request. The received part counts.
    }
    const body = Buffer.concat(parts);
    const state = (/** @type {string} */ upload) => {
      const { length, hash, data } = /** @type {any} */ (uploads.get(upload));
      const isComplete = data.length === length;
      if (isComplete && createHash("sha256").update(data).digest("base64") === hash) files.set(idOf(hash), data);
      return {
        "upload-offset": data.length,
        "upload-length": length,
        ...(files.has(idOf(hash)) && isComplete && { "media-id": idOf(hash) }),
      };
    };
    if (path === "/v1/media") return answer(200, {}, { url, size_max: 2 ** 31, keep_ms: 1 });
    if (path === "/v1/uploads") {
      const hash = /^sha256 (\S+),sealed$/.exec(String(headers["upload-metadata"]))?.[1] ?? "";
      const length = Number(headers["upload-length"]);
      const upload = createHash("sha256").update(`${hash} ${length}`).digest("hex");
      const stored = files.get(idOf(hash));
      if (!uploads.has(upload))
        uploads.set(upload, { length, hash, data: stored?.subarray(0, length - PROOF) ?? Buffer.alloc(0) });
      return answer(201, { location: `/v1/uploads/${upload}` });
    }
    if (path.startsWith("/v1/uploads/")) {
      const upload = uploads.get(name);
      if (!upload) return answer(404, {}, NOT_FOUND);
      if (method === "DELETE") return answer(uploads.delete(name) ? 204 : 404);
      if (method === "HEAD") return answer(200, state(name));
      if (Number(headers["upload-offset"]) !== upload.data.length)
        return answer(409, {}, { code: "conflict", retry: false });
      upload.data = Buffer.concat([upload.data, body]);
      return answer(204, state(name));
    }
    const file = files.get(name);
    if (!file) return answer(404, {}, NOT_FOUND);
    if (method === "POST") return answer(200, {}, { until_ms: 1 });
    const [, from = 0, to = file.length - 1] = /^bytes=(\d+)-(\d+)$/.exec(headers.range ?? "") ?? [];
    if (Number(from) >= file.length) return answer(416, {}, { code: "bad_request", retry: false });
    answer(headers.range ? 206 : 200, {}, file.subarray(Number(from), Number(to) + 1));
  });
  await new Promise((resolve) => server.listen(0, "127.0.0.1", () => resolve(undefined)));
  url = `http://127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (server.address()).port}`;
  return {
    url,
    log,
    stop: () => {
      server.closeAllConnections();
      return new Promise((resolve) => server.close(resolve));
    },
  };
}

/** Returns the part of a chat that the media modules use. @param {string[]} urls */
export const chatOf = (...urls) =>
  /** @type {import("../chat.js").Client} */ (
    /** @type {unknown} */ ({
      name: randomBytes(8).toString("hex"),
      user: "ann",
      options: {},
      ready: Promise.resolve(),
      nodes: new Nodes(urls),
      session: { withToken: (act) => act("token") },
      tables: { outbox: new Map() },
      link: live({ state: "live" }),
    })
  );
