// Measures the backup of a cluster to a bucket whose answers take 50 ms: `node tools/bucket-speed.js [files]`.
// ROOKERY names the program. GNU time measures its memory.

import { execFile } from "node:child_process";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { PRODUCT, program, start } from "../client/tests/cluster.js";
import { SECRETS, startBucket } from "../tests/support/bucket.js";
import { storeFiles } from "../tests/support/stored-files.js";

const FILES = Number(process.argv[2] ?? 2_000);

const [cluster, bucket] = await Promise.all([start(1, "", PRODUCT), startBucket({ isLenient: true })]);
const [config, restored] = ["cluster.toml", "restored.toml"].map((name) => join(cluster.data, name));

/** @param {string} name @param {string[]} words */
async function measure(name, ...words) {
  bucket.requests = [];
  const env = { ...SECRETS, TMPDIR: cluster.data };
  const { stderr } = await promisify(execFile)("/usr/bin/time", ["-f", "%e %M", program, ...words], { env });
  const [seconds, kib] = stderr.trim().split(/\s/).slice(-2).map(Number);
  console.log(`${name}: ${seconds.toFixed(1)} s, ${bucket.requests.length} requests, ${Math.round(kib / 1_024)} MiB`);
}

try {
  await storeFiles(cluster, FILES);
  bucket.delay = 50;
  for (const name of ["first backup", "backup without new files"])
    await measure(name, "backup", "--config", config, "--to", bucket.url);
  const text = await readFile(config, "utf8");
  await writeFile(restored, text.replace(/^data = .*$/m, 'data = "restored"'));
  await measure("restore", "restore", bucket.url, "--config", restored);
} finally {
  bucket.stop();
  await cluster.stop();
}
