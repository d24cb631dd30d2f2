// Media connection of a call: one RTCPeerConnection, with the perfect negotiation of the WebRTC specification.

/** @typedef {"audio" | "video"} Kind */
/** @typedef {Record<Kind, MediaStreamTrack | undefined>} Tracks */
/** @typedef {{ description: RTCSessionDescriptionInit } | { candidate: RTCIceCandidateInit }} Setup */

/** Candidates that wait for their description. */
const EARLY_MAX = 100;

export class CallPeer {
  /** Sound and picture of the other device. */
  stream = new MediaStream();
  #connection;
  #isCaller;
  #tracks;
  #send;
  #isOffering = false;
  /** @type {RTCIceCandidateInit[]} */
  #early = [];
  /** Signals are handled one after the other. @type {Promise<void>} */
  #queue = Promise.resolve();

  /**
   * @param {object} options
   * @param {RTCIceServer[]} options.servers
   * @param {boolean} options.isCaller The caller makes the first offer, and wins if both devices make one.
   * @param {Tracks} options.tracks
   * @param {(setup: Setup) => void} options.send
   * @param {(state: RTCPeerConnectionState) => void} options.changed
   */
  constructor({ servers, isCaller, tracks, send, changed }) {
    const connection = (this.#connection = new RTCPeerConnection({ iceServers: servers, bundlePolicy: "max-bundle" }));
    this.#isCaller = isCaller;
    this.#tracks = { ...tracks };
    this.#send = send;
    connection.addEventListener("icecandidate", ({ candidate }) => {
      if (candidate?.candidate) send({ candidate: candidate.toJSON() });
    });
    connection.addEventListener("track", ({ track }) => this.stream.addTrack(track));
    connection.addEventListener("connectionstatechange", () => changed(connection.connectionState));
    connection.addEventListener("negotiationneeded", () => void this.#offer());
    if (!isCaller) return;
    // Both kinds exist from the beginning. A camera that is switched on later needs no negotiation.
    const streams = [new MediaStream()];
    for (const kind of /** @type {const} */ (["audio", "video"])) {
      connection.addTransceiver(tracks[kind] ?? kind, { direction: "sendrecv", streams });
    }
  }

  async #offer() {
    try {
      this.#isOffering = true;
      await this.#connection.setLocalDescription();
      this.#describe();
    } catch (error) {
      if (this.#connection.signalingState !== "closed") console.warn("call: no offer:", error);
    } finally {
      this.#isOffering = false;
    }
  }

  #describe() {
    const { localDescription } = this.#connection;
    if (localDescription) this.#send({ description: { type: localDescription.type, sdp: localDescription.sdp } });
  }

  /** Sends an offer without an answer again: signals can be lost. It then contains all candidates. */
  repeat() {
    if (this.#connection.signalingState === "have-local-offer") this.#describe();
  }

  /** Handles a description or a candidate of the other device. @param {Setup} setup */
  hear(setup) {
    this.#queue = this.#queue
      .then(() => ("candidate" in setup ? this.#add(setup.candidate) : this.#answer(setup.description)))
      .catch((error) => console.warn("call: signal ignored:", error));
  }

  /** @param {RTCSessionDescriptionInit} description */
  async #answer(description) {
    const connection = this.#connection;
    const isOffer = description.type === "offer";
    // A repeated offer gets another answer.
    if (!isOffer && connection.signalingState !== "have-local-offer") return;
    const collides = isOffer && (this.#isOffering || connection.signalingState !== "stable");
    if (connection.signalingState === "closed" || (collides && this.#isCaller)) return;
    // If both have made an offer, this takes the own one back.
    await connection.setRemoteDescription(description);
    if (isOffer) {
      await this.#attach();
      await connection.setLocalDescription();
      this.#describe();
    }
    for (const candidate of this.#early.splice(0)) await this.#add(candidate);
  }

  /** Answers the first offer with the tracks of this device. */
  async #attach() {
    const streams = new MediaStream();
    for (const transceiver of this.#connection.getTransceivers()) {
      if (transceiver.direction === "sendrecv") continue;
      transceiver.direction = "sendrecv";
      transceiver.sender.setStreams(streams);
      await transceiver.sender.replaceTrack(
        this.#tracks[/** @type {Kind} */ (transceiver.receiver.track.kind)] ?? null,
      );
    }
  }

  /** Signals can overtake each other: a candidate without its description waits. @param {RTCIceCandidateInit} candidate */
  async #add(candidate) {
    try {
      await this.#connection.addIceCandidate(candidate);
    } catch {
      if (this.#early.length < EARLY_MAX) this.#early.push(candidate);
    }
  }

  /** Sends another track, or none. @param {Kind} kind @param {MediaStreamTrack} [track] */
  async replace(kind, track) {
    this.#tracks[kind] = track;
    const transceiver = this.#connection.getTransceivers().find(({ receiver }) => receiver.track.kind === kind);
    await transceiver?.sender.replaceTrack(track ?? null);
  }

  /** Looks for another way between the devices, after a change or a loss of the network. */
  restart() {
    this.#connection.restartIce();
  }

  close() {
    this.#connection.close();
  }
}
