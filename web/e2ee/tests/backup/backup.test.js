// Tests of the encrypted backup, with a real node.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { after, afterEach, before, test } from "node:test";
import { placeOf } from "../../../client/model/row.js";
import { skip, start, until } from "../../../client/tests/cluster.js";
import { filesWith } from "../../../tests/support/disk-search.js";
import { eventually } from "../../../tests/support/eventually.js";
import { Backup } from "../../backup/backup.js";
import { openRoot } from "../../backup/head.js";
import { parseLines } from "../../backup/lines.js";
import { Device } from "./devices.js";
import { oldMessages, randomText } from "./history.js";

/** Conversation whose messages no node has. */
const OLD = { conv: "u:old-friend" };
const realFetch = fetch;
let cluster;
let users = 0;

before(async () => {
  if (!skip) cluster = await start(1, "[backup]\nmib_per_user = 16", { url: "" });
});
afterEach(async () => {
  await Promise.all(Device.running.splice(0).map((device) => device.stop()));
  intercept();
});
after(() => cluster?.stop());

const join = () => new Device(cluster.urls[0], `user${++users}`).start();
const withBackup = async () => (await join()).protect();
const addOld = (device, ...contents) => device.chat.data.commit(oldMessages(OLD.conv, contents));
const refusal = (status, code) => Response.json({ code, retry: false }, { status });

/** Lets a function answer requests in the place of the node. It gets method and path, the body, and the real request. */
function intercept(answer) {
  globalThis.fetch = async (url, options) => {
    const pass = () => realFetch(url, options);
    return (await answer?.(`${options.method} ${new URL(url).pathname}`, options.body, pass)) ?? pass();
  };
}

/** Changes the node's answer about the backup, and hides the replaced heads. */
function serve(changes) {
  intercept(async (call, _, pass) => {
    if (call === "GET /v1/backup/earlier") return Response.json({ heads: [], chains: [] });
    if (call === "GET /v1/backup") return Response.json({ ...(await (await pass()).json()), ...changes });
  });
}

/** Changes one bit of a file on its way. */
function damage({ id }) {
  intercept(async (call, _, pass) => {
    if (call !== `GET /v1/media/${id}`) return;
    const bytes = new Uint8Array(await (await pass()).arrayBuffer());
    bytes[0] ^= 1;
    return new Response(bytes, { status: 206 });
  });
}

/** Returns two contacts, of whom the first has a backup. */
async function pair() {
  const [bob, ann] = await Promise.all([withBackup(), join()]);
  await Promise.all([bob.chat.talk(ann.conv).accept(), ann.chat.talk(bob.conv).accept()]);
  return { bob, ann, his: bob.chat.talk(ann.conv), hers: ann.chat.talk(bob.conv) };
}

/** Waits until all own messages have their place in the log. */
const settled = ({ chat }) => eventually(() => !chat.tables.outbox.size);

test("after a logout and the end of the nodes' history, a new device has everything", { skip }, async () => {
  const sent = [];
  intercept((call, body) => void sent.push(Buffer.from(body ?? "")));
  const { bob, ann, his, hers } = await pair();
  const photo = randomBytes(70_000);
  await hers.sendFile(new File([photo], "photo.bin"));
  const first = await his.send("secret-typo");
  await his.edit(first, "secret-text");
  await hers.react(await ann.sees(bob, "secret-text"), "👍");
  await until(his.messages, (all) => all.at(-1)?.reactions.length);
  const group = await bob.chat.createGroup("Family", [ann.user]);
  await group.send({ body: "imported", client: { import: { id: "1", at: 5, from: "Grandma" } } });
  await his.set({ pinned: true });
  await his.star(first, true);
  await his.pin(first, true);
  await bob.encryption.verify(ann.user);
  bob.theme = "dark";
  await settled(bob);
  const view = async (device) => ({
    messages: [...(await device.messages(ann)), ...(await device.messages(group))].map(
      ({ key, state, ...rest }) => rest,
    ),
    list: device.chat.conversations.value.map(({ title, pinned, last }) => [title, pinned, last?.body]),
    contact: await device.encryption.contact(ann.user),
    theme: device.theme,
    keysSince: await eventually(() => device.encryption.keysSince.value),
  });
  await ann.stop();
  const expected = await view(bob);
  const { key } = await bob.inspect();
  await bob.chat.signOut();

  intercept(async (call, body, pass) => {
    sent.push(Buffer.from(body ?? ""));
    if (!call.startsWith("GET /v1/conversations")) return;
    const page = await (await pass()).json();
    const conversations = page.conversations?.map(({ last, title, ...entry }) => entry);
    return Response.json({ ...page, conversations, messages: [], more: false });
  });
  const next = await bob.recovered();
  assert.deepEqual(await view(next), expected);
  await until(next.chat.talk(ann.conv).pins, ([pin]) => pin?.message.body === "secret-text");
  assert.deepEqual(Buffer.from(await (await next.chat.openFile(expected.messages[0])).arrayBuffer()), photo);
  for (const secret of ["secret-text", key, bob.code, bob.code.replaceAll(" ", "")]) {
    assert.equal(await filesWith(cluster.data, secret), 0);
    assert.ok(![...sent, cluster.output()].some((text) => text.includes(secret)));
  }
});

