// Tells the contacts of a device that was just approved. Their devices otherwise look for it once an hour, and encrypt
// nothing for it until then.

import { sendOnce } from "../../client/internal.js";

/** Conversations that get such a message, the newest ones. */
const CONVERSATIONS = 20;
/** Time in which a further message would be about the same approval. */
const SAME_MS = 60_000;

/**
 * Sends a silent message to the contacts. Its sender's key is new to them, so they load the list of devices again.
 *
 * @param {import("../../client/rookery.js").Chat} chat
 * @param {import("../../e2ee/seal.js").Encryption} running
 */
export async function announce(chat, running) {
  // A device that needs no approval can be active before it has the list of conversations. The list arrives before the
  // first attempt to connect ends.
  for await (const { state, retryAt } of chat.link)
    if (retryAt || (state !== "opening" && state !== "connecting")) break;
  const { user, device } = chat.me.value ?? {};
  const others = chat.conversations.value.filter(({ conv, request }) => !request && conv !== `u:${user}`);
  // All tabs do this. Messages with the same id are sent once.
  const id = `new-${device}-${Math.floor(Date.now() / SAME_MS)}`;
  for (const [index, { conv }] of others.slice(0, CONVERSATIONS).entries()) {
    for await (const { state } of running.state(conv)) {
      if (state === "checking") continue;
      if (state === "encrypted") {
        await sendOnce(chat.talk(conv), { kind: ".welcome", body: "" }, `${id}-${index}`).catch(() => {
          // The devices of this contact find the new one with their hourly check.
        });
      }
      break;
    }
  }
}
