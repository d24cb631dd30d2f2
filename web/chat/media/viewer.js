// Viewer: one picture or video of a conversation in the whole window, with the next and the previous one.

import { exactTime } from "../ui/dates.js";
import { el, emit, isRightToLeft } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { asWritten } from "../messages/imported-messages.js";
import { fileTile } from "./file-tile.js";
import {
  canShare,
  factsOf,
  isUndecodable,
  loadAddress,
  onUnplayable,
  saveFile,
  shareFile,
  thumbAddress,
} from "./media-files.js";
import { inOrder, rowsOf } from "../messages/message-blocks.js";
import { writtenNodes } from "../messages/message-nodes.js";
import { formOf, isSticker, mediaOf } from "../messages/message-text.js";
import { reasonOf, toastError } from "../ui/toast.js";
import { stage } from "./viewer-stage.js";
import { t } from "../i18n/translation.js";

/** @typedef {import("../../client/rookery.js").Message} Message */
/** @typedef {import("../messages/message-row.js").Context} Context */
/** Loaded messages, oldest first. `earlier` loads more, and resolves with whether there were any. @typedef {{ list(): readonly Message[], earlier(): Promise<boolean> }} Series */
/** @typedef {Pick<Context, "chat" | "talk" | "nameOf" | "me"> & { message: Message, series?: Series, from?: Element }} Opening */

/** Pages of older messages that are searched for the previous picture. */
const PAGES = 10;
/** Largest neighbour that is loaded in advance, in bytes after unpacking. */
const PRELOAD_MAX = 12_000_000;
/** Time after which a picture that does not come is shown as loading. */
const PATIENCE_MS = 250;

/**
 * @param {Opening} opening `from` is the element of the message in the conversation, where the user can reply.
 */
export function openViewer({ chat, talk, nameOf, me, message, series, from }) {
  const source = series ?? { list: () => talk.messages.value, earlier: () => talk.earlier(100) };
  let now = message;
  /** Number of the shown picture, so that a late one does not replace it. */
  let turn = 0;
  let freed = () => {};
  const area = el("div", { class: "stage" });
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
  const place = () => list().findIndex(({ key }) => key === now.key);
  const { zoom, reset } = stage(area, {
    picture: () => area.querySelector("img.full, video"),
    step: (by) => void step(by),
    close: () => dialog.close(),
    tap: () => dialog.classList.toggle("bare"),
  });

  /** @param {1 | -1} by */
  async function step(by) {
    let target = list()[place() + by];
    for (let page = 0; !target && by < 0 && page < PAGES; page += 1) {
      // Without a connection, the oldest picture on this device is the first one.
      if (!(await source.earlier().catch(() => false))) break;
      target = list()[place() + by];
    }
    if (target && dialog.open) show(target);
    else if (by < 0) previous.hidden = true;
  }

  /** @param {Message} shown */
  function show(shown) {
    now = shown;
    turn += 1;
    freed();
    const file = mediaOf(shown);
    if (!file) return;
    reset();
    title.textContent = shown.from === me ? t("You") : nameOf(shown.from);
    time.textContent = exactTime(shown.at);
    caption.replaceChildren(...writtenNodes(shown, file.text ?? "", nameOf));
    caption.hidden = !file.text;
    share.hidden = !canShare(file);
    next.hidden = place() >= list().length - 1;
    previous.hidden = false;
    void fill(shown, turn);
    // The neighbours are there when the user wants them.
    for (const by of [1, -1]) {
      const other = list()[place() + by];
      const form = other && mediaOf(other);
      if (other && form && formOf(form) === "photo") {
        loadAddress(chat, other, { sizeMax: PRELOAD_MAX }).catch(() => {
          // The viewer loads the picture again when it is shown, and reports a failure then.
        });
      }
    }
  }

  /**
   * @param {Message} shown
   * @param {number} of
   */
  async function fill(shown, of) {
    const file = mediaOf(shown);
    if (!file) return;
    const thumb = thumbAddress(file);
    const placeholder = el("img", { class: "thumb", alt: "", src: thumb });
    placeholder.style.aspectRatio = `${file.w ?? 4} / ${file.h ?? 3}`;
    const waiting = setTimeout(
      () => {
        area.replaceChildren(
          ...(thumb ? [placeholder] : []),
          el("span", { class: "spinner", role: "status", "aria-label": t("Loading") }),
        );
      },
      area.childElementCount ? PATIENCE_MS : 0,
    );
    const offerToSave = (/** @type {string} */ text) => {
      if (of !== turn) return;
      area.replaceChildren(
        el(
          "div",
          { class: "file-card" },
          fileTile(file),
          el("p", { role: "alert", text }),
          el("small", { text: factsOf(file) }),
          el("button", {
            type: "button",
            class: "button primary",
            text: t("Save file"),
            onclick: () => void saveFile(chat, shown),
          }),
        ),
      );
    };
    try {
      const isVideo = formOf(file) === "video";
      const address = isVideo ? await chat.fileUrl(shown) : await loadAddress(chat, shown);
      const content = isVideo
        ? el("video", { controls: true, autoplay: true, playsInline: true, src: address, poster: thumb })
        : el("img", { class: "full", alt: file.text ?? t("Photo"), src: address, draggable: false });
      if (content instanceof HTMLImageElement) await content.decode();
      else onUnplayable(content, () => offerToSave(t("This video cannot be played here.")));
      if (of === turn) area.replaceChildren(content);
      // A video in memory is freed when another one takes its place, or at once if it comes too late.
      if (isVideo && of === turn) freed = () => URL.revokeObjectURL(address);
      else if (isVideo) URL.revokeObjectURL(address);
    } catch (error) {
      if (isUndecodable(error)) offerToSave(t("This photo cannot be shown here."));
      else if (of === turn) area.replaceChildren(el("p", { role: "alert", text: reasonOf(error) }));
    } finally {
      clearTimeout(waiting);
    }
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
    turn += 1;
    freed();
    area.replaceChildren();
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
