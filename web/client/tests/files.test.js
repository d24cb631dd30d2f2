// Tests of messages with files in a real cluster.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { after, before, test } from "node:test";
import { fileOf, keepFile, memoryStore, storeFile } from "../rookery.js";
import { isLive, open, skip, start, until } from "./cluster.js";

/** @import { Chat, Message } from "../rookery.js" */

const SIZE = 4 * 2 ** 20;
/** @type {Awaited<ReturnType<typeof start>>} */
let cluster;
/** @type {Chat} */
let ann;
/** @type {Chat} */
let bob;

before(async () => {
  if (skip) return;
  cluster = await start(3);
  // Ann uses the last node, which a test can kill.
  [ann, bob] = [open(/** @type {string} */ (cluster.urls.at(-1)), "ann"), open(cluster.urls[0], "bob")];
  await Promise.all([isLive(ann), isLive(bob)]);
});
after(async () => {
  await ann?.close();
  await bob?.close();
  await cluster?.stop();
});

const video = (/** @type {string} */ name) => new File([randomBytes(SIZE)], name, { type: "video/mp4" });
const sha = async (/** @type {Blob} */ blob) =>
  Buffer.from(await crypto.subtle.digest("SHA-256", await blob.arrayBuffer())).toString("hex");
const named = (/** @type {string} */ name) => (/** @type {readonly Message[]} */ messages) =>
  messages.some((message) => message.mid && fileOf(message)?.name === name);

test("a file arrives, and later texts do not wait for it", { skip }, async () => {
  const file = video("lake.mp4");
  const talk = ann.talk("u:bob");
  /** @type {number[]} */
  const parts = [];
  const end = talk.messages.subscribe(([message]) => message?.progress !== undefined && parts.push(message.progress));
  const sending = talk.sendFile(file, { caption: "The lake", w: 4, h: 3 });
  const [unsent] = await until(talk.messages, ({ length }) => length);
  assert.equal(await sha(await ann.openFile(unsent)), await sha(file), "an unsent file can be opened");
  await talk.send("Look");
  const isSentFirst = talk.messages.value.some(({ state, kind }) => kind === "media" && state === "waiting");
  const { key } = await sending;
  end();
  assert.ok(isSentFirst, "the text was faster");
  assert.equal(key, unsent.key);
  assert.ok(parts.length && parts.every((part, i) => !i || part >= parts[i - 1]), `${parts}`);
  const received = (await until(bob.talk("u:ann").messages, named("lake.mp4"))).find(({ kind }) => kind === "media");
  assert.ok(received);
  const { text, w, size, type } = fileOf(received) ?? {};
  assert.deepEqual({ text, w, size, type }, { text: "The lake", w: 4, size: SIZE, type: "video/mp4" });
  assert.equal(await sha(await bob.openFile(received)), await sha(file));
  // A forwarded file has the same id, and the caption of its own.
  const forwarded = fileOf(await bob.talk("u:ann").sendFile(received, { caption: "Again" }));
  assert.deepEqual([forwarded?.id, forwarded?.text], [fileOf(received)?.id, "Again"]);
});

test("a video is compressed with progress before its upload, unless it is an original", { skip }, async (t) => {
  const small = new Blob(["small"], { type: "video/mp4" });
  const cat = open(cluster.urls[0], "cat", {
    async compressVideo(_file, { onProgress }) {
      onProgress(0.5);
      await until(cat.talk("u:bob").messages, (all) => all.some(({ progress }) => progress === 0.25));
      return { file: small, w: 2, h: 2 };
    },
  });
  t.after(() => cat.close());
  await isLive(cat);
  const sent = await cat.talk("u:bob").sendFile(video("lake.mov"));
  assert.equal(fileOf(sent)?.name, "lake.mp4");
  assert.equal(await sha(await bob.openFile(fileOf(sent))), await sha(small));
  assert.equal(fileOf(await cat.talk("u:bob").sendFile(video("lake.mov"), { quality: "original" }))?.size, SIZE);
});

test("a video goes as it is after three pages have ended during its compression", { skip }, async (t) => {
  const file = video("heavy.mov");
  const store = memoryStore();
  const compressVideo = t.mock.fn(async (_file, { onProgress, signal }) => {
    onProgress(0.5);
    await once(signal, "abort");
    return undefined;
  });
  for (let page = 0; page <= 3; page++) {
    const dan = open(cluster.urls[0], "dan", { store, compressVideo });
    t.after(() => dan.close());
    await dan.ready;
    if (page === 3) break;
    const talk = dan.talk("u:bob");
    if (!page) void Promise.allSettled([talk.sendFile(file)]);
    await until(talk.messages, (all) => all.some(({ progress }) => progress === 0.25));
    await dan.close();
  }
  const [received] = await until(bob.talk("u:dan").messages, named("heavy.mov"));
  assert.equal(await sha(await bob.openFile(received)), await sha(file));
  assert.equal(compressVideo.mock.callCount(), 3);
});

test("an upload can be cancelled", { skip }, async () => {
  const talk = ann.talk("u:bob");
  const sending = talk.sendFile(video("cancelled.mp4"));
  sending.catch(() => {
    // The test checks the messages, not this result.
  });
  const messages = await until(talk.messages, (all) => all.at(-1)?.state === "waiting");
  assert.equal(await talk.discard(/** @type {Message} */ (messages.at(-1))), true);
  assert.ok(talk.messages.value.every(({ key }) => key !== messages.at(-1)?.key));
});

test("a refused file can be sent again", { skip }, async () => {
  const talk = ann.talk("u:bob");
  const { fetch } = globalThis;
  globalThis.fetch = async (address, options) =>
    options?.method !== "POST"
      ? fetch(address, options)
      : Response.json(
          { code: "rate_limited", detail: "too many files today", retry: true, retry_after_ms: 10_000_000 },
          { status: 429 },
        );
  try {
    await assert.rejects(talk.sendFile(video("again.mp4")), /too many files today/);
  } finally {
    globalThis.fetch = fetch;
  }
  const refused = /** @type {Message} */ (talk.messages.value.at(-1));
  assert.equal(refused.state, "refused");
  talk.again(refused);
  const received = (await until(bob.talk("u:ann").messages, named("again.mp4"))).at(-1);
  assert.equal((await bob.openFile(/** @type {Message} */ (received))).size, SIZE);
});

test("a file without a message can be stored, for a profile picture", { skip }, async () => {
  const picture = new File([randomBytes(5_000)], "me.webp", { type: "image/webp" });
  const file = await storeFile(ann, picture);
  await keepFile(bob, file);
  await assert.rejects(keepFile(bob, { ...file, size: 0 }), { code: "too_large" });
  assert.equal(await sha(await bob.openFile(file)), await sha(picture));
});

test("an upload continues after its node was killed", { skip }, async () => {
  const talk = ann.talk("u:bob");
  const file = video("killed.mp4");
  const sending = talk.sendFile(file);
  await until(talk.messages, (all) => all.at(-1)?.state === "waiting");
  await cluster.kill(/** @type {string} */ (cluster.urls.at(-1)));
  await sending;
  const received = (await until(bob.talk("u:ann").messages, named("killed.mp4"))).at(-1);
  assert.equal(await sha(await bob.openFile(/** @type {Message} */ (received))), await sha(file));
});
