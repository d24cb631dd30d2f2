// Stream player: the picture and the sound of one participant.
//
// The sound has an element of its own. A `<video>` starts only with its first picture, which a voice call never has.

import { el } from "../ui/element.js";

export class StreamPlayer {
  video = el("video", { autoplay: true, playsInline: true, muted: true });
  audio = el("audio", { autoplay: true });

  /** Changes the sources only for another stream. A new source interrupts the sound. @param {MediaStream | null} [stream] */
  play(stream = null) {
    for (const element of [this.video, this.audio]) if (element.srcObject !== stream) element.srcObject = stream;
  }
}
