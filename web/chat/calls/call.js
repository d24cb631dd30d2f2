// Call: state, media and signals of this device, for calls with one person and in groups.
// `docs/protocol/message-kinds.md` describes the signals.

import { live, timerDelay } from "../../client/internal.js";
import { clusterTime } from "./journal.js";
import { PreparedLine } from "./prepared-line.js";
import { CallKeys } from "./keys.js";
import { CallMedia } from "./local-media.js";
import { CallPair } from "./pair.js";
import { t } from "../i18n/translation.js";

/** @import { Chat, Conv } from "../../client/rookery.js" */
/** @import { CallJournal } from "./journal.js" */
/** @import { PairState } from "./pair.js" */

/**
 * Signal of a call. `leg` names the sending device during this call, and `to` the one for which the signal is meant.
 *
 * @typedef {object} CallSignal
 * @property {string} call
 * @property {string} leg
 * @property {number} n
 * @property {"ring" | "running" | "join" | "accept" | "decline" | "busy" | "setup" | "media" | "end"} type
 * @property {string} [to]
 * @property {string} [key] Id of the message with the key of the sending device.
 * @property {boolean} [video]
 * @property {number} [at] Time of a ring, by the cluster's clock.
 * @property {Record<string, string>} [people] Legs and users that take part in the call of a group.
 * @property {unknown} [setup] A `Setup`, encrypted in an encrypted conversation.
 * @property {boolean} [camera]
 * @property {boolean} [screen]
 * @property {boolean} [muted]
 * @property {Outcome} [outcome]
 */

/**
 * - `calling`: the others are rung. `incoming`: this device rings.
 * - `connecting`: accepted. `talking`: connected. `reconnecting`: the network is lost.
 *
 * @typedef {"calling" | "incoming" | "connecting" | "talking" | "reconnecting" | "ended"} Phase
 */

/**
 * Reason of the end. `elsewhere`: another device of the user has answered. `full`: the call of a group has no free place.
 *
 * @typedef {"answered" | "missed" | "declined" | "busy" | "lost" | "elsewhere" | "refused" | "insecure" | "full"} Outcome
 */

/**
 * Another person in the call.
 *
 * @typedef {{ leg: string, user: string, state: PairState, stream?: MediaStream, camera: boolean, screen: boolean, muted: boolean }} Other
 */

/**
 * @typedef {object} Shown
 * @property {Phase} phase
 * @property {boolean} isRinging Whether a device of another user rings.
 * @property {boolean} [mayNotRing] Whether the call can be a message request, which the other user's devices ignore.
 * @property {number} since Time of the first connection, 0 before.
 * @property {Outcome} [outcome]
 * @property {boolean} camera Whether this device sends a picture.
 * @property {boolean} muted
 * @property {boolean} [isEncrypted] Whether the call is encrypted from device to device. Undefined before the connection.
 * @property {readonly Other[]} others
 */

/** Devices that connect during the ringing hear it, too. All times are in milliseconds. */
export const RING_EVERY = 3_000;
/** Time for which the others ring. */
export const RING_FOR = 45_000;
/** Without a repetition, the caller is gone. */
export const RING_LOST = 12_000;

export class Call {
  shown;
  media = new CallMedia(
    (kind, track) => {
      for (const pair of this.pairs.values()) pair.replace(kind, track);
      this.mediaChanged();
    },
    () => this.update({}),
  );
  /** Connections, by the leg of the other device. @type {Map<string, CallPair>} */
  pairs = new Map();
  leg = crypto.randomUUID();
  /** Addresses of the relay. @type {Promise<RTCIceServer[]>} */
  servers;
  /** Whether the camera stays off at first, because the user has answered without knowing of the video. */
  startsWithoutCamera = false;
  /** Whether this device has started the call without ringing anybody. */
  isQuiet = false;
  #sent = 0;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #deadline;

  /**
   * @param {Chat} chat
   * @param {Conv} conv
   * @param {{ journal: CallJournal, video: boolean, id?: string, from?: string }} options `id` and `from` are those of a received ring.
   */
  constructor(chat, conv, { journal, video, id, from }) {
    this.journal = journal;
    this.from = from;
    this.chat = chat;
    this.conv = conv;
    this.video = video;
    this.isCaller = id === undefined;
    this.isGroup = conv.startsWith("g:");
    this.id = id ?? crypto.randomUUID();
    this.keys = new CallKeys(chat, conv, this.id, this.leg);
    this.preparedLine = new PreparedLine(chat, conv, this.id);
    this.shown = live(
      /** @type {Shown} */ ({
        phase: this.isCaller ? "calling" : "incoming",
        isRinging: false,
        since: 0,
        camera: false,
        muted: false,
        others: [],
      }),
    );
    this.servers = this.#findServers();
  }

  get phase() {
    return this.shown.peek().phase;
  }

  /** @param {Partial<Shown>} changes */
  update(changes) {
    this.shown.set({ ...this.shown.peek(), ...changes });
  }

