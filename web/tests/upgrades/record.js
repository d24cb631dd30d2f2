// Recorder: writes `release-aa3ab08` for `recorded-storage.test.js`, with a node and two profiles of version 0.2.0.
//
//   ROOKERY_0_2=$(../.ci/build-previous aa3ab08) node tests/upgrades/record.js

import assert from "node:assert/strict";
import { cp, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { browserTest } from "../support/browser.js";
import { readStorage } from "./browser-storage.js";
import { joinUnbundled, writeHistory } from "./scene.js";

const RECORDED = fileURLToPath(new URL("release-aa3ab08", import.meta.url));
const previous = process.env.ROOKERY_0_2;
assert.ok(previous, "ROOKERY_0_2 is not set");

/** Copies the data of a stopped node, without its locks and the space that its journal reserves. */
async function recordNode(data, recorded) {
  await cp(data, recorded, { recursive: true, filter: (path) => !path.endsWith("LOCK") });
  const journal = join(recorded, "journal/0000000000000001.raftlog");
  const bytes = await readFile(journal);
  await writeFile(journal, bytes.subarray(0, bytes.findLastIndex(Boolean) + 1));
}

browserTest(
  "records two profiles and their node",
  async (visit) => {
    const [ann, bob] = await Promise.all([joinUnbundled(visit, "Ann"), joinUnbundled(visit, "Bob")]);
    const history = await writeHistory(visit, ann, bob);
    const profiles = {};
    for (const [name, page] of Object.entries({ ann, bob })) {
      await page.goto(`${visit.url}/healthz`);
      profiles[name] = await readStorage(page);
    }
    await visit.cluster.down();
    await rm(RECORDED, { recursive: true, force: true });
    await recordNode(join(visit.cluster.data, "a"), join(RECORDED, "nodes/a"));
    const settings = await readFile(join(visit.cluster.data, "cluster.toml"), "utf8");
    const [cookie, token] = ["cookie", "token_secret"].map((key) => settings.match(`${key} = "(.*)"`)[1]);
    const { host } = new URL(visit.url);
    const scene = { at: Date.now(), host, secrets: { cookie, token }, user: visit.user("ann"), ...history, profiles };
    await writeFile(join(RECORDED, "scene.json"), `${JSON.stringify(scene)}\n`);
  },
  { isDefault: true, previous, hasServiceWorker: true, allowed: /favicon/ },
);
