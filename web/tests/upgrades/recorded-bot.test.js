// Tests of stored data: a bot of each release goes on with its folder, and its owner with the library's file stores.
// `record-bot.js` has written them.

import assert from "node:assert/strict";
import { mkdir, readdir, readFile, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { start, until } from "../../client/tests/cluster.js";
import { fileStore } from "../../npm/node.js";
import { BotProcess, skip } from "../support/bot-process.js";
import { enter } from "../support/encrypted-clients.js";
import { becomes, eventually } from "../support/eventually.js";
import { readScene, RELEASES, replaceNode } from "./recordings.js";

/** Unpacks recorded files. `moved` keeps the place of each byte, because all ports of tests have five digits. */
async function unpack(from, to, moved) {
  for (const name of (await readdir(from, { recursive: true })).filter((found) => found.endsWith(".gz"))) {
    const stored = gunzipSync(await readFile(join(from, name))).toString("latin1");
    await mkdir(dirname(join(to, name)), { recursive: true });
    await writeFile(join(to, name.slice(0, -".gz".length)), moved(stored), "latin1");
  }
}

/** Returns the text of the file that a `file_id` names. */
async function download(bot, id) {
  const { api, token } = bot.overview;
  const { result } = await bot.call("getFile", { file_id: id });
  return (await fetch(`${api}/file/bot${token}/${result.file_path}`)).text();
}

for (const { version, folder: parent, shards, has } of RELEASES.filter((row) => row.has.includes("bot"))) {
  test(`a recorded bot of version ${version} keeps its keys, addresses, updates and queue`, { skip }, async (t) => {
    const [folder, cluster, bot] = [join(parent, "bot"), await start(1), await BotProcess.create()];
    let chat;
    t.after(async () => {
      await Promise.all([chat?.close(), bot.remove()]);
      await cluster.stop();
    });
    const { secrets, moved, conv, token, id, hook, fileId } = await readScene(folder, cluster);
    await replaceNode(cluster, { folder, shards, secrets });
    await unpack(join(folder, "folder"), bot.folder, moved);
    await unpack(join(folder, "owner"), join(cluster.data, "owner"), moved);

    // A newer bot would drop the recorded updates for their age.
    await bot.serve(...(version === "0.4.0" ? [] : ["--update-expiry", "off"]));
    const family = bot.chat("Family");
    assert.deepEqual([bot.overview.token, family.id, new URL(family.hook).pathname], [token, id, hook]);
    const updates = async () => (await bot.call("getUpdates")).result.map(({ message }) => message.text);
    // The owner does not run yet, so only the stored keys can decrypt the second text.
    await becomes(updates, ["/unconfirmed", "/offline"]);

    const [store, keyStore] = ["chat", "keys"].map((name) => fileStore(join(cluster.data, "owner", name)));
    ({ chat } = await enter(cluster.urls, "ann", { store, keyStore }));
    await bot.succeed(["send", "Family", "--id", "first", "sent"]);
    await bot.succeed(["send", "Family", "new"]);
    const all = await until(chat.talk(conv).messages, (shown) => shown.at(-1)?.body === "new");
    const ofBot = all.filter(({ from, kind }) => from === "alerts" && kind !== "group");
    if (has.includes("file id")) {
      assert.equal(await (await chat.openFile(ofBot.shift())).text(), "The notes");
      assert.equal(await download(bot, fileId), "The notes");
    }
    const [sent, queued, ...others] = ofBot;
    assert.deepEqual([sent.body, JSON.parse(queued.body).text, others.length], ["sent", "queued", 1]);
    assert.equal(await (await chat.openFile(queued)).text(), "The report");
    await chat.talk(conv).send("/new");
    await becomes(updates, ["/unconfirmed", "/offline", "/new"]);
    await chat.talk(conv).sendFile(new Blob(["sound"], { type: "audio/ogg" }), { voice: { ms: 1_000, wave: [1] } });
    // A bot keeps the kinds of updates of its first version.
    const field = version === "0.4.0" ? "document" : "voice";
    await eventually(async () => (await bot.call("getUpdates")).result.at(-1).message[field]);

    const other = await BotProcess.create();
    t.after(() => other.remove());
    const { url } = await chat.call("POST /v1/bots/{user}/link", { user: "alerts" });
    await other.succeed(["join", url, "--server", cluster.urls[0]]);
    const { chats } = JSON.parse(await other.succeed(["chats", "--json"]));
    assert.equal(chats[0].id, id, "the id outlasts a new link on another machine");
  });
}
