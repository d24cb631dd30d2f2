// Originals: photos and videos wait in the outbox for their preparation, even if their tab closes.

import assert from "node:assert/strict";
import { photo } from "../support/attachments.js";
import { browserTest, isStored, keeps } from "../support/browser.js";
import { becomes, eventually } from "../support/eventually.js";
import { asMotionPhoto, AVI, PLACE } from "./samples.js";

/** Opens a tab with `chat`, and `talk` with a user. */
async function openTab(visit, context, other) {
  const page = await context.newPage();
  await page.goto(`${visit.url}/chat/demo.json`);
  const start = async ([user, conv]) => {
    const { openChat } = await import("/client/rookery.js");
    const login = { user, password: "correct horse", register: true };
    const chat = openChat({ url: location.origin, login, keepOrder: true });
    for await (const { state } of chat.link) if (state === "live") break;
    Object.assign(window, { chat, talk: chat.talk(conv) }).talk.messages.subscribe(() => {});
  };
  await page.evaluate(start, [visit.user("ann"), `u:${other}`]);
  return page;
}

const send = (page, { name, mimeType, buffer }) =>
  page.evaluate(
    ([bytes, name, type]) => {
      const file = new File([Uint8Array.from(bytes)], name, { type });
      void Promise.allSettled([window.talk.sendFile(file, { askFirst: true })]);
    },
    [[...buffer], name, mimeType],
  );

const refusals = (page) =>
  page.evaluate(() => window.talk.messages.value.flatMap(({ refusal }) => refusal?.reasonCode ?? []));

const sendAgain = (page, options) =>
  page.evaluate((how) => {
    for (const message of window.talk.messages.value) if (message.refusal) window.talk.again(message, how);
  }, options);

browserTest("the next tab resumes a waiting photo, and asks about an unknown format", async (visit) => {
  const [context, bob] = await Promise.all([visit.profile(), visit.plainClient("Bob")]);
  const { messages: atBob } = bob.talk(`u:${visit.user("ann")}`);
  atBob.subscribe(() => {});
  const arrived = () => atBob.value.map(({ kind, body }) => (kind === "media" ? JSON.parse(body).name : body));

  // The first tab closes before it has shrunk the photo.
  const first = await openTab(visit, context, bob.user);
  await send(first, AVI);
  await becomes(() => refusals(first), ["may_have_location"]);
  await first.evaluate(() => (window.Worker = Object.assign(function () {}, { prototype: { postMessage() {} } })));
  const still = await photo(first, "red", 2_000, 100);
  await send(first, { ...still, buffer: asMotionPhoto(still.buffer) });
  await keeps(first, "originals", 2);
  await eventually(() => isStored(first, "red.jpg", "outbox"));
  await first.close();

  const second = await openTab(visit, context, bob.user);
  await becomes(arrived, ["red.webp"]);
  await send(second, await photo(second, "blue"));
  await second.evaluate(() => window.talk.send("Both of them"));
  await becomes(arrived, ["red.webp", "blue.webp", "Both of them"]);
  assert.ok(!Buffer.from(await (await bob.openFile(atBob.value[0])).arrayBuffer()).includes(PLACE));
  await becomes(() => refusals(second), ["may_have_location"]);
  await sendAgain(second, { confirmed: true });
  await becomes(() => arrived().at(-1), AVI.name);
  assert.deepEqual(Object.keys(JSON.parse(atBob.value[3].body)).sort(), "id key name sha256 size type".split(" "));
  await keeps(second, "originals", 0);
});