test("erased, deleted and disappearing messages leave the backup with their edits", { skip }, async () => {
  const { bob, ann, his, hers } = await pair();
  const notes = bob.chat.talk(bob.conv);
  await notes.send("gone-cleared");
  const [erased, late] = [await hers.send("gone-erased"), await hers.send("erased later")];
  await hers.edit(erased, "gone-edit");
  await hers.edit(await hers.send({ body: "never-timed", ttl: 600 }), "never-edit");
  await hers.send("gone-deleted");
  await hers.send("stays");
  await bob.sees(ann, "stays");
  await bob.save();
  const { text } = await bob.inspect();
  assert.equal(text.match(/gone-/g).length, 4);
  assert.doesNotMatch(text, /never-/);

  await hers.erase(erased);
  await until(his.messages, (all) => all[0].erased);
  await his.deleteForMe(await bob.sees(ann, "gone-deleted"));
  await notes.clear();
  await bob.save();
  assert.doesNotMatch((await bob.inspect()).text, /gone-/);

  await bob.stop();
  await hers.erase(late);
  await ann.stop();
  const next = await bob.recovered();
  await eventually(async () => (await next.texts(ann)).filter(Boolean).join() === "stays");
  assert.deepEqual(await next.texts(bob), []);
  await next.save();
  assert.doesNotMatch((await next.inspect()).text, /gone-|erased later/);
});

test("a writer that ends after any request leaves a complete head", { skip }, async () => {
  const bob = await withBackup();
  let steps = 0;
  for (let isCommitted = false; !isCommitted; steps++) {
    // A long message needs a new index, too.
    await addOld(bob, `step-${steps}`.padEnd(40_000));
    let left = steps;
    intercept(async (call, _, pass) => {
      if (!/^PUT .v1.(media|backup)/.test(call) || left-- > 0) return;
      if (left === -1) isCommitted = (await pass()).ok && call === "PUT /v1/backup";
      bob.encryption.stop();
      return refusal(403, "forbidden");
    });
    await assert.rejects(bob.save());
    assert.equal((await bob.inspect()).text.match(/step-/g)?.length ?? 0, steps + Number(isCommitted));
    await bob.stop();
    intercept();
    // The start writes without any action.
    await bob.start();
    await eventually(async () => (await bob.inspect()).text.includes(`step-${steps}`));
  }
  await bob.save();
  assert.equal((await bob.inspect()).text.match(/step-/g).length, steps);
  assert.ok(steps >= 5);
});

test("two devices that write at once lose nothing, and then write no more", { skip }, async () => {
  const phone = await withBackup();
  const laptop = await phone.recovered();
  await until(laptop.encryption.earlier, ({ state }) => state === "done");
  const waiting = [];
  intercept(async (call) => {
    if (call !== "PUT /v1/backup") return;
    await new Promise((resolve) => waiting.push(resolve) > 1 && waiting.forEach((release) => release()));
  });
  [phone.theme, laptop.theme] = ["dark", "light"];
  await Promise.all([addOld(phone, "phone"), addOld(laptop, "laptop")]);
  await Promise.all([phone.save(), laptop.save()]);
  const saveBoth = async () => {
    for (const device of [phone, laptop]) await device.save();
    return (await phone.inspect()).head.n;
  };
  assert.equal(await saveBoth(), await saveBoth());
  for (const device of [phone, laptop]) assert.deepEqual(await device.texts(OLD), ["phone", "laptop"]);
  assert.deepEqual([phone.theme, laptop.theme], ["dark", "light"]);
});

