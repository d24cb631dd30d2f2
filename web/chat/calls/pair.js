// Pair: the connection of this device with one other device of a call. It has signals and a recovery of its own, so the
// lost network of one person does not concern the others.

import { InsecureError } from "./keys.js";
import { CallPeer } from "./peer-connection.js";

/** @import { Call, CallSignal } from "./call.js" */
/** @import { Kind, Setup } from "./peer-connection.js" */

/**
 * State of the connection. `reconnecting`: the network is lost. `failed`: not possible, or lost for too long. `insecure`:
 * a session description was changed on the way.
 *
 * @typedef {"connecting" | "connected" | "reconnecting" | "failed" | "insecure"} PairState
 */

/** All times are in milliseconds. */
const CONNECT_WITHIN = 30_000;
/** Short losses heal without a new way between the devices. */
const RESTART_AFTER = 2_000;
/** Time until a signal without effect is repeated. */
const REPEAT_AFTER = 3_000;
/** Time until a signal is repeated that reached nobody. */
const RETELL_AFTER = 1_000;
/** Interval in which the state of microphone and camera is repeated. */
const MEDIA_EVERY = 8_000;

export class CallPair {
  /** @type {PairState} */
  state = "connecting";
  /** State of the other device's camera, screen and microphone. */
  media = { camera: false, screen: false, muted: false };
  #call;
  /** @type {CallPeer | undefined} */
  #peer;
  /** Signals are handled one after the other. @type {Promise<unknown>} */
  #queue;
  /** Number of the newest description: older ones can arrive late or twice. */
  #described = 0;
  #isOffering;
  #hasConnected = false;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #deadline;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #restart;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #retell;
  #repeat;
  #back = () => {
    if (this.state === "reconnecting") this.#peer?.restart();
  };

  /**
   * @param {Call} call
   * @param {{ user: string, leg: string, isOffering: boolean }} other `isOffering`: this device makes the first offer.
   */
  constructor(call, { user, leg, isOffering }) {
    this.#call = call;
    this.user = user;
    this.leg = leg;
    this.#isOffering = isOffering;
    this.#queue = this.#open();
    this.#repeat = setInterval(() => this.#peer?.repeat(), REPEAT_AFTER);
    this.#failLater();
    window.addEventListener("online", this.#back);
  }

  async #open() {
    const servers = await this.#call.servers;
    if (this.state === "failed") return;
    this.#peer = new CallPeer({
      servers,
      isCaller: this.#isOffering,
      tracks: this.#call.media.tracks,
      send: (setup) => void this.#send(setup).catch((error) => this.#fault(error)),
      changed: (state) => this.#changed(state),
    });
  }

  /** Whether the other device has not made its offer yet. */
  get isWaiting() {
    return !this.#isOffering && !this.#described;
  }

  /** Sound and picture of the other device. */
  get stream() {
    return this.#peer?.stream;
  }

  /** @param {PairState} state */
  #set(state) {
    if (this.state === "failed" || this.state === "insecure") return;
    this.state = state;
    this.#call.pairChanged(this);
  }

  #failLater() {
    clearTimeout(this.#deadline);
    this.#deadline = setTimeout(() => this.#set("failed"), CONNECT_WITHIN);
  }

  // Signals

  /** @param {Setup} setup */
  async #send(setup) {
    const n = this.#call.nextNumber();
    const closed = await this.#call.keys.close(setup, this.leg, n);
    await this.#call.signal("setup", { n, to: this.leg, ...closed }, { conv: `u:${this.user}` });
  }

  /** @param {unknown} error */
  #fault(error) {
    if (error instanceof InsecureError) {
      console.warn("call: refused:", error.message);
      this.#peer?.close();
      this.#set("insecure");
    } else console.warn("call: signal ignored:", error);
  }

  /** Handles a signal of the other device. @param {CallSignal} signal */
  hear(signal) {
    const { type, camera, screen, muted } = signal;
    if (type === "media") {
      this.media = { camera: camera === true, screen: screen === true, muted: muted === true };
      this.#call.pairChanged(this);
    } else if (type === "setup") {
      this.#queue = this.#queue.then(() => this.#setUp(signal)).catch((error) => this.#fault(error));
    }
  }

  /** @param {CallSignal} signal */
  async #setUp(signal) {
    /** @type {Setup} */
    const setup = await this.#call.keys.open(signal, this.user);
    const { n } = signal;
    if ("description" in setup) {
      if (n <= this.#described) return;
      this.#described = n;
    }
    this.#peer?.hear(setup);
  }

  /**
   * Tells the other device what this one sends. The signal is repeated: after the loss of a node, it can reach nobody, and
   * the others can still count a lost connection.
   */
  async sendMediaState() {
    clearTimeout(this.#retell);
    if (!this.#hasConnected || this.state === "failed") return;
    const { media } = this.#call;
    const state = { camera: Boolean(media.tracks.video), screen: media.isSharing, muted: media.isMuted };
    const told = await this.#call
      .signal("media", { ...state, to: this.leg }, { conv: `u:${this.user}` })
      // A failure counts as no reached device, which leads to an early repetition.
      .catch(() => 0);
    clearTimeout(this.#retell);
    this.#retell = setTimeout(() => void this.sendMediaState(), told ? MEDIA_EVERY : RETELL_AFTER);
  }

  // Connection

  /** @param {RTCPeerConnectionState} state */
  #changed(state) {
    if (state === "connected") {
      clearTimeout(this.#deadline);
      clearTimeout(this.#restart);
      this.#hasConnected = true;
      this.#set("connected");
      void this.sendMediaState();
    } else if (state === "disconnected" || state === "failed") {
      if (this.state === "connected") this.#failLater();
      if (this.#hasConnected) this.#set("reconnecting");
      clearTimeout(this.#restart);
      this.#restart = setTimeout(() => this.#peer?.restart(), state === "failed" ? 0 : RESTART_AFTER);
    }
  }

  /** Sends another track, or none. @param {Kind} kind @param {MediaStreamTrack} [track] */
  replace(kind, track) {
    this.#peer?.replace(kind, track).catch(console.warn);
  }

  close() {
    this.state = "failed";
    for (const timer of [this.#deadline, this.#restart, this.#retell]) clearTimeout(timer);
    clearInterval(this.#repeat);
    window.removeEventListener("online", this.#back);
    this.#peer?.close();
  }
}
