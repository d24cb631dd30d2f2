// Samples: tiny files with an invented location. `place` is a part of that location as the file stores it.

import { readFile } from "node:fs/promises";

const sample = async (name, mimeType, place) => ({
  name,
  mimeType,
  place,
  buffer: await readFile(new URL(name, import.meta.url)),
});

export const PLACE = "+12.3456+065.4321";
export const CLIP = await sample("clip.mp4", "video/mp4", Buffer.from(PLACE));
export const HEIC = await sample("photo.heic", "image/heic", Buffer.from("0000000c000000010000001400000001", "hex"));
export const AVI = { name: "old.avi", mimeType: "video/x-msvideo", buffer: Buffer.from("RIFF\0\0\0\0AVI LIST") };

/** Adds the location to a JPEG as phones do: in Exif beside a rotation, in XMP, and in a video after the end. */
export function asMotionPhoto(jpeg) {
  const segment = (text) => Buffer.from(`\xff\xe1\0${String.fromCharCode(text.length + 2)}${text}`, "latin1");
  const exif = segment(`Exif\0\0II*\0\b\0\0\0\x01\0\x12\x01\x03\0\x01\0\0\0\x06\0\0\0\0\0\0\0${PLACE}`);
  const xmp = segment(`http://ns.adobe.com/xap/1.0/\0${PLACE}`);
  return Buffer.concat([jpeg.subarray(0, 2), exif, xmp, jpeg.subarray(2), CLIP.buffer]);
}
