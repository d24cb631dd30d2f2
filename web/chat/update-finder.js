// Update finder: asks the node for another version of the page. An upgrade restarts the nodes, so each reconnection is a hint.

/** @import { Chat } from "../client/rookery.js" */

/** Longest time between two questions, in milliseconds. */
const ASK_EVERY = 3_600_000;
/** Address of the app's script in the page. Its hash covers all modules. */
const APP_SCRIPT = /assets\/app-\w+\.js/;

/**
 * Returns a function that looks for an update, and returns the function that applies it.
 *
 * @param {Pick<Chat, "link">} chat @param {() => void} reload Changes the version of a page without a service worker.
 */
export function updateFinder({ link }, reload) {
  let dueAt = Date.now() + ASK_EVERY;
  let wasLive = false;
  link.subscribe(({ state }) => {
    if (state === "live") wasLive = true;
    else if (wasLive) dueAt = 0;
  });
  return async () => {
    const isDue = Date.now() >= dueAt && link.value.state === "live";
    if (isDue) dueAt = Date.now() + ASK_EVERY;
    const { serviceWorker } = navigator;
    if (serviceWorker?.controller) return findWorker(await serviceWorker.ready, isDue);
    if (!isDue || !(await servesOtherPage())) return undefined;
    // The reload may have to wait, and needs a node that still answers then.
    dueAt = 0;
    return reload;
  };
}

/** A new worker stores its files first, so a later call finds it. @param {ServiceWorkerRegistration} registration @param {boolean} isDue */
function findWorker(registration, isDue) {
  if (isDue)
    registration.update().catch(() => {
      // The node cannot be reached. The next connection asks again.
    });
  const { waiting } = registration;
  return waiting ? () => waiting.postMessage("activate") : undefined;
}

/** An error, or the page of a proxy, names no script of the app. */
async function servesOtherPage() {
  const page = await fetch("/chat/", { cache: "no-cache" })
    .then((answer) => answer.text())
    .catch(() => "");
  const [script] = APP_SCRIPT.exec(page) ?? [];
  return !!script && ![...document.scripts].some(({ src }) => src.endsWith(script));
}