test("a device that was just approved backs up, although the other one has closed at once", { skip }, async () => {
  const phone = await withBackup();
  const laptop = await phone.another();
  await until(phone.encryption.requests, (all) => all.length);
  await phone.encryption.approve(laptop.name, laptop.encryption.device.value.digits);
  await phone.stop();
  await until(laptop.encryption.device, ({ state }) => state === "active");
  await laptop.chat.talk(laptop.conv).send("from the laptop");
  await eventually(async () => (await laptop.inspect()).text.includes("from the laptop"));
});

test("an approved device writes nothing without the key, and reads no head after its removal", { skip }, async (t) => {
  const phone = await withBackup();
  // Earlier releases approve without a handover of the key.
  t.mock.method(Backup.prototype, "handOver", () => {});
  await addOld(phone, "old");
  await phone.save();
  const laptop = await phone.another();
  await until(phone.encryption.requests, (all) => all.length);
  const { digits } = laptop.encryption.device.value;
  await laptop.stop();
  await phone.encryption.approve(laptop.name, digits);
  // Only the backup has the message.
  const [row] = await phone.chat.messages.after(OLD.conv, 1);
  await phone.store.write([{ table: "messages", key: [OLD.conv, placeOf(row)] }]);
  await phone.stop();
  await (await laptop.start()).reaches("locked");
  await assert.rejects(laptop.save(), { reasonCode: "backup_locked" });
  await phone.start();
  await laptop.reaches("saved");
  assert.deepEqual(await laptop.texts(OLD), ["old"]);

  const old = await phone.inspect();
  await phone.encryption.remove(laptop.name);
  await eventually(async () => (await phone.inspect()).key !== old.key);
  await eventually(() => laptop.chat.data.position.n >= phone.chat.data.position.n);
  const [{ key, keys }] = await laptop.vault.read("self", { from: "backup", to: "backup" });
  const stolen = [key, ...keys.map((each) => each.key)];
  const { head, text } = await phone.inspect();
  assert.ok(await openRoot(old.head, stolen));
  assert.equal(await openRoot(head, stolen), undefined);
  assert.match(text, /"old"/);
});

test("the last head of a removed device restores whole, and no later one counts", { skip }, async () => {
  const phone = await withBackup();
  await phone.stop();
  const laptop = await phone.recovered();
  await addOld(laptop, "honest");
  await laptop.save();
  const honest = (await laptop.inspect()).served;
  await addOld(laptop, "honest", "late");
  await laptop.save();
  const late = (await laptop.inspect()).served;
  await laptop.stop();
  serve(honest);
  await (await phone.start()).encryption.remove(laptop.name);
  await phone.save().catch(() => {
    // The node refuses the number of the next head, because it has the later one.
  });
  assert.deepEqual(await phone.texts(OLD), ["honest"]);
  serve(late);
  // The node goes on serving this head, so only the first write succeeds. That can be an automatic one.
  for (let run = 0; run < 2; run++) await phone.save().catch((error) => assert.equal(error.cause?.code, "conflict"));
  assert.deepEqual([phone.encryption.backup.value.notice, await phone.texts(OLD)], ["older", ["honest"]]);
  await phone.stop();
  serve(honest);
  assert.deepEqual(await (await phone.recovered()).texts(OLD), ["honest"]);
});

test("a damaged segment costs only itself, and a device with its messages repairs it", { skip }, async () => {
  const phone = await withBackup();
  for (const text of ["one", "two", "three"]) {
    // A long line gets a segment of its own.
    await addOld(phone, { body: text, client: { filler: " ".repeat(40_000) } });
    await phone.save();
  }
  const { segments, texts } = await phone.inspect();
  damage(segments[texts.findIndex((text) => text.includes('"two"'))]);
  await phone.stop();
  const next = await phone.recovered();
  assert.deepEqual(await next.texts(OLD), ["one", "three"]);
  const { notice, damagedParts } = next.encryption.backup.value;
  assert.deepEqual([notice, damagedParts], ["damaged", 1]);
  await next.stop();
  await (await phone.start()).save();
  assert.match((await phone.inspect()).text, /"two"/);
});

test("only a device that has read a damaged index replaces it", { skip }, async () => {
  const phone = await withBackup();
  await phone.stop();
  const laptop = await phone.recovered();
  await addOld(laptop, "laptop".padEnd(40_000));
  await laptop.save();
  damage((await laptop.inspect()).root.index);
  await laptop.stop();
  await assert.rejects((await phone.start()).save(), { reasonCode: "backup_damaged" });
  await (await laptop.start()).save();
  await phone.save();
  assert.match((await phone.texts(OLD)).join(), /^laptop/);
});

