// Cut video: an MP4 file whose edit list hides its start and its end, as a cut without a new encoding leaves it.

import * as bunny from "mediabunny";

export const FRAME_RATE = 10;

/** Writes frames, of which players show those from second `from` on, for `length` seconds. */
export async function cutVideo({ codec, decoderConfig, frames }, { from, length }) {
  const output = new bunny.Output({ format: new bunny.Mp4OutputFormat(), target: new bunny.BufferTarget() });
  const source = new bunny.EncodedVideoPacketSource(codec);
  output.addVideoTrack(source);
  await output.start();
  for (const [index, { data, type, time: shown = index / FRAME_RATE }] of frames.entries()) {
    // The library writes an edit list only for a start other than 0.
    const time = shown - (from || 0.001);
    await source.add(new bunny.EncodedPacket(Uint8Array.from(data), type, time, 1 / FRAME_RATE), { decoderConfig });
  }
  await output.finalize();
  const bytes = Buffer.from(output.target.buffer);
  const after = (type, offset) => bytes.indexOf(type) + offset;
  const ticks = Math.round(length * bytes.readUInt32BE(after("mvhd", 16)));
  for (const place of [after("elst", 12), after("mvhd", 20), after("tkhd", 24)]) bytes.writeUInt32BE(ticks, place);
  return bytes;
}

/** Returns the number of frames in a file, also the hidden ones. */
export async function frameCount(bytes) {
  const input = new bunny.Input({ source: new bunny.BufferSource(bytes), formats: bunny.ALL_FORMATS });
  return (await (await input.getPrimaryVideoTrack()).computePacketStats()).packetCount;
}
