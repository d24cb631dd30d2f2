// Pointer input on messages: long press, right click, double click, a swipe to reply, and buttons beside the mouse.

import { t } from "../i18n/translation.js";
import { clockTime } from "../ui/dates.js";
import { el, isRightToLeft } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { onLongPress } from "../ui/long-press.js";
import { canReact, isSent, offerOf } from "../actions/table.js";
import { subjectAt } from "./subject.js";

/** @import { Anchor } from "../actions/menu.js" */
/** @import { Place } from "../actions/table.js" */
/** @import { Subject } from "./subject.js" */
/** @typedef {{ place: () => Place, menu: (subject: Subject, at: Anchor) => void, react: (subject: Subject, at: Anchor) => void }} Host */

/** Distance of a swipe that replies, and the largest distance that the row moves, in pixels. */
const SWIPE = 52;
const SWIPE_MOST = 72;

/** @param {HTMLElement} list @param {Host} host */
export function gestures(list, host) {
  hoverTools(list, host);
  onSwipe(list, host);
  onLongPress(list, (target, at) => {
    const subject = subjectAt(target);
    if (subject) host.menu(subject, subject.row.querySelector(".bubble") ?? at);
  });
  // On macOS, the right click itself selects a word.
  let hadSelection = false;
  for (const event of ["pointerdown", "keydown"])
    list.addEventListener(event, () => (hadSelection = !!getSelection()?.toString()));
  list.addEventListener("contextmenu", (event) => {
    const subject = subjectAt(event.target);
    // The browser's own menu copies links and selected text.
    const target = /** @type {Element} */ (event.target);
    if (!subject || target.closest("a") || (hadSelection && getSelection()?.toString())) return;
    event.preventDefault();
    // A long press has already opened the menu.
    if (!document.querySelector(".menu")) host.menu(subject, { x: event.clientX, y: event.clientY });
  });
  list.addEventListener("dblclick", (event) => {
    const target = /** @type {Element} */ (event.target);
    // A double click on text selects a word.
    if (!target.closest(".bubble, button")) replyTo(subjectAt(target), host)?.run();
  });
}

/** Returns the action that answers a message, if the user can. @param {Subject | undefined} subject @param {Host} host */
const replyTo = (subject, host) => subject && offerOf("reply", [subject.message], host.place());

/**
 * Buttons that move to the message below the mouse. Each row with its own buttons would be slow.
 *
 * @param {HTMLElement} list @param {Host} host
 */
function hoverTools(list, host) {
  /** @param {string} name @param {string} label @param {(subject: Subject, at: Element) => void} run */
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
          const subject = subjectAt(event.target);
          if (subject) run(subject, /** @type {Element} */ (event.currentTarget));
        },
      },
      icon(name),
    );
  const time = el("time");
  const react = button("smile", t("React"), host.react);
  const reply = button("reply", t("Reply"), (subject) => replyTo(subject, host)?.run());
  const tools = el("div", { class: "tools" }, time, react, reply, button("more", t("More"), host.menu));
  list.addEventListener("pointerover", (event) => {
    const subject = event.pointerType === "mouse" && subjectAt(event.target);
    if (!subject) return;
    const { row, message, picture } = subject;
    // Beside an album, the buttons would not tell which photo they mean.
    const holder = picture ?? row.querySelector(".line");
    const hasActions = isSent(message) || (!message.mid && message.state !== "received");
    if (!holder || !hasActions || tools.parentElement === holder) return;
    react.hidden = !!picture || !canReact(message, host.place());
    reply.hidden = !!picture || !replyTo(subject, host);
    // Only the last message of a minute shows its time all the time.
    time.textContent = holder.querySelector(".meta.aside") ? clockTime(message.at) : "";
    holder.append(tools);
  });
  list.addEventListener("pointerleave", () => {
    if (!document.querySelector(".menu")) tools.remove();
  });
}

/**
 * Moves a message with the finger, in the direction of the text. A movement that is long enough replies to it.
 *
 * @param {HTMLElement} list @param {Host} host
 */
function onSwipe(list, host) {
  /** @type {Subject & { x: number, y: number, moves: boolean } | undefined} */
  let held;
  const end = () => {
    held?.row.classList.remove("swiped", "far");
    held?.row.style.removeProperty("--swipe");
    if (held?.moves) held.picture?.classList.remove("held");
    held = undefined;
  };
  list.addEventListener("pointerdown", (event) => {
    end();
    const subject = event.pointerType === "mouse" ? undefined : subjectAt(event.target);
    if (subject && replyTo(subject, host)) held = { ...subject, x: event.clientX, y: event.clientY, moves: false };
  });
  list.addEventListener("pointermove", (event) => {
    if (!held) return;
    const [forward, down] = [(event.clientX - held.x) * (isRightToLeft(list) ? -1 : 1), event.clientY - held.y];
    // Rows allow only vertical scrolling (`touch-action: pan-y`), so the browser leaves sideways movements to the page.
    if (!held.moves && forward > 12 && forward > 2 * Math.abs(down)) {
      held.moves = true;
      held.row.classList.add("swiped");
      held.picture?.classList.add("held");
    }
    if (!held.moves) return;
    held.row.style.setProperty("--swipe", `${Math.max(0, Math.min(SWIPE_MOST, forward))}px`);
    held.row.classList.toggle("far", forward >= SWIPE);
  });
  list.addEventListener("pointerup", () => {
    const subject = held?.row.classList.contains("far") ? held : undefined;
    end();
    replyTo(subject, host)?.run();
  });
  list.addEventListener("pointercancel", end);
}
