// Creates DOM elements. Text arguments always become text nodes, never HTML.

import { timerDelay } from "../../client/internal.js";
import { cancelDraw, postponeDraw, requestDraw } from "./frame.js";

/**
 * Creates an element with attributes, event handlers and children.
 *
 * - `class` sets the classes, and `text` is a shorter way to give one text.
 * - `on…` adds an event handler, such as `onclick`.
 * - Names with a hyphen, `role`, `for` and `autocorrect` become attributes. All others are properties of the element.
 * - `undefined` leaves a property out.
 *
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Record<string, any>} [properties]
 * @param {(Node | string | number | false | null | undefined)[]} children
 * @returns {HTMLElementTagNameMap[Tag]}
 */
export function el(tag, properties = {}, ...children) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(properties)) {
    if (value === undefined) continue;
    if (name === "class") element.className = value;
    else if (name === "text") element.textContent = value;
    else if (name.startsWith("on")) element.addEventListener(name.slice(2), value);
    else if (name.includes("-") || name === "autocorrect" || !(name in element))
      element.setAttribute(name, String(value));
    else /** @type {any} */ (element)[name] = value;
  }
  element.append(
    ...children
      .filter((child) => child !== false && child != null)
      .map((child) => (child instanceof Node ? child : String(child))),
  );
  return element;
}

/**
 * Gives an element new children, but keeps each old one that looks like the new one in its place. The browser then has
 * nothing to compute for it. Event handlers are not compared.
 *
 * @param {Element} parent
 * @param {Iterable<Node>} children
 */
export function updateChildren(parent, children) {
  const [before, after] = [[...parent.childNodes], [...children]];
  for (const [index, child] of after.entries()) {
    const old = before[index];
    if (!old) parent.append(child);
    else if (!old.isEqualNode(child)) old.replaceWith(child);
  }
  for (const old of before.slice(after.length)) old.remove();
}

/**
 * Tells the elements around about an action: `open-sheet`, `open-talk` …
 *
 * @param {Element} from
 * @param {string} name
 * @param {unknown} [detail]
 */
export function emit(from, name, detail) {
  from.dispatchEvent(new CustomEvent(name, { bubbles: true, detail }));
}

/** Base of the elements that show `Live` values. Subscriptions end when the element leaves the page. */
export class LiveElement extends HTMLElement {
  /** @type {(() => void)[]} */
  #ends = [];

  /** Calls `end` when the element leaves the page. @param {() => void} end */
  onDisconnect(end) {
    this.#ends.push(end);
  }

  /**
   * Calls `show` with the current value and after each change.
   *
   * @template T
   * @param {{ subscribe(listener: (value: T) => void): () => void }} live
   * @param {(value: T) => void} show
   */
  watch(live, show) {
    this.#ends.push(live.subscribe(show));
  }

  /**
   * Calls `draw` at once, and then once in each frame before which one of the values has changed.
   *
   * @param {readonly { subscribe(listener: (value: unknown) => void): () => void }[]} lives
   * @param {() => void} draw
   * @param {() => boolean} [isCovered] Whether another view hides the element. The caller draws when that ends.
   */
  drawFrom(lives, draw, isCovered) {
    const inFrame = () => void draw();
    let isSubscribed = false;
    for (const live of lives)
      this.watch(live, () => isSubscribed && (isCovered?.() ? postponeDraw(inFrame) : requestDraw(inFrame)));
    isSubscribed = true;
    this.#ends.push(() => cancelDraw(inFrame));
    draw();
  }

  /**
   * Adds an event handler to an object that lives longer than this element, such as the window.
   *
   * @param {EventTarget} target
   * @param {string} event
   * @param {(event: any) => void} listener
   */
  listen(target, event, listener) {
    target.addEventListener(event, listener);
    this.#ends.push(() => target.removeEventListener(event, listener));
  }

  /**
   * Calls `run` again and again, for texts such as `5 minutes ago`.
   *
   * @param {number} ms
   * @param {() => void} run
   */
  repeat(ms, run) {
    const timer = setInterval(run, timerDelay(ms));
    this.#ends.push(() => clearInterval(timer));
  }

  /** Calls `run` when the date or the time zone has changed. A timer for midnight would miss sleep. @param {() => void} run */
  onNewDay(run) {
    const today = () => `${new Date().toDateString()} ${new Date().getTimezoneOffset()}`;
    let day = today();
    this.repeat(10_000, () => {
      const before = day;
      day = today();
      if (day !== before) run();
    });
  }

  disconnectedCallback() {
    for (const end of this.#ends.splice(0)) end();
  }
}

/** Returns a name in an element that keeps its writing direction apart from the text around it. @param {string} name */
export const bdi = (name) => el("bdi", {}, name);

/** Whether an element is laid out from right to left. @param {Element} element */
export const isRightToLeft = (element) => element.matches(":dir(rtl)");
