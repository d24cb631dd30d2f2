// WebM index worker: writes a recording again, with its length and its index. The sound is copied, not encoded again.

import {
  BlobSource,
  BufferTarget,
  EncodedAudioPacketSource,
  EncodedPacketSink,
  Input,
  Output,
  WEBM,
  WebMOutputFormat,
} from "mediabunny";

/** @param {Blob} recording Opus in WebM. @returns {Promise<Blob>} */
async function withIndex(recording) {
  const track = await new Input({ source: new BlobSource(recording), formats: [WEBM] }).getPrimaryAudioTrack();
  const decoderConfig = await track?.getDecoderConfig();
  if (!track || !decoderConfig) throw new Error("the recording has no sound");
  const [source, target] = [new EncodedAudioPacketSource("opus"), new BufferTarget()];
  const output = new Output({ format: new WebMOutputFormat(), target });
  output.addAudioTrack(source);
  await output.start();
  for await (const packet of new EncodedPacketSink(track).packets())
    await source.add(packet.clone({ type: "key" }), { decoderConfig });
  await output.finalize();
  return new Blob([/** @type {ArrayBuffer} */ (target.buffer)], { type: recording.type });
}

onmessage = ({ data }) =>
  withIndex(data).then(
    (indexed) => postMessage(indexed),
    (error) => postMessage(`${error}`),
  );
postMessage("ready");
