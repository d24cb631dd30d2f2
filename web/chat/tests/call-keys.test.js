// Tests of the encrypted session descriptions of a call.

import assert from "node:assert/strict";
import { createCipheriv, randomBytes } from "node:crypto";
import { test } from "node:test";

// The encryption of the chat also loads its settings, which expect a page.
const document = Object.assign(new EventTarget(), { hidden: true });
Object.assign(globalThis, { HTMLElement: class {}, document, window: {}, addEventListener() {} });
globalThis.navigator ??= { userAgent: "" };
Object.assign(globalThis, { location: new URL("http://localhost/chat/"), localStorage: { getItem: () => null } });
const { CallKeys, InsecureError } = await import("../calls/keys.js");
const { encryption } = await import("../encryption/encryption.js");

const SETUP = { description: { type: "offer", sdp: "a=fingerprint:sha-256 00:11" } };

/** Returns a description as it travels: nonce, text and tag. `about` names both devices and the number of the signal. */
function encrypt(key, about) {
  const nonce = randomBytes(12);
  const cipher = createCipheriv("aes-256-gcm", key, nonce).setAAD(Buffer.from(about));
  return Buffer.concat([nonce, cipher.update(JSON.stringify(SETUP)), cipher.final(), cipher.getAuthTag()]);
}

test("a description with any changed byte, or of another signal, is refused", async () => {
  const key = randomBytes(32);
  const body = JSON.stringify({ call: "call", leg: "a", key: key.toString("base64") });
  encryption.set({ open: async () => ({ kind: ".call", body }) });
  const chat = { call: async () => ({ kind: ".mls", conv: "u:ann", from: "ann" }) };
  const keys = new CallKeys(chat, "u:ann", "call", "b");
  const open = (bytes) => keys.open({ setup: bytes.toString("base64"), key: "mid", leg: "a", n: 1 }, "ann");

  const good = encrypt(key, "a b 1");
  assert.deepEqual(await open(good), SETUP);
  for (const [at, byte] of good.entries())
    await assert.rejects(open(Buffer.from(good).fill(byte ^ 1, at, at + 1)), InsecureError, `byte ${at}`);
  for (const about of ["a b 2", "a c 1", "b a 1"])
    await assert.rejects(open(encrypt(key, about)), InsecureError, about);
});
