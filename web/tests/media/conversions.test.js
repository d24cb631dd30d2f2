// Tests of conversions on a device without codecs: edit lists, the comparison with the source, and the crop frame.

import assert from "node:assert/strict";
import { test } from "node:test";
import * as bunny from "mediabunny";
import { moved, sizeIn, turned, WHOLE_PHOTO } from "../../chat/media/crop-frame.js";
import { compressVideo } from "../../chat/media/video-compression.js";
import { isFaithful } from "../../chat/media/video-outline.js";
import { editListsOf, hasCutPart } from "../../client/media/metadata/edit-lists.js";
import { prepareFile } from "../../client/media/prepare.js";
import { cutVideo, frameCount } from "./cut-video.js";
import { AVI, CLIP } from "./samples.js";

const input = new bunny.Input({ source: new bunny.BufferSource(CLIP.buffer), formats: bunny.ALL_FORMATS });
const track = await input.getPrimaryVideoTrack();
const { data } = await new bunny.EncodedPacketSink(track).getFirstKeyPacket();
/** Six seconds of key frames. */
const STILL = {
  codec: "avc",
  decoderConfig: await track.getDecoderConfig(),
  frames: Array(60).fill({ data, type: "key" }),
};

const blobOf = (bytes) => new Blob([bytes], { type: "video/mp4" });
const compress = (bytes) =>
  compressVideo(blobOf(bytes), { best: false, signal: new AbortController().signal, onProgress() {} });

/** Returns a frame of H.264 whose slices no longer begin a group of pictures. */
function withoutKey(frame) {
  const bytes = Buffer.from(frame);
  for (let at = 0; at < bytes.length; at += 4 + bytes.readUInt32BE(at))
    if ((bytes[at + 4] & 31) === 5) bytes[at + 4] = 0x61;
  return bytes;
}

/** Replaces the only entry of an edit list by two, each as start and length in seconds. */
function withTwoParts(video, ...parts) {
  const at = video.indexOf("elst") - 4;
  const [movieScale, scale] = ["mvhd", "mdhd"].map((type) => video.readUInt32BE(video.indexOf(type) + 16));
  const entries = Buffer.alloc(28);
  const values = [2, ...parts.flatMap(([from, length]) => [length * movieScale, from * scale, 2 ** 16])];
  values.forEach((value, index) => entries.writeUInt32BE(value, 4 * index));
  const bytes = Buffer.concat([video.subarray(0, at + 12), entries, video.subarray(at + 28)]);
  for (const size of ["moov", "trak", "edts", "elst"].map((type) => bytes.indexOf(type) - 4))
    bytes.writeUInt32BE(bytes.readUInt32BE(size) + 12, size);
  const offset = bytes.indexOf("stco") + 12;
  for (let chunk = 0; chunk < bytes.readUInt32BE(offset - 4); chunk++)
    bytes.writeUInt32BE(bytes.readUInt32BE(offset + 4 * chunk) + 12, offset + 4 * chunk);
  return bytes;
}

test("a cut at the start or the end is reported, and the padding of an encoder is not", async () => {
  const isCut = async (cut) => (await prepareFile(blobOf(await cutVideo(STILL, cut)))).hasCutPart;
  const cuts = [
    { from: 0, length: 3 },
    { from: 2, length: 4 },
    { from: 0.1, length: 5.85 },
  ];
  assert.deepEqual(await Promise.all(cuts.map(isCut)), [true, true, undefined]);
  for (const { buffer } of [CLIP, AVI]) assert.equal(await hasCutPart(blobOf(buffer)), false);
});