test("an older, foreign or damaged head is named, and replaces nothing", { skip }, async () => {
  const [bob, other] = await Promise.all([withBackup(), withBackup()]);
  const older = (await bob.inspect()).served.head;
  const heads = { older, foreign: (await other.inspect()).served.head, damaged: older.replace("\nat ", "\nat 1") };
  await addOld(bob, "mine");
  await bob.save();
  for (const [notice, head] of Object.entries(heads)) {
    serve({ head });
    await bob.save();
    assert.equal(bob.encryption.backup.value.notice, notice);
    assert.deepEqual(await bob.texts(OLD), ["mine"]);
    intercept();
    assert.match((await bob.inspect()).text, /"mine"/);
  }
  await bob.stop();
  serve({ head: heads.foreign });
  const next = await bob.recovered();
  await assert.rejects(next.save(), { reasonCode: "backup_foreign" });
  intercept();
  await assert.rejects(next.save(), { reasonCode: "backup_locked" });
  intercept();
  assert.equal(await next.encryption.openBackup({ code: bob.code }), true);
  await next.save();
  assert.deepEqual(await next.texts(OLD), ["mine"]);
});

test("a replaced backup has no notice about the damage of the old one", { skip }, async () => {
  const phone = await withBackup();
  await addOld(phone, "long".padEnd(40_000));
  await phone.save();
  damage((await phone.inspect()).root.index);
  await phone.stop();
  const { encryption } = await phone.recovered();
  await assert.rejects(encryption.backUp(), { reasonCode: "backup_damaged" });
  await encryption.backUp({ replace: true });
  await encryption.backUp();
  assert.deepEqual([encryption.backup.value.state, encryption.backup.value.notice], ["saved", undefined]);
});

test("an old code opens the history after somebody has begun anew", { skip }, async () => {
  const bob = await join();
  await addOld(bob, "mine");
  await (await bob.protect()).stop();
  const next = await bob.another();
  await next.encryption.beginAnew();
  await next.protect();
  assert.equal(await next.encryption.openBackup({ code: bob.code }, { before: 1 }), false);
  assert.equal(await next.encryption.openBackup({ code: bob.code }), true);
  await next.save();
  assert.match((await next.inspect()).text, /"mine"/);
});

test("a chain that is replaced during a write gets no backup key", { skip }, async () => {
  const bob = await withBackup();
  const stranger = await bob.another();
  const path = `/v1/users/${bob.user}/devices`;
  const chain = await bob.chat.call("GET /v1/users/{user}/devices", { user: bob.user });
  const { served } = await bob.inspect();
  await stranger.encryption.beginAnew();
  await (await stranger.protect()).stop();
  await bob.encryption.checkSpares();
  const heads = [];
  let stale = [];
  intercept((call, body) => {
    if (call === "PUT /v1/backup") heads.push(body);
    if (call === `GET ${path}`) return stale.pop();
    if (call !== "GET /v1/backup") return;
    stale = [Response.json(chain)];
    return Response.json(served);
  });
  const error = await bob.save().catch((reason) => reason);
  assert.deepEqual([heads, error.reasonCode], [[], "seal_device_not_approved"]);
});

test("an old code loads nothing into a chain that another device has begun", { skip }, async () => {
  const bob = await withBackup();
  await bob.stop();
  const stranger = await bob.another();
  await stranger.encryption.beginAnew();
  const next = await (await stranger.protect()).recovered();
  await assert.rejects(next.encryption.openBackup({ code: bob.code }), { reasonCode: "seal_spare_replaced" });
});

test("a device that has seen another chain recovers with keys that this chain lacks", { skip }, async () => {
  const phone = await join();
  const readKey = async () => (await phone.vault.read("self", { from: "keys", to: "keys" }))[0].publicKey;
  const old = await readKey();
  const laptop = await phone.another();
  await laptop.encryption.beginAnew();
  await phone.encryption.recover({ code: (await laptop.protect()).code });
  assert.notEqual(await readKey(), old);
  await laptop.encryption.checkSpares();
  await laptop.chat.talk(laptop.conv).send("note");
  await phone.sees(phone, "note");
});

