// Browser tests of files: pictures and films before they are sent, players, and uploads that outlive their page.

import assert from "node:assert/strict";
import { storedRange } from "../client/media/format.js";
import { until } from "../client/tests/cluster.js";
import { browserTest, isStored, keeps } from "./support/browser.js";
import { DEADLINE, eventually } from "./support/eventually.js";

/** @import { Page } from "playwright-core" */
/** @import { Chat, PreparedFile } from "../client/rookery.js" */

/**
 * Opens the library beside the page, as another tab of the same user. Functions in the page find it as `chat`.
 *
 * @param {Page} page
 */
async function library(page) {
  await page.evaluate(async () => {
    const part = await import(/** @type {string} */ ("/client/rookery.js"));
    const chat = part.openChat({ url: location.origin });
    Object.assign(globalThis, { chat });
    await new Promise((resolve) =>
      chat.link.subscribe((/** @type {{ state: string }} */ { state }) => state === "live" && resolve(undefined)),
    );
  });
}

/** Opens the sign-in page, which has the policy of the chat, and adds `prepareFile`. @param {import("./support/browser.js").Visit} visit */
async function pageWithoutAccount(visit) {
  const page = await (await visit.profile()).newPage();
  await page.goto(`${visit.url}/chat/`);
  await page.evaluate(async () => {
    const { prepareFile } = await import(/** @type {string} */ ("/client/rookery.js"));
    Object.assign(globalThis, { prepareFile });
  });
  return page;
}

/** Names that both functions add to the page. @typedef {{ chat: Chat, prepareFile(file: Blob, options?: object): Promise<PreparedFile> }} Added */

browserTest("a photo is sent upright and small, without the place where it was taken", async (visit) => {
  const page = await pageWithoutAccount(visit);
  const result = await page.evaluate(async () => {
    const { prepareFile } = /** @type {Added} */ (/** @type {unknown} */ (globalThis));
    const canvas = new OffscreenCanvas(3_000, 2_000);
    const context = /** @type {OffscreenCanvasRenderingContext2D} */ (canvas.getContext("2d"));
    context.fillStyle = "red";
    context.fillRect(0, 0, 1_500, 2_000);
    const jpeg = new Uint8Array(await (await canvas.convertToBlob({ type: "image/jpeg" })).arrayBuffer());
    // Exif with one entry: the picture is to be turned by 90 degrees. The place would be beside it.
    const exif = [
      0xff, 0xe1, 0, 34, 69, 120, 105, 102, 0, 0, 77, 77, 0, 42, 0, 0, 0, 8, 0, 1, 1, 18, 0, 3, 0, 0, 0, 1, 0, 6, 0, 0,
      0, 0, 0, 0,
    ];
    const photo = new File([jpeg.subarray(0, 2), Uint8Array.from(exif), jpeg.subarray(2)], "IMG_1.jpg", {
      type: "image/jpeg",
    });
    const { file, w, h, thumb = "", name } = await prepareFile(photo);
    const best = await prepareFile(photo, { best: true });
    const bitmap = await createImageBitmap(file);
    const shown = new OffscreenCanvas(bitmap.width, bitmap.height).getContext("2d");
    shown?.drawImage(bitmap, 0, 0);
    const top = [...(shown?.getImageData(500, 10, 1, 1).data ?? [])];
    const text = new TextDecoder("latin1").decode(await file.arrayBuffer());
    return {
      size: [w, h],
      real: [bitmap.width, bitmap.height],
      best: best.h,
      thumb: thumb.length,
      top,
      name,
      hasExif: /exif/i.test(text),
    };
  });
  assert.deepEqual(result.size, [1_067, 1_600]);
  assert.deepEqual(result.real, result.size);
  assert.equal(result.best, 2_560);
  assert.ok(result.thumb > 100 && result.thumb <= (8_192 * 4) / 3 + 1, `${result.thumb}`);
  assert.ok((result.top[0] ?? 0) > 200 && (result.top[1] ?? 255) < 50, `the red half is not at the top: ${result.top}`);
  assert.equal(result.name, "IMG_1.webp");
  assert.equal(result.hasExif, false);
});

browserTest("a film has a size, a length and a thumbnail, and an animated picture keeps its frames", async (visit) => {
  const page = await pageWithoutAccount(visit);
  const result = await page.evaluate(async () => {
    const { prepareFile } = /** @type {Added} */ (/** @type {unknown} */ (globalThis));
    const canvas = document.createElement("canvas");
    [canvas.width, canvas.height] = [320, 240];
    const context = canvas.getContext("2d");
    const recorder = new MediaRecorder(canvas.captureStream(20), { mimeType: "video/webm" });
    /** @type {Blob[]} */
    const parts = [];
    recorder.ondataavailable = ({ data }) => data.size && parts.push(data);
    recorder.start(100);
    for (let frame = 0; parts.length < 5; frame++) {
      context?.fillRect(frame % 320, frame % 240, 30, 30);
      await new Promise(requestAnimationFrame);
    }
    recorder.stop();
    await new Promise((resolve) => {
      recorder.onstop = resolve;
    });
    const film = await prepareFile(new File(parts, "film.webm", { type: "video/webm" }));
    const gif = new File(
      [
        Uint8Array.from(atob("R0lGODlhAQABAIAAAAAAAP///yH5BAEAAAAALAAAAAABAAEAAAIBRAA7"), (letter) =>
          letter.charCodeAt(0),
        ),
      ],
      "a.gif",
      { type: "image/gif" },
    );
    const animation = await prepareFile(gif);
    return {
      film: [film.w, film.h, film.file.type, !!film.thumb],
      isSame: animation.file === gif,
      gif: [animation.w, !!animation.thumb],
    };
  });
  assert.deepEqual(result, { film: [320, 240, "video/webm", true], isSame: true, gif: [1, true] });
});

