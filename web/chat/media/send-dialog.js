// Dialog before files are sent: a large preview, captions, the quality of pictures, and the removal of single files.

import { blobUrl, exceededLimit, visualTypeOf } from "../../client/internal.js";
import { filesOf, chooseFiles } from "./file-input.js";
import { filePage, fileTile } from "./file-tile.js";
import { busyWhileOpen, busyWith } from "../ui/busy-tabs.js";
import { disappearing } from "../messages/disappearing.js";
import { bdi, el, emit } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { withoutLocation } from "./lossless-file.js";
import { extensionOf, onUnplayable, sizeOf } from "./media-files.js";
import { membersOf, mentionSource, mentionsIn } from "../messages/mention-list.js";
import { withUserNames } from "../messages/mention-names.js";
import { TextField } from "../messages/text-field.js";
import { pdfThumbOf } from "./pdf-thumb.js";
import { previewOf, sizeOfPhoto } from "./photo-preview.js";
import { questionOf } from "../messages/file-questions.js";
import { untilQueued } from "./queued-file.js";
import { allowsSending } from "./sending-questions.js";
import { toast, toastError } from "../ui/toast.js";
import { t, tNodes } from "../i18n/translation.js";

/** @typedef {import("../../client/rookery.js").Message} Message */
/** @typedef {import("../../client/internal.js").Talk} Talk */
/** @typedef {import("../messages/message-row.js").Context} Context */
/**
 * @typedef {object} Item
 * @property {File} source File as the user has chosen it.
 * @property {File} file The same, or its part inside `frame`.
 * @property {import("./crop-frame.js").Frame} [frame]
 * @property {string} address
 * @property {ReturnType<typeof sizeOfPhoto>} [size] Shape of a photo's bubble. Read ahead, so that *Send* stores all rows at once.
 * @property {string} caption
 * @property {AbortController} released Ends the work on the previews of `file`.
 * @property {HTMLElement} tile Small preview.
 * @property {string} [thumb] First page of a PDF file.
 * @property {ReturnType<typeof withoutLocation>} [lossless] A file that is not converted, without its location.
 * @property {boolean} [isVisual] Whether `lossless` has found a photo or video.
 * @property {number} [limit] Size limit that the file exceeds, in bytes.
 */

/** Files that can be sent at once. */
const MOST = 30;
/** Pictures of one album. */
const ALBUM = 10;
/** Sides of squares with as many pixels as the small and the large preview of a photo. */
const TILE_SIDE = 200;
const STAGE_SIDE = 1_400;

/**
 * @param {Element} from The input of the conversation.
 * @param {{ context: Context, files: readonly File[], original?: boolean, text?: string, replyTo?: Message, done: () => void,
 *   keep: (captions: string) => void, announce: (text: string) => void }} options `original` keeps the quality of photos and videos.
 *   `text` is the first caption. `done` is called when the files are sent. `keep` stores the unsent captions as the draft.
 *   `announce` tells screen readers a text.
 */