test("messages that were saved during an open hole get their coverage in the next run", { skip }, async () => {
  const bob = await withBackup();
  const { data } = bob.chat;
  const setHoles = (...open) => data.commit([{ table: "self", key: "holes", row: { open } }]);
  await setHoles({ after: 0, upTo: 1, era: data.era });
  await bob.chat.talk(bob.conv).send("after the absence");
  await settled(bob);
  await bob.save();
  const saved = async () => parseLines((await bob.inspect()).text);
  const { n } = (await saved()).find(({ body }) => body === "after the absence");
  const isCovered = async () => (await saved()).some(({ coverage, range }) => coverage && range[1] >= n);
  assert.equal(await isCovered(), false);

  await setHoles();
  await bob.save();
  assert.equal(await isCovered(), true);
  const { served } = await bob.inspect();
  await bob.save();
  assert.equal((await bob.inspect()).served.n, served.n, "the coverage is written once");
});

test("an overlong message does not spoil its segment", { skip }, async () => {
  const bob = await withBackup();
  await addOld(bob, "long".padEnd(4 * 2 ** 20), "short");
  await bob.save();
  assert.match((await bob.inspect()).text, /"short"/);
});

test("a new device warns of a contact's keys that have changed since the backup", { skip }, async () => {
  const { bob, ann, his } = await pair();
  await his.send("hello");
  await bob.encryption.verify(ann.user);
  await bob.save();
  await bob.stop();
  await ann.encryption.beginAnew();
  const next = await bob.another();
  // The device trusts the served chain before it has the backup.
  await next.encryption.contact(ann.user);
  await next.encryption.recover({ code: bob.code });
  await next.reaches("saved");
  await assert.rejects(next.chat.talk(ann.conv).send("again"), { reasonCode: "seal_new_keys" });
});

test("over the limit, the oldest file is left out, and too much text is refused", { skip }, async () => {
  const bob = await withBackup();
  const file = (letter) => ({ id: letter.repeat(32), key: "A".repeat(43), size: 3.5 * 2 ** 20, type: "a/b" });
  let lists = "";
  intercept((call, body) => void (lists += call.startsWith("PUT") ? Buffer.from(body) : ""));
  await addOld(bob, ...[..."abcde"].map((letter) => ({ kind: "media", body: JSON.stringify(file(letter)) })));
  await bob.save();
  assert.deepEqual(lists.match(/(?<=media )./g), [..."edcb"]);
  assert.equal(bob.encryption.backup.value.filesLeftOut, 1);
  intercept((call) => (call === "PUT /v1/backup" ? refusal(413, "too_large") : undefined));
  await addOld(bob, "more");
  await assert.rejects(bob.save(), { reasonCode: "backup_full" });
  assert.ok((await bob.reaches("failed")).failingSince);
});

test("a file that only this device still has is uploaded again", { skip }, async () => {
  const bob = await withBackup();
  const content = new File([randomBytes(1_000)], "photo.bin");
  const { id } = JSON.parse((await bob.chat.talk(bob.conv).sendFile(content)).body);
  await settled(bob);
  // Only a browser keeps opened files.
  bob.chat.openFile = async () => content;
  const uploaded = [];
  intercept(async (call, _, pass) => {
    const response = await pass();
    if (call.includes("/v1/uploads")) uploaded.push(response.headers.get("media-id"));
    return call === "PUT /v1/backup" ? Response.json({ ...(await response.json()), missing: [id] }) : response;
  });
  // A wrong description of the same file must not stop the backup.
  await addOld(bob, { kind: "media", body: JSON.stringify({ id, key: "no key", size: 1, type: "a/b" }) });
  await bob.save();
  assert.ok(uploaded.includes(id));
});

test("a long history comes back newest first, and single messages upload little", { skip }, async () => {
  const bob = await withBackup();
  await addOld(bob, ...Array.from({ length: 6_000 }, randomText));
  await bob.save();
  for (let i = 0; i < 16; i++) {
    await addOld(bob, "long".padEnd(33_000));
    await bob.save();
  }
  let bytes = 0;
  intercept((call, body) => void (bytes += body?.length ?? 0));
  for (let i = 0; i < 20; i++) {
    await addOld(bob, randomText());
    await bob.save();
  }
  assert.ok(bytes < 20 * 2_048, `${bytes} bytes`);
  assert.ok((await bob.inspect()).segments.length < 12);
  const expected = await bob.texts(OLD);
  await bob.stop();
  const next = await bob.another();
  const shown = until(next.chat.conversations, (all) => all.some(({ conv }) => conv === OLD.conv));
  await next.encryption.recover({ code: bob.code });
  assert.equal((await shown).find(({ conv }) => conv === OLD.conv).last.body, expected.at(-1));
  await next.reaches("saved");
  assert.deepEqual(await next.texts(OLD), expected);
});