  /** @returns {Promise<RTCIceServer[]>} */
  async #findServers() {
    try {
      const { urls, username, credential } = await this.chat.call("GET /v1/turn", {});
      return [{ urls, username, credential }];
    } catch {
      // Without a relay, the devices try a direct connection.
      return [];
    }
  }

  // Signals

  nextNumber() {
    return ++this.#sent;
  }

  /**
   * Returns the number of reached devices.
   *
   * @param {CallSignal["type"]} type @param {Partial<CallSignal>} [more] @param {{ conv?: Conv, urgent?: boolean }} [options]
   */
  signal(type, more, { conv = this.conv, urgent = false } = {}) {
    const at = type === "ring" ? clusterTime(this.chat) : undefined;
    const signal = { call: this.id, leg: this.leg, n: this.nextNumber(), type, at, ...more };
    // Only the first ring is urgent. A call that has never rung leaves no line.
    if (urgent) this.journal.add(this, this.chat.me.value?.user ?? "");
    return this.chat.signal(conv, JSON.stringify(signal), { urgent });
  }

  /** Sends a signal whose failure shows in the connection. @param {Parameters<Call["signal"]>} given */
  notify(...given) {
    this.signal(...given).catch((error) => console.warn("call: signal not sent:", error));
  }

  /** Tells the user's other devices, which then stop ringing. @param {"accept" | "decline"} type */
  notifyOwnDevices(type) {
    const { user } = this.chat.me.value ?? {};
    if (user) this.notify(type, {}, { conv: `u:${user}` });
  }

  // Connections

  /** @param {{ user: string, leg: string, isOffering: boolean }} other */
  connect(other) {
    const pair = new CallPair(this, other);
    this.pairs.set(other.leg, pair);
    this.pairChanged(pair);
    return pair;
  }

  /** The state of a connection or of the other person has changed. @param {CallPair} pair */
  pairChanged(pair) {
    if (this.phase !== "ended" && this.pairs.get(pair.leg) === pair) this.showOthers();
  }

  showOthers() {
    const others = [...this.pairs.values()].map(({ leg, user, state, stream, media }) => ({
      leg,
      user,
      state,
      stream,
      ...media,
    }));
    const isConnected = others.some(({ state }) => state === "connected");
    const isLost = !isConnected && others.some(({ state }) => state === "reconnecting");
    const since = this.shown.peek().since || (isConnected ? Date.now() : 0);
    const isEncrypted = since ? this.keys.isUsed : undefined;
    this.update({
      others,
      since,
      isEncrypted,
      ...(isConnected && { phase: "talking" }),
      ...(isLost && { phase: "reconnecting" }),
    });
  }

  /** @param {number} ms @param {Outcome} outcome */
  endAfter(ms, outcome) {
    clearTimeout(this.#deadline);
    this.#deadline = setTimeout(() => this.finish(outcome, true), timerDelay(ms));
  }

  cancelEnd() {
    clearTimeout(this.#deadline);
  }

  // Microphone and camera

  /** Creates the key of this device. Without it, the call ends, and this rejects with a text for the user. */
  async secure() {
    try {
      await this.keys.create();
      if (this.phase === "calling" && !this.isQuiet) await this.preparedLine.encrypt(this.video);
      if (this.phase === "ended") this.preparedLine.discard();
    } catch (error) {
      this.finish("refused", true);
      throw new Error(t("The call cannot be encrypted: {reason}", { reason: /** @type {Error} */ (error).message }), {
        cause: error,
      });
    }
  }

  /** Opens the microphone. Without one, the call ends, and this rejects with a text for the user. */
  async openMedia() {
    try {
      await this.media.open(this.video && !this.startsWithoutCamera);
    } catch (error) {
      this.finish("refused", true);
      const { name } = /** @type {Error} */ (error);
      throw new Error(
        name === "NotAllowedError"
          ? t("To call, allow the microphone for this page in the browser.")
          : t("No microphone was found."),
        { cause: error },
      );
    }
  }

  mediaChanged() {
    this.update({ camera: Boolean(this.media.tracks.video), muted: this.media.isMuted });
    for (const pair of this.pairs.values()) void pair.sendMediaState();
  }

  /** @param {boolean} muted */
  mute(muted) {
    this.media.mute(muted);
    this.mediaChanged();
  }

  /**
   * Ends the call on this device.
   *
   * @param {Outcome} outcome
   * @param {boolean} tells Whether the others do not know of the end.
   * @param {Partial<CallSignal>} [more] Further fields of the signal that tells them.
   */
  finish(outcome, tells, more) {
    if (tells && this.phase !== "incoming") this.notify("end", more);
    clearTimeout(this.#deadline);
    for (const pair of this.pairs.values()) pair.close();
    this.media.close();
    this.preparedLine.discard();
    this.update({ phase: "ended", outcome, camera: false });
  }

  /** Writes the line about the call in the conversation. @param {{ outcome: string, ms: number, video?: boolean }} line */
  writeLine({ outcome, ms, video = this.video }) {
    if (!this.preparedLine.isSent) this.journal.send(this, { outcome, video, ms });
  }
}
