// Tests of the package: its size, and the types of the protocol.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { test } from "node:test";
import { generateFrom } from "../../tools/protocol-types.js";
import { sizeOf } from "../../tools/size.js";
import { skip, start } from "./cluster.js";

test("the library has not grown by accident", async () => {
  // These sizes are alarms for an unintended import. Raise one if its growth is intended, and never shorten a name or text.
  // Not counted: the parts that `import()` loads with their first use, which are media and encryption.
  const chat = await sizeOf("chat.js");
  assert.ok(chat <= 74 * 1_024, `openChat has ${chat} bytes`);
  const connection = await sizeOf("network/connection.js");
  assert.ok(connection <= 10 * 1_024, `openConnection has ${connection} bytes`);
});

test("the types are those of the node", { skip }, async () => {
  const {
    urls: [url],
    stop,
  } = await start(1);
  try {
    const types = await readFile(new URL("../protocol.d.ts", import.meta.url), "utf8");
    assert.equal(types, await generateFrom(url), "run `node tools/protocol-types.js URL`");
  } finally {
    await stop();
  }
});
