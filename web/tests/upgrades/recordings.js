// Recordings: the folders with the stored data of releases, and their nodes.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { cp, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

/** Releases with a web chat. `has` names the parts of a recording beside the conversation of two people. */
export const RELEASES = [
  { version: "0.2.0", commit: "aa3ab08", shards: 64, has: [] },
  { version: "0.3.0", commit: "26a0a579", shards: 2, has: ["group", "backup"] },
  { version: "0.4.0", commit: "3df33584", shards: 2, has: ["group", "backup", "bot"] },
  { version: "0.5.0", commit: "8d7a04cc", shards: 2, has: ["group", "backup", "bot"] },
  { version: "0.6.0", commit: "3831a8c8", shards: 2, has: ["group", "backup", "bot", "file id"] },
  { version: "0.7.0", commit: "4c1db9fe", shards: 2, has: ["group", "backup", "bot", "file id"] },
].map((row) => ({ ...row, folder: fileURLToPath(new URL(`release-${row.commit}`, import.meta.url)) }));

/** Returns the row of a release's program. @param {string | undefined} program */
export function releaseOf(program) {
  assert.ok(program, "name the program of a release");
  const printed = execFileSync(program, ["--version"], { encoding: "utf8" });
  return RELEASES.find(({ version }) => printed.includes(version)) ?? assert.fail(`add ${printed} to RELEASES`);
}

/** Restarts the only node of a cluster without its data, or with the recorded data in a folder. */
export async function replaceNode(cluster, { shards, secrets, folder }) {
  await cluster.down();
  await rm(join(cluster.data, "a"), { recursive: true });
  if (folder) await cp(join(folder, "nodes"), cluster.data, { recursive: true });
  const file = join(cluster.data, "cluster.toml");
  let text = await readFile(file, "utf8");
  text = text.replace(/^shards = .*\n/m, "").replace("[cluster]\n", `[cluster]\nshards = ${shards}\n`);
  if (secrets) {
    text = text.replace(/^cookie = .*/m, `cookie = "${secrets.cookie}"`);
    text = text.replace(/^token_secret = .*/m, `token_secret = "${secrets.token}"`);
  }
  await writeFile(file, text);
  await cluster.up();
}

/** Copies the data of the stopped node to a new folder, and writes the facts of the scene beside it. */
export async function recordNode(cluster, folder, facts) {
  const filter = (path) => !/(LOCK|ballast)$/.test(path);
  await cp(join(cluster.data, "a"), join(folder, "nodes/a"), {
    recursive: true,
    filter,
    errorOnExist: true,
    force: false,
  });
  // The journal reserves space, which is all zeros.
  const journal = join(folder, "nodes/a/journal/0000000000000001.raftlog");
  const bytes = await readFile(journal);
  await writeFile(journal, bytes.subarray(0, bytes.findLastIndex(Boolean) + 1));
  const settings = await readFile(join(cluster.data, "cluster.toml"), "utf8");
  const [cookie, token] = ["cookie", "token_secret"].map((key) => settings.match(`${key} = "(.*)"`)[1]);
  const scene = { at: Date.now(), host: new URL(cluster.urls[0]).host, secrets: { cookie, token }, ...facts };
  await writeFile(join(folder, "scene.json"), `${JSON.stringify(scene)}\n`);
}

/** Returns the facts of a scene, and a function that replaces the recorded address of the node by a cluster's. */
export async function readScene(folder, cluster) {
  const text = await readFile(join(folder, "scene.json"), "utf8");
  const moved = (stored) => stored.replaceAll(JSON.parse(text).host, new URL(cluster.urls[0]).host);
  return { ...JSON.parse(moved(text)), moved };
}
