// Axe: finds barriers in a view, such as missing labels and low contrasts.

import assert from "node:assert/strict";
import { createRequire } from "node:module";

/** @import { Page } from "playwright-core" */

/** Path of the checker, for `addInitScript`. */
export const AXE = createRequire(import.meta.url).resolve("axe-core/axe.min.js");

/** Checks the current view with axe, in the light and in the dark colours. @param {Page} page @param {string} view */
export async function checkAccessibility(page, view) {
  for (const colorScheme of /** @type {const} */ (["light", "dark"])) {
    await page.emulateMedia({ colorScheme });
    const violations = await page.evaluate(async () => {
      // Colours that are between two values would count as a low contrast.
      const isChange = (/** @type {Animation} */ animation) =>
        animation instanceof CSSTransition ||
        // With reduced motion, a fade lasts 1 ms, but still waits for the next frame.
        (animation.playState === "running" && animation.effect?.getComputedTiming().endTime === 1);
      const changes = () => document.getAnimations().filter(isChange);
      // An inherited colour begins its transition after that of the parent.
      while (changes().length > 0) await Promise.allSettled(changes().map(({ finished }) => finished));
      const { violations: found } = await /** @type {any} */ (globalThis).axe.run();
      return found.map(
        (/** @type {any} */ { id, help, nodes }) =>
          `${id}: ${help}: ${nodes.map((/** @type {any} */ { html, any }) => `${html} ${any[0]?.message ?? ""}`).join("; ")}`,
      );
    });
    assert.deepEqual(violations, [], `${view}, ${colorScheme}`);
  }
}
