// Bar that replaces the input while a voice message is recorded: time, waveform, pause, listening and cancelling.
// The recording is stored as a draft while it runs, and stays one until the user sends or deletes it.

import { blobUrl } from "../../client/internal.js";
import { untilQueued } from "./queued-file.js";
import { busyWith } from "../ui/busy-tabs.js";
import { disappearing } from "../messages/disappearing.js";
import { el, emit, isRightToLeft } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { lengthOf } from "../messages/message-text.js";
import { microphoneHelp, Recording, shorten, WAVE_PARTS } from "./recording.js";
import { StoredRecording, withDraft } from "./recording-draft.js";
import { isInCall, takeSound } from "../ui/sound-owner.js";
import { toast, toastError } from "../ui/toast.js";
import { barsOf, boxOf, waveform } from "./waveform.js";
import { t } from "../i18n/translation.js";

/** @typedef {import("../../client/rookery.js").Message} Message */
/** @typedef {import("../../client/internal.js").Talk} Talk */
/** @typedef {import("../messages/message-row.js").Context} Context */

/** Shorter recordings are mistakes. */
const LEAST_MS = 700;
/** A running recording is stored when it has grown by this time, and by this share of its length. */
const STORE_AFTER = { ms: 2_000, share: 0.05 };
/** Distances in pixels at which a finger cancels or locks the recording. */
const CANCEL = 110;
const LOCK = 70;
/** Width of a bar of the waveform with its gap, in pixels. */
const BAR = 5;

export class VoiceRecorder extends HTMLElement {
  /** Set before the element is connected. @type {Context} */
  context = /** @type {any} */ (undefined);
  /** Ends the begun reply, and returns its message. @type {() => Message | undefined} */
  takeReply = () => undefined;
  /** Whether a finger holds the button. Its release sends the message. */
  held = false;
  /** @type {Recording | StoredRecording | undefined} */
  #recording;
  /** Length of the stored draft, in milliseconds. */
  #storedMs = 0;
  /** Ends the listeners of the window. */
  #listeners = new AbortController();
  #timer = 0;
  #clock = el("time", { text: "0:00" });
  #wave = el("span", { class: "wave live" });
  #pause = this.#button("pause", t("Pause"), () => this.#togglePause());
  #listen = this.#button("play", t("Listen"), () => void this.#play().catch(toastError));
  #preview = new Audio();
  /** Whether the recording was sent, cancelled or left. */
  #over = false;

  /** Returns a bar for the stored draft of a conversation, if there is one. @param {Context} context */
  static async restore(context) {
    const draft = await withDraft(context, ({ read }) => read());
    if (!draft) return undefined;
    const recorder = Object.assign(new VoiceRecorder(), { context });
    recorder.#recording = new StoredRecording(draft);
    return recorder;
  }

