// Busy tabs: calls, recordings and other work that a reload would destroy. An update of the page waits for their end, and so
// does a newer tab that wants the socket. All busy tabs share one lock.

import { BUSY_LOCK, live } from "../../client/internal.js";
import { historySettled } from "./layers.js";
import { countHolders, holdLock } from "./shared-locks.js";

/** Interval in which a reload looks whether all data is stored. */
const UNSAVED_POLL_MS = 1_000;

/** Number of running tasks of this tab. */
const tasks = live(0);

/** Marks this tab as busy. Returns the function that ends it. */
export function beginBusy() {
  let end = () => {};
  /** @type {Promise<void>} */
  const ended = new Promise((resolve) => {
    end = resolve;
  });
  tasks.set(tasks.value + 1);
  void ended.then(() => tasks.set(tasks.value - 1));
  void ended.then(holdLock(BUSY_LOCK));
  return end;
}

/** Marks this tab as busy until a task has ended. @template T @param {Promise<T>} task */
export function busyWith(task) {
  return task.finally(beginBusy());
}

/** Marks this tab as busy until a dialog closes. @param {HTMLDialogElement} dialog */
export function busyWhileOpen(dialog) {
  dialog.addEventListener("close", beginBusy(), { once: true });
}

export const isBusy = () => tasks.value > 0;

/** Resolves when this tab is not busy. */
export async function idle() {
  for await (const count of tasks) if (!count) return;
}

/** Reloads the page as soon as that destroys no work. @param {import("../../client/internal.js").Client} chat */
export async function reloadWhenIdle(chat) {
  for (await idle(); chat.data.hasUnsaved; await idle())
    await new Promise((resolve) => setTimeout(resolve, UNSAVED_POLL_MS));
  await historySettled();
  location.reload();
}

/** Whether this tab or another one is busy. */
export async function isAnyBusy() {
  return (await countHolders(BUSY_LOCK)) > 0 || isBusy();
}
