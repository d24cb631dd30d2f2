// Recorder: writes a node, the folder of a bot and the file stores of its owner, for `recorded-bot.test.js`.
//
//   ROOKERY_PREVIOUS=… ROOKERY_BOT=… node tests/upgrades/record-bot.js
//
// The variables name both programs of the release. The owner runs the library of its commit.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdir, mkdtemp, readdir, readFile, rm, stat, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { WEB } from "../../bundler/bundle.js";
import { start, until } from "../../client/tests/cluster.js";
import { BotProcess } from "../support/bot-process.js";
import { becomes } from "../support/eventually.js";
import { recordNode, releaseOf, replaceNode } from "./recordings.js";

const previous = process.env.ROOKERY_PREVIOUS;
const release = releaseOf(previous);
assert.equal(releaseOf(process.env.ROOKERY_BOT), release);
const recorded = join(release.folder, "bot");

/** Opens the chat of the owner, whose stores are in the folder `owner` of `scratch`. */
async function enterOwner(url, scratch) {
  const input = execFileSync("git", ["archive", release.commit], { cwd: WEB, maxBuffer: 2 ** 27 });
  execFileSync("tar", ["-x", "-C", scratch], { input });
  await symlink(join(WEB, "node_modules"), join(scratch, "node_modules"));
  const { enter } = await import(join(scratch, "tests/support/encrypted-clients.js"));
  const { fileStore } = await import(join(scratch, "npm/node.js"));
  const [store, keyStore] = ["chat", "keys"].map((name) => fileStore(join(scratch, "owner", name)));
  return enter(url, "ann", { store, keyStore });
}

/** Copies the files of a folder compressed, because a database is mostly empty. */
async function recordFiles(from, to) {
  for (const name of await readdir(from, { recursive: true })) {
    if (name.endsWith(".lock") || !(await stat(join(from, name))).isFile()) continue;
    await mkdir(dirname(join(to, name)), { recursive: true });
    await writeFile(join(to, `${name}.gz`), gzipSync(await readFile(join(from, name))));
  }
}

/** Lets the bot send a file to its group, and returns the `file_id`. */
async function upload(bot) {
  const form = new FormData();
  form.set("chat_id", bot.chat("Family").id);
  form.set("document", new Blob(["The notes"]), "notes.txt");
  return (await bot.call("sendDocument", form)).result.document.file_id;
}

test(`records a bot of version ${release.version} with its owner and their node`, async (t) => {
  const scratch = await mkdtemp(join(tmpdir(), "rookery-release-"));
  const cluster = await start(1, "", { isDefault: true, previous });
  t.after(() => Promise.all([cluster.stop(), rm(scratch, { recursive: true })]));
  await replaceNode(cluster, { shards: release.shards });
  const { chat } = await enterOwner(cluster.urls[0], scratch);
  t.after(() => chat.close());
  const group = await chat.createGroup("Family", []);
  const { url } = await chat.call("POST /v1/bots", { user: "alerts", access: "read", groups: [group.conv.slice(2)] });
  const bot = await BotProcess.join(url);
  t.after(() => bot.remove());

  await bot.serve();
  const fileId = release.has.includes("file id") ? await upload(bot) : undefined;
  await bot.succeed(["send", "Family", "--id", "first", "sent"]);
  await until(group.messages, (all) => all.at(-1)?.body === "sent");
  for (const text of ["/confirmed", "/unconfirmed"]) await group.send(text);
  const updates = async (offset) => (await bot.call("getUpdates", { offset })).result;
  await updates((await becomes(updates, ({ length }) => length === 2))[1].update_id);
  await bot.server.stop("SIGTERM");
  await group.send("/offline");
  await until(group.messages, (all) => all.at(-1)?.body === "/offline" && all.at(-1).mid);
  await chat.close();
  await cluster.down();
  await writeFile(join(scratch, "report.txt"), "The report");
  const queued = await bot.run(["send", "Family", "--wait", "0", "--file", join(scratch, "report.txt"), "queued"]);
  assert.equal(queued.code, 75, queued.output);

  const { id, hook } = bot.chat("Family");
  const facts = { conv: group.conv, token: bot.overview.token, id, hook: new URL(hook).pathname, fileId };
  await recordNode(cluster, recorded, facts);
  await recordFiles(bot.folder, join(recorded, "folder"));
  await recordFiles(join(scratch, "owner"), join(recorded, "owner"));
});