  connectedCallback() {
    this.role = "group";
    this.ariaLabel = t("Voice message");
    this.#wave.append(waveform([], 1));
    this.#listen.hidden = true;
    this.replaceChildren(
      this.#button("trash", t("Delete recording"), () => this.cancel(), "discard"),
      this.#listen,
      el("span", { class: "dot" }),
      this.#clock,
      this.#wave,
      el("span", { class: "slide", "aria-hidden": "true" }, icon("back"), t("Slide to cancel")),
      el("span", { class: "lock", "aria-hidden": "true" }, icon("lock")),
      this.#pause,
    );
    this.classList.toggle("held", this.held);
    this.#preview.addEventListener("ended", () => this.#showListening());
    this.#preview.addEventListener("pause", () => this.#showListening());
    this.addEventListener("keydown", (event) => {
      if (event.key !== "Escape") return;
      event.stopPropagation();
      this.cancel();
    });
    const warn = (/** @type {Event} */ event) => {
      if (!(this.#recording instanceof Recording)) return;
      event.preventDefault();
      this.#store();
    };
    window.addEventListener("beforeunload", warn, { signal: this.#listeners.signal });
    this.#timer = window.setInterval(() => this.#show(), 60);
    this.#showState();
  }

  /** The user has opened another conversation. */
  disconnectedCallback() {
    const recording = this.#recording;
    if (this.#over) return;
    this.#end();
    if (!(recording instanceof Recording)) return;
    if (recording.ms < LEAST_MS) return recording.stop();
    const finishing = finish(recording);
    busyWith(withDraft(this.context, async ({ write }) => write(await finishing))).catch(toastError);
  }

  /** Pauses the recording, and the listening to it. */
  pause() {
    if (this.#over) return;
    this.#preview.pause();
    if (this.held) this.#lock();
    if (this.#recording instanceof Recording) this.#recording.pause();
    this.#store();
    this.#showState();
  }

  #store() {
    const recording = this.#recording;
    if (!(recording instanceof Recording) || recording.ms < LEAST_MS || recording.ms <= this.#storedMs) return;
    const { ms, levels } = recording;
    this.#storedMs = ms;
    withDraft(this.context, async ({ write }) => {
      if (!this.#over) await write({ file: await recording.listen(), ms, levels });
    }).catch((error) => console.warn("cannot store a recording:", error));
  }

  /** Takes the microphone, unless a call has it. */
  #takeMicrophone() {
    if (isInCall()) toast(t("You are in a call."));
    else takeSound(this);
    return !isInCall();
  }

  async begin() {
    if (!this.#takeMicrophone()) return this.#end();
    try {
      const recording = await Recording.begin();
      // The answer to the question of the browser can come late.
      if (this.#over) return recording.stop();
      this.#recording = recording;
      recording.onLost = () => this.pause();
      if (isInCall()) this.pause();
      navigator.vibrate?.(15);
      if (!this.held) this.#pause.focus({ preventScroll: true });
    } catch (error) {
      this.#end();
      toast(microphoneHelp(error));
    }
  }

  /**
   * The finger that holds the button has moved.
   *
   * @param {number} right
   * @param {number} down
   */
  move(right, down) {
    if (!this.held || this.#over) return;
    // The finger cancels by a slide towards the start of the line.
    const direction = isRightToLeft(this) ? 1 : -1;
    const slid = right * direction;
    this.style.setProperty("--slide", `${Math.max(0, Math.min(CANCEL, slid)) * direction}px`);
    if (slid > CANCEL) this.cancel();
    else if (down < -LOCK) this.#lock();
  }

  /** The finger has left the button. */
  release() {
    if (!this.held || this.#over) return;
    // The browser has asked for the microphone, and the finger had to leave the button for the answer.
    if (!this.#recording) this.#lock();
    else void this.send();
  }

  #lock() {
    this.held = false;
    this.classList.remove("held");
    navigator.vibrate?.(15);
  }

  cancel() {
    this.#end();
    if (this.#recording instanceof Recording) this.#recording.stop();
    withDraft(this.context, ({ write }) => write()).catch(toastError);
  }

  async send() {
    const recording = this.#recording;
    if (this.#over || !recording) return;
    if (recording.ms < LEAST_MS) {
      this.cancel();
      toast(t("Hold the button to record, and release it to send."));
      return;
    }
    const { talk } = this.context;
    const replyTo = this.takeReply();
    this.#end();
    const finishing = finish(recording);
    // A text that is written while the recording is being finished stays behind it.
    const sent = /** @type {Talk} */ (talk).sendLateFile(async () => {
      const { file, ms, levels } = await finishing;
      const voice = { ms, wave: shorten(levels, WAVE_PARTS) };
      const ttl = disappearing(talk);
      return [file, { voice, ...(replyTo && { replyTo }), ...(ttl && { ttl }) }];
    });
    const queued = untilQueued(talk, sent);
    // The task below reports a failure.
    void Promise.allSettled([queued]);
    const sending = withDraft(this.context, async ({ write }) => {
      const draft = await finishing;
      await queued.catch(async (error) => {
        await write(draft);
        throw error;
      });
      await write();
    });
    await busyWith(sending).catch((error) => {
      toastError(error);
      emit(this, "refused");
    });
  }

  #end() {
    this.#over = true;
    clearInterval(this.#timer);
    this.#listeners.abort();
    this.#preview.pause();
    URL.revokeObjectURL(this.#preview.src);
    emit(this, "recorded");
    this.remove();
  }

  #togglePause() {
    const recording = this.#recording;
    if (!(recording instanceof Recording)) return;
    if (!recording.isPaused) return this.pause();
    if (!this.#takeMicrophone()) return;
    this.#preview.pause();
    recording.resume();
    this.#showState();
  }

  #showState() {
    const { isPaused = false, canResume = true } = this.#recording ?? {};
    this.classList.toggle("paused", isPaused);
    this.#listen.hidden = !isPaused;
    this.#pause.hidden = !canResume;
    this.#pause.replaceChildren(icon(isPaused ? "mic" : "pause"));
    this.#pause.ariaLabel = this.#pause.title = isPaused ? t("Continue recording") : t("Pause");
    this.#show();
  }

  async #play() {
    if (!this.#preview.paused) return this.#preview.pause();
    const recording = /** @type {Recording} */ (this.#recording);
    takeSound(this);
    URL.revokeObjectURL(this.#preview.src);
    this.#preview.src = blobUrl(await recording.listen());
    await this.#preview.play();
    this.#showListening();
  }

  #showListening() {
    const isPlaying = !this.#preview.paused && !this.#preview.ended;
    this.#listen.replaceChildren(icon(isPlaying ? "pause" : "play"));
    this.#listen.ariaLabel = this.#listen.title = isPlaying ? t("Stop listening") : t("Listen");
    this.#show();
  }

  #show() {
    const recording = this.#recording;
    if (!recording) return;
    if (recording.ms - this.#storedMs > Math.max(STORE_AFTER.ms, recording.ms * STORE_AFTER.share)) this.#store();
    const isListening = !this.#preview.paused;
    const text = lengthOf(isListening ? this.#preview.currentTime * 1_000 : recording.ms);
    if (this.#clock.textContent !== text) this.#clock.textContent = text;
    // While it is recorded, the newest part moves in. In a pause, the whole recording is shown.
    const bars = Math.max(8, Math.round(this.#wave.clientWidth / BAR));
    const levels = recording.isPaused ? recording.levels : recent(recording.levels, bars);
    this.#wave.querySelector("svg")?.setAttribute("viewBox", boxOf(bars));
    for (const path of this.#wave.querySelectorAll("path")) path.setAttribute("d", barsOf(levels, bars));
    const played = isListening ? ((this.#preview.currentTime * 1_000) / recording.ms) * 100 : 0;
    this.#wave.style.setProperty("--played", `${played}%`);
  }

  /**
   * @param {string} name
   * @param {string} label
   * @param {() => void} run
   */
  #button(name, label, run, more = "") {
    return el(
      "button",
      { type: "button", class: `icon-button ${more}`, "aria-label": label, title: label, onclick: run },
      icon(name),
    );
  }
}
customElements.define("voice-recorder", VoiceRecorder);

/** @param {Recording | StoredRecording} recording @returns {Promise<import("./recording-draft.js").Draft>} */
async function finish(recording) {
  const file = await recording.finish();
  return { file, ms: recording.ms, levels: recording.levels, isFinished: true };
}

/**
 * The newest levels, with silence before the first one.
 *
 * @param {readonly number[]} levels
 * @param {number} count
 */
function recent(levels, count) {
  const newest = levels.slice(-count);
  return [...Array.from({ length: count - newest.length }, () => 0), ...newest];
}
