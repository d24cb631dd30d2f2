// Test of an outdated tab, which reloads by itself. `chat/tests/updates.test.js` has the rules.

import assert from "node:assert/strict";
import { browserTest, isStored, ready } from "../support/browser.js";
import { becomes, eventually } from "../support/eventually.js";

/** Runs in a page. Hides it, and offers its periodic check as `window.check`. */
function hide() {
  const { setInterval } = window;
  window.setInterval = (task, time) => (time === 30_000 ? void (window.check = task) : setInterval(task, time));
  Object.defineProperty(document, "hidden", { value: true, configurable: true });
  document.dispatchEvent(new Event("visibilitychange"));
  window.setInterval = setInterval;
}

browserTest(
  "a hidden tab reloads for an update once its recovery code is saved, and keeps its draft",
  async (visit) => {
    // The policy of the page allows only one address for the worker. Another address plays the next version.
    const ann = await visit.join("Ann", { options: { bypassCSP: true } });
    const press = (name) => ann.getByRole("button", { name, exact: true }).click();
    const isWaiting = () => ann.evaluate(async () => !!(await navigator.serviceWorker.getRegistration()).waiting);
    const isBusy = () =>
      ann.evaluate(async () => (await navigator.locks.query()).held.some(({ name }) => name === "rookery busy"));
    await ann.goto("about:blank");
    await ann.goto(`${visit.url}/chat/#u:${visit.user("ann")}`);
    await ready(ann);
    const input = ann.getByRole("textbox", { name: "Message" });
    await input.fill("Half a sentence");
    await eventually(() => isStored(ann, "Half a sentence", "drafts"));
    await becomes(isBusy, false);
    await ann.evaluate(() =>
      document.dispatchEvent(new CustomEvent("open-sheet", { detail: { name: "settings", page: "backup" } })),
    );
    await press("Create a recovery code");
    await ann.locator("code-card .digits").waitFor();

    await ann.evaluate(hide);
    await ann.evaluate(() => navigator.serviceWorker.register("sw.js?next").then(() => {}));
    await eventually(isWaiting);
    await ann.evaluate(() => window.check());
    assert.deepEqual([await isBusy(), await isWaiting()], [true, true]);

    await press("I have saved it");
    const loaded = ann.waitForEvent("load");
    await ann.evaluate(() => {
      document.querySelector("dialog[open]").close();
      setInterval(window.check, 100);
    });
    await loaded;
    await becomes(() => input.inputValue(), "Half a sentence");
    // A tab without a worker knows its version by this script.
    const isListed = () => [...document.scripts].some(({ src }) => /assets\/app-\w+\.js$/.test(src));
    await eventually(() => ann.evaluate(isListed));
  },
  { hasServiceWorker: true },
);
