// Editor of a story: a text on a coloured background, or a photo or video with a caption, and who gets it.

import { blobUrl, visualTypeOf } from "../../client/internal.js";
import { chooseFiles, filesOf } from "../media/file-input.js";
import { compressedVideo } from "../media/compressed-video.js";
import { allowsSending } from "../media/sending-questions.js";
import { TextField } from "../messages/text-field.js";
import { busyWhileOpen, busyWith } from "../ui/busy-tabs.js";
import { el, emit } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { fitTextArea } from "../ui/text-area.js";
import { audience, contacts, sendStory } from "./actions.js";
import { audienceText } from "./audience-sheet.js";
import { draftOf, saveDraft } from "./drafts.js";
import { COLOURS, receivers } from "./rules.js";
import { loadStyle } from "./style-loader.js";
import { toast, toastError } from "../ui/toast.js";
import { t } from "../i18n/translation.js";

/** @typedef {import("../../client/rookery.js").PreparedFile} PreparedFile */

const LONGEST_TEXT = 700;
/** Longest video, in milliseconds, and its largest size after the compression, in bytes. */
const VIDEO_MS = 60_000;
const VIDEO_SIZE = 64_000_000;

/** @param {import("../../client/rookery.js").Chat} chat */
export async function openEditor(chat) {
  await loadStyle();
  let colour = 0;
  let isSending = false;
  /** @type {{ prepared: Promise<PreparedFile>, address: string, end: AbortController } | undefined} */
  let media;
  const tool = (/** @type {string} */ name, /** @type {string} */ label, /** @type {() => void} */ run) =>
    el("button", { type: "button", class: "icon-button", "aria-label": label, title: label, onclick: run }, icon(name));
  // Both fields show one text, so that it stays when a photo comes or goes.
  const fieldOf = (/** @type {string} */ label, /** @type {string} */ placeholder) => {
    const field = new TextField({
      label,
      placeholder,
      maxLength: LONGEST_TEXT,
      onChange() {
        text.value = caption.value = field.value;
        saveDraft(chat, field.value);
        check();
      },
    });
    field.value = draftOf(chat);
    return field;
  };
  /** @type {TextField} */
  const text = fieldOf(t("Story text"), t("Write something"));
  text.input.className = "story-text";
  /** @type {TextField} */
  const caption = fieldOf(t("Caption"), t("Add a caption"));
  const captionField = el("div", { class: "input", hidden: true }, caption.input);
  const area = el("div", { class: "story-stage" }, text.input);
  const palette = tool("palette", t("Change colour"), () => {
    colour = (colour + 1) % COLOURS.length;
    area.style.background = COLOURS[colour] ?? "";
    text.focus();
  });
  const remove = tool("trash", t("Remove the photo or video"), () => showText());
  const who = el("button", {
    type: "button",
    class: "story-audience",
    onclick: () => emit(document.body, "open-sheet", { name: "story-audience" }),
  });
  const send = el(
    "button",
    { type: "submit", class: "send", "aria-label": t("Send story"), title: t("Send story") },
    icon("send"),
  );
  const form = el(
    "form",
    {
      class: "story-frame",
      onsubmit: (/** @type {Event} */ event) => {
        event.preventDefault();
        void busyWith(submit());
      },
    },
    area,
    el(
      "header",
      {},
      el(
        "div",
        { class: "story-head" },
        tool("close", t("Close"), () => dialog.close()),
        el("h2", { class: "item-text", text: t("New story") }),
        palette,
        remove,
        tool("photo", t("Photo or video"), () => chooseFiles("story", (files) => void showFile(files[0]))),
      ),
    ),
    el("footer", {}, el("div", { class: "send-foot" }, who, captionField, send)),
  );
  const dialog = el("dialog", { class: "stories editor", "aria-label": t("New story") }, form);

  const check = () => {
    text.input.style.setProperty("--length", String(Math.min(300, text.value.length)));
    send.disabled = isSending || (!media && !text.isFilled);
  };
  const forget = () => {
    if (media) URL.revokeObjectURL(media.address);
    media?.end.abort();
    media = undefined;
  };

  async function showAudience() {
    const all = await contacts(chat);
    const chosen = audience(chat);
    who.replaceChildren(icon("group"), el("span", { text: audienceText(chosen, receivers(all, chosen).length) }));
  }

  function showText() {
    forget();
    area.replaceChildren(text.input);
    area.style.background = COLOURS[colour] ?? "";
    captionField.hidden = remove.hidden = true;
    palette.hidden = false;
    check();
    fitTextArea(text.input);
    text.focus();
  }

  /** @param {File | undefined} file */
  async function showFile(file) {
    const type = file && visualTypeOf(file);
    if (!file || !type) return file && toast(t("A story can have a photo or a video."));
    const isVideo = type.startsWith("video/");
    forget();
    const prepared = import("../../client/rookery.js").then(({ prepareFile }) => prepareFile(file));
    const address = blobUrl(file);
    const shown = (media = { prepared, address, end: new AbortController() });
    area.style.background = "";
    area.replaceChildren(
      isVideo
        ? el("video", { class: "full", src: address, autoplay: true, loop: true, muted: true, playsInline: true })
        : el("img", { class: "full", src: address, alt: file.name || t("Photo") }),
    );
    captionField.hidden = remove.hidden = false;
    palette.hidden = true;
    check();
    fitTextArea(caption.input);
    caption.focus();
    // A file that cannot be read has no width, which is reported below.
    const { ms = 0, w } = await prepared.catch(() => /** @type {Partial<PreparedFile>} */ ({}));
    if (media !== shown) return;
    // Without the codec of a video, its length is often known, and the readers may have the codec.
    if (!w) area.replaceChildren(el("p", { class: "story-problem", text: t("This video cannot be played here.") }));
    if (!w && !ms) toast(t("This browser cannot show this file."));
    else if (ms > VIDEO_MS)
      toast(
        t("{seconds, plural, other {A video can be # seconds long. This one is longer.}}", {
          seconds: VIDEO_MS / 1_000,
        }),
      );
    else return;
    showText();
  }

  async function submit() {
    const body = text.value.trim();
    if (!media && !body) return;
    send.disabled = isSending = true;
    try {
      const chosen = media;
      const prepared = chosen && (await finish(await chosen.prepared, area, chosen.end.signal));
      if (chosen && (!prepared || chosen !== media)) return;
      if (prepared?.file.type.startsWith("video/") && prepared.file.size > VIDEO_SIZE)
        return toast(t("This video is too large. The limit is {limit} MB.", { limit: VIDEO_SIZE / 1e6 }));
      const count = await sendStory(
        chat,
        prepared ? { prepared, caption: caption.value.trim() } : { text: body, colour: COLOURS[colour] ?? "" },
      );
      if (!count) {
        toast(t("Nobody would get this story. Choose at least one contact."));
        return;
      }
      saveDraft(chat, "");
      dialog.close();
      toast(
        t("{count, plural, one {Story sent to {count} contact} other {Story sent to {count} contacts}}", { count }),
      );
    } catch (error) {
      toastError(error);
    } finally {
      isSending = false;
      check();
    }
  }

  dialog.addEventListener("paste", (event) => {
    const [file] = filesOf(event.clipboardData);
    if (!file) return;
    event.preventDefault();
    void showFile(file);
  });
  dialog.addEventListener("dragover", (event) => event.preventDefault());
  dialog.addEventListener("drop", (event) => {
    event.preventDefault();
    void showFile(event.dataTransfer?.files[0]);
  });
  // Settings of conversations are a part of their list.
  const unwatch = chat.conversations.subscribe(() => void showAudience());
  dialog.addEventListener("close", () => {
    unwatch();
    forget();
    dialog.remove();
  });
  document.body.append(dialog);
  dialog.showModal();
  busyWhileOpen(dialog);
  showText();
}

/**
 * Compresses a video once for all readers, and asks about a remaining location or cut. Undefined if the user declines.
 *
 * @param {PreparedFile} prepared @param {HTMLElement} area Place of the progress. @param {AbortSignal} signal
 */
async function finish(prepared, area, signal) {
  let ready = prepared;
  if (prepared.file.type.startsWith("video/")) {
    const bar = area.appendChild(el("progress", { "aria-label": t("Preparing…") }));
    ready = await compressedVideo(prepared, { best: false, signal, onProgress: (part) => void (bar.value = part) });
    bar.remove();
  }
  return !signal.aborted && (await allowsSending([ready])) ? ready : undefined;
}
