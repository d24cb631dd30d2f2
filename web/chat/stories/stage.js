// Content of one story, and the bar that shows how much of its time is over.

import { blobUrl, mediaEvent } from "../../client/internal.js";
import { el } from "../ui/element.js";
import { thumbAddress } from "../messages/thumbnail.js";
import { textNodes } from "../messages/message-nodes.js";
import { formOf } from "../messages/message-text.js";
import { fileMessage } from "./actions.js";
import { contentOf, readingTime } from "./rules.js";
import { reasonOf } from "../ui/toast.js";
import { t } from "../i18n/translation.js";

/** @typedef {import("./inbox.js").Story} Story */

/** Time for which a photo is shown, in milliseconds. */
const PHOTO_MS = 6_000;
/** Time after which a file that does not come is shown as loading, in milliseconds. */
const PATIENCE_MS = 250;
/** Largest file of a story, in bytes. Stories follow each other without a tap. */
const LOAD_MAX = 100e6;
/** Time for the browser to open a loaded video, in milliseconds. */
const VIDEO_WITHIN = 10_000;

export class StoryStage {
  #chat;
  #area;
  #done;
  /** Stops the loading of the present story, and frees its file. */
  #end = new AbortController();
  /** @type {Animation | undefined} */
  #progress;
  /** The player, while it shows a story. @type {HTMLVideoElement | undefined} */
  #video;
  /** Element for all videos. Once a tap has started it, Safari lets it play with sound. */
  #player = el("video", { class: "full", playsInline: true });
  #isPaused = false;

  /**
   * @param {import("../../client/rookery.js").Chat} chat
   * @param {HTMLElement} area
   * @param {() => void} done Called when the time of a story is over.
   */
  constructor(chat, area, done) {
    this.#chat = chat;
    this.#area = area;
    this.#done = done;
  }

  /**
   * Shows a story. Its time begins when its content is visible.
   *
   * @param {Story} story
   * @param {HTMLElement} bar
   * @returns {Promise<boolean>} Whether the story was shown.
   */
  async show(story, bar) {
    this.stop();
    const { signal } = this.#end;
    const content = contentOf(story);
    if (!content.file) {
      const text = el("p", { class: "story-text", dir: "auto" }, ...nodesOf(content.text));
      // Short texts are large.
      text.style.setProperty("--length", String(Math.min(300, content.text.length)));
      this.#area.style.background = content.colour;
      this.#area.replaceChildren(text);
      this.#startProgress(bar, readingTime(content.text));
      return true;
    }
    this.#area.style.background = "";
    const { file } = content;
    const caption = file.text ? el("p", { class: "story-caption", dir: "auto" }, ...nodesOf(file.text)) : "";
    const waiting = setTimeout(() => {
      const thumb = thumbAddress(file);
      this.#area.replaceChildren(
        thumb ? el("img", { class: "thumb", alt: "", src: thumb }) : "",
        el("span", { class: "spinner", role: "status", "aria-label": t("Loading") }),
      );
    }, PATIENCE_MS);
    try {
      const form = formOf(file);
      if (form !== "photo" && form !== "video") throw new Error(t("This kind of story cannot be shown here."));
      const address = blobUrl(await this.#chat.openFile(fileMessage(story), { signal, sizeMax: LOAD_MAX }));
      signal.addEventListener("abort", () => URL.revokeObjectURL(address));
      if (signal.aborted) return false;
      if (form === "video") await this.#showVideo(address, bar, caption);
      else {
        const picture = el("img", { class: "full", alt: file.text ?? t("Photo"), src: address, draggable: false });
        await picture.decode();
        if (signal.aborted) return false;
        this.#area.replaceChildren(picture, caption);
        this.#startProgress(bar, PHOTO_MS + (file.text ? readingTime(file.text) - 5_000 : 0));
      }
      return !signal.aborted;
    } catch (error) {
      if (!signal.aborted)
        this.#area.replaceChildren(el("p", { class: "story-problem", role: "alert", text: reasonOf(error) }));
      return false;
    } finally {
      clearTimeout(waiting);
    }
  }

  /** @param {string} address @param {HTMLElement} bar @param {Node | string} caption */
  async #showVideo(address, bar, caption) {
    const { signal } = this.#end;
    const video = Object.assign(this.#player, { src: address });
    await mediaEvent(video, "loadedmetadata", VIDEO_WITHIN, signal).catch(() => {
      // The next lines report each failure.
    });
    if (signal.aborted) return;
    // Without the codec of the picture, browsers play the sound and report no error.
    if (!video.videoWidth) throw new Error(t("This video cannot be played here."));
    this.#video = video;
    video.ontimeupdate = () => {
      bar.style.transform = `scaleX(${video.currentTime / video.duration || 0})`;
    };
    video.onended = () => this.#done();
    this.#area.replaceChildren(video, caption);
    if (!this.#isPaused) this.#playVideo(video);
  }

  /** Browsers can forbid a video with sound that the user has not started. @param {HTMLVideoElement} video */
  #playVideo(video) {
    video.muted = false;
    video
      .play()
      .catch((error) => {
        if (error.name !== "NotAllowedError") throw error;
        video.muted = true;
        return video.play();
      })
      .catch(() => {
        // A pause or the next story has interrupted the start. Otherwise the user can start the video.
      });
  }

  /** @param {HTMLElement} bar @param {number} duration */
  #startProgress(bar, duration) {
    const progress = bar.animate([{ transform: "scaleX(0)" }, { transform: "scaleX(1)" }], {
      duration,
      fill: "forwards",
    });
    this.#progress = progress;
    progress.onfinish = () => this.#done();
    if (this.#isPaused) progress.pause();
  }

  get isPaused() {
    return this.#isPaused;
  }

  pause() {
    this.#isPaused = true;
    this.#progress?.pause();
    this.#video?.pause();
  }

  play() {
    this.#isPaused = false;
    if (this.#progress?.playState === "paused") this.#progress.play();
    if (this.#video) this.#playVideo(this.#video);
  }

  /** Removes the content, also from the memory. */
  stop() {
    this.#end.abort();
    this.#end = new AbortController();
    this.#progress?.cancel();
    this.#player.ontimeupdate = null;
    this.#player.removeAttribute("src");
    this.#player.load();
    this.#progress = this.#video = undefined;
    this.#area.replaceChildren();
  }
}

/** Stories mention nobody. @param {string} text */
const nodesOf = (text) => textNodes(text, [], (user) => user);
