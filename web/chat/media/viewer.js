// Viewer: one picture or video of a conversation in the whole window, with the next and the previous one.

import { exactTime } from "../ui/dates.js";
import { el, isRightToLeft } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { asWritten } from "../messages/imported-messages.js";
import { inOrder, rowsOf } from "../messages/message-blocks.js";
import { writtenNodes } from "../messages/message-nodes.js";
import { formOf, isSticker, mediaOf } from "../messages/message-text.js";
import { followMessage } from "../messages/present-message.js";
import { ViewerActions } from "./viewer-actions.js";
import { stage } from "./viewer-stage.js";
import { ViewerTrack } from "./viewer-track.js";
import { t } from "../i18n/translation.js";

/** @typedef {import("../../client/rookery.js").Message} Message */
/** @typedef {import("../messages/message-row.js").Context} Context */
/** Loaded messages, oldest first. `earlier` loads more, and resolves with whether there were any. @typedef {{ list(): readonly Message[], earlier(): Promise<boolean> }} Series */
/** @typedef {Pick<Context, "chat" | "talk" | "nameOf" | "me"> & { message: Message, series?: Series, from?: Element }} Opening */

/** Pages of older messages that are searched for the previous picture. */
const PAGES = 10;

/**
 * @param {Opening} opening `from` is the element of the message in the conversation, where the user can reply.
 */
export function openViewer({ chat, talk, nameOf, me, message, series, from }) {
  const source = series ?? { list: () => talk.messages.value, earlier: () => talk.earlier(100) };
  let now = message;
  /** Search for the picture before the oldest loaded one. @type {Promise<void> | undefined} */
  let search;
  /** Keys of messages that are deleted. The series can learn of that later. @type {Set<string>} */
  const gone = new Set();
  /** Pictures that were beside the shown one. One of them takes its place if it is deleted. @type {(Message | undefined)[]} */
  let heirs = [];
  let endFollowing = () => {};
  const track = new ViewerTrack(chat);
  const area = el("div", { class: "stage" }, track.element);
  const title = el("bdi");
  const time = el("small");
  const caption = el("p", { class: "viewer-caption", dir: "auto" });
  const tool = (/** @type {string} */ name, /** @type {string} */ label, /** @type {() => void} */ run, more = "") =>
    el(
      "button",
      { type: "button", class: `icon-button ${more}`, "aria-label": label, title: label, onclick: run },
      icon(name),
    );
  const previous = tool("back", t("Previous"), () => void step(-1), "step previous");
  const next = tool("forward", t("Next"), () => void step(1), "step next");
  const view = from?.closest("talk-view") ?? undefined;
  const actions = new ViewerActions({ chat, talk, nameOf, me, view }, () => dialog.close());
  const dialog = el(
    "dialog",
    { class: "viewer", "aria-label": t("Photos and videos") },
    el(
      "header",
      {},
      tool("close", t("Close"), () => dialog.close()),
      el("span", { class: "item-text" }, el("b", {}, title), time),
    ),
    area,
    previous,
    next,
    el("footer", {}, caption, actions.element),
  );

  const list = () =>
    rowsOf(source.list().filter(isVisual).map(asWritten))
      .flatMap(inOrder)
      .filter(({ key }) => !gone.has(key));
  const neighbours = () => {
    const all = list();
    const place = all.findIndex(({ key }) => key === now.key);
    return place < 0 ? [] : [all[place - 1], all[place + 1]];
  };
  const { zoom, reset } = stage(area, {
    picture: () => track.current?.element.querySelector("img.full, video") ?? null,
    drag: (x) => track.drag(x),
    release: () => track.release(),
    step: (by) => void step(by),
    close: () => dialog.close(),
    tap: () => dialog.classList.toggle("bare"),
  });

  /** @param {1 | -1} by */
  async function step(by) {
    const start = now;
    if (by < 0 && !neighbours()[0]) await findEarlier();
    const target = neighbours()[by < 0 ? 0 : 1];
    if (!target || !dialog.open || now.key !== start.key) return;
    show(target);
    if (by < 0 && !neighbours()[0]) void findEarlier();
  }

  function findEarlier() {
    return (search ??= loadEarlier().finally(() => (search = undefined)));
  }

  async function loadEarlier() {
    for (let page = 0; page < PAGES && dialog.open && !neighbours()[0]; page += 1) {
      // Without a connection, the oldest picture on this device is the first one.
      if (!(await source.earlier().catch(() => false))) break;
    }
    if (!dialog.open) return;
    const [before, after] = (heirs = neighbours());
    track.show(now, before, after);
    previous.hidden = !before;
  }

  /** @param {Message} shown */
  function show(shown) {
    reset();
    previous.hidden = false;
    endFollowing();
    update(shown);
    endFollowing = followMessage(talk, shown, update);
  }

  /** Shows the present form of the picture. @param {Message | undefined} shown */
  function update(shown) {
    const file = shown && isVisual(shown) && mediaOf(shown);
    if (!file) return showHeir();
    now = shown;
    const [before, after] = (heirs = neighbours());
    track.show(shown, before, after);
    title.textContent = shown.from === me ? t("You") : nameOf(shown.from);
    time.textContent = exactTime(shown.at);
    caption.replaceChildren(...writtenNodes(shown, file.text ?? "", nameOf));
    // A caption would cover the controls of a video.
    caption.hidden = !file.text || formOf(file) === "video";
    next.hidden = !after;
    actions.show(shown);
  }

  function showHeir() {
    gone.add(now.key);
    const heir = heirs.findLast((each) => each && !gone.has(each.key));
    if (heir) show(heir);
    else dialog.close();
  }

  dialog.addEventListener("keydown", (event) => {
    const run = {
      ArrowLeft: () => void step(isRightToLeft(dialog) ? 1 : -1),
      ArrowRight: () => void step(isRightToLeft(dialog) ? -1 : 1),
      "+": () => zoom(1.4),
      "=": () => zoom(1.4),
      "-": () => zoom(1 / 1.4),
      0: reset,
    }[event.key];
    // These keys move the position of a video.
    if (!run || event.defaultPrevented || event.ctrlKey || event.metaKey || event.target instanceof HTMLVideoElement)
      return;
    event.preventDefault();
    run();
  });
  // A neighbour can be deleted, or arrive.
  const endWatching = talk.messages.subscribe(() => {
    const beside = dialog.open ? neighbours() : [];
    if (beside.some((each, index) => each?.key !== heirs[index]?.key)) update(now);
  });
  dialog.addEventListener("close", () => {
    endWatching();
    endFollowing();
    track.close();
    dialog.remove();
  });
  document.body.append(dialog);
  dialog.showModal();
  show(message);
}

/** Whether the viewer can show a message. @param {Message} message */
export function isVisual(message) {
  const file = mediaOf(message);
  return file !== undefined && !message.blocked && !isSticker(message) && /^(photo|video)$/.test(formOf(file));
}
