// Tests of the advice about notifications on an iPhone, in a tab and in the installed app.

import assert from "node:assert/strict";
import { test } from "node:test";

globalThis.window = globalThis;
globalThis.navigator ??= { language: "en", languages: ["en"] };
Object.defineProperty(navigator, "userAgent", { value: "Mozilla/5.0 (iPhone)" });
globalThis.matchMedia = () => ({ matches: false });
const { checkReachability, reachability } = await import("../notifications/reachability.js");
const { keepingAdvice } = await import("../list/persistence.js");

/** Returns the state of a browser. Without a `permission`, the browser has no notifications. */
function stateWith({ standalone = false, matches = false, permission }) {
  navigator.standalone = standalone;
  globalThis.matchMedia = () => ({ matches });
  if (permission) globalThis.Notification = { permission };
  else delete globalThis.Notification;
  checkReachability();
  return reachability.value;
}

test("an iPhone that has notifications can turn them on, even if it does not seem to be installed", () => {
  const states = ["default", "granted", "denied"].map((permission) => stateWith({ permission }));
  assert.deepEqual(states, ["not-asked", "on", "blocked"]);
});

test("only a tab advises the installation, whichever way the app reports it", () => {
  assert.equal(stateWith({}), "not-installed");
  assert.match(keepingAdvice(), /Add to Home Screen/);
  for (const app of [{ standalone: true }, { matches: true }]) {
    assert.deepEqual([stateWith(app), keepingAdvice()], ["unsupported", ""]);
  }
});
