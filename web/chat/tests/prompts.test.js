// Tests of the order of the prompts, and of the lines beside them.

import assert from "node:assert/strict";
import { test } from "node:test";
import { planOf } from "../prompts/rules.js";

const NEWCOMER = {
  reachability: "not-asked",
  canInstall: false,
  backup: "due",
  mayLoseChats: true,
  dismissed: { notifications: false, install: false },
  isVisitor: false,
  alerts: [],
  screen: "list",
};
const plan = (facts, shown) => planOf({ ...NEWCOMER, ...facts }, shown);

/** Returns the prompts that a user sees who puts each one off. */
function sequence(given) {
  const facts = structuredClone({ ...NEWCOMER, ...given });
  const seen = [];
  for (let prompt; (prompt = planOf(facts).prompt); seen.push(prompt)) {
    if (prompt === "backup") facts.backup = "put-off";
    else facts.dismissed[prompt === "notifications" ? prompt : "install"] = true;
  }
  return seen;
}

test("joining leads to notifications, installation and the backup, in the order of the platform", () => {
  assert.deepEqual(sequence({ canInstall: true }), ["notifications", "install", "backup"]);
  assert.deepEqual(sequence({ reachability: "not-installed" }), ["home-screen", "backup"]);
  assert.deepEqual(sequence({ mayLoseChats: false }), ["notifications", "backup"]);
  assert.deepEqual(sequence({}), ["notifications", "backup", "storage"]);
  assert.deepEqual(sequence({ reachability: "blocked" }), ["backup", "storage"]);
  assert.deepEqual(sequence({ canInstall: true, isVisitor: true }), []);
});

test("only a user without a backup hears that the browser may delete the chats", () => {
  for (const backup of ["kept", "unknown"]) assert.deepEqual(sequence({ reachability: "on", backup }), []);
});

test("a prompt stays while an earlier one becomes due", () => {
  assert.equal(plan({ reachability: "on", canInstall: true }, "backup").prompt, "backup");
  assert.equal(plan({ reachability: "on", canInstall: true, backup: "kept" }, "backup").prompt, "install");
});

test("a conversation on a phone shows only the way to notifications", () => {
  const prompts = ["not-asked", "not-installed", "on"].map(
    (reachability) => plan({ reachability, screen: "conversation" }).prompt,
  );
  assert.deepEqual(prompts, ["notifications", "home-screen", undefined]);
});

test("a line says that the device cannot be notified, until the user dismisses it for this reason", () => {
  const hasLine = (reachability, dismissed) => plan({ reachability, dismissed }).hasLine;
  assert.equal(hasLine("on", {}), false);
  assert.equal(hasLine("not-asked", {}), false, "the prompt says it");
  assert.equal(hasLine("not-asked", { notifications: true }), true);
  assert.equal(hasLine("not-installed", { install: true }), true);
  assert.equal(hasLine("blocked", { line: "blocked" }), false);
  assert.equal(hasLine("server-refuses", { line: "blocked" }), true);
});

test("on a phone, the first alert displaces all else, and a prompt displaces the first steps", () => {
  const alerts = ["storage", "device"];
  const crowded = plan({ alerts, reachability: "blocked" });
  assert.deepEqual([crowded.alerts, crowded.prompt, crowded.hasLine], [["storage"], undefined, false]);
  const wide = plan({ alerts, screen: "wide" });
  assert.deepEqual([wide.alerts, wide.prompt], [alerts, "notifications"]);
  assert.deepEqual([plan({}).hasFirstSteps, plan({ reachability: "on", backup: "kept" }).hasFirstSteps], [false, true]);
});
