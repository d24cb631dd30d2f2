// Call with one person: ringing, the answer, and the end.

import { Call, RING_EVERY, RING_FOR, RING_LOST } from "./call.js";

/** @import { Chat, Conv } from "../../client/rookery.js" */
/** @import { Client } from "../../client/internal.js" */
/** @import { CallSignal, Outcome } from "./call.js" */
/** @import { CallJournal } from "./journal.js" */
/** @import { CallPair } from "./pair.js" */

export class CallSession extends Call {
  /** Leg of the other device. */
  #other;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #repeat;
  #hadVideo;
  /** Resolves when it is known whether the call may not ring. @type {Promise<void> | undefined} */
  #checking;

  /**
   * @param {Chat} chat
   * @param {Conv} conv
   * @param {{ journal: CallJournal, video: boolean, id?: string, leg?: string }} options `id` and `leg` are those of a received ring.
   */
  constructor(chat, conv, options) {
    super(chat, conv, options);
    this.#hadVideo = options.video;
    this.#other = options.leg ?? "";
    if (!this.isCaller) this.#rung();
  }

  get #user() {
    return this.conv.slice(2);
  }

  /** Calls the other user. Rejects without a microphone, and if the call cannot be encrypted. */
  async call() {
    const { requests } = /** @type {Client} */ (this.chat);
    this.#checking = requests.mayBeUnaccepted(this.conv).then((mayNotRing) => this.update({ mayNotRing }));
    const opening = this.openMedia();
    // The ringing does not wait for the key.
    await Promise.all([this.secure(), opening, opening.then(() => this.#begin())]);
  }

  async #begin() {
    if (this.phase !== "calling") return;
    this.endAfter(RING_FOR, "missed");
    await this.#ring(true);
  }

  async #ring(urgent = false) {
    clearTimeout(this.#repeat);
    try {
      const told = await this.signal("ring", { video: this.video }, { urgent });
      if (told) void this.#checking?.then(() => this.update({ isRinging: !this.shown.peek().mayNotRing }));
    } catch (error) {
      if (!(/** @type {{ retry?: boolean }} */ (error).retry)) {
        this.finish("refused", false);
        throw error;
      }
    }
    if (this.phase === "calling") this.#repeat = setTimeout(() => void this.#ring().catch(console.warn), RING_EVERY);
  }

  /** The caller still waits. */
  #rung() {
    this.endAfter(RING_LOST, "missed");
  }

  /** Answers a ring. The connection is prepared while the microphone opens. */
  async accept() {
    if (this.phase !== "incoming") return;
    this.update({ phase: "connecting" });
    this.cancelEnd();
    const preparing = Promise.all([this.secure(), this.openMedia()]);
    this.connect({ user: this.#user, leg: this.#other, isOffering: false });
    this.#accept();
    this.notifyOwnDevices("accept");
    await preparing;
  }

  /** Repeated until the caller makes an offer, because signals can be lost. */
  #accept() {
    this.notify("accept", { to: this.#other });
    this.#repeat = setTimeout(() => this.#accept(), RING_EVERY);
  }

  /** Refuses a ring, because the user has another call. */
  refuse() {
    this.notify("busy", { to: this.#other });
    this.finish("busy", false);
  }

  /** @param {CallSignal} signal @param {string} from */
  hear(signal, from) {
    const { phase } = this;
    const { type, leg, to, outcome } = signal;
    if (phase === "ended") return;
    if (from !== this.#user) {
      // Another device of the user has answered.
      if (phase === "incoming" && /^(accept|decline)$/.test(type)) this.finish("elsewhere", false);
      return;
    }
    if (phase === "calling") {
      if (type === "accept") this.#accepted(leg);
      else if (type === "decline" || type === "busy") this.finish(type === "busy" ? "busy" : "declined", true);
      return;
    }
    if (leg !== this.#other) return;
    // The caller has chosen the device that answered first.
    if (to && to !== this.leg) return this.finish("elsewhere", false);
    if (type === "ring" && phase === "incoming") this.#rung();
    else if (type === "end")
      this.finish(
        phase === "incoming" ? "missed" : outcome === "lost" || outcome === "insecure" ? outcome : "answered",
        false,
      );
    else {
      if (type === "setup") clearTimeout(this.#repeat);
      this.pairs.get(leg)?.hear(signal);
    }
  }

  /** @param {string} leg */
  #accepted(leg) {
    this.#other = leg;
    clearTimeout(this.#repeat);
    this.cancelEnd();
    this.update({ phase: "connecting" });
    this.connect({ user: this.#user, leg, isOffering: true });
  }

  /** @override @param {CallPair} pair */
  pairChanged(pair) {
    super.pairChanged(pair);
    this.#hadVideo ||= pair.media.camera || this.shown.peek().camera;
    if (pair.state === "failed") this.finish("lost", true);
    else if (pair.state === "insecure") this.finish("insecure", true);
  }

  /** Declines, cancels or ends the call. */
  hangUp() {
    if (this.phase === "incoming") {
      this.notify("decline", { to: this.#other });
      this.notifyOwnDevices("decline");
      this.finish("declined", false);
    } else this.finish(this.shown.peek().since ? "answered" : "missed", true);
  }

  /** Ends the call without a trace, because the other user calls at the same moment. */
  drop() {
    this.finish("elsewhere", false);
  }

  /** @override @param {Outcome} outcome @param {boolean} tells */
  finish(outcome, tells) {
    const { phase, since } = this.shown.peek();
    if (phase === "ended") return;
    clearTimeout(this.#repeat);
    super.finish(outcome, tells, { ...(this.#other && { to: this.#other }), outcome });
    if (!this.isCaller || outcome === "elsewhere" || outcome === "refused") return;
    const shown = outcome === "insecure" ? "lost" : outcome === "answered" && !since ? "missed" : outcome;
    this.writeLine({ outcome: shown, video: this.#hadVideo, ms: since && Date.now() - since });
  }
}
