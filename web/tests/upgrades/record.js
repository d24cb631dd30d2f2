// Recorder: writes a node and two browser profiles of a release, for `recorded-storage.test.js`.
//
//   ROOKERY_PREVIOUS=$(../.ci/build-previous) node tests/upgrades/record.js

import { browserTest, makeContacts, messages } from "../support/browser.js";
import { readStorage } from "./browser-storage.js";
import { recordNode, releaseOf, replaceNode } from "./recordings.js";
import { writeHistory } from "./scene.js";

const previous = process.env.ROOKERY_PREVIOUS;
const { version, folder, shards, has } = releaseOf(previous);

/** Lets Ann write to a group with Bob. Returns the address of the group. */
async function writeGroup(visit, ann, bob) {
  await makeContacts(ann, bob);
  await ann.locator("talk-list").evaluate(async ({ chat }, member) => {
    await (await chat.createGroup("Garden", [member])).send("A wolpertinger in the garden");
  }, visit.user("bob"));
  await bob.getByRole("link", { name: /Garden.*in the garden/ }).click();
  await messages(bob).filter({ hasText: "in the garden" }).waitFor();
  return bob.url();
}

/** Writes the encrypted backup of a page's user. Returns its recovery code. */
async function writeBackup(page) {
  const press = (name) => page.getByRole("button", { name }).click();
  await press(/^Turn on$/);
  await press("Create a recovery code");
  const code = await page.locator("code-card .digits").innerText();
  await press("I have saved it");
  await page.getByText("Last backup:").waitFor();
  return code;
}

browserTest(
  `records two profiles of version ${version} and their node`,
  async (visit) => {
    await replaceNode(visit.cluster, { shards });
    const [ann, bob] = await Promise.all([visit.join("Ann"), visit.join("Bob")]);
    const group = has.includes("group") ? await writeGroup(visit, ann, bob) : undefined;
    const history = await writeHistory(visit, ann, bob);
    const code = has.includes("backup") ? await writeBackup(ann) : undefined;
    const profiles = {};
    for (const [name, page] of Object.entries({ ann, bob })) {
      await page.goto(`${visit.url}/healthz`);
      profiles[name] = await readStorage(page);
    }
    await visit.cluster.down();
    await recordNode(visit.cluster, folder, { user: visit.user("ann"), ...history, group, code, profiles });
  },
  { isDefault: true, previous, hasServiceWorker: true, allowed: /favicon/ },
);
