// Viewer track: the row of up to three panes. It follows a finger, and slides to the pane in its middle.

import { el, isRightToLeft } from "../ui/element.js";
import { fileKey } from "./media-files.js";
import { ViewerPane } from "./viewer-pane.js";

/** @import { Chat, Message } from "../../client/rookery.js" */

/** Space between two panes, in pixels. */
const GAP = 16;
const SLIDE_MS = 260;
/** Part of a finger's movement that the track follows where no neighbour is. */
const RESISTANCE = 0.25;

export class ViewerTrack {
  element = el("div", { class: "viewer-track" });
  /** @type {ViewerPane | undefined} */
  current;
  #chat;
  /** By `fileKey`. @type {Map<string, ViewerPane>} */
  #panes = new Map();
  /** Places that have a pane: -1, 0 and 1. @type {Map<number, ViewerPane>} */
  #places = new Map();
  /** @type {Animation | undefined} */
  #slide;
  /** Offset at which a finger has taken the track, in pixels. @type {number | undefined} */
  #heldAt;

  /** @param {Chat} chat */
  constructor(chat) {
    this.#chat = chat;
    this.element.style.setProperty("--gap", `${GAP}px`);
  }

  /** Shows a message between its neighbours. It slides in if it was a neighbour. @param {Message} message @param {Message} [before] @param {Message} [after] */
  show(message, before, after) {
    const [old, oldPlaces] = [this.#panes, this.#places];
    [this.#panes, this.#places] = [new Map(), new Map()];
    for (const [each, place] of /** @type {const} */ ([
      [message, 0],
      [after, 1],
      [before, -1],
    ])) {
      if (!each) continue;
      const pane = old.get(fileKey(each)) ?? new ViewerPane(this.#chat, each);
      old.delete(fileKey(each));
      this.#panes.set(fileKey(each), pane);
      this.#places.set(place, pane);
      pane.moveTo(place);
      if (!pane.element.parentNode) this.element.append(pane.element);
    }
    for (const pane of old.values()) pane.close();
    this.current = this.#places.get(0);
    const by = [-1, 1].find((place) => oldPlaces.get(place) === this.current);
    if (by) this.#slideFrom(this.#offset() + by * this.#direction() * (this.element.clientWidth + GAP));
  }

  /** Follows a finger. @param {number} x Its movement to the right, in pixels. */
  drag(x) {
    this.#heldAt ??= this.#offset();
    this.#slide?.cancel();
    const hasNeighbour = this.#places.has(-Math.sign(this.#heldAt + x) * this.#direction());
    this.element.style.transform = `translateX(${this.#heldAt + x * (hasNeighbour ? 1 : RESISTANCE)}px)`;
  }

  /** Slides back after `drag`, unless `show` has begun a slide. */
  release() {
    if (this.#heldAt !== undefined) this.#slideFrom(this.#offset());
  }

  close() {
    for (const pane of this.#panes.values()) pane.close();
  }

  /** Side of the next pane: 1 for the right. */
  #direction() {
    return isRightToLeft(this.element) ? -1 : 1;
  }

  /** Offset on the screen, even during a slide. */
  #offset() {
    return new DOMMatrix(getComputedStyle(this.element).transform).e;
  }

  /** @param {number} x */
  #slideFrom(x) {
    this.#heldAt = undefined;
    this.#slide?.cancel();
    this.element.style.transform = "";
    if (matchMedia("(prefers-reduced-motion: reduce)").matches) return;
    this.#slide = this.element.animate(
      { transform: [`translateX(${x}px)`, "none"] },
      { duration: SLIDE_MS, easing: "cubic-bezier(0.2, 0.8, 0.3, 1)" },
    );
  }
}
