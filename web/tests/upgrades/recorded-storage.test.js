// Test of stored data: two browser profiles of version 0.2.0 and their node open whole. `record.js` has written them.

import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after } from "node:test";
import { fileURLToPath } from "node:url";
import { browserTest, ready } from "../support/browser.js";
import { writeStorage } from "./browser-storage.js";
import { assertChatGoesOn, assertHistory } from "./scene.js";

const RECORDED = fileURLToPath(new URL("release-aa3ab08", import.meta.url));
const text = await readFile(join(RECORDED, "scene.json"), "utf8");
const { at, host, secrets } = JSON.parse(text);

// Tokens and keys expire, so the node and the pages live an hour after the recording.
const offset = at + 3_600_000 - Date.now();
const folder = await mkdtemp(join(tmpdir(), "rookery-clock-"));
after(() => rm(folder, { recursive: true }));
await writeFile((process.env.ROOKERY_CLOCK_OFFSET_FILE = join(folder, "offset")), `${offset}`);

async function newPage(visit) {
  const profile = await visit.profile();
  await profile.clock.setSystemTime(Date.now() + offset);
  return profile.newPage();
}

async function open(visit, storage, url) {
  const page = await newPage(visit);
  await page.goto(`${visit.url}/healthz`);
  await writeStorage(page, storage);
  await page.goto(url);
  await ready(page);
  return page;
}

browserTest(
  "recorded profiles keep their keys, history and files, and write with new accounts",
  async (visit) => {
    // The names of the databases contain the address of the node.
    const { profiles, ofAnn, ofBob, number, user } = JSON.parse(text.replaceAll(host, new URL(visit.url).host));
    const bob = await open(visit, profiles.bob, ofBob);
    await assertHistory(bob, number);
    const [ann, cleo] = [await open(visit, profiles.ann, ofAnn), await newPage(visit)];
    await cleo.goto(visit.url);
    await assertChatGoesOn(visit, ann, bob, user, await visit.register(cleo, "Cleo"));
  },
  { recorded: { data: join(RECORDED, "nodes"), secrets }, allowed: /favicon/ },
);
