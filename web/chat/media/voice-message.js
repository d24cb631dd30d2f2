// A recording in a conversation: a button, a waveform that can be clicked, the time, the speed, and a dot until it is heard.

import { el, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { formOf, lengthOf, mediaOf } from "../messages/message-text.js";
import { ringButton, setPart } from "../ui/progress-ring.js";
import { isUnheard, watchUnheard } from "./unheard-voice.js";
import { player } from "./voice-player.js";
import { bytesOf, waveform } from "./waveform.js";
import { formatNumber, t } from "../i18n/translation.js";

/** @typedef {import("../../client/rookery.js").Message} Message */
/** @typedef {import("../messages/message-row.js").Context} Context */

const BARS = 42;

export class VoiceMessage extends LiveElement {
  /** @type {Message} */
  #message = /** @type {any} */ (undefined);
  /** @type {Context} */
  #context = /** @type {any} */ (undefined);
  #play = el("button", { type: "button", class: "play", "data-for": "play", onclick: () => this.#toggle() });
  #place = el("input", { type: "range", min: "0", step: "100", "aria-label": t("Position"), "data-for": "position" });
  /** The time of a recording runs from left to right in all languages. */
  #wave = el("span", { class: "wave", dir: "ltr" });
  #clock = el("span", { class: "clock" });
  #unheard = el("span", { class: "unheard", role: "img", "aria-label": t("Not played yet") });
  #rate = el("button", { type: "button", class: "rate", "data-for": "rate", onclick: () => player.changeRate() });
  /** Icon of the button. */
  #icon = "";
  /** Position that the slider shows, as a text. */
  #time = "";

  connectedCallback() {
    this.listen(player, "change", () => this.#update());
    this.listen(player, "tick", () => player.isAt(this.#message) && this.#move());
    this.onDisconnect(watchUnheard(this.#context.chat, () => this.#update()));
    this.#update();
    const tell = () => player.dispatchEvent(new Event("rows"));
    tell();
    this.onDisconnect(tell);
  }

  /**
   * @param {Message} message
   * @param {Context} context
   */
  show(message, context) {
    const isNew = !this.#message;
    this.#message = message;
    this.#context = context;
    const file = mediaOf(message);
    if (!file) return;
    if (isNew) {
      this.#place.addEventListener(
        "input",
        () => void player.play(this.#message, this.#context, this.#place.valueAsNumber),
      );
      // The keys move the slider from its value, which can be a second behind.
      this.#place.addEventListener("keydown", () => this.#showTime());
      this.#wave.append(waveform(bytesOf(file.wave ?? ""), BARS), this.#place);
      const name = formOf(file) === "audio" && file.name;
      this.replaceChildren(
        this.#play,
        el(
          "span",
          { class: "voice-text" },
          name ? el("b", { dir: "auto", text: name }) : null,
          this.#wave,
          el("span", { class: "voice-foot" }, this.#clock, this.#unheard),
        ),
        this.#rate,
      );
    }
    this.#update();
  }

  #toggle() {
    void player.play(this.#message, this.#context);
  }

  #update() {
    const { state, progress } = this.#message;
    this.querySelector(".ring-button")?.remove();
    const isSending = state === "waiting" && progress !== undefined;
    this.#play.hidden = isSending;
    if (isSending) {
      const ring = ringButton("close", t("Cancel sending"), () => void this.#context.talk.discard(this.#message));
      setPart(ring, progress);
      this.prepend(ring);
    }
    this.#unheard.hidden = !isUnheard(this.#context.chat, this.#message);
    const isHere = player.isAt(this.#message);
    this.classList.toggle("current", isHere);
    const name = isHere && player.isPlaying ? "pause" : "play";
    this.#play.classList.toggle("loading", isHere && player.isLoading);
    if (name !== this.#icon) {
      this.#icon = name;
      this.#play.replaceChildren(icon(name));
    }
    const ms = this.#length;
    this.#play.ariaLabel =
      name === "pause" ? t("Pause") : ms ? t("Play, {length}", { length: lengthOf(ms) }) : t("Play");
    this.#rate.hidden = !isHere;
    this.#rate.textContent = `${formatNumber(player.rate)}×`;
    this.#rate.ariaLabel = t("Speed {rate}", { rate: player.rate });
    this.#showTime();
    this.#move();
  }

  /** Length in milliseconds. Music from other programs can be without one until it plays. */
  get #length() {
    return mediaOf(this.#message)?.ms ?? (player.isAt(this.#message) ? player.length : 0);
  }

  /** Position in milliseconds. */
  get #at() {
    return player.isAt(this.#message) && !player.isLoading ? Math.min(player.at, this.#length) : 0;
  }

  /** Shows the position in each frame. The slider and the clock cause a layout, so they follow once a second. */
  #move() {
    const [at, ms] = [this.#at, this.#length];
    this.#wave.style.setProperty("--played", `${ms ? (at / ms) * 100 : 0}%`);
    if (lengthOf(at) !== this.#time) this.#showTime();
  }

  #showTime() {
    const [at, ms] = [this.#at, this.#length];
    this.#time = lengthOf(at);
    this.#place.max = String(ms);
    this.#place.value = String(at);
    const text = at || ms ? lengthOf(at || ms) : "";
    if (this.#clock.textContent !== text) this.#clock.textContent = text;
    this.#place.ariaValueText = t("{position} of {length}", { position: this.#time, length: lengthOf(ms) });
  }
}
customElements.define("voice-message", VoiceMessage);