test("a cut is reported if only reordered frames follow a long pause", async () => {
  const frames = [0, 0.1, 0.2, 6, 0.3].map((time, index) => ({ data, time, type: index ? "delta" : "key" }));
  const video = await cutVideo({ ...STILL, frames }, { from: 0, length: 2 });
  // As ffmpeg writes it: the table of durations does not have the pause.
  const at = video.indexOf("stts") + 8;
  for (let run = 0; run < video.readUInt32BE(at); run++) video.writeUInt32BE(1, at + 8 + 8 * run);
  const delays = video.indexOf("ctts") + 8;
  video.writeUInt32BE(6 * video.readUInt32BE(video.indexOf("mdhd") + 16), delays + 8 * video.readUInt32BE(delays));
  assert.equal(await hasCutPart(blobOf(video)), true);
});

test("a damaged edit list gives no error", async () => {
  const video = await cutVideo({ ...STILL, frames: STILL.frames.slice(0, 9) }, { from: 0.2, length: 0.3 });
  for (let at = 0; at < video.indexOf("mdat"); at++) {
    const damaged = Buffer.from(video).fill(0xff, at, at + 1);
    for (const bytes of [damaged, video.subarray(0, at)]) assert.ok(Array.isArray(await editListsOf(blobOf(bytes))));
  }
});

test("only the visible frames of a cut video are copied", async () => {
  for (const cut of [
    { from: 0, length: 2 },
    { from: 1, length: 2 },
  ]) {
    const { file, ms } = await compress(await cutVideo(STILL, cut));
    assert.ok(Math.abs(ms - 2_000) < 10);
    assert.ok((await frameCount(await file.arrayBuffer())) <= 21);
    assert.equal(await hasCutPart(file), false);
  }
});

test("a video with a cut in the middle stays as it is, and is reported", async () => {
  const video = withTwoParts(await cutVideo(STILL, { from: 0, length: 4 }), [0, 2], [4, 2]);
  assert.deepEqual([await compress(video), await hasCutPart(blobOf(video))], [undefined, true]);
  const repeated = withTwoParts(await cutVideo(STILL, { from: 0, length: 9 }), [0, 3], [0, 3]);
  assert.equal(await hasCutPart(blobOf(repeated)), true);
});

test("a video stays as it is if the library accepts none of its key frames, or only late ones", async (t) => {
  t.mock.method(console, "warn", () => {});
  for (const count of [60, 30]) {
    const frames = STILL.frames.map((frame, index) => (index < count ? { ...frame, data: withoutKey(data) } : frame));
    assert.equal(await compress(await cutVideo({ ...STILL, frames }, { from: 0, length: 6 })), undefined);
  }
});

test("a conversion must keep tracks, length, frames and the planned size", () => {
  const [picture, sound] = [
    { length: 10, count: 600 },
    { length: 10, count: 470 },
  ];
  const plan = { width: 1_280, height: 720, frameRate: 30 };
  const good = { width: 1_280, height: 720, picture: { length: 10.03, count: 301 }, sound };
  const accepts = (result) => isFaithful(result, { width: 1_920, height: 1_080, picture, sound }, plan);
  assert.ok(accepts(good));
  const faults = [
    { sound: undefined },
    { sound: { length: 5, count: 235 } },
    { picture: { length: 0, count: 0 } },
    { picture: { length: 12, count: 360 } },
    { picture: { length: 10, count: 100 } },
    { width: 720, height: 1_280 },
  ];
  assert.deepEqual([undefined, ...faults.map((fault) => ({ ...good, ...fault }))].filter(accepts), []);
});

test("a crop frame stays inside its photo, and around the same part after a turn", () => {
  const frame = moved(WHOLE_PHOTO, { x: "right", y: "bottom" }, -0.75, -0.5);
  assert.deepEqual(moved(frame, {}, 9, -9), { turns: 0, left: 0.75, right: 1, top: 0, bottom: 0.5 });
  assert.equal(moved(frame, { x: "left", y: "top" }, 9, 0).left, 0.2);
  assert.deepEqual(turned(frame), { turns: 1, left: 0, right: 0.5, top: 0.75, bottom: 1 });
  assert.deepEqual(sizeIn({ width: 400, height: 300 }, turned(frame)), { w: 150, h: 100 });
  assert.deepEqual(turned(turned(turned(turned(frame)))), frame);
});