export function openSendFiles(from, { context, files, original = false, text = "", replyTo, done, keep, announce }) {
  /** @type {Item[]} */
  const items = [];
  /** @type {Item | undefined} */
  let chosen;
  /** Captions of removed files. @type {string[]} */
  const removed = [];
  let best = false;
  /** Whether a photo is being cropped. Until its new file is there, the whole photo would be sent. */
  let isEditing = false;
  /** Content in the large preview, and the end of the work on it. @type {{ file: File, left: AbortController } | undefined} */
  let staged;

  const title = el("h2");
  const stage = el("div", { class: "send-stage" });
  const note = el("p", { class: "send-note", role: "status" });
  const keepsLocation = el("input", { type: "checkbox", class: "pick" });
  const locationRow = el("label", { class: "send-location" }, keepsLocation, t("Keep location and camera data"));
  const submit = el("button", { class: "send", "aria-label": t("Send") }, icon("send"));
  const strip = el("ul", { class: "send-strip", "aria-label": t("Files") });
  const caption = new TextField({
    label: t("Caption"),
    placeholder: t("Add a caption"),
    sources: [mentionSource(() => membersOf(context.talk), context.me)],
    onChange() {
      if (chosen) chosen.caption = caption.value;
      keepCaptions(items);
    },
    onSubmit: () => form.requestSubmit(),
  });
  const quality = el("button", {
    type: "button",
    class: "quality",
    "aria-pressed": false,
    text: t("HD"),
    title: t("Best quality"),
    "aria-label": `${t("HD")}, ${t("Best quality")}`,
    onclick: () => {
      best = !best;
      quality.ariaPressed = String(best);
      toast(
        best ? t("Photos and videos are sent in best quality.") : t("Photos and videos are sent in standard quality."),
      );
    },
  });
  const crop = el(
    "button",
    {
      type: "button",
      class: "icon-button",
      "aria-label": t("Crop and rotate"),
      title: t("Crop and rotate"),
      onclick: () => chosen && void edit(chosen).catch(toastError),
    },
    icon("crop"),
  );
  const more = el(
    "button",
    {
      type: "button",
      class: "add",
      "aria-label": t("Add files"),
      title: t("Add files"),
      onclick: () => chooseFiles(original ? "file" : "media", add),
    },
    icon("add"),
  );
  const form = el(
    "form",
    {
      class: "send-foot",
      onsubmit: (/** @type {Event} */ event) => {
        event.preventDefault();
        if (dialog.open && !dialog.inert && !submit.disabled) confirmAndSend().catch(toastError);
      },
    },
    caption.completions.element,
    el("div", { class: "input" }, caption.input),
    submit,
  );
  const dialog = el(
    "dialog",
    { class: "send-files", "aria-label": t("Send files") },
    el(
      "header",
      { class: "bar" },
      el(
        "button",
        { type: "button", class: "icon-button", "aria-label": t("Close"), onclick: () => dialog.close() },
        icon("close"),
      ),
      title,
      crop,
      quality,
    ),
    stage,
    locationRow,
    note,
    strip,
    form,
  );

  dialog.addEventListener("paste", (event) => {
    const pasted = filesOf(event.clipboardData);
    if (!pasted.length) return;
    event.preventDefault();
    add(pasted);
  });
  dialog.addEventListener("dragover", (event) => event.preventDefault());
  dialog.addEventListener("drop", (event) => {
    event.preventDefault();
    add([...(event.dataTransfer?.files ?? [])]);
  });
  dialog.addEventListener("close", () => {
    staged?.left.abort();
    items.forEach(release);
    dialog.remove();
  });

  /** @param {readonly File[]} added */
  function add(added) {
    if (items.length + added.length > MOST)
      toast(t("{limit, plural, other {You can send up to # files at once.}}", { limit: MOST }));
    const accepted = added.slice(0, MOST - items.length);
    for (const file of accepted) {
      const item = { source: file, caption: items.length ? "" : text, ...contentOf(file) };
      items.push(item);
      if (extensionOf(file) === "PDF") void addPage(item);
      if (original || !visualTypeOf(file)) void removeLocation(item);
      checkSize(item).catch((error) => console.warn("cannot check the size of a file:", error));
      chosen ??= item;
    }
    show();
  }

  /** Starts before *Send*, because a long video takes a while. @param {Item} item */
  async function removeLocation(item) {
    const { file } = item;
    item.lossless = withoutLocation(file).catch((error) => {
      console.warn("cannot remove the location of a file:", error);
      // The row of any other file shows that it cannot be read.
      return visualTypeOf(file) ? { file, mayHaveLocation: true } : undefined;
    });
    item.isVisual = !!(await item.lossless);
    if (item.isVisual && items.includes(item)) locationRow.hidden = false;
  }

  /** Sending does not wait for this check, because the upload repeats it. @param {Item} item */
  async function checkSize(item) {
    const type = visualTypeOf(item.file);
    // The size of a photo or video is known only after its conversion.
    if (!original && type && type !== "image/gif") return;
    item.limit = await exceededLimit(context.chat, item.file);
    if (item.limit && dialog.open) show();
  }

  /** @param {readonly Item[]} unsent */
  function keepCaptions(unsent) {
    keep([...removed, ...unsent.map((item) => item.caption)].filter((each) => each.trim()).join("\n"));
  }

  /** @param {Item} item */
  async function edit(item) {
    crop.disabled = submit.disabled = isEditing = true;
    try {
      const cropped = await (await import("./crop-dialog.js")).cropPhoto(item.source, item.frame);
      if (!cropped || !dialog.open) return;
      release(item);
      Object.assign(item, cropped, contentOf(cropped.file));
      showLarge(item);
    } finally {
      crop.disabled = isEditing = false;
      show();
    }
  }

  /** Adds the first page of a PDF file as its thumbnail. Sending does not wait for it. @param {Item} item */
  async function addPage(item) {
    item.thumb = await pdfThumbOf(item.file, item.released.signal);
    if (item.thumb && item === chosen) showLarge(item);
  }

  /** @param {Item} item */
  function showLarge(item) {
    staged?.left.abort();
    staged = { file: item.file, left: new AbortController() };
    const { signal } = staged.left;
    stage.replaceChildren();
    void largePreview(item, signal).then((preview) => signal.aborted || stage.replaceChildren(preview));
  }

  /** @param {Item} item */
  function remove(item) {
    const index = items.indexOf(item);
    items.splice(index, 1);
    removed.push(item.caption);
    release(item);
    if (!items.length) return dialog.close();
    if (chosen === item) chosen = items[Math.min(index, items.length - 1)];
    show();
  }

  function show() {
    const photos = items.filter(({ file }) => visualTypeOf(file)?.startsWith("image/")).length;
    const videos = items.filter(({ file }) => visualTypeOf(file)?.startsWith("video/")).length;
    const count = items.length;
    title.textContent =
      photos === count
        ? t("{count, plural, =1 {Send photo} other {Send # photos}}", { count })
        : videos === count
          ? t("{count, plural, =1 {Send video} other {Send # videos}}", { count })
          : t("{count, plural, =1 {Send file} other {Send # files}}", { count });
    quality.hidden = !(photos || videos) || original;
    crop.hidden = original || !/^image\/(?!gif)/.test((chosen && visualTypeOf(chosen.source)) ?? "");
    const oversized = items.find(({ limit }) => limit);
    submit.disabled = isEditing || !!oversized;
    note.classList.toggle("refused", !!oversized);
    note.replaceChildren(...(oversized ? refusalOf(oversized) : []));
    locationRow.hidden = !items.some(({ isVisual }) => isVisual);
    if (chosen && chosen.file !== staged?.file) showLarge(chosen);
    caption.value = chosen?.caption ?? "";
    strip.replaceChildren(
      ...items.map((item, index) =>
        el(
          "li",
          { class: [item === chosen && "chosen", item.limit && "refused"].filter(Boolean).join(" ") },
          el(
            "button",
            {
              type: "button",
              "aria-label": item.file.name || t("File {number}", { number: index + 1 }),
              "aria-current": item === chosen ? "true" : undefined,
              onclick: () => {
                chosen = item;
                show();
                caption.focus();
              },
            },
            item.tile,
          ),
          el(
            "button",
            {
              type: "button",
              class: "remove",
              "aria-label": item.file.name
                ? t("Remove {name}", { name: item.file.name })
                : t("Remove file {number}", { number: index + 1 }),
              onclick: () => remove(item),
            },
            icon("close"),
          ),
        ),
      ),
      el("li", {}, more),
    );
  }

  /** The outbox sends the quality `original` without a question, so the dialog asks about those files. */
  async function confirmAndSend() {
    // The files and the checkbox must not change during the wait.
    dialog.inert = true;
    const found = await Promise.all(items.map(({ lossless }) => (keepsLocation.checked ? undefined : lossless)));
    dialog.inert = false;
    const located = found.flatMap((each) => (each?.mayHaveLocation ? { ...each, name: each.file.name } : []));
    if (!dialog.open || !(await allowsSending(located)) || !dialog.open) return;
    send(items.map((item, index) => ({ ...item, file: found[index]?.file ?? item.file })));
  }

  /** @param {readonly Item[]} confirmed */
  function send(confirmed) {
    const talk = /** @type {Talk} */ (context.talk);
    const ttl = disappearing(talk);
    const album = confirmed.length > 1 ? crypto.getRandomValues(new Uint32Array(2)).join("-") : undefined;
    done();
    keepCaptions([]);
    dialog.close();
    for (const [index, { file, size, thumb, caption: written }] of confirmed.entries()) {
      const words = withUserNames(membersOf(talk), written.trim());
      const mentions = mentionsIn(talk, words);
      const type = visualTypeOf(file);
      /** @type {import("../../client/rookery.js").FileOptions} */
      const options = {
        askFirst: true,
        thumb,
        ...(!original && { type }),
        ...(words && { caption: words }),
        quality: original || !type ? "original" : best ? "best" : "standard",
        ...(album && { client: { album: `${album}-${Math.floor(index / ALBUM)}`, place: index } }),
        ...(index === 0 && replyTo && { replyTo }),
        ...(mentions.length && { mentions }),
        ...(ttl && { ttl }),
      };
      const sent = talk.sendLateFile(async () => [file, { ...options, ...(await size) }]);
      // An update of the page waits for this dialog, and for files in the outbox.
      if (index === 0) busyWith(untilQueued(talk, sent)).catch(toastError);
      sent.catch(pointToQuestion);
      emit(from, "message-sent");
    }
  }

  /** The row of a message shows each refusal. A question can come after the user has left the chat. @param {{ reasonCode?: string }} refusal */
  function pointToQuestion(refusal) {
    const question = questionOf(refusal);
    if (!question) return;
    if (from.isConnected) return announce(question);
    const run = () => emit(document.body, "open-talk", { conv: context.talk.conv });
    toast(t("A file was not sent. Open its chat to confirm it."), { label: t("Show"), run });
  }

  add(files);
  if (!items.length) return;
  document.body.append(dialog);
  dialog.showModal();
  busyWhileOpen(dialog);
  if (matchMedia("(hover: hover)").matches) caption.focus();
}

