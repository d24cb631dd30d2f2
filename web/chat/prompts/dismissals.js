// Dismissals: the prompts that the user has answered in this browser. The backup's offer has its own, because it returns.

import { hasDismissedNotificationStep } from "../list/first-steps.js";

const KEYS = {
  notifications: "notifications-offered",
  install: "install-advised",
  line: "notifications-line-dismissed",
};

/** @param {string} device @returns {import("./rules.js").Facts["dismissed"]} */
export const dismissalsOf = (device) => ({
  notifications: !!localStorage.getItem(KEYS.notifications) || hasDismissedNotificationStep(device),
  install: !!localStorage.getItem(KEYS.install),
  line: localStorage.getItem(KEYS.line) ?? undefined,
});

/** @param {keyof typeof KEYS} what @param {string} [value] For the line: the state that it describes. */
export const dismiss = (what, value = "yes") => localStorage.setItem(KEYS[what], value);

/** Lets the line appear again. */
export const restoreLine = () => localStorage.removeItem(KEYS.line);
