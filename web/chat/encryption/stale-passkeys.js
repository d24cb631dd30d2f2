// Stale passkeys: the spare keys whose passkey belongs to a former domain, or was removed from the account.

import { live } from "../../client/internal.js";
import { movedTo } from "../ui/server.js";
import { signInOptions } from "../ui/sign-in-options.js";
import { findStale, needsNewSpare } from "./passkey-rules.js";

/** @import { Chat } from "../../client/rookery.js" */
/** @import { Encryption } from "../../e2ee/seal.js" */
/** @import { Stale } from "./passkey-rules.js" */

/** Name of the stored result, for a start without a connection. */
const STORED = "stale-passkeys";

export const stalePasskeys = live(/** @type {Stale} */ (JSON.parse(localStorage.getItem(STORED) ?? "{}")));

/** Whether the user must add a recovery code or a passkey to keep the backup usable. @param {Pick<Encryption, "backup" | "spares">} running */
export const lacksWorkingSpare = ({ backup, spares }) =>
  backup.value.state !== "off" && needsNewSpare(spares.value.list, stalePasskeys.value);

/** Checks after each change of the spare keys, and with each connection. @param {Chat} chat @param {Encryption} running */
export function watchPasskeys(chat, running) {
  const check = () => void (chat.link.value.state === "live" && checkPasskeys(chat, running));
  running.spares.subscribe(check);
  chat.link.subscribe(check);
}

/** Never rejects. @param {Chat} chat @param {Encryption} running */
export async function checkPasskeys(chat, running) {
  const { list } = running.spares.value;
  if (!list.some(({ kind }) => kind === "passkey")) return;
  try {
    const [{ passkeys }, options, url] = await Promise.all([
      chat.call("GET /v1/passkeys", {}),
      signInOptions(),
      movedTo(),
    ]);
    if (options.passkeys === undefined || list !== running.spares.value.list) return;
    // A page at a former address gets the options of its own domain.
    const isCurrent = (/** @type {string} */ domain) =>
      url
        ? `.${new URL(url).hostname}`.endsWith(`.${domain}`)
        : domain === (options.passkeys?.domain ?? location.hostname);
    const stale = JSON.stringify(findStale(list, passkeys, isCurrent));
    if (stale === JSON.stringify(stalePasskeys.value)) return;
    stalePasskeys.set(JSON.parse(stale));
    localStorage.setItem(STORED, stale);
  } catch (error) {
    console.debug("cannot check the passkeys of the backup:", error);
  }
}