/** @param {Item} item */
const refusalOf = ({ file, limit = 0 }) =>
  tNodes("{name} is too large. You can send files of up to {size}.", {
    name: bdi(file.name || t("File")),
    size: sizeOf(limit),
  });

/** Returns the parts of an item that belong to its file. @param {File} file */
function contentOf(file) {
  const [address, released] = [blobUrl(file), new AbortController()];
  const tile = el("span", { class: "send-tile" });
  // The large preview is drawn first.
  queueMicrotask(async () => tile.append(await smallPreview(file, address, released.signal)));
  const size = visualTypeOf(file)?.startsWith("image/") ? sizeOfPhoto(file) : undefined;
  return { file, address, size, released, tile };
}

/** @param {Item} item */
function release({ address, released }) {
  URL.revokeObjectURL(address);
  released.abort();
}

/** @param {Item} item @param {AbortSignal} signal */
async function largePreview({ file, address, thumb }, signal) {
  const card = () =>
    el(
      "div",
      { class: "file-card" },
      filePage({ thumb }) ?? fileTile(file),
      el("b", { text: file.name || t("File"), dir: "auto" }),
      el("small", { text: [sizeOf(file.size), extensionOf(file)].filter(Boolean).join(" · ") }),
    );
  if (file.type.startsWith("video/")) {
    const video = el("video", { src: address, controls: true, playsInline: true });
    onUnplayable(video, () => video.replaceWith(card()));
    return video;
  }
  if (!file.type.startsWith("image/")) return card();
  const name = file.name || t("Photo");
  if (file.type === "image/jpeg") {
    const canvas = await previewOf(file, STAGE_SIDE, signal);
    return canvas ? Object.assign(canvas, { role: "img", ariaLabel: name }) : card();
  }
  // Other formats can move.
  const picture = el("img", { src: address, alt: name });
  picture.addEventListener("error", () => picture.replaceWith(card()));
  return picture;
}

/** @param {File} file @param {string} address @param {AbortSignal} signal */
async function smallPreview(file, address, signal) {
  const type = el("span", { text: extensionOf(file) });
  if (file.type.startsWith("video/")) {
    const video = el("video", { src: `${address}#t=0.1`, muted: true, preload: "metadata", tabIndex: -1 });
    onUnplayable(video, () => video.replaceWith(type));
    return video;
  }
  return (file.type.startsWith("image/") && (await previewOf(file, TILE_SIDE, signal))) || type;
}
