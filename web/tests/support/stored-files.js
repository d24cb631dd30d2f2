// Stored files: fills a cluster with small files, without a browser.

import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";

/** Number of uploads that run at the same time. */
const AT_ONCE = 4;

/** @param {{ urls: string[], command: (...words: string[]) => Promise<string> }} cluster @param {number} count */
export async function storeFiles({ urls: [url], command }, count) {
  await command("user", "add", "ann", "--generate");
  const headers = { authorization: `Bearer ${(await command("token", "--user", "ann")).trim()}` };
  const files = new URL(url);
  files.port = `${Number(files.port) + 300}`;
  const upload = async () => {
    while (count-- > 0) {
      const body = randomBytes(2_000);
      const path = `/v1/media/${createHash("sha256").update(body).digest("hex")}`;
      const answer = await fetch(new URL(path, files), { method: "PUT", headers, body });
      assert.ok(answer.ok, await answer.text());
    }
  };
  await Promise.all(Array.from({ length: AT_ONCE }, upload));
}
