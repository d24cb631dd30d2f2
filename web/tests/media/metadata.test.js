// Tests of photos and videos on a device without codecs: removal of the location, sizes, and the plan of a compression.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import * as bunny from "mediabunny";
import { withoutLocation } from "../../chat/media/lossless-file.js";
import { compressVideo } from "../../chat/media/video-compression.js";
import { planVideo } from "../../chat/media/video-plan.js";
import { withoutMetadata } from "../../client/media/metadata/removal.js";
import { longSideOf, prepareFile } from "../../client/media/prepare.js";
import { asMotionPhoto, AVI, CLIP, HEIC, PLACE } from "./samples.js";

const bytesOf = async (blob) => blob && Buffer.from(await blob.arrayBuffer());
const join = (...parts) => Buffer.concat(parts.map((part) => Buffer.from(part, "latin1")));
const cleaned = async (...parts) => bytesOf(await withoutMetadata(new Blob([join(...parts)])));
const trackOf = (bytes) =>
  new bunny.Input({ source: new bunny.BufferSource(bytes), formats: bunny.ALL_FORMATS }).getPrimaryVideoTrack();
const compress = (bytes, more) =>
  compressVideo(new Blob([bytes]), { best: false, signal: new AbortController().signal, onProgress() {}, ...more });

async function packetsOf(bytes) {
  const packets = [];
  for await (const packet of new bunny.EncodedPacketSink(await trackOf(bytes)).packets()) packets.push(packet);
  return packets;
}
const framesOf = async (bytes) => (await packetsOf(bytes)).map(({ data }) => Buffer.from(data));

/** Writes the sample video in a format, with the location in a tag, and on request in a track. */
async function write(format, { hasRoute, hasOpus } = {}) {
  const output = new bunny.Output({ format, target: new bunny.BufferTarget() });
  const video = new bunny.EncodedVideoPacketSource("avc");
  const route = new bunny.TextSubtitleSource("webvtt");
  const sound = new bunny.EncodedAudioPacketSource("opus");
  output.addVideoTrack(video);
  if (hasRoute) output.addSubtitleTrack(route);
  if (hasOpus) output.addAudioTrack(sound);
  output.setMetadataTags({ comment: PLACE });
  await output.start();
  if (hasRoute) await route.add(`WEBVTT\n\n00:00.000 --> 00:01.000\n${PLACE}\n`);
  if (hasOpus) {
    const packet = new bunny.EncodedPacket(Uint8Array.of(0xf8, 0xff, 0xfe), "key", 0, 0.02);
    await sound.add(packet, { decoderConfig: { codec: "opus", numberOfChannels: 1, sampleRate: 48_000 } });
  }
  const decoderConfig = await (await trackOf(CLIP.buffer)).getDecoderConfig();
  for (const packet of await packetsOf(CLIP.buffer)) await video.add(packet, { decoderConfig });
  await output.finalize();
  return Buffer.from(output.target.buffer);
}

test("a video loses its location and its route, and keeps its frames", async () => {
  for (const video of [
    CLIP.buffer,
    await write(new bunny.MovOutputFormat()),
    await write(new bunny.Mp4OutputFormat(), { hasRoute: true }),
    await write(new bunny.Mp4OutputFormat({ fastStart: "fragmented" })),
    await write(new bunny.MkvOutputFormat()),
    await write(new bunny.MkvOutputFormat({ appendOnly: true })),
  ]) {
    const clean = await cleaned(video);
    assert.ok(video.includes(PLACE) && !clean.includes(PLACE) && !clean.includes("loci"));
    assert.deepEqual(await framesOf(clean), await framesOf(CLIP.buffer));
    assert.deepEqual(await cleaned(clean), clean);
  }
});

test("a HEIC photo loses its location, whatever its name and type say", async () => {
  for (const [given, type] of [
    ["a.heic", "image/heic"],
    ["a.jpg", "image/jpeg"],
    ["a.heic", ""],
  ]) {
    const { file, ...about } = await prepareFile(new File([HEIC.buffer], given, { type }));
    const clean = await bytesOf(file);
    assert.deepEqual([file.type, about], ["image/heic", { name: "a.heic" }]);
    assert.ok(HEIC.buffer.includes(HEIC.place) && !clean.includes(HEIC.place));
    // Only the Exif item changes.
    assert.deepEqual(clean.fill(0, 517, 731), Buffer.from(HEIC.buffer).fill(0, 517, 731));
  }
});

