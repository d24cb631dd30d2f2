// Tab use: a tab is in use while it is visible, or has work that a reload would interrupt. An update that nobody has asked for
// waits for all such tabs, which share one lock. Unlike a busy tab (`ui/busy-tabs.js`), they delay no reload that the user wants.

import { isAnyBusy } from "./ui/busy-tabs.js";
import { countHolders, holdLock } from "./ui/shared-locks.js";

/** @import { Client } from "../client/internal.js" */
/** @import { Encryption } from "../e2ee/seal.js" */
/**
 * @typedef {object} Tab
 * @property {Pick<Client, "data">} chat
 * @property {{ hasUnsaved: boolean }} [files]
 * @property {Encryption} [encryption]
 * @property {readonly unknown[]} requests Own devices that wait for approval.
 * @property {{ isPlaying: boolean }} player
 */

const USE_LOCK = "rookery in use";
/** Interval in which a hidden tab is checked, in milliseconds. A short visit to another app thus reloads nothing. */
const CHECK_EVERY = 30_000;
/** Elements with unstored input. A phone hides the page while its user chooses a file or takes a photo. */
const FORMS = 'dialog[open], sign-in, body > input[type="file"]';

/** Whether a hidden tab is in use. Stored drafts and messages survive a reload, unless the store is only in memory. @param {Tab} tab */
export function hasWork({ chat: { data }, files, encryption, requests, player }) {
  const hasUnsaved = !data.side || data.hasUnsaved || !!files?.hasUnsaved;
  const isApproving = requests.length > 0 || encryption?.device.value.state === "waiting";
  const isTransferring = [encryption?.earlier, encryption?.backup].some((part) => part?.value.state === "loading");
  return hasUnsaved || isApproving || isTransferring || player.isPlaying || !!document.querySelector(FORMS);
}

/** Returns the number of tabs that are in use, including this one. */
export const countTabsInUse = () => countHolders(USE_LOCK);

/**
 * Follows the use of this tab, and applies an update once no tab is in use or busy.
 *
 * @param {() => Promise<Tab>} readTab
 * @param {() => Promise<(() => void) | undefined>} findUpdate Returns the function that applies an update, if there is one.
 * @returns Function to call when work may have begun. Other tabs must learn of it before the next check of this one.
 */
export function updateWhenUnused(readTab, findUpdate) {
  /** @type {(() => Promise<unknown>) | undefined} */
  let release;
  /** @type {ReturnType<typeof setInterval> | undefined} */
  let timer;
  const markUse = async () => {
    if (hasWork(await readTab()) || !document.hidden) return Boolean((release ??= holdLock(USE_LOCK)));
    const releasing = release?.();
    release = undefined;
    await releasing;
    return false;
  };
  const check = async () => {
    const apply = !(await markUse()) && (await findUpdate());
    // The search can take long.
    if (apply && !(await markUse()) && !(await countTabsInUse()) && !(await isAnyBusy())) apply();
  };
  const restart = () => {
    release ??= holdLock(USE_LOCK);
    clearInterval(timer);
    if (document.hidden)
      timer = setInterval(() => check().catch((error) => console.warn("cannot update the page:", error)), CHECK_EVERY);
  };
  document.addEventListener("visibilitychange", restart);
  restart();
  return async () => {
    if (!release && hasWork(await readTab())) release ??= holdLock(USE_LOCK);
  };
}
