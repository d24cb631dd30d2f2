// Uploads with the common tus client, unchanged: a large file survives the death of the node that receives it.

import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { createReadStream, readFileSync } from "node:fs";
import { mkdtemp, open, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { Upload } from "tus-js-client";
import { skip, start } from "../client/tests/cluster.js";

const MIB = 2 ** 20;

/** Size of the file in MiB. UPLOAD_MIB=1024 tests a large one. */
const size = Number(process.env.UPLOAD_MIB || 64);

/** Memory that a node may use above its memory before the upload. */
const MEMORY_MAX = 64 * MIB;

/** Writes a file that cannot be compressed. Returns its SHA-256. @param {string} path */
async function writeFile(path) {
  const hash = createHash("sha256");
  const file = await open(path, "w");
  const block = randomBytes(MIB);
  for (let number = 0; number < size; number++) {
    block.writeUInt32BE(number);
    hash.update(block);
    await file.write(block);
  }
  await file.close();
  return hash.digest("hex");
}

/** Returns the memory of a process in bytes, 0 if it has ended. @param {number} pid */
function memoryOf(pid) {
  try {
    return Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1] ?? 0) * 1024;
  } catch {
    return 0;
  }
}

/** Returns a JSON answer. @param {string} url @param {RequestInit} [options] */
async function ask(url, options) {
  const response = await fetch(url, options);
  assert.ok(response.ok, `${url}: ${response.status} ${response.ok || (await response.text())}`);
  return response.json();
}

test(
  "an upload finishes through another node after `kill -9`, in bounded memory",
  { skip, timeout: 1_200_000 },
  async (context) => {
    const cluster = await start(3);
    const folder = await mkdtemp(join(tmpdir(), "rookery-uploads-"));
    context.after(async () => {
      await cluster.stop();
      await rm(folder, { recursive: true });
    });
    const [first = "", second = ""] = cluster.urls;
    const path = join(folder, "film.bin");
    const hash = await writeFile(path);
    const account = JSON.stringify({ user: "ann", password: "correct horse" });
    const { token } = await ask(`${first}/v1/register`, {
      method: "POST",
      body: account,
      headers: { "content-type": "application/json" },
    });
    const headers = { Authorization: `Bearer ${token}` };
    const [dying, other] = await Promise.all([first, second].map((url) => ask(`${url}/v1/media`, { headers })));

    const pids = await cluster.processes();
    const idle = pids.map(memoryOf);
    const most = [...idle];
    const sampling = setInterval(
      () =>
        pids.forEach((pid, node) => {
          most[node] = Math.max(most[node] ?? 0, memoryOf(pid));
        }),
      50,
    );
    context.after(() => clearInterval(sampling));

    /** Uploads until success or the first error. @param {import("tus-js-client").UploadOptions} options @returns {Promise<{ upload: Upload, id?: string }>} */
    const upload = (options) =>
      new Promise((resolve) => {
        const running = new Upload(createReadStream(path), {
          headers,
          retryDelays: null,
          metadata: { filename: "film.bin" },
          ...options,
          onSuccess: ({ lastResponse }) => resolve({ upload: running, id: lastResponse.getHeader("Media-Id") }),
          onError: () => resolve({ upload: running }),
        });
        running.start();
      });

    const began = Date.now();
    let killed = false;
    const broken = await upload({
      endpoint: `${dying.url}/v1/uploads`,
      onProgress: (sent, total) => {
        if (killed || sent < total / 2) return;
        killed = true;
        process.kill(/** @type {number} */ (pids[0]), "SIGKILL");
      },
    });
    assert.equal(broken.id, undefined, "the upload ended before its node was killed");
    const location = new URL(broken.upload.url ?? "").pathname;

    let resumed = 0;
    const retryDelays = [100, 500, 1_000, 2_000, 5_000, 5_000, 5_000, 10_000, 10_000];
    const { id } = await upload({
      uploadUrl: `${other.url}${location}`,
      retryDelays,
      onProgress: (sent) => {
        resumed ||= sent;
      },
    });
    const seconds = (Date.now() - began) / 1_000;
    assert.ok(id, "the other node has not finished the upload");
    assert.ok(resumed > 8 * MIB, `the upload began again at byte ${resumed}`);

    const response = await fetch(`${other.url}/v1/media/${id}`, { headers });
    const received = createHash("sha256");
    for await (const part of response.body ?? []) received.update(part);
    assert.equal(received.digest("hex"), hash);
    const growth = most.map((bytes, node) => bytes - (idle[node] ?? 0));
    console.log(
      `${size} MiB in ${seconds} s, resumed at ${Math.round(resumed / MIB)} MiB; memory above idle: ${growth
        .map((bytes) => `${Math.round(bytes / MIB)} MiB`)
        .join(", ")}`,
    );
    assert.ok(Math.max(...growth) <= MEMORY_MAX, `memory above idle: ${growth}`);
  },
);
