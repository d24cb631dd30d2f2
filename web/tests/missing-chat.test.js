// Test of a cluster without the web chat. An empty `chat_files` stands in for a build without Node.js, which would need a
// second program. The tests of `src/pages` and `web/crate` cover that cause.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { isLive, open, program, skip, start } from "../client/tests/cluster.js";
import { eventually } from "./support/eventually.js";

const MISSING = /web chat is missing[^]*npm run bundle/;

test("dev, check, the log and the first page say that the web chat is missing", { skip }, async (t) => {
  const empty = await mkdtemp(join(tmpdir(), "rookery-no-chat-"));
  t.after(() => rm(empty, { recursive: true }));
  const {
    urls: [url = ""],
    data,
    output,
    stop,
  } = await start(1, "", { pages: empty });
  const chat = open(url, "ann");
  try {
    await isLive(chat);
    await eventually(() => MISSING.test(output()));
    await eventually(async () => MISSING.test(await readFile(join(data, "a.log"), "utf8")));
    assert.match(await (await fetch(url, { redirect: "manual" })).text(), MISSING);
    assert.match((await promisify(execFile)(program, ["check", join(data, "cluster.toml")])).stderr, MISSING);
  } finally {
    await chat.close();
    await stop();
  }
});
