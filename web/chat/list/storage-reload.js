// Storage reload: loads the page again when its storage keeps failing. iOS ends WebKit's process for the storage when it needs
// memory, and only a new page gets a connection to the next one.

import { reloadWhenIdle } from "../ui/busy-tabs.js";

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
  const end = chat.storage.subscribe((state) => {
    clearTimeout(timer);
    if (state === "ok") timer = setTimeout(() => sessionStorage.removeItem(RELOADED), WORKING_FOR);
    if (state === "failing") timer = setTimeout(() => void reloadOnce(chat).catch(warn), FAILING_FOR);
  });
  return () => {
    end();
    clearTimeout(timer);
  };
}

/** @param {Client} chat */
async function reloadOnce(chat) {
  // Without a node and without the service worker, the browser would replace the chat with an error.
  if (sessionStorage.getItem(RELOADED) || !(await fetch(location.pathname)).ok) return;
  sessionStorage.setItem(RELOADED, "yes");
  await reloadWhenIdle(chat);
}

/** @param {unknown} error */
function warn(error) {
  console.warn("cannot reload the page:", error);
}
