// Settled: waits for the page's own signal that it has finished its work. `chat/ui/settled-page.js` gives it.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { DEADLINE } from "./eventually.js";

/** @import { BrowserContext, Page } from "playwright-core" */

/** Time after which a navigation takes a silent page as frozen, in milliseconds. */
const FROZEN_AFTER_MS = 3_000;

/** Runs in a page. Resolves with false if the page is no web chat of this version. @param {string} part `all` or `history`. */
async function ask(part) {
  /** @type {Record<string, () => Promise<void>>} */
  const detail = {};
  dispatchEvent(new CustomEvent("ask-settled", { detail }));
  await detail[part]?.();
  return part in detail;
}

/** Waits until the page has all modules, and the account its name and keys. The list is there before that. @param {Page} page */
export const ready = (page) => page.locator("html[data-ready]").waitFor({ state: "attached" });

/** Waits until the page is ready, has stored and drawn all changes so far, and its history matches its layers. @param {Page} page */
export async function settled(page) {
  await ready(page);
  const late = sleep(DEADLINE, false, { ref: false });
  assert.ok(await Promise.race([page.evaluate(ask, "all"), late]), "the page has not settled");
}

/**
 * Lets `goto` and `reload` wait for the history: a closed layer goes back in it, which would cancel them. They do not wait
 * for the storage, because tests also reload in the middle of a write.
 *
 * @param {BrowserContext} context
 */
export function navigateWhenSettled(context) {
  context.on("page", (page) => {
    /** @template {unknown[]} A, R @param {(...given: A) => Promise<R>} navigate */
    const afterHistory =
      (navigate) =>
      async (/** @type {A} */ ...given) => {
        // A page that has left has no traversal.
        const history = page.evaluate(ask, "history").catch(() => {});
        await Promise.race([history, sleep(FROZEN_AFTER_MS, undefined, { ref: false })]);
        return navigate(...given);
      };
    page.goto = afterHistory(page.goto.bind(page));
    page.reload = afterHistory(page.reload.bind(page));
  });
}
