// Traversals: the chat goes back in the history when a layer closes. That takes a moment, and cancels a navigation that
// begins meanwhile. A test is quick enough for that, so its navigations wait.

import { setTimeout as sleep } from "node:timers/promises";

/** Longest wait in milliseconds. A page can be frozen, and a link can cancel a traversal. */
const PATIENCE_MS = 3_000;

/** Runs in each page. */
function noteTraversals() {
  const go = history.go.bind(history);
  history.go = (delta) => {
    window.traversal = new Promise((resolve) => addEventListener("popstate", () => resolve(), { once: true }));
    go(delta);
  };
}

/** Lets `goto` and `reload` of each page wait for its traversal. @param {import("playwright-core").BrowserContext} context */
export async function awaitTraversals(context) {
  await context.addInitScript(noteTraversals);
  context.on("page", (page) => {
    for (const method of ["goto", "reload"]) {
      const navigate = page[method].bind(page);
      page[method] = async (...given) => {
        // A page that has left has no traversal.
        const arrival = page.evaluate(() => window.traversal).catch(() => {});
        await Promise.race([arrival, sleep(PATIENCE_MS, undefined, { ref: false })]);
        return navigate(...given);
      };
    }
  });
}
