// Detection: tells photos and videos from other files, even if their name or media type is wrong.

import { visualTypeOf } from "../visual-type.js";
import { Reader } from "./edits.js";
import { all, boxesIn, fieldsIn, one } from "./iso-boxes.js";

/** Beginning of a file that is searched, in bytes. */
const HEAD = 2 ** 14;
/** First bytes of the formats that always have pictures. */
const VISUAL_FORMATS = [
  /^(\xff\xd8\xff|GIF8|\x89PNG|RIFF.{4}WEBP)/s,
  // JPEG XL, JPEG 2000 and Photoshop.
  /^(\0\0\0\f(JXL|jP ) |8BPS)/,
  // TIFF, and the raw pictures of cameras.
  /^(II[*+U]\0|MM\0[*+]|IIR[OS]|MMOR|FUJIFILM|FOVb|\0MRM)/,
  // AVI, and the MPEG streams of camcorders.
  /^(RIFF.{4}AVI |\0\0.\xba|(G.{187}){4}|(.{4}G.{187}){4})/s,
];
/** Containers that can also hold sound alone. */
const ISO_MEDIA = /^.{4}(ftyp|moov|mdat|wide)/s;
const MATROSKA = /^.E\xdf\xa3/s;
/** Element with the codec of a Matroska video track. */
const MATROSKA_VIDEO = /\x86.{1,8}V_[A-Z]{2}/s;

/** @param {Blob} file */
export async function isPhotoOrVideo(file) {
  const head = String.fromCharCode(...new Uint8Array(await file.slice(0, HEAD).arrayBuffer()));
  // Text has no zero bytes. Browsers give TypeScript files the media type of a video.
  if (!head.includes("\0")) return false;
  if (visualTypeOf(file) || VISUAL_FORMATS.some((start) => start.test(head))) return true;
  if (MATROSKA.test(head)) return MATROSKA_VIDEO.test(head);
  return ISO_MEDIA.test(head) && mayHavePictures(new Reader(file));
}

/** Whether an ISO media file has pictures, or is too damaged to tell. @param {Reader} reader */
async function mayHavePictures(reader) {
  try {
    const [movie] = all(await boxesIn(reader, { body: 0, to: reader.size }, "moov"), "moov");
    // A HEIC or AVIF photo has no tracks.
    if (!movie) return true;
    for (const track of all(await boxesIn(reader, movie), "trak")) {
      const media = await boxesIn(reader, one(await boxesIn(reader, track), "mdia"));
      if (/vide|pict/.test((await fieldsIn(reader, one(media, "hdlr"))).skip(8).text(4))) return true;
    }
    return false;
  } catch (error) {
    if (error instanceof RangeError) return true;
    throw error;
  }
}
