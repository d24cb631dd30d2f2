// Browser test of photos and videos as phones make them, and of files that a browser cannot show.

import assert from "node:assert/strict";
import { buffer as readAll } from "node:stream/consumers";
import * as bunny from "mediabunny";
import { attach, photo } from "../support/attachments.js";
import { AXE, checkAccessibility } from "../support/axe.js";
import { browserTest, makeContacts, messages, talkTo } from "../support/browser.js";
import { becomes } from "../support/eventually.js";
import { asMotionPhoto, AVI, CLIP, HEIC, PLACE } from "./samples.js";

const press = (scope, name) => scope.getByRole("button", { name, exact: true }).click();

async function save(scope, label = "Save") {
  const download = scope.page().waitForEvent("download");
  await press(scope, label);
  return readAll(await (await download).createReadStream());
}

/** Returns a video in VP8 with three frames of 1080p and silence in AAC, and whether the browser can write H.264. */
async function largeVideo(page) {
  const { frames, hasH264 } = await page.evaluate(async () => {
    const canvas = new OffscreenCanvas(1_920, 1_080);
    canvas.getContext("2d").fillRect(0, 0, 900, 900);
    const found = [];
    const output = (chunk) => {
      const bytes = new Uint8Array(chunk.byteLength);
      chunk.copyTo(bytes);
      found.push([...bytes]);
    };
    const encoder = new VideoEncoder({ output, error: reportError });
    encoder.configure({ codec: "vp8", width: 1_920, height: 1_080 });
    for (const timestamp of [0, 1e5, 2e5]) {
      const frame = new VideoFrame(canvas, { timestamp });
      encoder.encode(frame, { keyFrame: true });
      frame.close();
    }
    await encoder.flush();
    const { supported } = await VideoEncoder.isConfigSupported({ codec: "avc1.64001f", width: 1_280, height: 720 });
    return { frames: found, hasH264: supported };
  });
  const output = new bunny.Output({ format: new bunny.MkvOutputFormat(), target: new bunny.BufferTarget() });
  const source = new bunny.EncodedVideoPacketSource("vp8");
  output.addVideoTrack(source);
  const sound = new bunny.EncodedAudioPacketSource("aac");
  output.addAudioTrack(sound);
  await output.start();
  await sound.add(new bunny.EncodedPacket(Uint8Array.of(1, 0x18, 0x20, 7), "key", 0, 0.02), {
    decoderConfig: {
      codec: "mp4a.40.2",
      numberOfChannels: 1,
      sampleRate: 48_000,
      description: Uint8Array.of(0x11, 0x88),
    },
  });
  const decoderConfig = { codec: "vp8", codedWidth: 1_920, codedHeight: 1_080 };
  for (const [index, bytes] of frames.entries())
    await source.add(new bunny.EncodedPacket(Uint8Array.from(bytes), "key", index / 10, 0.1), { decoderConfig });
  await output.finalize();
  return { name: "large.mkv", mimeType: "video/x-matroska", buffer: Buffer.from(output.target.buffer), hasH264 };
}

async function sendAsFiles(ann, bob) {
  const fileOf = (name, { buffer }) => ({ name, mimeType: "application/octet-stream", buffer });
  const received = (name) => save(messages(bob).locator("media-box", { hasText: name }));
  const still = await photo(ann, "green");
  const located = { buffer: asMotionPhoto(still.buffer) };
  const dialog = await attach(ann, "File", [fileOf("clean.jpg", located), fileOf("asked.bin", AVI)]);
  await press(dialog, "Send");
  const question = ann.getByRole("dialog", { name: "Send with location?" });
  await becomes(() => question.getByRole("listitem").allTextContents(), ["asked.bin"]);
  await press(question, "Cancel");
  await checkAccessibility(ann, "files with a location");
  await press(dialog, "Send");
  await press(question, "Send anyway");
  const clean = await received("clean.jpg");
  assert.ok(!clean.includes(PLACE) && clean.includes(still.buffer.subarray(2)));
  assert.deepEqual(await received("asked.bin"), AVI.buffer);

  await attach(ann, "File", [fileOf("kept.bin", located), fileOf("old.bin", AVI)]);
  await dialog.getByLabel("Keep location and camera data").check();
  await press(dialog, "Send");
  assert.deepEqual(await received("kept.bin"), located.buffer);
}

async function sendStory(ann, bob, { hasH264, ...video }) {
  await press(ann, "New chat");
  await ann.getByRole("dialog").getByRole("button", { name: "New story" }).click();
  const chooser = ann.waitForEvent("filechooser");
  await press(ann, "Photo or video");
  // Unknown bytes after the end could be anything.
  await (await chooser).setFiles({ ...video, buffer: Buffer.concat([video.buffer, Buffer.from(PLACE)]) });
  await press(ann, "Send story");
  await press(ann, "Send anyway");
  await bob.evaluate(() => addEventListener("play", ({ target }) => (window.storyWidth = target.videoWidth), true));
  await bob.getByRole("list", { name: "Stories" }).getByRole("button", { name: /Ann/ }).click();
  await bob.waitForFunction((width) => window.storyWidth === width, hasH264 ? 1_280 : 1_920);
}

