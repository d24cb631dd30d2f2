// Third column of a wide window: a sheet beside the conversation, which stays usable.

import { showDialogAsLayer } from "./layers.js";

/** Windows with room for three columns. dialogs.css has the same width. */
const WIDE = "(width >= 1200px)";
/** Names of the sheets that are read together with a conversation. */
const SHEETS = ["group", "message-info", "person", "search"];

/** Returns the open column. @returns {HTMLDialogElement | null} */
export const sideColumn = () => document.querySelector("dialog.docked[open]");

const hasModal = () => document.querySelector("dialog:modal") !== null;

/** Whether a sheet opens as the column. Below a modal dialog it would be inert. @param {string} name */
export const canDock = (name) => SHEETS.includes(name) && matchMedia(WIDE).matches && !hasModal();

/** Shows a sheet as the column. It becomes modal if the window gets too narrow. @param {HTMLDialogElement} dialog */
export function dock(dialog) {
  sideColumn()?.close();
  dialog.classList.add("docked");
  dialog.ariaLabel = dialog.querySelector("h2")?.textContent ?? null;
  showDialogAsLayer(dialog);
  const wide = matchMedia(WIDE);
  const undock = () => {
    if (wide.matches || !dialog.open || hasModal()) return;
    dialog.classList.remove("docked");
    // `close()` would end the sheet, with all that the user has entered.
    dialog.removeAttribute("open");
    dialog.showModal();
  };
  wide.onchange = undock;
  // The window can have become narrow while another dialog was open.
  document.addEventListener("close", undock, true);
  dialog.addEventListener("close", () => {
    document.removeEventListener("close", undock, true);
    wide.onchange = null;
    if (dialog.matches(".docked")) dialog.remove();
  });
}

/** Handles Escape as browsers do for modal dialogs: a further page leads back, and the first one closes. */
export function cancelColumn() {
  const column = sideColumn();
  if (column?.dispatchEvent(new Event("cancel", { cancelable: true }))) column.close();
}
