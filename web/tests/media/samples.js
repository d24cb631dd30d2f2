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