browserTest(
  "a player begins in the middle without the rest of the file",
  async (visit) => {
    const page = await visit.join("Ann");
    await page.reload();
    await page.getByRole("heading", { name: "Chats" }).waitFor();
    // The web chat would keep a copy of the whole file.
    await page.locator("talk-list").evaluate(({ chat }) => delete chat.options.keepFiles);
    await library(page);
    // Noise of 60 seconds in 16 bits.
    const rate = 44_100,
      size = rate * 2 * 60;
    // Seconds 20 to 35 never arrive. A player reaches second 40 only if it skips them.
    const withheld = storedRange(size, rate * 2 * 20, rate * 2 * 35);
    let isRouted = false;
    await page.route("**/v1/media/*", async (route) => {
      const headers = route.request().headers();
      const from = Number(/^bytes=(\d+)-/.exec(headers.range ?? "")?.[1] ?? Infinity);
      if (from >= withheld.to) return route.continue();
      isRouted = true;
      if (from < withheld.from)
        await route.continue({ headers: { ...headers, range: `bytes=${from}-${withheld.from - 1}` } });
    });
    const result = await page.evaluate(
      async ({ rate, size, deadline }) => {
        const { chat } = /** @type {Added} */ (/** @type {unknown} */ (globalThis));
        const head = new DataView(new ArrayBuffer(44));
        const texts = /** @type {[number, string][]} */ ([
          [0, "RIFF"],
          [8, "WAVEfmt "],
          [36, "data"],
        ]);
        for (const [at, text] of texts)
          for (const [i, letter] of [...text].entries()) head.setUint8(at + i, letter.charCodeAt(0));
        const fields = /** @type {[number, number][]} */ ([
          [4, size + 36],
          [16, 16],
          [24, rate],
          [28, rate * 2],
          [40, size],
        ]);
        for (const [at, value] of fields) head.setUint32(at, value, true);
        for (const [at, value] of [
          [20, 1],
          [22, 1],
          [32, 2],
          [34, 16],
        ])
          head.setUint16(/** @type {number} */ (at), /** @type {number} */ (value), true);
        const noise = Array.from({ length: Math.ceil(size / 65_536) }, () =>
          crypto.getRandomValues(new Uint8Array(65_536)),
        );
        const sound = new File([head, new Blob(noise).slice(0, size)], "noise.wav", { type: "audio/wav" });
        const message = await chat.talk(`u:${chat.me.value?.user ?? ""}`).sendFile(sound);
        const url = await chat.fileUrl(message);
        const player = new Audio(url);
        player.muted = true;
        await new Promise((resolve, reject) => {
          player.onloadedmetadata = resolve;
          player.onerror = () => reject(new Error(player.error?.message));
        });
        player.currentTime = 40;
        await new Promise((resolve, reject) => {
          player.ontimeupdate = () => player.currentTime > 40.2 && resolve(undefined);
          player.play().catch(reject);
          setTimeout(() => reject(new Error("the player did not play at second 40 in time")), deadline);
        });
        player.pause();
        const part = await (await fetch(url, { headers: { range: "bytes=1000001-1000100" } })).arrayBuffer();
        const expected = await sound.slice(1_000_001, 1_000_101).arrayBuffer();
        return { url, duration: player.duration, isEqual: `${new Uint8Array(part)}` === `${new Uint8Array(expected)}` };
      },
      { rate, size, deadline: DEADLINE },
    );
    assert.match(result.url, /^\/chat\/film\//);
    assert.deepEqual([result.duration, result.isEqual], [60, true]);
    assert.ok(isRouted, "the requests of the player have bypassed the route");
  },
  { hasServiceWorker: true },
);

browserTest(
  "an upload continues after its tab was closed, and another tab can do it",
  async (visit) => {
    const [ann, bob] = await Promise.all([visit.join("Ann"), visit.encryptedClient("Bob")]);
    const context = ann.context();
    /** @type {Page[]} */
    const tabs = [];
    while (tabs.length < 2) {
      const tab = await context.newPage();
      await tab.goto(`${visit.url}/chat/`);
      await tab.getByRole("heading", { name: "Chats" }).waitFor();
      await library(tab);
      tabs.push(tab);
    }
    // The first requests of the upload have no answer.
    await context.route("**/v1/uploads", (route) => route.abort());
    const [second] = /** @type {[Page]} */ (/** @type {unknown} */ (tabs));
    await second.evaluate(async (user) => {
      const { chat } = /** @type {Added} */ (/** @type {unknown} */ (globalThis));
      const talk = chat.talk(`u:${user}`);
      const parts = Array.from({ length: 40 }, () => crypto.getRandomValues(new Uint8Array(65_536)));
      talk.sendFile(new File(parts, "film.bin"), { quality: "original" }).catch(() => {});
      await new Promise((resolve) => talk.messages.subscribe(({ length }) => length && resolve(undefined)));
    }, visit.user("bob"));
    await keeps(second, "written", 1);
    await eventually(() => isStored(second, "film.bin", "outbox"));
    for (const tab of [ann, ...tabs]) await tab.close();
    await context.unroute("**/v1/uploads");
    const later = await context.newPage();
    await later.goto(`${visit.url}/chat/`);
    const [message] = await until(bob.talk(`u:${visit.user("ann")}`).messages, ({ length }) => length);
    assert.equal((await bob.openFile(message)).size, 40 * 65_536);
  },
  { allowed: /net::ERR_FAILED .*\/v1\/uploads/, hasServiceWorker: true },
);
