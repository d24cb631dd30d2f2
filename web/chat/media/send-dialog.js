// Dialog before files are sent: a large preview, captions, the quality of pictures, and the removal of single files.

import { visualTypeOf } from "../../client/internal.js";
import { compressedVideo } from "./compressed-video.js";
import { allowsSending } from "./sending-questions.js";
import { filesOf, chooseFiles } from "./file-input.js";
import { filePage, fileTile } from "./file-tile.js";
import { busyWhileOpen, busyWith } from "../ui/busy-tabs.js";
import { disappearing } from "../messages/disappearing.js";
import { el, emit } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { extensionOf, onUnplayable, sizeOf } from "./media-files.js";
import { membersOf, mentionsIn } from "../messages/mention-list.js";
import { withUserNames } from "../messages/mention-names.js";
import { pdfThumbOf } from "./pdf-thumb.js";
import { toast, toastError } from "../ui/toast.js";
import { t } from "../i18n/translation.js";

/** @typedef {import("../../client/rookery.js").Message} Message */
/** @typedef {import("../../client/rookery.js").PreparedFile} PreparedFile */
/** @typedef {import("../messages/message-row.js").Context} Context */
/**
 * @typedef {object} Item
 * @property {File} source File as the user has chosen it.
 * @property {File} file The same, or its part inside `frame`.
 * @property {import("./crop-frame.js").Frame} [frame]
 * @property {string} address
 * @property {string} caption
 * @property {AbortController} [preparing]
 * @property {Promise<void>} [prepared]
 * @property {PreparedFile & { isFinal?: boolean }} [ready] A video that `isFinal` needs no further compression.
 */

/** Files that can be sent at once. */
const MOST = 30;
/** Pictures of one album. */
const ALBUM = 10;

/**
 * @param {Element} from The input of the conversation.
 * @param {{ context: Context, files: readonly File[], original?: boolean, text?: string, replyTo?: Message, done: () => void }}
 *   options `original` sends pictures unchanged. `text` is the first caption. `done` is called when the files are sent.
 */
