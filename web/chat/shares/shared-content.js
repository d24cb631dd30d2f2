// Shared content: the page gets it from the service worker, and offers it to the user after the sign-in.

import { encryption } from "../encryption/encryption.js";
import { t } from "../i18n/translation.js";
import { busyWith } from "../ui/busy-tabs.js";
import { openSheet, tell } from "../ui/sheet.js";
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
  const shared = await askWorker(id);
  for await (const { state } of chat.link) if (state !== "signed-out" && chat.me.value) break;
  if (!shared?.text && !shared?.files.length)
    return tell(t("Nothing has arrived"), t("Go back to the other app, and share it again."));
  await untilApproved();
  const detail = { name: "share", shared };
  await new Promise((resolve) => openSheet(chat, detail).addEventListener("close", () => setTimeout(resolve, 1_000)));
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
