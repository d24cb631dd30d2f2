// Microphone, camera and screen of this device, for a call. It keeps the user's choice, and restores it when a device
// goes away or returns, and after screen sharing.

/** @typedef {import("./peer-connection.js").Kind} Kind */
/** @typedef {import("./peer-connection.js").Tracks} Tracks */
/** @typedef {{ deviceId?: string, facingMode?: string }} Choice */

export class CallMedia {
  /** @type {Tracks} */
  tracks = { audio: undefined, video: undefined };
  isMuted = false;
  isSharing = false;
  /** Wanted height of the camera's picture, in pixels. */
  height = 720;
  /** Id of the chosen loudspeaker. Empty: the one of the system. */
  speaker = "";
  /** Number of cameras of this device. */
  cameras = 0;
  /** The chosen devices. Without `video`, the camera is off. @type {{ audio: Choice, video?: Choice }} */
  #wanted = { audio: {} };
  /** The camera that was chosen last. @type {Choice} */
  #camera = { facingMode: "user" };
  /** End of the last change of the devices. @type {Promise<unknown>} */
  #turn = Promise.resolve();
  #closed = new AbortController();
  /** Called with each track that takes the place of another. */
  #replaced;
  /** Called when `cameras` or `lacksMicrophone` may have changed. */
  #changed;

  /** @param {(kind: Kind, track?: MediaStreamTrack) => void} replaced @param {() => void} changed */
  constructor(replaced, changed) {
    this.#replaced = replaced;
    this.#changed = changed;
  }

  /** Whether the own picture is shown like a mirror. That of a screen or a rear camera is not. */
  get isMirrored() {
    return !this.isSharing && this.tracks.video?.getSettings().facingMode !== "environment";
  }

  /** Whether the user has turned on the camera. It can be missing for a while. */
  get isCameraOn() {
    return !!this.#wanted.video && !this.isSharing;
  }

  /** Whether the microphone has gone away, and there is no other one. */
  get lacksMicrophone() {
    return this.tracks.audio?.readyState === "ended";
  }

