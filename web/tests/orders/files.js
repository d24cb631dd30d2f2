// Files of an order: their contents, and a Web Crypto without a cipher. Both answer in a microtask, so a seed repeats exactly.

import { createHash } from "node:crypto";

/** Content that begins with a word. Zeros fill the rest. */
export class Content {
  type = "image/jpeg";

  constructor(word, size = word.length) {
    Object.assign(this, { word, size });
  }

  slice(from, to) {
    return new Content(this.word.slice(from, to), Math.max(Math.min(to, this.size) - from, 0));
  }

  async arrayBuffer() {
    const bytes = new Uint8Array(this.size);
    new TextEncoder().encodeInto(this.word, bytes);
    return bytes.buffer;
  }
}

export const cryptoOf = (random) => ({
  getRandomValues: (bytes) => bytes.map(() => random() * 256),
  subtle: {
    importKey: async () => ({}),
    digest: async (_, bytes) => new Uint8Array(createHash("sha256").update(bytes.subarray(0, 64)).digest()).buffer,
    async encrypt(_, __, bytes) {
      const sealed = new Uint8Array(bytes.length + 16);
      sealed.set(bytes);
      return sealed.buffer;
    },
  },
});

/** Media service of the node. */
export class MediaService {
  /** `works`, `stalls`, `refuses`, or `fails` behind a proxy. */
  state = "works";
  #uploads = [];

  /** Returns `{ status, headers, json }`. Undefined for a request that gets no answer. */
  answer(path, { method, headers, body }) {
    if (this.state === "fails") return { status: 502, headers: { "content-type": "text/html" } };
    if (path === "/v1/media") return { json: { url: "http://node", size_max: 2 ** 30 } };
    if (path.endsWith("/keep")) return { json: {} };
    if (this.state === "refuses") return { status: 403, json: { code: "forbidden", retry: false } };
    if (method === "POST") {
      // The same content gets the same id.
      const id = headers["upload-metadata"].replace(/\W/g, "");
      const number = this.#uploads.push({ id, length: Number(headers["upload-length"]), offset: 0 }) - 1;
      return { status: 201, headers: { location: `/v1/uploads/${number}`, "upload-offset": "0" } };
    }
    if (this.state === "stalls") return;
    const upload = this.#uploads[path.split("/")[3]];
    if (method === "PATCH") upload.offset = Number(headers["upload-offset"]) + body.length;
    const id = upload.offset === upload.length ? upload.id : null;
    return { status: 204, headers: { "upload-offset": `${upload.offset}`, "media-id": id } };
  }
}
