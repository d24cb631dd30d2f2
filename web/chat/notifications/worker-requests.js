// Worker requests: a tab carries out what the service worker asks for, after a push or a click on a notification.
//
// The browser keeps the messages to a frozen tab until it wakes. So each request that follows a click has its deadline in
// `until`. The notices `isPushed` and `replaced` have none, because a tab needs them however late it wakes.

import { emit } from "../ui/element.js";
import { showNotifiedChat, tidyTray } from "./tab-notification.js";

/** @import { Client } from "../../client/internal.js" */
/** @import { TabAction } from "./worker-actions.js" */

/** Time in which a tab notices that the service worker has replaced its connection, in milliseconds. */
const REPLACED_WITHIN = 10_000;

/** @param {Client} chat */
export function serveWorker(chat) {
  navigator.serviceWorker?.addEventListener("message", ({ data, ports: [port] }) => {
    if (!data || (data.until ?? Infinity) < Date.now()) return;
    const isOwn = !!data.user && data.user === chat.me.value?.user;
    const done = () => port?.postMessage(true);
    if (data.open) showNotifiedChat(data.open);
    if (data.isPushed) void tidyTray(chat, false);
    if (data.replaced && data.replaced === chat.me.value?.user) reclaimConnection(chat);
    // The page can still be loading its account.
    if (data.answer) emit(document.body, "answer-call", { conv: data.open, ...data.answer });
    if (isOwn && data.action === "decline") emit(document.body, "decline-call", { conv: data.conv, done });
    if (isOwn && data.action === "read") markRead(chat, data).then(done, console.warn);
  });
}

/** @param {Client} chat @param {TabAction} request */
async function markRead(chat, { conv, seq }) {
  // The outbox keeps this report while the device is offline.
  if (chat.messages.summary(conv).received <= seq) chat.talk(conv).read();
  await chat.ask("read", { conv, seq });
}

/** @param {Client} chat */
function reclaimConnection(chat) {
  const end = chat.link.subscribe(({ state }) => state === "elsewhere" && queueMicrotask(() => chat.takeOver()));
  setTimeout(end, REPLACED_WITHIN);
}
