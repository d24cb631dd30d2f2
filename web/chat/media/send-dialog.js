// Dialog before files are sent: a large preview, captions, the quality of pictures, and the removal of single files.

import { visualTypeOf } from "../../client/internal.js";
import { allowsLocation } from "./location-question.js";
import { filesOf, chooseFiles } from "./file-input.js";
import { filePage, fileTile } from "./file-tile.js";
import { busyWhileOpen, busyWith } from "../ui/busy-tabs.js";
import { disappearing } from "../messages/disappearing.js";
import { el, emit } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { extensionOf, onUnplayable, sizeOf } from "./media-files.js";
import { mentionsIn } from "../messages/mention-list.js";
import { pdfThumbOf } from "./pdf-thumb.js";
import { toast } from "../ui/toast.js";
import { t } from "../i18n/translation.js";

/** @typedef {import("../../client/rookery.js").Message} Message */
/** @typedef {import("../../client/rookery.js").PreparedFile} PreparedFile */
/** @typedef {import("../messages/message-row.js").Context} Context */
/** @typedef {{ file: File, address: string, caption: string, prepared?: Promise<void>, ready?: PreparedFile }} Item */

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
  const closed = new AbortController();

  const title = el("h2");
  const stage = el("div", { class: "send-stage" });
  const note = el("p", { class: "send-note", role: "status" });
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
    "aria-label": t("Best quality"),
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
    for (const { address } of items) URL.revokeObjectURL(address);
    dialog.remove();
  });

  /** @param {readonly File[]} added */
  function add(added) {
    if (items.length + added.length > MOST)
      toast(t("{limit, plural, other {You can send up to # files at once.}}", { limit: MOST }));
    for (const file of added.slice(0, MOST - items.length)) {
      const item = { file, address: URL.createObjectURL(file), caption: "" };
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
    const wanted = best;
    item.prepared = import("../../client/rookery.js")
      .then(({ prepareFile }) => prepareFile(file, { best: wanted }))
      .catch((error) => {
        console.warn("cannot prepare a file:", error);
        return { file, mayHaveLocation: true };
      })
      .then((ready) => {
        if (wanted === best) item.ready = ready;
        showNote();
      });
  }

  /** Adds the first page of a PDF file as its thumbnail. Sending does not wait for it. @param {Item} item */
  async function addPage(item) {
    const thumb = await pdfThumbOf(item.file, closed.signal);
    if (!thumb) return;
    item.ready = { file: item.file, thumb };
    if (item === chosen) stage.replaceChildren(largePreview(item));
  }

  function showNote() {
    submit.disabled = items.some(({ ready }) => !ready);
    if (submit.disabled) note.textContent = t("Preparing…");
    else if (original && items.some(({ file }) => visualTypeOf(file)))
      note.textContent = t("Files are sent unchanged, with any location that they contain.");
    else note.textContent = "";
  }

  /** @param {Item} item */
  function remove(item) {
    const index = items.indexOf(item);
    items.splice(index, 1);
    URL.revokeObjectURL(item.address);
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
    if (isSubmitted) return;
    isSubmitted = true;
    // Enter can come early, and the user can add files meanwhile.
    while (items.some(({ ready }) => !ready)) await Promise.all(items.map(({ prepared }) => prepared));
    const names = items.filter(({ ready }) => !original && ready?.mayHaveLocation).map(({ file }) => file.name);
    if (dialog.open && (!names.length || (await allowsLocation(names)))) send();
    isSubmitted = false;
  }

  function send() {
    const { talk } = context;
    const ttl = disappearing(talk);
    const album = items.length > 1 ? crypto.getRandomValues(new Uint32Array(2)).join("-") : undefined;
    done();
    dialog.close();
    for (const [index, { file, ready, caption: written }] of items.entries()) {
      const words = written.trim();
      const mentions = mentionsIn(talk, words);
      const { file: smaller, ...about } = ready ?? /** @type {PreparedFile} */ ({ file });
      talk
        .sendFile(original ? file : smaller, {
          ...about,
          name: original ? file.name : (about.name ?? file.name),
          ...(words && { caption: words }),
          quality: original || !visualTypeOf(file) ? "original" : best ? "best" : "standard",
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
