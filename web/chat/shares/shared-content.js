// Shared content: the page gets it from the service worker, and offers it to the user after the sign-in.

import { encryption } from "../encryption/encryption.js";
import { t } from "../i18n/translation.js";
import { chooseFiles } from "../media/file-input.js";
import { busyWith } from "../ui/busy-tabs.js";
import { el } from "../ui/element.js";
import { ask, openSheet } from "../ui/sheet.js";
import { toastError } from "../ui/toast.js";
import "./share-sheet.js";

/** @import { Chat } from "../../client/rookery.js" */
/** @import { Shared } from "./share-target.js" */

/** Time for the answer of the service worker, in milliseconds. */
const ANSWER_WITHIN = 10_000;

/** Only this page has the content, so an update must wait for it. @param {Chat} chat @param {string} id */
export function receiveShared(chat, id) {
  busyWith(offer(chat, id)).catch(toastError);
}

/** @param {Chat} chat @param {string} id */
async function offer(chat, id) {
  let shared = await askWorker(id);
  for await (const { state } of chat.link) if (state !== "signed-out" && chat.me.value) break;
  if (!shared?.text && !shared?.files.length) shared = { text: "", files: await askForFiles() };
  if (!shared.text && !shared.files.length) return;
  await untilApproved();
  const detail = { name: "share", shared };
  await new Promise((resolve) => openSheet(chat, detail).addEventListener("close", () => setTimeout(resolve, 1_000)));
}

/** Some browsers leave the files out of each share, so a repetition would not help. */
async function askForFiles() {
  /** @type {File[]} */
  let files = [];
  const onclick = () =>
    chooseFiles("file", (chosen) => {
      files = chosen;
      button.closest("dialog")?.close();
    });
  const button = el("button", { type: "button", class: "button primary wide", text: t("Choose files"), onclick });
  const text = t("If the other app has not passed its files on, choose them here.");
  await ask({ title: t("Nothing has arrived"), text, content: button, choices: [], cancel: t("Cancel") });
  return files;
}

/** A new device can send nothing before its approval, and the sheet would cover the code for it. */
async function untilApproved() {
  for await (const running of encryption) {
    if (!running) continue;
    for await (const { state } of running.device) if (state === "active" || state === "failed") return;
  }
}

/** @param {string} id @returns {Promise<Shared | undefined>} */
async function askWorker(id) {
  const worker = navigator.serviceWorker?.controller;
  if (!worker) return undefined;
  const { port1, port2 } = new MessageChannel();
  worker.postMessage({ shared: id }, [port2]);
  return new Promise((resolve) => {
    port1.onmessage = ({ data }) => resolve(data);
    setTimeout(resolve, ANSWER_WITHIN);
  });
}
