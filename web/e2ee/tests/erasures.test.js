// Tests that erasures travel with the history, to devices that lack the erased messages and on from there.

import assert from "node:assert/strict";
import { after, afterEach, before, test } from "node:test";
import { timeText } from "../../client/model/row.js";
import { skip, start, until } from "../../client/tests/cluster.js";
import { storedMessages } from "../../client/tests/stored-messages.js";
import { becomes } from "../../tests/support/eventually.js";
import { parseLines } from "../backup/lines.js";
import { erase, storeCopies } from "../chat-rows.js";
import { readableWithExtras } from "../earlier-messages/extras.js";
import { Vault } from "../vault.js";
import { Device } from "./backup/devices.js";

let cluster;

before(async () => {
  if (!skip) cluster = await start(1, "", { url: "" });
});
afterEach(() => Promise.all(Device.running.splice(0).map((device) => device.stop())));
after(() => cluster?.stop());

const conv = "u:old-friend";
const join = () => new Device(cluster.urls[0], `ann-${crypto.randomUUID()}`).start();
/** Returns a message of which no node knows any more. */
const oldRow = (n, more) => {
  const at = Date.UTC(2020, 0, n);
  const mid = timeText(at).padEnd(26, "0");
  return { conv, mid, at, n, seq: n, era: -1, from: "old-friend", kind: "text", body: `secret ${n}`, ...more };
};
const erasureLines = async (device) => parseLines((await device.inspect()).text).filter(({ erased }) => erased);

async function move(old) {
  const next = await old.another();
  await until(old.encryption.requests, (requests) => requests.some(({ device }) => device === next.name));
  await old.encryption.approve(next.name, next.encryption.device.value.digits);
  await until(next.encryption.earlier, ({ state }) => state === "done");
  await old.stop();
  return next;
}

test("an erasure survives a move and a recovery, and no late copy brings the text back", { skip }, async () => {
  const [row, timed] = [oldRow(1), oldRow(2, { ttl_s: 60 })];
  const old = await join();
  await storeCopies(old.chat, [row, timed]);
  await erase(old.chat, new Vault(old.vault), row, timed);
  const phone = await move(old);
  const handedOn = [];
  for await (const page of readableWithExtras(phone.chat, Date.now()))
    handedOn.push(...page.flatMap(({ extra }) => extra?.erased ?? []));
  assert.deepEqual(handedOn, [
    { conv, mid: row.mid },
    { conv, mid: timed.mid, ttl_s: 60 },
  ]);

  await phone.protect();
  assert.deepEqual(await erasureLines(phone), [{ erased: row.mid, conv }]);
  const next = await phone.recovered();
  await phone.stop();
  await storeCopies(next.chat, [row, oldRow(3, { kind: ".edit", reply_to: row.mid })]);
  assert.equal((await next.chat.messages.find(conv, row.mid)).body, undefined);
  await becomes(() => next.chat.messages.relations(conv, row.mid), []);
  // The line with a place lets a later device show that a message was erased there.
  await next.save();
  assert.ok((await erasureLines(next)).some(({ at }) => at === row.at));
});

test("no answer has the edit of a message that has disappeared, and is not erased yet", async () => {
  const { data, messages, receive } = storedMessages();
  const timed = oldRow(1, { ttl_s: 60 });
  await receive(timed, oldRow(2, { kind: ".edit", reply_to: timed.mid }));
  const countAt = async (now) => {
    let count = 0;
    for await (const page of readableWithExtras({ data, messages }, now)) count += page.length;
    return count;
  };
  assert.deepEqual([await countAt(timed.at), await countAt(timed.at + 60_000)], [2, 0]);
});
