// Pointer input on messages: long press, right click, double click, a swipe to reply, and buttons beside the mouse.

import { t } from "../i18n/translation.js";
import { clockTime } from "../ui/dates.js";
import { el, isRightToLeft } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { MessageRow } from "../messages/message-row.js";
import { isUnreadable } from "../messages/message-text.js";

/** @typedef {Element | { x: number, y: number }} Place */

const PRESS_MS = 450;
/** Distance of a swipe that replies, and the largest distance that the row moves, in pixels. */
const SWIPE = 52;
const SWIPE_MOST = 72;

/**
 * @param {HTMLElement} list
 * @param {{ menu: (row: MessageRow, at: Place) => void, react: (row: MessageRow, at: Place) => void,
 *   reply: (row: MessageRow) => void }} actions
 */
export function gestures(list, actions) {
  hoverTools(list, actions);
  onSwipe(list, actions.reply);
  onLongPress(list, (target, at) => {
    const row = menuRowOf({ target });
    if (row) actions.menu(row, row.querySelector(".bubble") ?? at);
  });
  // On macOS, the right click itself selects a word.
  let hadSelection = false;
  for (const event of ["pointerdown", "keydown"])
    list.addEventListener(event, () => (hadSelection = !!getSelection()?.toString()));
  list.addEventListener("contextmenu", (event) => {
    const row = menuRowOf(event);
    // The browser's own menu copies links and selected text.
    const target = /** @type {Element} */ (event.target);
    if (!row || target.closest("a") || (hadSelection && getSelection()?.toString())) return;
    event.preventDefault();
    // A long press has already opened the menu.
    if (!document.querySelector(".menu")) actions.menu(row, { x: event.clientX, y: event.clientY });
  });
  list.addEventListener("dblclick", (event) => {
    const row = rowOf(event);
    // A double click on text selects a word.
    if (row && !(/** @type {Element} */ (event.target).closest(".bubble, button"))) actions.reply(row);
  });
}

/** The message below the pointer, if it can be answered. @param {{ target: EventTarget | null }} event */
function rowOf(event) {
  const row = menuRowOf(event);
  // The line of a call can exist on this device alone.
  const isLocal = row?.message.state === "received" && !row.message.mid;
  return row && !isLocal && !row.message.erased && !isUnreadable(row.message) ? row : undefined;
}

/**
 * The message below the pointer. Changes of a group have no menu.
 *
 * @param {{ target: EventTarget | null }} event
 */
function menuRowOf({ target }) {
  let row = /** @type {Element} */ (target).closest("message-row");
  const picture = /** @type {Element} */ (target).closest("media-picture");
  // Each picture of an album has a row of its own, which is empty.
  while (row instanceof MessageRow && picture instanceof HTMLElement && row.message.key !== picture.dataset.message) {
    row = /** @type {Element} */ (row.nextElementSibling);
  }
  return row instanceof MessageRow && !row.message.change ? row : undefined;
}

/**
 * Two buttons that move to the message below the mouse. Each row with its own buttons would be slow.
 *
 * @param {HTMLElement} list
 * @param {Parameters<typeof gestures>[1]} actions
 */
function hoverTools(list, actions) {
  /** @param {string} name @param {string} label @param {"react" | "reply" | "menu"} run */
  const button = (name, label, run) =>
    el(
      "button",
      {
        type: "button",
        class: "icon-button",
        title: label,
        "aria-label": label,
        tabIndex: -1,
        onclick: (/** @type {MouseEvent} */ event) => {
          const row = rowOf(event);
          if (row) actions[run](row, /** @type {Element} */ (event.currentTarget));
        },
      },
      icon(name),
    );
  const time = el("time");
  const tools = el(
    "div",
    { class: "tools" },
    time,
    button("smile", t("React"), "react"),
    button("reply", t("Reply"), "reply"),
    button("more", t("More"), "menu"),
  );
  list.addEventListener("pointerover", (event) => {
    if (event.pointerType !== "mouse") return;
    const row = rowOf(event);
    const line = /** @type {Element} */ (event.target).closest("message-row")?.querySelector(".line");
    if (!row || !line || tools.parentElement === line) return;
    // Only the last message of a minute shows its time all the time.
    time.textContent = line.querySelector(".meta.aside") ? clockTime(row.message.at) : "";
    line.append(tools);
  });
  list.addEventListener("pointerleave", () => {
    if (!document.querySelector(".menu")) tools.remove();
  });
}

/**
 * Calls `run` after a long touch. The click that follows when the finger is lifted does nothing.
 *
 * @param {HTMLElement} area
 * @param {(target: Element, at: { x: number, y: number }) => void} run
 */
export function onLongPress(area, run) {
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let timer;
  let from = { x: 0, y: 0 };
  let done = false;
  const end = () => clearTimeout(timer);
  // The system would select the text, and open its own menu. A mouse on a tablet can still select.
  area.classList.add("long-press");
  area.addEventListener("pointerover", ({ pointerType }) =>
    area.classList.toggle("long-press", pointerType !== "mouse"),
  );
  area.addEventListener("pointerdown", (event) => {
    end();
    done = false;
    if (event.pointerType === "mouse" || !event.isPrimary) return;
    from = { x: event.clientX, y: event.clientY };
    timer = setTimeout(() => {
      done = true;
      navigator.vibrate?.(10);
      run(/** @type {Element} */ (event.target), from);
    }, PRESS_MS);
  });
  area.addEventListener("pointermove", (event) => {
    if (Math.hypot(event.clientX - from.x, event.clientY - from.y) > 8) end();
  });
  area.addEventListener("pointerup", end);
  area.addEventListener("pointercancel", end);
  // The click would go to a menu that has opened below the finger.
  area.addEventListener("touchend", (event) => {
    if (!done || !event.cancelable) return;
    done = false;
    event.preventDefault();
  });
  area.addEventListener(
    "click",
    (event) => {
      if (!done) return;
      done = false;
      event.preventDefault();
      event.stopPropagation();
    },
    true,
  );
}

/**
 * Moves a message with the finger, in the direction of the text. A movement that is long enough replies to it.
 *
 * @param {HTMLElement} list
 * @param {(row: MessageRow) => void} reply
 */
function onSwipe(list, reply) {
  /** @type {{ row: MessageRow, x: number, y: number, moves: boolean } | undefined} */
  let held;
  const end = () => {
    held?.row.classList.remove("swiped", "far");
    held?.row.style.removeProperty("--swipe");
    held = undefined;
  };
  list.addEventListener("pointerdown", (event) => {
    end();
    const row = event.pointerType === "mouse" ? undefined : rowOf(event);
    if (row) held = { row, x: event.clientX, y: event.clientY, moves: false };
  });
  list.addEventListener("pointermove", (event) => {
    if (!held) return;
    const [forward, down] = [(event.clientX - held.x) * (isRightToLeft(list) ? -1 : 1), event.clientY - held.y];
    // Rows allow only vertical scrolling (`touch-action: pan-y`), so the browser leaves sideways movements to the page.
    if (!held.moves && forward > 12 && forward > 2 * Math.abs(down)) {
      held.moves = true;
      held.row.classList.add("swiped");
    }
    if (!held.moves) return;
    held.row.style.setProperty("--swipe", `${Math.max(0, Math.min(SWIPE_MOST, forward))}px`);
    held.row.classList.toggle("far", forward >= SWIPE);
  });
  list.addEventListener("pointerup", () => {
    const row = held?.row.classList.contains("far") ? held.row : undefined;
    end();
    if (row) reply(row);
  });
  list.addEventListener("pointercancel", end);
}
