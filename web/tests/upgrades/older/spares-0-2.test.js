// Test of spare keys beside the library of version 0.2.0, which does not know them.

import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { start, until } from "../../../client/tests/cluster.js";
import { cluster, enter, enterWithCode } from "../../../e2ee/tests/spare-devices.js";
import { eventually } from "../../support/eventually.js";
import { VERSION_0_2 } from "../programs.js";

const { previous, skip } = VERSION_0_2;

test("version 0.2.0 neither removes a spare key nor begins anew", { skip }, async () => {
  const released = await start(1, "", { isDefault: true, previous });
  const source = await fetch(`${released.urls[0]}/chat/parts/seal.js`)
    .then((answer) => answer.text())
    .finally(released.stop);
  const file = join(cluster.data, "previous-seal.mjs");
  await writeFile(file, source);
  const { openSeal: library } = await import(file);
  const first = await enterWithCode("gina");
  const old = await enter("gina", { library });
  await eventually(() => first.encryption.requests.value.length);
  await first.encryption.approve(old.device, old.encryption.device.value.digits);
  await until(old.encryption.device, ({ state }) => state === "active");
  const chain = await first.chain();
  // It still writes, although it takes the spare key for a reader.
  await old.chat.talk("u:gina").send("Old");
  await until(first.chat.talk("u:gina").messages, (messages) => messages.at(-1)?.body === "Old");
  await old.encryption.remove(first.name);
  await assert.rejects(old.encryption.beginAnew(), { code: "forbidden" });
  for (const { chat } of [old, first]) await chat.signOut({ evenUnsent: true });
  const alone = await enter("gina", { library });
  assert.equal(alone.encryption.device.value.state, "failed");
  assert.deepEqual(await alone.chain(), chain);
});
