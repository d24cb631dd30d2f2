// Backups to a bucket that is slow, busy, or refuses a part of the requests.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { after, before, describe, test } from "node:test";
import { join } from "node:path";
import { program, skip, start } from "../../client/tests/cluster.js";
import { refusal, SECRETS, startBucket } from "../support/bucket.js";
import { storeFiles } from "../support/stored-files.js";

const FILES = 60;
let cluster;

/** Runs a command, which must end with this code. Returns its output. */
async function rookery(expected, ...words) {
  const env = { ...SECRETS, TMPDIR: cluster.data, ROOKERY_CONFIG: join(cluster.data, "cluster.toml") };
  const [code, text] = await new Promise((resolve) => {
    execFile(program, words, { env }, (error, out, errors) => resolve([error?.code ?? 0, out + errors]));
  });
  assert.equal(code, expected, text);
  return text;
}

async function bucketOf(context) {
  const bucket = await startBucket();
  context.after(bucket.stop);
  return bucket;
}

describe("a bucket", { skip, concurrency: true }, () => {
  before(async () => {
    cluster = await start(1);
    await storeFiles(cluster, FILES);
  });
  after(() => cluster.stop());

  test("gets several requests at once, and one listing of its pool", async (context) => {
    const bucket = await bucketOf(context);
    for (const news of [FILES, 0]) {
      bucket.requests = [];
      assert.match(
        await rookery(0, "backup", "--to", bucket.url, "--keep", "1"),
        new RegExp(`^${news} files new`, "m"),
      );
      assert.deepEqual(
        bucket.requests.filter((line) => line.startsWith("LIST chat/pool")),
        ["LIST chat/pool/"],
      );
    }
    Object.assign(bucket, { mostAtOnce: 0, delay: 1_000 });
    await rookery(0, "backup", "--verify", bucket.url);
    assert.ok(bucket.mostAtOnce > 4, `${bucket.mostAtOnce}`);
  });

  test("may refuse each fourth request, and only a missing key is damage", async (context) => {
    const bucket = await bucketOf(context);
    const refusals = [refusal(503, "SlowDown"), refusal(403, "AccessDenied"), refusal(404, "NoSuchBucket")];
    let count = 0;
    bucket.trouble = () => count++ % 4 === 0 && refusals[count % 3];
    await rookery(0, "backup", "--to", bucket.url);
    await rookery(0, "backup", "--verify", bucket.url);
    bucket.objects.delete([...bucket.objects.keys()].find((key) => key.includes("/pool/")));
    assert.match(await rookery(3, "backup", "--verify", bucket.url), /is damaged/);
  });

  test("may leave a request without an answer", async (context) => {
    const bucket = await bucketOf(context);
    let stalled;
    bucket.trouble = (kind, key) => {
      if (stalled || kind !== "PUT" || !key.includes("/pool/")) return;
      stalled = key;
      return new Promise(() => {});
    };
    assert.match(await rookery(0, "backup", "--to", bucket.url), /the backup is complete/);
    assert.ok(bucket.objects.has(stalled));
  });

  test("may be away for longer than a lock lasts", async (context) => {
    const bucket = await bucketOf(context);
    let end;
    bucket.trouble = (kind, key) => {
      if (kind === "PUT" && key.includes("/parts/")) end ??= Date.now() + 65_000;
      return Date.now() < end && refusal(503, "SlowDown");
    };
    const text = await rookery(0, "backup", "--to", bucket.url);
    assert.match(text, /the backup is complete.*status 503, SlowDown.*has lapsed/s);
    await rookery(0, "backup", "--verify", bucket.url);
  });

  test("whose key cannot delete is refused by setup, with status and code", async (context) => {
    const bucket = await bucketOf(context);
    bucket.trouble = (kind) => kind === "DELETE" && refusal(403, "AccessDenied");
    const text = await rookery(1, "setup", "--backup-to", bucket.url);
    assert.match(text, /cannot delete in s3:\/\/b\/chat: status 403, AccessDenied/);
    assert.match(await rookery(0, "status"), /no nightly backup is set/);
  });
});
