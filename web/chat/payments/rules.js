// Pure rules of payment requests: amounts, account numbers, and the text of the QR codes of banks (EPC069-12).

import { asciiDigits, bodyOf } from "../../client/internal.js";
import { t } from "../i18n/translation.js";

/** Request for a payment. `link` opens the payer's own app, and `epc` is the text of a QR code. @typedef {{ amount: string, currency: string, note?: string, link?: URL, transfer?: Transfer }} Payment */
/** Transfer in euros. @typedef {{ name: string, iban: string, amount: string, note?: string, bic?: string }} Transfer */

/** Largest amount that a QR code of a bank can have. */
export const MOST = 999_999_999.99;
/** Longest texts that such a code can have, in letters. */
export const LONGEST = { name: 70, note: 140 };
const AMOUNT = /^(0|[1-9]\d{0,8})(\.\d{1,3})?$/;

/**
 * Returns the request in the body of a message. Undefined if a part is missing or contradicts another one: the reader
 * could pay something else than the card shows.
 *
 * @param {string} body
 * @returns {Payment | undefined}
 */
export function paymentOf(body) {
  const { amount, currency, note, link, epc } = bodyOf("payment-request", body);
  // Browsers disagree on whether some currencies, such as the forint, have two digits after the point.
  if (!amount || !currency || !isAmount(amount, currency, 2)) return undefined;
  const address = link === undefined ? undefined : linkOf(link);
  const transfer = epc === undefined ? undefined : transferOf(epc);
  if ((link !== undefined && !address) || (epc !== undefined && !transfer) || !(address || transfer)) return undefined;
  if (transfer && (currency !== "EUR" || Number(transfer.amount) !== Number(amount))) return undefined;
  return {
    amount,
    currency,
    note: note?.trim() ? note : undefined,
    link: address,
    transfer,
  };
}

// Amounts

/** Number of digits after the point. @param {string} currency */
export const digitsOf = (currency) =>
  new Intl.NumberFormat("en", { style: "currency", currency }).resolvedOptions().maximumFractionDigits ?? 2;

/** @param {string} amount @param {string} currency @param {number} [digits] Digits that are allowed in any currency. */
function isAmount(amount, currency, digits = 0) {
  if (!AMOUNT.test(amount) || !(Number(amount) > 0) || !Intl.supportedValuesOf("currency").includes(currency))
    return false;
  return (amount.split(".")[1] ?? "").length <= Math.max(digits, digitsOf(currency));
}

/** Writes an amount as readers of a language do. @param {Pick<Payment, "amount" | "currency">} payment @param {string} [language] */
export function amountText({ amount, currency }, language) {
  const minimumFractionDigits = Math.max(digitsOf(currency), amount.split(".")[1]?.length ?? 0);
  return new Intl.NumberFormat(language, { style: "currency", currency, minimumFractionDigits }).format(Number(amount));
}

/**
 * Reads an amount with the comma or the point of a language. The other sign is taken where it has only one meaning.
 *
 * @param {string} text
 * @param {string} currency
 * @param {string} [language]
 * @returns {string | undefined}
 */
