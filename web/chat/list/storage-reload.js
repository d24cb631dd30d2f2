// Storage reload: loads the page again when its storage keeps failing. iOS ends WebKit's process for the storage when it needs
// memory, and only a new page gets a connection to the next one.

import { reloadWhenIdle } from "../ui/busy-tabs.js";
import { untilNodeAnswers } from "../ui/node-answer.js";

/** @import { Client } from "../../client/internal.js" */

/** Set from a reload until the storage has worked for a while. A page that finds it does not reload. */
const RELOADED = "storage-reload";
/** Time for which the storage must fail. Other browsers connect again by themselves. All times are in milliseconds. */
const FAILING_FOR = 3_000;
/** Time for which the storage must work before another reload. */
const WORKING_FOR = 60_000;

/** Returns the function that ends the watch. @param {Client} chat */
export function reloadAfterLostStorage(chat) {
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let timer;
  let stop = new AbortController();
  const cancel = () => {
    clearTimeout(timer);
    stop.abort();
  };
  const end = chat.storage.subscribe((state) => {
    cancel();
    const { signal } = (stop = new AbortController());
    if (state === "ok") timer = setTimeout(() => sessionStorage.removeItem(RELOADED), WORKING_FOR);
    if (state === "failing") timer = setTimeout(() => void reloadOnce(chat, signal).catch(warn), FAILING_FOR);
  });
  return () => {
    end();
    cancel();
  };
}

/** @param {Client} chat @param {AbortSignal} signal */
async function reloadOnce(chat, signal) {
  if (sessionStorage.getItem(RELOADED)) return;
  // Without a node and without the service worker, the browser would replace the chat with an error.
  if (!navigator.serviceWorker?.controller) await untilNodeAnswers(signal);
  sessionStorage.setItem(RELOADED, "yes");
  await reloadWhenIdle(chat);
}

/** @param {unknown} error */
function warn(error) {
  console.warn("cannot reload the page:", error);
}
