// Axe: finds barriers in a view, such as missing labels and low contrasts.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { createRequire } from "node:module";

/** @import { Page } from "playwright-core" */

/** Path of the checker, for `addInitScript`. */
export const AXE = createRequire(import.meta.url).resolve("axe-core/axe.min.js");

/** Rules for each colour scheme. A scheme changes only colours, so the second one needs no other rules. */
const RULES = { light: undefined, dark: ["color-contrast", "link-in-text-block"] };

/** Checks the current view with axe, in the light and in the dark colours. @param {Page} page @param {string} view */
export async function checkAccessibility(page, view) {
  // A script of the debugger needs no exception from the policy of the page.
  if (!(await page.evaluate(() => "axe" in globalThis)))
    await page.evaluate(`${await readFile(AXE, "utf8")}\n;undefined`);
  for (const [colorScheme, rules] of Object.entries(RULES)) {
    await page.emulateMedia({ colorScheme });
    const violations = await page.evaluate(async (runOnly) => {
      // Colours that are between two values would count as a low contrast.
      const isChange = (/** @type {Animation} */ animation) =>
        animation instanceof CSSTransition ||
        // With reduced motion, a fade lasts 1 ms, but still waits for the next frame.
        (animation.playState === "running" && animation.effect?.getComputedTiming().endTime === 1);
      const changes = () => document.getAnimations().filter(isChange);
      // An inherited colour begins its transition after that of the parent.
      while (changes().length > 0) await Promise.allSettled(changes().map(({ finished }) => finished));
      const { violations: found } = await /** @type {any} */ (globalThis).axe.run({
        runOnly,
        resultTypes: ["violations"],
      });
      return found.map(
        (/** @type {any} */ { id, help, nodes }) =>
          `${id}: ${help}: ${nodes.map((/** @type {any} */ { html, any }) => `${html} ${any[0]?.message ?? ""}`).join("; ")}`,
      );
    }, rules);
    assert.deepEqual(violations, [], `${view}, ${colorScheme}`);
  }
}