export function readAmount(text, currency, language) {
  const point =
    new Intl.NumberFormat(language).formatToParts(1.5).find(({ type }) => type === "decimal")?.value === "."
      ? "."
      : ",";
  const plain = asciiDigits(text)
    .replace(/[．，]/g, (sign) => sign.normalize("NFKC"))
    .replace(/[\s'’]/g, "")
    .replaceAll("٫", point)
    .replaceAll("٬", point === "." ? "," : ".");
  const [, whole = "", sign = "", part = ""] = /^([\d.,]*?)(?:([.,])(\d+))?$/.exec(plain) ?? [];
  // Three digits after the other sign are thousands: `1,250` in English.
  const isPart = sign === point || part.length !== 3;
  const [start, end] = isPart ? [whole, part] : [whole + sign + part, ""];
  // India writes groups of two digits before the last one.
  const groups = /^\d{1,3}([.,])(?:\d{2,3}\1)*\d{3}$/.exec(start);
  if (!/^\d*$/.test(start) && (!groups || (isPart && groups[1] === sign))) return undefined;
  const amount = `0${start.replace(/\D/g, "")}`.replace(/^0+(?=\d)/, "") + (end && `.${end}`);
  return isAmount(amount, currency) && Number(amount) <= MOST ? amount : undefined;
}

/** Returns a request in plain lines, for an exported chat. @param {string} body @param {string} [language] */
export function requestLines(body, language) {
  const payment = paymentOf(body);
  if (!payment) return undefined;
  const { note, link, transfer } = payment;
  return [
    t("Payment request: {amount}", { amount: amountText(payment, language) }),
    note,
    link?.href,
    transfer && `${transfer.name}, ${ibanText(transfer.iban)}`,
  ]
    .filter(Boolean)
    .join("\n");
}

// Links

/** Returns an `https` address without a name or password, which could pass for its host. @param {unknown} text */
export function linkOf(text) {
  if (typeof text !== "string" || !URL.canParse(text)) return undefined;
  const link = new URL(text);
  return link.protocol === "https:" && !link.username && !link.password && link.hostname.includes(".")
    ? link
    : undefined;
}

// Transfers

/** Returns an account number without spaces. Undefined if its check digits are wrong. @param {string} text */
export function ibanOf(text) {
  const iban = text.replace(/[\s-]/g, "").toUpperCase();
  if (!/^[A-Z]{2}\d{2}[A-Z0-9]{11,30}$/.test(iban)) return undefined;
  // Letters count as two digits, from A = 10. The first four letters are the last ones of the number.
  const digits = (iban.slice(4) + iban.slice(0, 4)).replace(/[A-Z]/g, (letter) => String(letter.charCodeAt(0) - 55));
  return [...digits].reduce((rest, digit) => (rest * 10 + Number(digit)) % 97, 0) === 1 ? iban : undefined;
}

/** Account number in groups of four. @param {string} iban */
export const ibanText = (iban) => iban.replace(/.{4}(?=.)/g, "$& ");

/** Returns the text of the QR code. @param {Transfer} transfer */
export function epcOf({ name, iban, amount, note = "", bic = "" }) {
  const line = (/** @type {string} */ text, /** @type {number} */ longest) =>
    [...text.replace(/[\s\p{Cc}]+/gu, " ").trim()].slice(0, longest).join("");
  return [
    "BCD",
    "002",
    "1",
    "SCT",
    bic,
    line(name, LONGEST.name),
    iban,
    `EUR${amount}`,
    "",
    "",
    line(note, LONGEST.note),
  ]
    .join("\n")
    .trimEnd();
}

/**
 * Reads the text of such a code. Undefined if a bank would refuse it.
 *
 * @param {unknown} text
 * @returns {Transfer | undefined}
 */
export function transferOf(text) {
  if (typeof text !== "string" || new TextEncoder().encode(text).length > 331) return undefined;
  const lines = text.split(/\r?\n/);
  // Some programs also begin a new line at other signs. They would read another account than the card shows.
  if (lines.some((line) => /[\p{Cc}\p{Zl}\p{Zp}]/u.test(line))) return undefined;
  const [head, version, , service, bic = "", name = "", account = "", sum = "", , reference, note] = lines;
  const iban = ibanOf(account);
  const amount = /^EUR(.+)$/.exec(sum)?.[1] ?? "";
  if (
    head !== "BCD" ||
    !/^00[12]$/.test(version ?? "") ||
    service !== "SCT" ||
    !iban ||
    !name.trim() ||
    !isAmount(amount, "EUR")
  )
    return undefined;
  return { name, iban, amount, note: note || reference || undefined, bic: bic || undefined };
}
