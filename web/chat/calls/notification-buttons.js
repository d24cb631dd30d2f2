// Notification buttons: *Answer* and *Decline* of a notification act on the call that rings in this tab.

import { toastError } from "../ui/toast.js";

/** @import { Chat, Conv } from "../../client/rookery.js" */
/** @import { CallControl } from "./current-call.js" */

/**
 * Returns the function to call after each signal. A tab that *Answer* has opened must wait for the next ring.
 *
 * @param {Chat} chat @param {() => Promise<CallControl> | undefined} controlOf Undefined before the first call or ring.
 */
export function followCallButtons(chat, controlOf) {
  /** @type {{ user: string, conv: Conv, withCamera: boolean, until: number } | undefined} */
  let wish;
  const answer = async () => {
    const control = await controlOf();
    if (!wish || wish.until < Date.now() || wish.user !== chat.me.value?.user) return;
    const call = control?.ringingIn(wish.conv);
    if (!call) return;
    call.startsWithoutCamera = !wish.withCamera;
    wish = undefined;
    await call.accept();
  };
  const answerIfWished = () => void answer().catch(toastError);
  document.addEventListener("answer-call", (event) => {
    wish = /** @type {CustomEvent} */ (event).detail;
    answerIfWished();
  });
  document.addEventListener("decline-call", async (event) => {
    const { conv, done } = /** @type {CustomEvent} */ (event).detail;
    const call = (await controlOf())?.ringingIn(conv);
    call?.hangUp();
    if (call) done();
  });
  return answerIfWished;
}
