// Tests of payment requests: amounts, account numbers, and the codes of banks.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import {
  amountText,
  epcOf,
  ibanOf,
  ibanText,
  paymentOf,
  readAmount,
  requestLines,
  transferOf,
} from "../payments/rules.js";
import { qrCode } from "../ui/qr-code.js";

const IBAN = "DE02120300000000202051";
const transfer = { name: "Ann Lund", iban: IBAN, amount: "12.50", note: "Dinner" };
const request = { amount: "12.50", currency: "EUR", link: "https://pay.example.org/ann" };

test("an amount is read as its language writes it", () => {
  /** @type {[text: string, currency: string, language: string, amount: string | undefined][]} */
  const cases = [
    ["１，２５０", "JPY", "ja", "1250"],
    ["१२.५०", "INR", "hi", "12.50"],
    ["12.50", "EUR", "en", "12.50"],
    ["12,50", "EUR", "de", "12.50"],
    ["12,50", "EUR", "en", "12.50"],
    ["12.50", "EUR", "de", "12.50"],
    ["1,250", "EUR", "en", "1250"],
    ["1.250", "EUR", "de", "1250"],
    ["1 250,50", "EUR", "fr", "1250.50"],
    ["1’250.50", "CHF", "de-CH", "1250.50"],
    ["1,25,000.5", "INR", "en-IN", "125000.5"],
    ["1.250", "KWD", "en", "1.250"],
    ["١٢٫٥٠", "EUR", "ar-EG", "12.50"],
    [".50", "EUR", "en", "0.50"],
    ["500", "JPY", "ja", "500"],
    [" 007 ", "EUR", "en", "7"],
    // More digits than the currency has, or two meanings.
    ["12.345", "EUR", "en", undefined],
    ["5.5", "JPY", "ja", undefined],
    ["1.250.50", "EUR", "de", undefined],
    ["1,2,3", "EUR", "en", undefined],
    ["", "EUR", "en", undefined],
    ["0", "EUR", "en", undefined],
    ["-5", "EUR", "en", undefined],
    ["1e3", "EUR", "en", undefined],
    ["9999999999", "EUR", "en", undefined],
    ["12 EUR", "EUR", "en", undefined],
  ];
  for (const [text, currency, language, amount] of cases)
    assert.equal(readAmount(text, currency, language), amount, `${text} in ${language}`);
});

test("an account number may have spaces, and needs right check digits", () => {
  assert.equal(ibanOf("de02 1203 0000 0000 2020 51"), IBAN);
  assert.equal(ibanOf("GB33 BUKB 2020 1555 5555 55"), "GB33BUKB20201555555555");
  assert.equal(ibanText(IBAN), "DE02 1203 0000 0000 2020 51");
  for (const wrong of [
    "DE02 1203 0000 0000 2020 52",
    "DE20 1203 0000 0000 2020 51",
    "DE02",
    "",
    "12345678901234567890",
  ]) {
    assert.equal(ibanOf(wrong), undefined, wrong);
  }
});

test("the code of a bank has the lines of EPC069-12", () => {
  const text = epcOf(transfer);
  assert.equal(text, `BCD\n002\n1\nSCT\n\nAnn Lund\n${IBAN}\nEUR12.50\n\n\nDinner`);
  assert.deepEqual(transferOf(text), { ...transfer, bic: undefined });
  // A line break in a name would move all lines after it.
  const long = epcOf({ ...transfer, name: `Ann\nLund ${"ä".repeat(100)}`, note: "é".repeat(200) });
  assert.equal(long.split("\n").length, 11);
  assert.ok(transferOf(epcOf({ ...transfer, note: "" })));
  for (const wrong of [
    text.replace("BCD", "ABC"),
    text.replace("2051", "2052"),
    text.replace("EUR", "USD"),
    text.replace("Ann Lund", ""),
    "",
    7,
    text.replace("Ann Lund", "Ann\rLund"),
    text.replace("Ann Lund", "Ann\u2028Lund"),
  ]) {
    assert.equal(transferOf(wrong), undefined, String(wrong));
  }
});

test("a request that could mislead its reader is no request", () => {
  const isRequest = (/** @type {object} */ changes) =>
    paymentOf(JSON.stringify({ ...request, ...changes })) !== undefined;
  assert.ok(isRequest({}));
  assert.ok(isRequest({ link: undefined, epc: epcOf(transfer) }));
  assert.ok(isRequest({ note: 7, more: {} }), "unknown and damaged notes are left out");
  /** @type {[string, object][]} */
  const wrong = [
    ["no way to pay", { link: undefined }],
    ["a link without encryption", { link: "http://pay.example.org" }],
    ["a script", { link: "javascript:alert(1)" }],
    ["a name that looks like a host", { link: "https://bank.example.com@evil.example.org/" }],
    ["an amount as a number", { amount: 12.5 }],
    ["too many digits", { amount: "12.505" }],
    ["no amount", { amount: "0" }],
    ["an unknown currency", { currency: "ABC" }],
    ["small letters", { currency: "eur" }],
    ["another amount in the code", { epc: epcOf({ ...transfer, amount: "1250" }) }],
    ["another currency in the code", { currency: "USD", epc: epcOf(transfer) }],
    ["a damaged code", { epc: "BCD" }],
  ];
  for (const [name, changes] of wrong) assert.equal(isRequest(changes), false, name);
  for (const body of ["", "null", "[]", "12", "{", '"text"']) assert.equal(paymentOf(body), undefined, body);
});

test("an amount is shown as its reader writes it", () => {
  assert.equal(amountText(request, "en"), "€12.50");
  assert.equal(amountText(request, "de").replace(/\s/, " "), "12,50 €");
  assert.equal(
    requestLines(JSON.stringify({ ...request, note: "Dinner" }), "en"),
    "Payment request: €12.50\nDinner\nhttps://pay.example.org/ann",
  );
});

test("a QR code has the modules that other programs compute", () => {
  // Recorded with the Python library `qrcode`.
  const picture = (/** @type {string} */ text) =>
    qrCode(text)
      .map((row) => row.map(Number).join(""))
      .join("\n");
  const hash = (/** @type {string} */ text) => createHash("sha256").update(picture(text)).digest("hex").slice(0, 16);
  assert.deepEqual(
    Object.fromEntries(
      ["Rookery", epcOf(transfer), "7".repeat(122), "é".repeat(125), "x".repeat(331)].map((text) => [
        qrCode(text).length,
        hash(text),
      ]),
    ),
    {
      21: "38143ef1693cc6ac",
      37: "5130cc6b26f8038e",
      45: "b49f301a401456b0",
      61: "82bb1d3665ce0219",
      69: "4e71bbf98fe1cf36",
    },
  );
  assert.throws(() => qrCode("x".repeat(332)), /332 bytes/);
});

test("a request keeps its digits in a browser that gives its currency none", () => {
  const payment = paymentOf(
    JSON.stringify({ amount: "1250.50", currency: "JPY", link: "https://pay.example.org/ann" }),
  );
  assert.equal(amountText(payment, "en"), "¥1,250.50");
});
