// Tests of the order of uploads, and of the size at which a photo is decoded.

import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeScaled } from "../media/scaled-jpeg.js";
import { inTurn } from "../media/upload-queue.js";

const MIB = 2 ** 20;

/** Queues files, and ends their uploads in the order of their start. Returns that order. */
async function startsOf(files) {
  const [started, ends] = [[], []];
  const upload = (cid) => new Promise((resolve) => started.push(cid) && ends.push(resolve));
  const all = files.map(([cid, size, place]) => inTurn(size, () => upload(cid), { cid, conv: "u:ann", ...place }));
  for (let left = files.length; left; left--) {
    await new Promise(setImmediate);
    ends.shift()();
  }
  await Promise.all(all);
  return started.join(" ");
}

const photo = (cid, mib, conv = "u:ann") => [cid, mib * MIB, { isPhoto: true, conv }];

test("photos are uploaded in the order of their messages, whatever their size and their arrival", async () => {
  const files = [photo("a", 1), photo("b", 1), photo("c", 1), photo("f", 0.1), photo("d", 3), photo("e", 2)];
  assert.equal(await startsOf(files), "a b c d e f");
});

test("neither larger files nor an album hold up the photo of another chat", async () => {
  const videos = ["a", "b", "c", "d"].map((cid) => [cid, 50 * MIB]);
  assert.equal(await startsOf([...videos, photo("e", 2, "u:bob")]), "a b c e d");
  const documents = [7, 7, 7, 6, 2].map((mib, index) => ["abcde"[index], mib * MIB]);
  assert.equal(await startsOf([...documents, photo("f", 3, "u:bob")]), "a b c f e d");
  const album = [..."abcde"].map((cid) => photo(cid, 1));
  assert.equal(await startsOf([...album, photo("f", 1, "u:bob")]), "a b c f d e");
});

/** Returns the head of a JPEG of 4000 × 3000 stored pixels. */
function jpeg(orientation) {
  const exif = `ffe10022 457869660000 4d4d002a00000008 0001 0112000300000001000${orientation}0000 00000000`;
  const bytes = Buffer.from(`ffd8 ${exif} ffc0000b 08 0bb8 0fa0 01011100`.replaceAll(" ", ""), "hex");
  return new Blob([bytes], { type: "image/jpeg" });
}

test("a decoder that takes the wanted size exactly keeps the proportions of a photo", async () => {
  let sizeOf = (width, height) => ({ width, height });
  Object.assign(globalThis, {
    VideoFrame: { prototype: { rotation: 0 } },
    createImageBitmap: async (image) => image,
    ImageDecoder: class {
      constructor({ desiredWidth, desiredHeight }) {
        this.decode = async () => ({ image: { ...sizeOf(desiredWidth, desiredHeight), close() {} } });
      }
      close() {}
    },
  });
  const decoded = async (orientation, side) => {
    const bitmap = await decodeScaled(jpeg(orientation), side);
    return bitmap && `${bitmap.width}x${bitmap.height}`;
  };
  assert.deepEqual([await decoded(1, 2400), await decoded(6, 2400)], ["2772x2079", "2079x2772"]);
  assert.equal(await decoded(1, 9000), "4000x3000");
  sizeOf = (width, height) => ({ width: height, height: width });
  assert.equal(await decoded(6, 2400), undefined, "the decoder has turned the photo after scaling it");
});
