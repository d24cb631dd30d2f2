// Notification buttons: *Answer* and *Decline* of a notification act on the call that rings in this tab.

import { toastError } from "../ui/toast.js";

/** @import { Chat, Conv } from "../../client/rookery.js" */
/** @import { CallControl } from "./current-call.js" */

/** Time for which *Decline* waits for the next ring, in milliseconds. A caller rings every 3 seconds. */
const NEXT_RING_WITHIN = 5_000;

/**
 * Returns the function to call after each signal. A tab that a button has opened or woken must wait for the next ring.
 * Until then, a later button for the same conversation replaces the earlier one.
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
  /** @type {{ conv: Conv, until: number } | undefined} */
  let refusal;
  const decline = async () => {
    const control = await controlOf();
    const call = refusal && Date.now() < refusal.until ? control?.ringingIn(refusal.conv) : undefined;
    if (call) refusal = undefined;
    call?.hangUp();
  };
  const followWishes = () => void decline().then(answer).catch(toastError);
  document.addEventListener("answer-call", (event) => {
    wish = /** @type {CustomEvent} */ (event).detail;
    if (refusal?.conv === wish?.conv) refusal = undefined;
    followWishes();
  });
  document.addEventListener("decline-call", (event) => {
    const { conv, done } = /** @type {CustomEvent} */ (event).detail;
    refusal = { conv, until: Date.now() + NEXT_RING_WITHIN };
    if (wish?.conv === conv) wish = undefined;
    // Without `done`, the service worker replaces the socket of this tab. So any answer of a node shows that it works.
    decline()
      .then(() => chat.ask("blocked", {}))
      .then(done, console.warn);
  });
  return followWishes;
}
