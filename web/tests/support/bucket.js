// Bucket: a mock of S3 in memory, whose answers a test can delay and replace. It lacks bulk deletion, and demands the
// checksum of each upload, as Object Lock does.

import { createHash } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { buffer } from "node:stream/consumers";
import { setTimeout } from "node:timers/promises";

/** Variables with which commands use the mock. */
export const SECRETS = {
  ROOKERY_BUCKET_KEY_ID: "key",
  ROOKERY_BUCKET_SECRET: "secret",
  ROOKERY_BACKUP_KEY: "5a".repeat(32),
};
/** Number of objects in a page of a listing. */
const PAGE = 1_000;

/** Returns an error as Ceph writes it, without a message. @param {number} status @param {string} code @returns {[number, string]} */
export const refusal = (status, code) => [status, `<Error><Code>${code}</Code><Message></Message></Error>`];

/** @param {Map<string, { body: Buffer, at: Date }>} objects @param {URLSearchParams} query */
function listing(objects, query) {
  const [prefix, after] = [query.get("prefix") ?? "", query.get("continuation-token") ?? ""];
  const entryOf = (/** @type {string} */ key) =>
    query.has("delimiter") ? key.slice(0, key.indexOf("/", prefix.length) + 1) || key : key;
  const keys = [...objects.keys()].filter((key) => key.startsWith(prefix) && key > after);
  const all = [...new Set(keys.map(entryOf))].sort();
  const page = all.slice(0, query.has("delimiter") ? Infinity : PAGE);
  const rows = page.map((key) => {
    const { body, at } = objects.get(key) ?? {};
    if (!body) return `<CommonPrefixes><Prefix>${key}</Prefix></CommonPrefixes>`;
    return `<Contents><Key>${key}</Key><Size>${body.length}</Size><LastModified>${at?.toISOString()}</LastModified></Contents>`;
  });
  const next = page.length < all.length ? `<NextContinuationToken>${page.at(-1)}</NextContinuationToken>` : "";
  return `<ListBucketResult>${rows.join("")}${next}</ListBucketResult>`;
}

/** @param {{ host?: string, isLenient?: boolean }} [options] `isLenient`: also serves version 0.4.0. */
export async function startBucket({ host = "127.0.0.1", isLenient = false } = {}) {
  /** @type {Map<string, { body: Buffer, at: Date }>} */
  const objects = new Map();
  /** @param {string} kind @param {string} key @param {Buffer} body @param {URL} url @param {unknown} checksum @returns {[number, string | Buffer]} */
  const answer = (kind, key, body, url, checksum) => {
    if (kind === "LIST") return [200, listing(objects, url.searchParams)];
    if (kind === "GET") return objects.has(key) ? [200, objects.get(key)?.body ?? ""] : refusal(404, "NoSuchKey");
    if (kind === "PUT") {
      if (!isLenient && checksum !== createHash("sha256").update(body).digest("base64"))
        return refusal(400, "InvalidRequest");
      objects.set(key, { body, at: new Date() });
      return [200, ""];
    }
    if (kind === "POST" && !isLenient) return refusal(400, "NotImplemented");
    const deleted = /<Key>(.*?)</.exec(`${body}`)?.[1] ?? key;
    objects.delete(deleted);
    return [200, `<DeleteResult><Deleted><Key>${deleted}</Key></Deleted></DeleteResult>`];
  };
  let open = 0;
  const server = createServer(async (request, response) => {
    const url = new URL(request.url ?? "", "http://bucket");
    const kind = url.searchParams.has("list-type") ? "LIST" : (request.method ?? "");
    const key = url.searchParams.get("prefix") ?? url.pathname.slice("/b/".length);
    const body = await buffer(request).catch(() => Buffer.alloc(0));
    bucket.requests.push(`${kind} ${key}`);
    bucket.mostAtOnce = Math.max(bucket.mostAtOnce, ++open);
    await setTimeout(bucket.delay);
    const checksum = request.headers["x-amz-checksum-sha256"];
    const [status, text] = (await bucket.trouble(kind, key)) || answer(kind, key, body, url, checksum);
    open--;
    const headers = {
      etag: '"e"',
      "last-modified": new Date().toUTCString(),
      "content-length": Buffer.byteLength(text),
    };
    response.writeHead(status, headers).end(text);
  });
  await once(server.listen(0, host), "listening");
  const bucket = {
    url: `s3://b/chat?endpoint=http://${host}:${Object(server.address()).port}`,
    objects,
    /** Kind and key of each request. @type {string[]} */
    requests: [],
    mostAtOnce: 0,
    /** Time for each answer, in milliseconds. */
    delay: 0,
    /** Can give another answer. @type {(kind: string, key: string) => any} */
    trouble: () => {},
    stop() {
      server.close();
      server.closeAllConnections();
    },
  };
  return bucket;
}
