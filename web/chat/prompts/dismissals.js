// Dismissals: the prompts that the user has answered in this browser. The backup's offer has its own, because it returns.

import { hasDismissedNotificationStep } from "../list/first-steps.js";

const KEYS = {
  notifications: "notifications-offered",
  install: "install-advised",
  line: "notifications-line-dismissed",
};

/** Time after which an unanswered prompt gives way to the next one, in milliseconds. The backup comes last, and matters most. */
const IGNORED_AFTER = 86_400_000;

/** @param {string} device @returns {import("./rules.js").Facts["dismissed"]} */
export const dismissalsOf = (device) => ({
  notifications: !!localStorage.getItem(KEYS.notifications) || hasDismissedNotificationStep(device),
  install: !!localStorage.getItem(KEYS.install),
  line: localStorage.getItem(KEYS.line) ?? undefined,
});

/** @param {keyof typeof KEYS} what @param {string} [value] For the line: the state that it describes. */
export const dismiss = (what, value = "yes") => localStorage.setItem(KEYS[what], value);

/** Notes that a prompt is on the screen. Dismisses it a day after the first time, and then returns true. @param {"notifications" | "install"} what */
export function dismissIfIgnored(what) {
  const key = `${KEYS[what]} since`;
  const since = Number(localStorage.getItem(key));
  if (!since) localStorage.setItem(key, `${Date.now()}`);
  const isIgnored = !!since && Date.now() - since > IGNORED_AFTER;
  if (isIgnored) dismiss(what);
  return isIgnored;
}

/** Lets the line appear again. */
export const restoreLine = () => localStorage.removeItem(KEYS.line);
