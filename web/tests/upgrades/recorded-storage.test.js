// Tests of stored data: the browser profiles of each release and their node open whole. `record.js` has written them.

import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after } from "node:test";
import { Device } from "../../e2ee/tests/backup/devices.js";
import { browserTest, messages, ready, say } from "../support/browser.js";
import { writeStorage } from "./browser-storage.js";
import { readScene, RELEASES, replaceNode } from "./recordings.js";
import { assertChatGoesOn, assertHistory } from "./scene.js";

const clockFolder = await mkdtemp(join(tmpdir(), "rookery-clock-"));
const offsetFile = (process.env.ROOKERY_CLOCK_OFFSET_FILE = join(clockFolder, "offset"));
after(() => rm(clockFolder, { recursive: true }));

/** Starts the recorded node. Tokens and keys expire, so the node and the pages live an hour after the recording. */
async function startScene({ cluster }, { folder, shards }) {
  const scene = await readScene(folder, cluster);
  const offset = scene.at + 3_600_000 - Date.now();
  await writeFile(offsetFile, `${offset}`);
  await replaceNode(cluster, { folder, shards, secrets: scene.secrets });
  return { ...scene, offset };
}

async function open(visit, offset, storage, url) {
  const profile = await visit.profile();
  await profile.clock.setSystemTime(Date.now() + offset);
  const page = await profile.newPage();
  await page.goto(`${visit.url}/healthz`);
  await writeStorage(page, storage);
  await page.goto(url);
  await ready(page);
  return page;
}

async function assertGroupGoesOn(ann, bob, url) {
  for (const page of [ann, bob]) await page.goto(url);
  await messages(bob).filter({ hasText: "in the garden" }).waitFor();
  await say(bob, "A second one");
  await messages(ann).filter({ hasText: "A second one" }).waitFor();
}

for (const release of RELEASES) {
  browserTest(
    `recorded profiles of version ${release.version} keep their keys, history and files, and write with new accounts`,
    async (visit) => {
      const { offset, profiles, ofAnn, ofBob, number, user, group } = await startScene(visit, release);
      const bob = await open(visit, offset, profiles.bob, ofBob);
      await assertHistory(bob, number);
      const ann = await open(visit, offset, profiles.ann, ofAnn);
      await assertChatGoesOn(visit, ann, bob, user);
      if (release.has.includes("group")) await assertGroupGoesOn(ann, bob, group);
    },
    { allowed: /favicon/ },
  );
}

for (const release of RELEASES.filter(({ has }) => has.includes("backup"))) {
  browserTest(`the backup of a page of version ${release.version} brings its chats to a new device`, async (visit) => {
    const { user, code, ofAnn } = await startScene(visit, release);
    const device = new Device(visit.url, user, code);
    try {
      await device.start();
      // No other device runs, so only the backup has the texts.
      await device.encryption.recover({ code });
      await device.reaches("saved", "failed", "locked");
      const all = await device.messages({ conv: decodeURIComponent(ofAnn).match(/u:[\w-]+/)[0] });
      const texts = all.filter(({ kind }) => kind === "text").map(({ body }) => body);
      assert.deepEqual(texts, ["An old wolpertinger", "A waiting wolpertinger"]);
      const file = await device.chat.openFile(all.find(({ kind }) => kind === "media"));
      assert.equal(await file.text(), "The plan of the wolpertinger");
    } finally {
      await device.stop();
    }
  });
}
