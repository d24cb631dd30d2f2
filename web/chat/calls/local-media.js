// Microphone, camera and screen of this device, for a call.

/** @typedef {import("./peer-connection.js").Kind} Kind */
/** @typedef {import("./peer-connection.js").Tracks} Tracks */

export class CallMedia {
  /** @type {Tracks} */
  tracks = { audio: undefined, video: undefined };
  isMuted = false;
  isSharing = false;
  /** Wanted height of the camera's picture, in pixels. */
  height = 720;
  /** Id of the chosen loudspeaker. Empty: the one of the system. */
  speaker = "";
  #isClosed = false;
  /** Called with each track that takes the place of another. */
  #replaced;

  /** @param {(kind: Kind, track?: MediaStreamTrack) => void} replaced */
  constructor(replaced) {
    this.#replaced = replaced;
  }

  get #camera() {
    return { facingMode: "user", width: { ideal: (this.height * 16) / 9 }, height: { ideal: this.height } };
  }

  /** Opens the microphone, and the camera if there is one. @param {boolean} video */
  async open(video) {
    const stream = await navigator.mediaDevices
      .getUserMedia({ audio: true, video: video && this.#camera })
      .catch((error) => {
        // A computer without a free camera can take part with its microphone.
        if (!video || error.name === "NotAllowedError") throw error;
        return navigator.mediaDevices.getUserMedia({ audio: true });
      });
    for (const track of stream.getTracks()) this.#use(/** @type {Kind} */ (track.kind), track);
  }

  /** @param {Kind} kind @param {MediaStreamTrack} [track] */
  #use(kind, track) {
    // The call may have ended while the browser asked the user.
    if (this.#isClosed) return void track?.stop();
    this.tracks[kind]?.stop();
    this.tracks[kind] = track;
    if (kind === "audio" && track) track.enabled = !this.isMuted;
    this.#replaced(kind, track);
  }

  /** @param {boolean} muted */
  mute(muted) {
    this.isMuted = muted;
    if (this.tracks.audio) this.tracks.audio.enabled = !muted;
  }

  /** Switches the camera on or off. Its light then goes out. @param {boolean} on */
  async setCamera(on) {
    const stream = on ? await navigator.mediaDevices.getUserMedia({ video: this.#camera }) : undefined;
    this.isSharing = false;
    this.#use("video", stream?.getVideoTracks()[0]);
  }

  /** Sends the screen or a window in place of the camera. */
  async share() {
    const [track] = (await navigator.mediaDevices.getDisplayMedia({ video: true })).getVideoTracks();
    if (!track) return;
    track.contentHint = "detail";
    this.isSharing = true;
    this.#use("video", track);
    // The browser has a button of its own that ends the sharing.
    track.addEventListener("ended", () => {
      if (this.tracks.video === track) void this.setCamera(false);
    });
  }

  /** Uses another microphone or camera. @param {MediaDeviceInfo} device */
  async choose({ kind, deviceId }) {
    const exact = { deviceId: { exact: deviceId } };
    const wanted =
      kind === "audioinput" ? { audio: exact } : { video: { ...this.#camera, facingMode: undefined, ...exact } };
    const [track] = (await navigator.mediaDevices.getUserMedia(wanted)).getTracks();
    if (kind === "videoinput") this.isSharing = false;
    this.#use(kind === "audioinput" ? "audio" : "video", track);
  }

  close() {
    this.#isClosed = true;
    for (const track of Object.values(this.tracks)) track?.stop();
  }
}
