// Tests of the rule that makes an account public.

import assert from "node:assert/strict";
import { test } from "node:test";

const stored = new Map();
const localStorage = {
  getItem: (/** @type {string} */ key) => stored.get(key) ?? null,
  setItem: stored.set.bind(stored),
  removeItem: stored.delete.bind(stored),
};
// The module also creates elements, whose base class only browsers have.
Object.assign(globalThis, { localStorage, HTMLElement: class {} });
const { isPublicAccount, recordLogin } = await import("../demo/demo.js");

test("an account is public only after a sign-in with an invented name and the published password", () => {
  /** @type {[user: string, password: string, isPublic: boolean][]} */
  const logins = [
    ["ann", "look around", false],
    ["mia-keller", "look around", true],
    ["mia-keller", "her own secret", false],
  ];
  assert.equal(isPublicAccount("mia-keller"), false);
  for (const [user, password, isPublic] of logins) {
    recordLogin({ user, password });
    assert.equal(isPublicAccount(user), isPublic, `${user} with "${password}"`);
  }
});
