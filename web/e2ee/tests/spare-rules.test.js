// Tests of recovery codes, and of the keys and records that they give.

import assert from "node:assert/strict";
import { test } from "node:test";
import { codeOf, createCode, seedOf } from "../recovery/spare-code.js";
import { checkRecord, deriveSpare, recordOf } from "../recovery/spare-key.js";

const SEED = Uint8Array.from({ length: 16 }, (_, i) => i);
const CODE = "000G 40R4 0M30 E209 185G R38E 1WQS";

test("a printed code keeps its keys", async () => {
  assert.equal(await codeOf(SEED), CODE);
  const secret = await deriveSpare("bob", SEED);
  assert.equal(secret.name, ".spare-a7ac3627");
  assert.equal(secret.keys.publicKey, "D3ANxAnskXcbYe4imYGCMzHQ1f//9D4kGVUFPo+X/VI=");
  assert.equal(Buffer.from(secret.open.publicKey).toString("base64"), "HswUb6va3o9BHhZ2chuhlAgZW+6QhB3mY4DIwaDKoDQ=");
  assert.notEqual((await deriveSpare("ann", SEED)).name, secret.name);
  const code = await createCode();
  assert.equal(await codeOf(await seedOf(code)), code);
});

test("blanks, punctuation, letter case and look-alikes do not matter", async () => {
  for (const typed of [
    "000g40r40m30e209185gr38e1wqs",
    " OoOG-4OR4\n0M30–E209\tl85G\u00a0R38E.IWQS\u200b",
    "０００Ｇ 4ОR4 0мЗ0 Ε209 |85G R38е ıWQS",
  ])
    assert.deepEqual(await seedOf(typed), SEED, typed);
});

test("a wrong length and a typing error are told apart", async () => {
  for (const typed of ["", CODE.slice(1), `${CODE}0`])
    await assert.rejects(seedOf(typed), { reasonCode: "seal_code_length" });
  const wrong = [...CODE.matchAll(/\S/g)].map(({ index }) => [...CODE].with(index, "7").join(""));
  for (const typed of [...wrong, CODE.replace("R4", "4R"), CODE.replace("G", "Ж")])
    await assert.rejects(seedOf(typed), { reasonCode: "seal_code_mistyped" }, typed);
});

test("only a record of an active spare key of this user is accepted", async () => {
  const [secret, other] = await Promise.all(["bob", "eve"].map((user) => deriveSpare(user, SEED)));
  const { name } = secret;
  const chain = { user: "bob", active: new Map([[name, secret.keys.publicKey]]) };
  const record = await recordOf("bob", "code", secret);
  assert.deepEqual(await checkRecord(record, chain), { name, kind: "code", open: secret.open.publicKey });
  for (const wrong of [
    record.replace("Hsw", "Hsx"),
    record.replace("==\n", "!!\n"),
    await recordOf("bob", "code", { ...other, name }),
    await recordOf("bob", "code", other),
    await recordOf("eve", "code", secret),
    "",
  ])
    assert.equal(await checkRecord(wrong, chain), undefined, wrong);
});

test("a browser that cannot export an imported key derives the same spare key", async ({ mock }) => {
  const seed = Uint8Array.from({ length: 16 }, (_, index) => index * 7);
  const expected = await deriveSpare("bob", seed);
  mock.method(crypto.subtle, "exportKey", () => Promise.reject(new DOMException("", "OperationError")));
  assert.deepEqual(await deriveSpare("bob", seed), expected);
});