export function openSendFiles(from, { context, files, original = false, text = "", replyTo, done }) {
  /** @type {Item[]} */
  const items = [];
  /** @type {Item | undefined} */
  let chosen;
  let best = false;
  let isSubmitted = false;
  /** Whether a photo is being cropped. Until its new file is there, the whole photo would be sent. */
  let isEditing = false;
  const closed = new AbortController();

  const title = el("h2");
  const stage = el("div", { class: "send-stage" });
  const note = el("p", { class: "send-note", role: "status" });
  const progress = el("progress", { "aria-label": t("Preparing…") });
  const submit = el("button", { class: "send", "aria-label": t("Send") }, icon("send"));
  const strip = el("ul", { class: "send-strip", "aria-label": t("Files") });
  const caption = el("textarea", {
    rows: 1,
    placeholder: t("Add a caption"),
    "aria-label": t("Caption"),
    dir: "auto",
    value: text,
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
      for (const item of items) prepare(item);
      showNote();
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
        void busyWith(confirmAndSend());
      },
    },
    el("div", { class: "input" }, caption),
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
    note,
    strip,
    form,
  );

  caption.addEventListener("input", () => {
    if (chosen) chosen.caption = caption.value;
  });
  caption.addEventListener("keydown", (event) => {
    if (event.key !== "Enter" || event.shiftKey || matchMedia("(pointer: coarse)").matches) return;
    event.preventDefault();
    form.requestSubmit();
  });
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
    closed.abort();
    items.forEach(release);
    dialog.remove();
  });

  /** @param {readonly File[]} added */
  function add(added) {
    if (items.length + added.length > MOST)
      toast(t("{limit, plural, other {You can send up to # files at once.}}", { limit: MOST }));
    for (const file of added.slice(0, MOST - items.length)) {
      const item = { source: file, file, address: URL.createObjectURL(file), caption: "" };
      if (!items.length) item.caption = text;
      items.push(item);
      prepare(item);
      if (extensionOf(file) === "PDF") void addPage(item);
      chosen ??= item;
    }
    show();
  }

  /** Makes a picture ready while the user writes the caption. @param {Item} item */
  function prepare(item) {
    const { file } = item;
    item.ready = visualTypeOf(file) ? undefined : (item.ready ?? { file });
    if (item.ready) return;
    progress.removeAttribute("value");
    item.preparing?.abort();
    item.preparing = new AbortController();
    const { signal } = item.preparing;
    const onProgress = (/** @type {number} */ part) => void (progress.value = part);
    item.prepared = prepareVisual(file, original, { best, signal, onProgress }).then((ready) => {
      if (!signal.aborted) item.ready = ready;
      showNote();
    });
  }

  /** @param {Item} item */
  async function edit(item) {
    crop.disabled = isEditing = true;
    showNote();
    try {
      const cropped = await (await import("./crop-dialog.js")).cropPhoto(item.source, item.frame);
      if (!cropped || !dialog.open) return;
      release(item);
      Object.assign(item, cropped, { address: URL.createObjectURL(cropped.file) });
      prepare(item);
    } finally {
      crop.disabled = isEditing = false;
      show();
    }
  }

  /** Adds the first page of a PDF file as its thumbnail. Sending does not wait for it. @param {Item} item */
  async function addPage(item) {
    const thumb = await pdfThumbOf(item.file, closed.signal);
    if (!thumb) return;
    item.ready = { file: item.file, thumb };
    if (item === chosen) stage.replaceChildren(largePreview(item));
  }

  function showNote() {
    submit.disabled = isEditing || items.some(({ ready }) => !ready);
    if (submit.disabled) note.replaceChildren(t("Preparing…"), progress);
    else if (original && items.some(({ file }) => visualTypeOf(file)))
      note.textContent = t("Files are sent unchanged, with any location that they contain.");
    else note.textContent = "";
  }

  /** @param {Item} item */
  function remove(item) {
    const index = items.indexOf(item);
    items.splice(index, 1);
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
    showNote();
    stage.replaceChildren(chosen ? largePreview(chosen) : "");
    caption.value = chosen?.caption ?? "";
    strip.replaceChildren(
      ...items.map((item, index) =>
        el(
          "li",
          { class: item === chosen ? "chosen" : "" },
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
            thumbnail(item),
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

  async function confirmAndSend() {
    if (isSubmitted || isEditing) return;
    isSubmitted = true;
    // Enter can come early, and the user can add files meanwhile.
    while (dialog.open && items.some(({ ready }) => !ready)) await Promise.all(items.map(({ prepared }) => prepared));
    // A file of the kind *File* keeps its location, as its note says.
    const facts = items.map(({ file, ready }) => ({
      ...ready,
      name: file.name,
      ...(original && { mayHaveLocation: false }),
    }));
    if (dialog.open && !isEditing && (await allowsSending(facts))) send();
    isSubmitted = false;
  }

  function send() {
    const { talk } = context;
    const ttl = disappearing(talk);
    const album = items.length > 1 ? crypto.getRandomValues(new Uint32Array(2)).join("-") : undefined;
    done();
    dialog.close();
    for (const [index, { file, ready, caption: written }] of items.entries()) {
      const words = withUserNames(membersOf(talk), written.trim());
      const mentions = mentionsIn(talk, words);
      const { file: smaller, isFinal, ...about } = ready ?? { file };
      talk
        .sendFile(original ? file : smaller, {
          ...about,
          name: original ? file.name : (about.name ?? file.name),
          ...(words && { caption: words }),
          quality: original || isFinal || !visualTypeOf(file) ? "original" : best ? "best" : "standard",
          ...(album && { client: { album: `${album}-${Math.floor(index / ALBUM)}`, place: index } }),
          ...(index === 0 && replyTo && { replyTo }),
          ...(mentions.length && { mentions }),
          ...(ttl && { ttl }),
        })
        .catch(() => {
          // The row of the message shows a refusal.
        });
      emit(from, "message-sent");
    }
  }

  add(files);
  if (!items.length) return;
  document.body.append(dialog);
  dialog.showModal();
  busyWhileOpen(dialog);
  if (matchMedia("(hover: hover)").matches) caption.focus();
}

/**
 * Other videos are compressed during their upload. One with a cut part is converted here, where its sender can be asked.
 *
 * @param {File} file @param {boolean} original @param {Parameters<typeof compressedVideo>[1]} options
 * @returns {Promise<NonNullable<Item["ready"]>>}
 */
async function prepareVisual(file, original, options) {
  try {
    const prepared = await (await import("../../client/rookery.js")).prepareFile(file, options);
    return prepared.hasCutPart && !original
      ? { ...(await compressedVideo(prepared, options)), isFinal: true }
      : prepared;
  } catch (error) {
    console.warn("cannot prepare a file:", error);
    return { file, mayHaveLocation: true };
  }
}

/** @param {Item} item */
function release({ address, preparing }) {
  URL.revokeObjectURL(address);
  preparing?.abort();
}

/** @param {Item} item */
function largePreview({ file, address, ready }) {
  const card = () =>
    el(
      "div",
      { class: "file-card" },
      (ready && filePage(ready)) ?? fileTile(file),
      el("b", { text: file.name || t("File"), dir: "auto" }),
      el("small", { text: [sizeOf(file.size), extensionOf(file)].filter(Boolean).join(" · ") }),
    );
  if (file.type.startsWith("video/")) {
    const video = el("video", { src: address, controls: true, playsInline: true });
    onUnplayable(video, () => video.replaceWith(card()));
    return video;
  }
  if (!file.type.startsWith("image/")) return card();
  const picture = el("img", { src: address, alt: file.name || t("Photo") });
  picture.addEventListener("error", () => picture.replaceWith(card()));
  return picture;
}

/** @param {Item} item */
function thumbnail({ file, address }) {
  const type = el("span", { text: extensionOf(file) });
  if (file.type.startsWith("video/")) {
    const video = el("video", { src: `${address}#t=0.1`, muted: true, preload: "metadata", tabIndex: -1 });
    onUnplayable(video, () => video.replaceWith(type));
    return video;
  }
  if (!file.type.startsWith("image/")) return type;
  const picture = el("img", { src: address, alt: "" });
  picture.addEventListener("error", () => picture.replaceWith(type));
  return picture;
}