test("GIF, PNG and WebP lose their location", async () => {
  const gif = Buffer.from("R0lGODlhAQABAIAAAAAAAP///yH5BAEAAAAALAAAAAABAAEAAAIBRAA7", "base64");
  const start = join(gif.subarray(0, 19), "!\xff\x0bNETSCAPE2.0\x03\x01\0\0\0");
  assert.deepEqual(await cleaned(start, `!\xfe\x11${PLACE}\0`, gif.subarray(19), PLACE), join(start, gif.subarray(19)));
  const png = await readFile(new URL("../../chat/icon-192.png", import.meta.url));
  assert.deepEqual(await cleaned(png.subarray(0, 33), `\0\0\0\x11eXIf${PLACE}crc.`, png.subarray(33), PLACE), png);
  const webp = (flags, type, content) =>
    join("RIFF0\0\0\0WEBPVP8X\n\0\0\0", [flags], Buffer.alloc(9), type, "\x11\0\0\0", content, "\0");
  assert.deepEqual(await cleaned(webp(0b1010, "EXIF", PLACE)), webp(0b10, "JUNK", Buffer.alloc(17)));
});

test("a JPEG keeps only its scans and its orientation, also if it is cut off", async () => {
  // One of these lengths puts the end marker between two parts of the search.
  for (const length of [0, 4_090, 4_091, 4_092]) {
    const jpeg = join("\xff\xd8\xff\xda\0\x02\xff\0\xff\xd0", Buffer.alloc(length), "\xff\xd9");
    const clean = await cleaned(asMotionPhoto(jpeg));
    assert.deepEqual([clean[31], clean.subarray(38)], [6, jpeg.subarray(2)]);
    assert.deepEqual(await cleaned(asMotionPhoto(jpeg).subarray(0, -CLIP.buffer.length - 2)), clean.subarray(0, -2));
    assert.equal(await cleaned(jpeg.subarray(0, -2), asMotionPhoto(jpeg)), undefined);
  }
});

test("a location that may remain is reported", async () => {
  for (const bytes of [
    AVI.buffer,
    CLIP.buffer.subarray(0, -1),
    // Frames of Motion JPEG can have Exif data.
    join(CLIP.buffer.toString("latin1").replaceAll("avc1", "jpeg")),
    join((await write(new bunny.MkvOutputFormat())).toString("latin1").replace("V_MPEG4", "V_MJPEG")),
    await write(new bunny.MkvOutputFormat(), { hasRoute: true }),
    await write(new bunny.Mp4OutputFormat({ fastStart: "fragmented" }), { hasRoute: true }),
  ]) {
    const file = new Blob([bytes], { type: "video/mp4" });
    assert.deepEqual(await prepareFile(file), { file, mayHaveLocation: true });
  }
});

test("files of cameras without a media type are reported, too", async () => {
  const raw = Buffer.concat([CLIP.buffer.subarray(0, 8), Buffer.from("crx "), CLIP.buffer.subarray(12)]);
  for (const file of [
    new File([raw], "A.CR3"),
    new File(["II*\0 raw picture"], "B.NEF"),
    new File(["G".repeat(376)], "C.MTS"),
  ])
    assert.equal((await prepareFile(file)).mayHaveLocation, true, file.name);
});

/** A file under names and media types that hide its format. */
const misnamed = (bytes) =>
  [["a"], ["a.bin", "application/octet-stream"], ["a.pdf", "application/pdf"], ["a.m4a", "audio/mp4"]].map(
    ([name, type]) => new File([bytes], name, { type }),
  );

test("a photo or video sent as a file loses its location or is reported, whatever its name and type say", async () => {
  const jpeg = asMotionPhoto(join("\xff\xd8\xff\xd9"));
  for (const bytes of [jpeg, HEIC.buffer, CLIP.buffer, await write(new bunny.MkvOutputFormat())])
    for (const given of misnamed(bytes)) {
      const { file, mayHaveLocation } = await withoutLocation(given);
      assert.deepEqual([file.name, file.type, mayHaveLocation], [given.name, given.type, undefined]);
      assert.deepEqual(await bytesOf(file), await cleaned(bytes));
    }
  const stream = `\0\0\0\0${"G".padEnd(188, "\0")}`.repeat(4);
  for (const bytes of [AVI.buffer, "II*\0", "\0\0\0\fJXL ", stream, CLIP.buffer.subarray(0, -1)])
    for (const file of misnamed(bytes)) assert.deepEqual(await withoutLocation(file), { file, mayHaveLocation: true });
  assert.ok((await withoutLocation(new File(["\0unknown"], "a.nef"))).mayHaveLocation);
});

