// Ways for files into a conversation: the browser's file chooser, drag and drop, and paste.

import { el } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { toast } from "../ui/toast.js";
import { t } from "../i18n/translation.js";

/** Places in which files can be chosen. */
const SOURCES = /** @type {const} */ ({
  media: { accept: "image/*,video/*", multiple: true },
  story: { accept: "image/*,video/*" },
  photo: { accept: "image/*" },
  camera: { accept: "image/*", capture: "environment" },
  file: { multiple: true },
});

/**
 * Opens the file chooser. Browsers allow this only as the answer to a click.
 *
 * @param {keyof typeof SOURCES} source
 * @param {(files: File[]) => void} run
 */
export function chooseFiles(source, run) {
  const input = el("input", { type: "file", hidden: true, ...SOURCES[source] });
  input.addEventListener("change", () => {
    input.remove();
    run([...(input.files ?? [])]);
  });
  input.addEventListener("cancel", () => input.remove());
  // Safari forgets an input that is not in the page.
  document.body.append(input);
  input.click();
}

/**
 * Files of the clipboard. Office programs add a picture to each copied text, which is not wanted.
 *
 * @param {DataTransfer | null} data
 */
export function filesOf(data) {
  const isOffice = data?.types.includes("text/plain") && data.types.includes("text/html");
  return isOffice ? [] : withoutFolders(data);
}

/** Browsers list a folder as a file that cannot be read. @param {DataTransfer | null} data */
function withoutFolders(data) {
  const items = [...(data?.items ?? [])].filter(({ kind }) => kind === "file");
  const areFolders = items.map((item) => item.webkitGetAsEntry()?.isDirectory);
  if (areFolders.includes(true)) toast(t("A folder cannot be sent. Choose the files in it."));
  return [...(data?.files ?? [])].filter((_, index) => !areFolders[index]);
}

/**
 * Takes files that are dragged onto an element. While they are above the page, the element says what happens.
 *
 * @param {HTMLElement} area
 * @param {{ canDrop: () => boolean, run: (files: File[]) => void }} actions
 * @returns {() => void} Ends it.
 */
export function onDrop(area, { canDrop, run }) {
  const target = el(
    "div",
    { class: "drop-target" },
    icon("photo"),
    el("b", { text: t("Drop files here to send them") }),
  );
  const end = new AbortController();
  let leaving = 0;
  const hasFiles = (/** @type {DragEvent} */ event) => event.dataTransfer?.types.includes("Files") === true;
  const hide = () => target.remove();
  const over = (/** @type {DragEvent} */ event) => {
    if (!hasFiles(event)) return;
    // Without this, the browser would leave the page and show the file.
    event.preventDefault();
    const isHere = canDrop() && !document.querySelector("dialog:modal");
    const isInside = isHere && area.contains(/** @type {Node} */ (event.target));
    if (event.dataTransfer) event.dataTransfer.dropEffect = isInside ? "copy" : "none";
    if (isHere && !target.isConnected) area.append(target);
    target.classList.toggle("near", isInside);
    // Browsers repeat this event several times a second until the files leave the window.
    clearTimeout(leaving);
    leaving = window.setTimeout(hide, 500);
  };
  const drop = (/** @type {DragEvent} */ event) => {
    if (!hasFiles(event)) return;
    event.preventDefault();
    const isInside = target.isConnected && area.contains(/** @type {Node} */ (event.target));
    hide();
    if (isInside) run(withoutFolders(event.dataTransfer).filter(({ size, type }) => size > 0 || type));
  };
  window.addEventListener("dragover", over, { signal: end.signal });
  window.addEventListener("drop", drop, { signal: end.signal });
  return () => end.abort();
}