  /** @param {Kind} kind @param {Choice} choice @returns {MediaTrackConstraints} */
  #constraints(kind, { deviceId, facingMode }) {
    const size = { width: { ideal: (this.height * 16) / 9 }, height: { ideal: this.height } };
    return { ...(deviceId && { deviceId: { exact: deviceId } }), ...(kind === "video" && { facingMode, ...size }) };
  }

  /** Opens the microphone, and the camera if there is one. @param {boolean} video */
  async open(video) {
    const stream = await navigator.mediaDevices
      .getUserMedia({ audio: true, video: video && this.#constraints("video", this.#camera) })
      .catch((error) => {
        // A computer without a free camera can take part with its microphone.
        if (!video || error.name === "NotAllowedError") throw error;
        return navigator.mediaDevices.getUserMedia({ audio: true });
      });
    if (stream.getVideoTracks().length) this.#wanted.video = this.#camera;
    for (const track of stream.getTracks()) this.#use(/** @type {Kind} */ (track.kind), track);
    navigator.mediaDevices.addEventListener("devicechange", () => this.#restore(), { signal: this.#closed.signal });
    this.#restore();
  }

  /** @param {Kind} kind @param {MediaStreamTrack} [track] */
  #use(kind, track) {
    // The call may have ended while the browser asked the user.
    if (this.#closed.signal.aborted) return void track?.stop();
    this.tracks[kind]?.stop();
    this.tracks[kind] = track;
    if (kind === "audio" && track) track.enabled = !this.isMuted;
    // The browser also has a button of its own that ends the sharing.
    track?.addEventListener("ended", () => {
      if (this.tracks[kind] !== track) return;
      if (kind === "video") this.#dropPicture();
      this.#restore();
    });
    this.#replaced(kind, track);
  }

  #dropPicture() {
    this.isSharing = false;
    this.#use("video", undefined);
  }

  /** @param {Kind} kind @param {Choice} choice */
  async #switchTo(kind, choice) {
    if (this.#closed.signal.aborted) return;
    // A phone cannot open two cameras.
    if (kind === "video" && !this.isSharing) this.tracks.video?.stop();
    const [track] = (
      await navigator.mediaDevices.getUserMedia({ [kind]: this.#constraints(kind, choice) })
    ).getTracks();
    if (kind === "video") this.isSharing = false;
    this.#use(kind, track);
  }

  /** Opens each wanted device that is not in use, or another one while it is missing. */
  #restore() {
    void this.#inTurn(async () => {
      const devices = await navigator.mediaDevices.enumerateDevices();
      this.cameras = devices.filter(({ kind }) => kind === "videoinput").length;
      for (const kind of /** @type {const} */ (["audio", "video"])) {
        const wanted = this.#wanted[kind];
        if (!wanted || (kind === "video" && this.isSharing)) continue;
        const track = this.tracks[kind];
        const isThere = devices.some((device) => device.kind === `${kind}input` && device.deviceId === wanted.deviceId);
        const isRight = track?.readyState === "live" && (!isThere || track.getSettings().deviceId === wanted.deviceId);
        if (isRight) continue;
        // The window of the call shows what is missing.
        await this.#switchTo(kind, isThere ? wanted : { facingMode: wanted.facingMode }).catch(console.warn);
      }
      if (this.tracks.video?.readyState === "ended") this.#dropPicture();
      if (!this.#closed.signal.aborted) this.#changed();
    }).catch(console.warn);
  }

  /** Uses a device from now on. If it fails, the earlier one returns. @param {Kind} kind @param {Choice} choice */
  #want(kind, choice) {
    return this.#inTurn(async () => {
      await this.#switchTo(kind, choice);
      this.#wanted[kind] = choice;
      if (kind === "video") this.#camera = choice;
    }).finally(() => this.#restore());
  }

  /** @param {() => Promise<void>} task */
  #inTurn(task) {
    const result = this.#turn.then(task);
    this.#turn = Promise.allSettled([result]);
    return result;
  }

  /** @param {boolean} muted */
  mute(muted) {
    this.isMuted = muted;
    if (this.tracks.audio) this.tracks.audio.enabled = !muted;
  }

  /** Switches the camera on or off. Its light then goes out. @param {boolean} on */
  async setCamera(on) {
    // The last camera can have gone away.
    if (on)
      return this.#want("video", this.#camera).catch((error) => {
        if (!this.#camera.deviceId) throw error;
        return this.#want("video", { facingMode: "user" });
      });
    await this.#inTurn(async () => {
      this.#wanted.video = undefined;
      this.#dropPicture();
    });
  }

  /** Changes between the front and the rear camera. A computer takes its next camera. */
  async turnCamera() {
    const { facingMode, deviceId } = this.tracks.video?.getSettings() ?? {};
    const cameras = (await navigator.mediaDevices.enumerateDevices()).filter(({ kind }) => kind === "videoinput");
    const next = cameras[(cameras.findIndex((camera) => camera.deviceId === deviceId) + 1) % cameras.length];
    const opposite = facingMode === "user" ? "environment" : "user";
    if (facingMode) await this.#want("video", { facingMode: opposite });
    const isTurned = facingMode && this.tracks.video?.getSettings().deviceId !== deviceId;
    if (!isTurned) await this.#want("video", { deviceId: next?.deviceId });
  }

  /** Sends the screen or a window in place of the camera. */
  async share() {
    const [track] = (await navigator.mediaDevices.getDisplayMedia({ video: true })).getVideoTracks();
    if (!track) return;
    track.contentHint = "detail";
    await this.#inTurn(async () => {
      this.isSharing = true;
      this.#use("video", track);
    });
  }

  stopSharing() {
    this.#dropPicture();
    this.#restore();
  }

  /** Uses another microphone or camera. @param {MediaDeviceInfo} device */
  choose({ kind, deviceId }) {
    return this.#want(kind === "audioinput" ? "audio" : "video", { deviceId });
  }

  close() {
    this.#closed.abort();
    for (const track of Object.values(this.tracks)) track?.stop();
  }
}