async function importFiles(page) {
  const still = await photo(page, "blue", 2_000, 100);
  const files = [
    { ...still, buffer: asMotionPhoto(still.buffer) },
    { name: CLIP.name, mimeType: CLIP.mimeType, buffer: CLIP.buffer },
    AVI,
  ];
  const text = files.map(({ name }) => `24/12/2020, 14:06 - Ann: ${name} (file attached)`).join("\n");
  await press(page, "New chat");
  await page.getByRole("button", { name: "Import a chat" }).click();
  await page
    .getByLabel("Choose the file")
    .setInputFiles([...files, { name: "_chat.txt", mimeType: "text/plain", buffer: Buffer.from(text) }]);
  await page.getByRole("radio", { name: /Ann/ }).check();
  await press(page, "Import");
  await page.getByRole("dialog", { name: "Import with location?" }).getByText(AVI.name).waitFor();
  await checkAccessibility(page, "location question of an import");
  await press(page, "Leave out");
  await page.getByText("1 file could not be imported").waitFor();
  await press(page, "Open the chat");
  await messages(page).getByText("old.avi was not imported").waitFor();
  await becomes(() => page.locator("media-picture.loaded .full").evaluate((picture) => picture.naturalHeight), 2_000);
  const viewer = page.getByRole("dialog", { name: "Photos and videos" });
  for (const name of ["Open photo", "Open video"]) {
    await messages(page).getByRole("button", { name }).click();
    assert.ok(!(await save(viewer)).includes(PLACE), name);
    await press(viewer, "Close");
  }
}

browserTest("files of phones arrive readable and without their location, or the sender is asked", async (visit) => {
  const [ann, bob] = await Promise.all([visit.join("Ann"), visit.join("Bob")]);
  await makeContacts(ann, bob);
  for (const [page, other] of [
    [ann, "bob"],
    [bob, "ann"],
  ]) {
    await page.addInitScript({ path: AXE });
    await page.reload();
    await talkTo(page, visit.user(other));
  }
  const send = async ({ name, mimeType, buffer }) =>
    press(await attach(ann, "Photos and videos", [{ name, mimeType, buffer }]), "Send");
  const openVideo = (index) => messages(bob).getByRole("button", { name: "Open video" }).nth(index).click();
  const viewer = bob.getByRole("dialog", { name: "Photos and videos" });

  await send(await photo(ann, "red", 400, 4_000));
  await becomes(() => bob.locator("media-picture.loaded .full").evaluate((picture) => picture.naturalWidth), 400);

  await send({ ...HEIC, name: "photo.jpg", mimeType: "image/jpeg" });
  const tile = messages(bob).filter({ hasText: "This photo cannot be shown here." });
  await tile.getByText("792 bytes · HEIC").waitFor();
  assert.ok(!(await save(tile)).includes(HEIC.place));

  await send(CLIP);
  await openVideo(0);
  assert.ok(!(await save(viewer)).includes(CLIP.place));
  await press(viewer, "Close");

  const large = await largeVideo(ann);
  await send(large);
  await openVideo(1);
  await bob.waitForFunction(
    (width) => document.querySelector(".viewer video")?.videoWidth === width,
    large.hasH264 ? 1_280 : 1_920,
  );
  const received = new bunny.Input({ source: new bunny.BufferSource(await save(viewer)), formats: bunny.ALL_FORMATS });
  assert.equal(await (await received.getPrimaryAudioTrack()).getCodec(), "aac");
  await press(viewer, "Close");

  await send(AVI);
  const question = messages(ann).filter({ hasText: "Its location cannot be removed." });
  await question.getByText(AVI.name).waitFor();
  await checkAccessibility(ann, "location question");
  await press(question, "Send anyway");
  await openVideo(2);
  await viewer.getByText("This video cannot be played here.").waitFor();
  assert.deepEqual(await save(viewer, "Save file"), AVI.buffer);
  await checkAccessibility(bob, "video that cannot be played");
  await press(viewer, "Close");

  await send({ name: "damaged.jpg", mimeType: "image/jpeg", buffer: asMotionPhoto(Buffer.from("ffd8ffd9", "hex")) });
  assert.ok(!(await save(bob.locator("media-picture", { hasText: "cannot be shown" }))).includes(PLACE));

  await sendAsFiles(ann, bob);
  await sendStory(ann, bob, large);
  await importFiles(ann);
});