test("the shared history of a group returns with its mark and its setting", { skip }, async () => {
  const { bob, ann } = await pair();
  const group = await ann.chat.createGroup("Family", []);
  await group.send("Before");
  await ann.encryption.setHistory(group.conv, true);
  await group.add(bob.user);
  await bob.sees(group, "Before");
  await ann.stop();
  await bob.save();
  await bob.stop();
  const next = await bob.recovered();
  assert.equal((await next.sees(group, "Before")).sharedBy, ann.user);
  await until(next.encryption.history(group.conv), ({ on }) => on);
});

test("a received message is written without any action", { skip }, async (t) => {
  const realTimeout = setTimeout;
  t.mock.method(globalThis, "setTimeout", (run, ms, ...rest) => realTimeout(run, ms === 300_000 ? 0 : ms, ...rest));
  const bob = await withBackup();
  const ann = await new Device(bob.url, `ann-${crypto.randomUUID()}`).start();
  for (const text of ["first", "second", "third"]) {
    await ann.chat.talk(bob.conv).send(text);
    await eventually(async () => (await bob.inspect()).text.includes(text));
  }
});

test("own messages, their deletion and their erasure do not wait for the next regular write", { skip }, async () => {
  const bob = await withBackup();
  const talk = bob.chat.talk(bob.conv);
  const has = async (text) => (await bob.inspect()).text.includes(text);
  const [deleted, erased] = [await talk.send("to delete"), await talk.send("to erase")];
  await eventually(() => has("to erase"));
  await talk.deleteForMe(deleted);
  await eventually(async () => !(await has("to delete")));
  await talk.erase(erased);
  await eventually(async () => !(await has("to erase")));
});

test("a recovery that ends with the approval goes on at the next start", { skip }, async (t) => {
  t.mock.method(console, "warn", () => {});
  const bob = await withBackup();
  await bob.chat.talk(bob.conv).send("kept");
  await settled(bob);
  await bob.save();
  await bob.stop();
  const next = await bob.another();
  const { session } = next.chat;
  const call = session.call.bind(session);
  t.mock.method(session, "call", async (name, given) => {
    const answer = await call(name, given);
    if (name === "POST /v1/devices") await next.stop();
    return answer;
  });
  await assert.rejects(next.encryption.recover({ code: bob.code }));
  await next.start();
  assert.equal((await next.reaches("saved", "locked")).state, "saved");
  await next.sees(bob, "kept");
});

test("a device gives a restored cluster the messages that its backup has lost", { skip }, async () => {
  const bob = await withBackup();
  const note = async (text) => {
    await bob.chat.talk(bob.conv).send(text);
    await settled(bob);
    await bob.save();
    await bob.stop();
  };
  await note("before");
  const archive = await cluster.backup();
  await bob.start();
  await note("lost");
  await cluster.restore(archive);
  await bob.start();
  await note("after");
  assert.equal(bob.encryption.backup.value.notice, "older");
  assert.deepEqual(await (await bob.recovered()).texts(bob), ["before", "lost", "after"]);
});

test("shared messages from a backup appear in the open view, also between the user's own", { skip }, async () => {
  const bob = await join();
  const talk = bob.chat.talk(OLD.conv);
  const [first, shared, last] = oldMessages(OLD.conv, ["first", "shared", "last"]).filter(({ row }) => row.body);
  await bob.chat.data.commit([first, last]);
  await bob.sees(OLD, "first");
  const row = { ...shared.row, n: 0 };
  await bob.chat.data.commit([{ table: "messages", key: [OLD.conv, placeOf(row)], row }]);
  await until(talk.messages, (all) => `${all.map(({ body }) => body)}` === "first,shared,last");
});

test(
  "a recovered device asks the sender directly for the messages of a group that its user has left",
  { skip },
  async () => {
    const { bob, ann } = await pair();
    const group = await ann.chat.createGroup("Family", [bob.user]);
    await bob.stop();
    await group.send("before the removal");
    await group.remove(bob.user);
    const next = await bob.recovered();
    await next.sees(group, "before the removal");
  },
);
