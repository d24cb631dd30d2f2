// Player for recordings: one of the page plays at a time, and the next one follows.

import { affectsErasure, isDeletion, mediaEvent } from "../../client/internal.js";
import { formOf, mediaOf } from "../messages/message-text.js";
import { takeSound } from "../ui/sound-owner.js";
import { toast, toastError } from "../ui/toast.js";
import { markHeard } from "./unheard-voice.js";
import { t } from "../i18n/translation.js";

/** @typedef {import("../../client/rookery.js").Message} Message */
/** @typedef {import("../messages/message-row.js").Context} Context */

const RATES = [1, 1.5, 2];
const RATE = "voice-rate";
/** Time for the begin of a recording, in milliseconds. A long one comes from a node while it plays. */
const LOAD_WITHIN = 60_000;
const UNPLAYABLE = t("This browser cannot play this recording.");

class Player extends EventTarget {
  #audio = new Audio();
  /** The recording that plays or waits. @type {Message | undefined} */
  #message;
  /** @type {Context | undefined} */
  #context;
  #frame = 0;
  /** Ends the watch for the deletion of the message. */
  #unwatch = () => {};
  isLoading = false;

  constructor() {
    super();
    for (const event of ["play", "pause", "seeked", "ratechange", "emptied"]) {
      this.#audio.addEventListener(event, () => this.#changed());
    }
    this.#audio.addEventListener("ended", () => this.#follow());
    this.#audio.addEventListener("error", () => {
      if (!this.#message || this.isLoading) return;
      this.stop();
      toast(UNPLAYABLE);
    });
  }

  /** @param {Message} message */
  isAt({ key }) {
    return this.#message?.key === key;
  }

  /** The recording that plays or waits, and its conversation. */
  get current() {
    return this.#message && this.#context && { message: this.#message, context: this.#context };
  }

  get isPlaying() {
    return !this.#audio.paused;
  }

  /** Position in milliseconds. */
  get at() {
    return this.#audio.currentTime * 1_000;
  }

  /** Length in milliseconds, or 0 while it is unknown. */
  get length() {
    const { duration } = this.#audio;
    return Number.isFinite(duration) ? duration * 1_000 : 0;
  }

  get rate() {
    const rate = Number(localStorage.getItem(RATE));
    return RATES.includes(rate) ? rate : 1;
  }

  /** Selects the next speed. */
  changeRate() {
    const next = RATES[(RATES.indexOf(this.rate) + 1) % RATES.length] ?? 1;
    localStorage.setItem(RATE, String(next));
    this.#audio.playbackRate = next;
    this.#changed();
  }

  /**
   * Plays a recording, or pauses it.
   *
   * @param {Message} message
   * @param {Context} context
   * @param {number} [at] Position in milliseconds at which to begin.
   */
  async play(message, context, at) {
    takeSound(this);
    if (this.isAt(message) && !this.isLoading) {
      if (at !== undefined) this.#audio.currentTime = at / 1_000;
      else if (this.isPlaying) this.#audio.pause();
      else await this.#audio.play().catch(toastError);
      return;
    }
    this.#unload();
    this.#message = message;
    this.#context = context;
    this.#watchDeletion(message, context);
    this.isLoading = true;
    this.#changed();
    try {
      const address = await context.chat.fileUrl(message);
      if (!this.isAt(message)) return;
      this.#audio.src = address;
      await mediaEvent(this.#audio, "loadedmetadata", LOAD_WITHIN).catch((cause) => {
        throw new Error(UNPLAYABLE, { cause });
      });
      // Another owner of the sound has stopped the player.
      if (!this.isAt(message)) return;
      if (at) this.#audio.currentTime = at / 1_000;
      this.#audio.playbackRate = this.rate;
      this.isLoading = false;
      await this.#audio.play();
      markHeard(context.chat, message);
    } catch (error) {
      if (!this.isAt(message)) return;
      this.stop();
      toastError(error);
    }
  }

  /** @param {Message} message @param {Context} context */
  #watchDeletion(message, { chat, talk }) {
    const { mid } = message;
    this.#unwatch();
    this.#unwatch = /** @type {import("../../client/internal.js").Client} */ (chat).on(
      "changed",
      async (/** @type {import("../../client/internal.js").Change[]} */ changes) => {
        if (!mid || !changes.some((change) => isDeletion(change) || affectsErasure(change))) return;
        // A stored message is found without a connection.
        const found = await talk.find(mid).catch(() => undefined);
        if ((!found || found.erased) && this.isAt(message)) this.stop();
      },
    );
  }

  pause() {
    if (this.isLoading) this.stop();
    else this.#audio.pause();
  }

  stop() {
    this.#unwatch();
    this.#audio.pause();
    this.#message = undefined;
    this.isLoading = false;
    this.#changed();
  }

  /** Frees the last recording. Safari lets an element play after a download only if a tap has called its `load`. */
  #unload() {
    URL.revokeObjectURL(this.#audio.src);
    this.#audio.removeAttribute("src");
    this.#audio.load();
  }

  /** Plays the next message, if it is a recording, too. */
  #follow() {
    const [message, context] = [this.#message, this.#context];
    this.stop();
    if (!message || !context) return;
    const list = context.talk.messages.value;
    const index = list.findIndex(({ key }) => key === message.key);
    const next = index < 0 ? undefined : list[index + 1];
    const file = next && !next.blocked && mediaOf(next);
    if (next && file && formOf(file) === "voice") void this.play(next, context);
  }

  #changed() {
    this.dispatchEvent(new Event("change"));
    cancelAnimationFrame(this.#frame);
    const tick = () => {
      this.dispatchEvent(new Event("tick"));
      this.#frame = requestAnimationFrame(tick);
    };
    if (this.isPlaying) tick();
  }
}

export const player = new Player();
