// ISO base media files (MP4, MOV, 3GP, HEIC, AVIF): finds everything but pictures and sound. No byte moves, so the
// offsets in the file stay valid.

import { PARTS_MAX, bytesOf, expect } from "./edits.js";
import { all, boxesIn, fieldsIn, one } from "./iso-boxes.js";

/** @import { Edit, Range, Reader } from "./edits.js" */
/** @import { Box } from "./iso-boxes.js" */

/** Boxes that decoders need, by their parent. Each maker has its own box for the location, so all others are cleared. */
const NEEDED = {
  file: ["ftyp", "styp", "moov", "mdat", "moof", "sidx", "mfra", "meta"],
  moov: ["mvhd", "trak", "mvex"],
  trak: ["tkhd", "edts", "mdia", "tapt", "tref"],
  mdia: ["mdhd", "hdlr", "minf"],
  moof: ["mfhd", "traf"],
  meta: ["hdlr", "dinf", "pitm", "iloc", "iinf", "iref", "iprp", "idat", "grpl"],
};
/** Tracks with pictures or sound. Action cameras and drones record their route in other ones. */
const MEDIA_TRACKS = ["vide", "soun", "pict", "auxv"];
/** Codecs whose frames are not picture files. Each frame of Motion JPEG can have its own Exif data. */
const VIDEO_CODECS = /^(avc[13]|hvc1|hev1|dv[ah].|vvc1|av01|vp0[89]|[hs]263|ap[c4v].)/;
/** Object type 0x20, a space, in the descriptors of `mp4v`. Other types are JPEG and PNG. */
const MPEG4_VIDEO = /^mp4v.*esds.{5}[\x80-\xff]*[^\x80-\xff].{4}[\x80-\xff]*[^\x80-\xff] /s;
const PICTURE_ITEMS = ["hvc1", "av01", "avc1", "grid", "iden", "iovl", "tmap"];
const METADATA_ITEMS = ["Exif", "mime", "uri "];
/** Exif item without entries. Some decoders refuse one that has only zeros. */
const EMPTY_EXIF = bytesOf("\0\0\0\0MM\0*\0\0\0\b");

/** @param {Reader} reader */
export const isoMediaEdits = (reader) => new Scan(reader).run();

class Scan {
  #reader;
  /** @type {Edit[]} */
  #edits = [];
  /** Samples and items. The rest of each `mdat` is cleared. @type {Range[]} */
  #used = [];

  /** @param {Reader} reader */
  constructor(reader) {
    this.#reader = reader;
  }

  async run() {
    const boxes = await this.#children({ body: 0, to: this.#reader.size }, NEEDED.file);
    const fragments = all(boxes, "moof");
    for (const meta of all(boxes, "meta")) await this.#meta(meta);
    for (const moov of all(boxes, "moov"))
      for (const trak of all(await this.#children(moov, NEEDED.moov), "trak"))
        await this.#track(trak, fragments.length > 0);
    for (const moof of fragments) await this.#children(moof, NEEDED.moof);
    if (!fragments.length) this.#clearUnused(all(boxes, "mdat"));
    return this.#edits;
  }

  /** @param {{ body: number, to: number }} parent @param {string[]} [needed] Other types are cleared. */
  async #children(parent, needed) {
    const boxes = await boxesIn(this.#reader, parent);
    for (const box of boxes) if (needed && !needed.includes(box.type)) this.#clear(box);
    return boxes;
  }

  /** @param {Box} box */
  #fields(box) {
    return fieldsIn(this.#reader, box);
  }

  /** @param {Box} box */
  #clear({ from, body, to }) {
    this.#edits.push({ from: from + 4, to: from + 8, head: bytesOf("free") }, { from: body, to });
  }

  /** @param {number} from @param {number} length */
  #use(from, length) {
    expect(this.#used.length < PARTS_MAX);
    this.#used.push({ from, to: from + length });
  }

  /** @param {Box[]} stores */
  #clearUnused(stores) {
    const used = this.#used.sort((a, b) => a.from - b.from);
    let next = 0;
    for (const { body, to } of stores) {
      let at = body;
      for (; next < used.length && used[next].from < to; next++) {
        const range = used[next];
        expect(range.from >= body && range.to <= to);
        if (range.from > at) this.#edits.push({ from: at, to: range.from });
        at = Math.max(at, range.to);
      }
      this.#edits.push({ from: at, to });
    }
    expect(next > 0 && next === used.length);
  }