test("sound, text and other files are not taken for photos or videos", async () => {
  const mkv = await write(new bunny.MkvOutputFormat());
  for (const file of [
    new File([join(CLIP.buffer.toString("latin1").replaceAll("vide", "soun"))], "song.m4a"),
    new File([join(mkv.toString("latin1").replace("V_MPEG4", "A_MPEG4"))], "song.mka"),
    new File(["The wide sea"], "poem.txt"),
    new File(["export {};"], "index.ts", { type: "video/mp2t" }),
    new File(["PK\x03\x04\0"], "a.zip"),
  ])
    assert.equal(await withoutLocation(file), undefined, file.name);
});

test("a large video loses its location without being read", async (t) => {
  const frames = 2 ** 24;
  const cluster = join("\x1f\x43\xb6\x75\x11\0\0\0");
  const video = new File([await write(new bunny.MkvOutputFormat()), cluster, new Uint8Array(frames)], "a.mkv");
  const { mock } = t.mock.method(Blob.prototype, "arrayBuffer");
  const { file, mayHaveLocation } = await withoutLocation(video);
  assert.deepEqual([file.size, mayHaveLocation], [video.size, undefined]);
  assert.ok(mock.calls.reduce((sum, call) => sum + call.this.size, 0) < frames / 100);
});

test("a file that is cut off anywhere never passes with its location", async () => {
  for (const { buffer, place } of [CLIP, HEIC])
    for (let end = 0; end < buffer.length; end++)
      assert.ok(!(await cleaned(buffer.subarray(0, end)))?.includes(place), `${end}`);
});

test("a damaged byte gives a file of the same size or a question, and never an error", async () => {
  for (const bytes of [CLIP.buffer, HEIC.buffer, await write(new bunny.MkvOutputFormat())])
    for (let at = 0; at < bytes.length; at++) {
      const clean = await withoutMetadata(new Blob([bytes.with(at, 0xff)]));
      assert.ok(!clean || clean.size === bytes.length, `${at}`);
    }
});

test("the photos of an album are decoded one at a time, also after a failure", async (t) => {
  const steps = [];
  globalThis.createImageBitmap = async () => {
    steps.push("start");
    await setImmediate();
    steps.push("end");
    throw new Error("no decoder");
  };
  t.after(() => delete globalThis.createImageBitmap);
  const photo = new Blob([HEIC.buffer], { type: HEIC.mimeType });
  await Promise.all([prepareFile(photo), prepareFile(photo)]);
  assert.deepEqual(steps, ["start", "end", "start", "end"]);
});

test("long screenshots and panoramas keep their short side", () => {
  assert.equal(longSideOf({ width: 4_000, height: 3_000 }), 1_600);
  assert.equal(longSideOf({ width: 1_080, height: 9_000 }), 9_000);
  assert.equal(longSideOf({ width: 12_000, height: 2_000 }), 6_480);
  assert.equal(longSideOf({ width: 1_080, height: 30_000 }), 16_383);
});

test("only large videos and rare codecs are encoded again", () => {
  const phone = { codec: "avc1.640033", width: 2_160, height: 3_840, bitrate: 5e7, frameRate: 60 };
  assert.deepEqual(planVideo(phone, false), { width: 720, height: 1_280, bitrate: 2e6, frameRate: 30 });
  assert.equal(planVideo(phone, true).width, 1_080);
  const small = { ...phone, width: 639, height: 360, bitrate: 4e5 };
  assert.equal(planVideo(small, false), undefined);
  assert.equal(planVideo({ ...small, codec: "hvc1.1.6.L93" }, false).width, 640);
  assert.equal(planVideo({ ...phone, codec: "vp8", bitrate: 4e5 }, false).bitrate, 8e5);
});

test("a small MOV becomes an MP4 with the same frames, with progress", async () => {
  const parts = [];
  const { file } = await compress(await write(new bunny.MovOutputFormat()), { onProgress: (part) => parts.push(part) });
  const bytes = await bytesOf(file);
  assert.deepEqual([file.type, parts.at(-1), bytes.includes(PLACE)], ["video/mp4", 1, false]);
  assert.deepEqual(await framesOf(bytes), await framesOf(CLIP.buffer));
});

test("a video stays as it is after a cancellation, and without the codec of its sound", async () => {
  assert.equal(await compress(CLIP.buffer, { signal: AbortSignal.abort() }), undefined);
  assert.equal(await compress(await write(new bunny.Mp4OutputFormat(), { hasOpus: true })), undefined);
});
