// Editor of a story: a text on a coloured background, or a photo or film with a caption, and who gets it.

import { chooseFiles, filesOf } from "../media/file-input.js";
import { busyWhileOpen, busyWith } from "../ui/busy-tabs.js";
import { el, emit } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { audience, contacts, sendStory } from "./actions.js";
import { audienceText } from "./audience-sheet.js";
import { COLOURS, receivers } from "./rules.js";
import { loadStyle } from "./style-loader.js";
import { toast, toastError } from "../ui/toast.js";

/** @typedef {import("../../client/rookery.js").PreparedFile} PreparedFile */

const LONGEST_TEXT = 700;
/** Longest film, in milliseconds, and its largest size in bytes. */
const FILM_MS = 60_000;
const FILM_SIZE = 64_000_000;

/** @param {import("../../client/rookery.js").Chat} chat */
export async function openEditor(chat) {
  await loadStyle();
  let colour = 0;
  /** @type {{ prepared: Promise<PreparedFile>, address: string } | undefined} */
  let media;
  const tool = (/** @type {string} */ name, /** @type {string} */ label, /** @type {() => void} */ run) =>
    el("button", { type: "button", class: "icon-button", "aria-label": label, title: label, onclick: run }, icon(name));
  const text = el("textarea", {
    class: "story-text",
    placeholder: "Write something",
    "aria-label": "Text of the story",
    maxLength: LONGEST_TEXT,
    dir: "auto",
    rows: 1,
    oninput: () => check(),
  });
  const caption = el("textarea", {
    rows: 1,
    placeholder: "Add a caption",
    "aria-label": "Caption",
    maxLength: LONGEST_TEXT,
    dir: "auto",
  });
  const captionField = el("div", { class: "input", hidden: true }, caption);
  const area = el("div", { class: "story-stage" }, text);
  const palette = tool("palette", "Another colour", () => {
    colour = (colour + 1) % COLOURS.length;
    area.style.background = COLOURS[colour] ?? "";
    text.focus();
  });
  const remove = tool("trash", "Remove the photo or video", () => showText());
  const who = el("button", {
    type: "button",
    class: "story-audience",
    onclick: () => emit(document.body, "open-sheet", { name: "story-audience" }),
  });
  const send = el(
    "button",
    { type: "submit", class: "send", "aria-label": "Send the story", title: "Send the story" },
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
        tool("close", "Close", () => dialog.close()),
        el("h2", { class: "item-text", text: "New story" }),
        palette,
        remove,
        tool("photo", "Photo or video", () => chooseFiles("story", (files) => void take(files[0]))),
      ),
    ),
    el("footer", {}, el("div", { class: "send-foot" }, who, captionField, send)),
  );
  const dialog = el("dialog", { class: "stories editor", "aria-label": "New story" }, form);

  const check = () => {
    text.style.setProperty("--length", String(Math.min(300, text.value.length)));
    send.disabled = !media && !text.value.trim();
  };
  const forget = () => {
    if (media) URL.revokeObjectURL(media.address);
    media = undefined;
  };

  async function showAudience() {
    const all = await contacts(chat);
    const chosen = audience(chat);
    who.replaceChildren(icon("group"), el("span", { text: audienceText(chosen, receivers(all, chosen).length) }));
  }

  function showText() {
    forget();
    area.replaceChildren(text);
    area.style.background = COLOURS[colour] ?? "";
    captionField.hidden = remove.hidden = true;
    palette.hidden = false;
    check();
    text.focus();
  }

  /** @param {File | undefined} file */
  async function take(file) {
    if (!file || !/^(image|video)\//.test(file.type)) return file && toast("A story can have a photo or a video.");
    const isFilm = file.type.startsWith("video/");
    if (isFilm && file.size > FILM_SIZE) return toast(`This video is too large. The limit is ${FILM_SIZE / 1e6} MB.`);
    forget();
    const prepared = import("../../client/rookery.js").then(({ prepareFile }) => prepareFile(file));
    const address = URL.createObjectURL(file);
    const shown = (media = { prepared, address });
    area.style.background = "";
    area.replaceChildren(
      isFilm
        ? el("video", { class: "full", src: address, autoplay: true, loop: true, muted: true, playsInline: true })
        : el("img", { class: "full", src: address, alt: file.name || "Photo" }),
    );
    captionField.hidden = remove.hidden = false;
    palette.hidden = true;
    check();
    caption.focus();
    const { ms = 0, w } = await prepared.catch(() => /** @type {Partial<PreparedFile>} */ ({}));
    if (media !== shown) return;
    if (!w) toast("This browser cannot show this file.");
    else if (ms > FILM_MS) toast(`A video can be ${FILM_MS / 1_000} seconds long. This one is longer.`);
    else return;
    showText();
  }

  async function submit() {
    const body = text.value.trim();
    if (!media && !body) return;
    send.disabled = true;
    try {
      const count = await sendStory(
        chat,
        media
          ? { prepared: await media.prepared, caption: caption.value.trim() }
          : { text: body, colour: COLOURS[colour] ?? "" },
      );
      if (!count) {
        toast("Nobody would get this story. Choose at least one contact.");
        return;
      }
      dialog.close();
      toast(`Story sent to ${count} ${count === 1 ? "contact" : "contacts"}`);
    } catch (error) {
      toastError(error);
    } finally {
      check();
    }
  }

  dialog.addEventListener("paste", (event) => {
    const [file] = filesOf(event.clipboardData);
    if (!file) return;
    event.preventDefault();
    void take(file);
  });
  dialog.addEventListener("dragover", (event) => event.preventDefault());
  dialog.addEventListener("drop", (event) => {
    event.preventDefault();
    void take(event.dataTransfer?.files[0]);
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