  /** @param {Box} trak @param {boolean} isFragmented */
  async #track(trak, isFragmented) {
    const mdia = one(await this.#children(trak), "mdia");
    const handler = (await this.#fields(one(await this.#children(mdia), "hdlr"))).skip(8).text(4);
    if (!MEDIA_TRACKS.includes(handler)) {
      // Fragments have their own tables of samples, which are not read.
      expect(!isFragmented);
      return this.#clear(trak);
    }
    await this.#children(trak, NEEDED.trak);
    const minf = one(await this.#children(mdia, NEEDED.mdia), "minf");
    const tables = await this.#children(one(await this.#children(minf), "stbl"));
    if (handler !== "soun") await this.#checkCodecs(one(tables, "stsd"));
    if (!isFragmented) await this.#samples(tables);
  }

  /** @param {Box} stsd */
  async #checkCodecs(stsd) {
    for (const { from, to } of await this.#children({ ...stsd, body: stsd.body + 8 })) {
      const length = Math.min(to - from - 4, 256);
      const entry = (await this.#reader.read(from + 4, length)).text(length);
      expect(VIDEO_CODECS.test(entry) || MPEG4_VIDEO.test(entry));
    }
  }

  /** @param {Box[]} tables */
  async #samples(tables) {
    const chunks = one(tables, "stco", "co64");
    const offsets = (await this.#fields(chunks)).skip(4);
    const runs = (await this.#fields(one(tables, "stsc"))).skip(4);
    const sizes = (await this.#fields(one(tables, "stsz"))).skip(4);
    const commonSize = sizes.number(4);
    // Old QuickTime sound has a 1 here, whatever its size is.
    expect(commonSize !== 1);
    sizes.skip(4);
    /** Samples in a chunk, by the first chunk with this number. @type {Map<number, number>} */
    const counts = new Map();
    for (let left = runs.number(4); left > 0; left--) {
      counts.set(runs.number(4), runs.number(4));
      runs.skip(4);
    }
    for (let chunk = 1, count = 0, last = offsets.number(4); chunk <= last; chunk++) {
      count = counts.get(chunk) ?? count;
      expect(count);
      let length = commonSize * count;
      if (!commonSize) for (let sample = 0; sample < count; sample++) length += sizes.number(4);
      this.#use(offsets.number(chunks.type === "co64" ? 8 : 4), length);
    }
  }

  /** Reads the items of a picture. In a video, this box has only metadata. @param {Box} meta */
  async #meta(meta) {
    if (!(await this.#reader.read(meta.body, 24)).text(24).endsWith("pict")) return this.#clear(meta);
    const boxes = await this.#children({ ...meta, body: meta.body + 4 }, NEEDED.meta);
    const types = await this.#itemTypes(one(boxes, "iinf"));
    const fields = await this.#fields(one(boxes, "iloc"));
    const version = fields.number(1);
    const widths = fields.skip(3).number(2);
    const [offsetWidth, lengthWidth, baseWidth, indexWidth] = [12, 8, 4, 0].map((shift) => (widths >> shift) & 15);
    const idWidth = version < 2 ? 2 : 4;
    for (let left = fields.number(idWidth); left > 0; left--) {
      const type = types.get(fields.number(idWidth)) ?? "";
      const isPicture = PICTURE_ITEMS.includes(type);
      // Method 0 counts from the start of the file, method 1 from that of `idat`.
      const method = version ? fields.number(2) : 0;
      expect(method <= 1 && (isPicture || METADATA_ITEMS.includes(type)));
      const base = fields.skip(2).number(baseWidth) + (method ? one(boxes, "idat").body : 0);
      for (let extent = 0, count = fields.number(2); extent < count; extent++) {
        const from = base + fields.skip(version ? indexWidth : 0).number(offsetWidth);
        const length = fields.number(lengthWidth);
        expect(length && this.#edits.length < PARTS_MAX);
        if (!method) this.#use(from, length);
        if (!isPicture)
          this.#edits.push({ from, to: from + length, head: type === "Exif" && !extent ? EMPTY_EXIF : [] });
      }
    }
  }

  /** Returns the types of items by their ids. @param {Box} iinf */
  async #itemTypes(iinf) {
    /** @type {Map<number, string>} */
    const types = new Map();
    const body = iinf.body + ((await this.#fields(iinf)).number(1) ? 8 : 6);
    for (const entry of await this.#children({ ...iinf, body })) {
      const fields = await this.#fields(entry);
      const idWidth = fields.number(1) < 3 ? 2 : 4;
      types.set(fields.skip(3).number(idWidth), fields.skip(2).text(4));
    }
    return types;
  }
}
