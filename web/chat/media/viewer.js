// Viewer: one picture or video of a conversation in the whole window, with the next and the previous one.

import { exactTime } from "../ui/dates.js";
import { el, emit, isRightToLeft } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { asWritten } from "../messages/imported-messages.js";
import { canShare, saveFile, shareFile } from "./media-files.js";
import { inOrder, rowsOf } from "../messages/message-blocks.js";
import { writtenNodes } from "../messages/message-nodes.js";
import { formOf, isSticker, mediaOf } from "../messages/message-text.js";
import { toastError } from "../ui/toast.js";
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
  const share = tool("export", t("Share"), () => void shareFile(chat, now).catch(toastError));
  const dialog = el(
    "dialog",
    { class: "viewer", "aria-label": t("Photos and videos") },
    el(
      "header",
      {},
      tool("close", t("Close"), () => dialog.close()),
      el("span", { class: "item-text" }, el("b", {}, title), time),
      from
        ? tool("reply", t("Reply"), () => {
            dialog.close();
            emit(from, "reply-to", now);
          })
        : tool("message", t("Show in chat"), () => {
            document.querySelectorAll("dialog").forEach((each) => each.close());
            emit(document.body, "open-talk", { conv: talk.conv, mid: now.mid });
          }),
      tool("share", t("Forward"), () => emit(document.body, "open-sheet", { name: "forward", messages: [now] })),
      share,
      tool("save", t("Save"), () => void saveFile(chat, now)),
    ),
    area,
    previous,
    next,
    caption,
  );

  const list = () => rowsOf(source.list().filter(isVisual).map(asWritten)).flatMap(inOrder);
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
    const [before, after] = neighbours();
    track.show(now, before, after);
    previous.hidden = !before;
  }

  /** @param {Message} shown */
  function show(shown) {
    const file = mediaOf(shown);
    if (!file) return;
    now = shown;
    reset();
    const [before, after] = neighbours();
    track.show(shown, before, after);
    title.textContent = shown.from === me ? t("You") : nameOf(shown.from);
    time.textContent = exactTime(shown.at);
    caption.replaceChildren(...writtenNodes(shown, file.text ?? "", nameOf));
    // A caption would cover the controls of a video.
    caption.hidden = !file.text || formOf(file) === "video";
    share.hidden = !canShare(file);
    next.hidden = !after;
    previous.hidden = false;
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
    if (!run || event.ctrlKey || event.metaKey || event.target instanceof HTMLVideoElement) return;
    event.preventDefault();
    run();
  });
  dialog.addEventListener("close", () => {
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
