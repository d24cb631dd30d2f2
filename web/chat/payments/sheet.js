// Sheet for a payment request: an amount, and the way to pay it.

import { newCid, sendOnce } from "../../client/internal.js";
import { disappearing } from "../messages/disappearing.js";
import { el, emit } from "../ui/element.js";
import { amountText, digitsOf, epcOf, ibanOf, ibanText, linkOf, LONGEST, paymentOf, readAmount } from "./rules.js";
import { closeSheet, sheetBar } from "../ui/sheet.js";
import { language, t } from "../i18n/translation.js";

/** @typedef {import("../../client/rookery.js").Conv} Conv */

/** Offered currencies, the most common ones first. */
const CURRENCIES = [
  "EUR",
  "USD",
  "GBP",
  "CHF",
  "AUD",
  "BRL",
  "CAD",
  "CNY",
  "CZK",
  "DKK",
  "HKD",
  "HUF",
  "IDR",
  "ILS",
  "INR",
  "ISK",
  "JPY",
  "KES",
  "KRW",
  "MXN",
  "MYR",
  "NGN",
  "NOK",
  "NZD",
  "PHP",
  "PLN",
  "RON",
  "RSD",
  "SEK",
  "SGD",
  "THB",
  "TRY",
  "TWD",
  "UAH",
  "VND",
  "ZAR",
];

export class PaymentSheet extends HTMLElement {
  /** @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);
  /** @type {{ conv: Conv }} */
  detail = /** @type {any} */ (undefined);
  #way = /** @type {"transfer" | "link"} */ ("transfer");
  #amount = el("input", { inputMode: "decimal", autocomplete: "off", autofocus: true });
  #currency = el(
    "select",
    { "aria-label": t("Currency") },
    ...CURRENCIES.map((code) =>
      el("option", { value: code, text: code, title: new Intl.DisplayNames(language, { type: "currency" }).of(code) }),
    ),
  );
  #note = el("input", {
    maxLength: LONGEST.note,
    autocomplete: "off",
    placeholder: t("Dinner on Friday"),
    dir: "auto",
  });
  #name = el("input", { maxLength: LONGEST.name, autocomplete: "name", dir: "auto" });
  #iban = el("input", {
    autocomplete: "off",
    autocapitalize: "characters",
    spellcheck: false,
    maxLength: 50,
    dir: "ltr",
  });
  #link = el("input", {
    type: "url",
    dir: "ltr",
    inputMode: "url",
    autocomplete: "off",
    placeholder: "https://",
    spellcheck: false,
  });
  #ways = el("div", { class: "segments", role: "group", "aria-label": t("Payment method") });
  #fields = el("div", { class: "payment-fields" });

  connectedCallback() {
    this.#amount.placeholder = new Intl.NumberFormat(undefined, { minimumFractionDigits: 2 }).format(12.5);
    this.#fillFromLastRequest();
    const form = el(
      "form",
      {
        class: "sheet-form",
        noValidate: true,
        onsubmit: (/** @type {Event} */ event) => {
          event.preventDefault();
          this.#submit();
        },
      },
      el(
        "div",
        { class: "sheet-body" },
        el(
          "div",
          { class: "inset" },
          el(
            "div",
            { class: "amount-line" },
            field(t("Amount"), this.#amount),
            el("div", { class: "field currency" }, this.#currency),
          ),
          field(t("What is it for?"), this.#note),
          this.#ways,
          this.#fields,
        ),
      ),
      el("div", { class: "sheet-foot" }, el("button", { class: "button primary wide", text: t("Send request") })),
    );
    form.addEventListener("input", ({ target }) => showProblem(/** @type {HTMLElement} */ (target), ""));
    this.replaceChildren(sheetBar(t("Payment request")), form);
    this.#chooseWay(this.#way);
  }

  /** Fills in the account of the user's last request in this conversation. */
  #fillFromLastRequest() {
    const { messages } = this.chat.talk(this.detail.conv);
    const me = this.chat.me.value?.user ?? "";
    const last = messages.value.findLast(
      ({ kind, from, erased }) => kind === "payment-request" && from === me && !erased,
    );
    const { transfer, currency = "EUR" } = (last && paymentOf(last.body)) || {};
    this.#name.value = transfer?.name ?? this.chat.person(me).value.name ?? "";
    this.#iban.value = transfer ? ibanText(transfer.iban) : "";
    if (CURRENCIES.includes(currency)) this.#currency.value = currency;
    if (last && !transfer) this.#way = "link";
  }

  /** @param {"transfer" | "link"} way */
  #chooseWay(way) {
    this.#way = way;
    this.#ways.replaceChildren(
      .../** @type {const} */ ([
        ["transfer", t("Bank transfer")],
        ["link", t("Payment link")],
      ]).map(([value, text]) =>
        el("button", {
          type: "button",
          text,
          "aria-pressed": value === way,
          onclick: () => {
            this.#chooseWay(value);
            /** @type {HTMLElement | null} */ (this.#ways.querySelector("[aria-pressed=true]"))?.focus();
          },
        }),
      ),
    );
    // Codes of banks exist only for euros.
    this.#currency.disabled = way === "transfer";
    if (way === "transfer") this.#currency.value = "EUR";
    this.#fields.replaceChildren(
      ...(way === "transfer"
        ? [
            field(t("Account holder"), this.#name),
            field(t("IBAN"), this.#iban),
            el("p", { class: "note", text: t("The others get a QR code for their banking app.") }),
          ]
        : [
            field(t("Link"), this.#link),
            el("p", { class: "note", text: t("A link of your payment service. The others open it in their own app.") }),
          ]),
    );
  }

  #submit() {
    const currency = this.#currency.value;
    const amount = readAmount(this.#amount.value, currency);
    const iban = ibanOf(this.#iban.value);
    const link = linkOf(this.#link.value.trim());
    const isTransfer = this.#way === "transfer";
    const note = this.#note.value.trim();
    const example = amountText({ amount: digitsOf(currency) ? "12.50" : "1250", currency });
    const problems = [
      showProblem(this.#amount, amount ? "" : t("Enter an amount such as {example}.", { example })),
      isTransfer && showProblem(this.#name, this.#name.value.trim() ? "" : t("Enter the name of the account holder.")),
      isTransfer &&
        showProblem(
          this.#iban,
          iban
            ? ""
            : this.#iban.value.trim()
              ? t("This is not a valid IBAN. Check it for a wrong or missing digit.")
              : t("Enter your IBAN."),
        ),
      !isTransfer && showProblem(this.#link, link ? "" : t("Enter a link that begins with https://.")),
    ];
    const wrong = problems.find(Boolean);
    if (wrong) return wrong.focus();
    const way = isTransfer
      ? { epc: epcOf({ name: this.#name.value, iban: iban ?? "", amount: amount ?? "", note }) }
      : { link: link?.href };
    const body = JSON.stringify({ amount, currency, note: note || undefined, ...way });
    const talk = this.chat.talk(this.detail.conv);
    const ttl = disappearing(talk);
    // `talk.send` would end the draft of a text.
    sendOnce(talk, { kind: "payment-request", body, ...(ttl && { ttl }) }, newCid()).catch(() => {
      // The row of the message shows a refusal.
    });
    closeSheet(this);
    const input = document.querySelector("compose-box");
    if (input) emit(input, "message-sent");
  }
}
customElements.define("payment-sheet", PaymentSheet);

/** @param {string} label @param {HTMLInputElement} input */
function field(label, input) {
  return el("label", { class: "field" }, el("span", { text: label }), input);
}

/**
 * Shows what is wrong with a field, or nothing. Returns the field if something is wrong.
 *
 * @param {HTMLElement} input
 * @param {string} problem
 */
function showProblem(input, problem) {
  const place = input.closest(".field");
  place?.querySelector(".error")?.remove();
  place?.classList.toggle("with-error", !!problem);
  input.removeAttribute("aria-invalid");
  input.removeAttribute("aria-describedby");
  if (!problem) return undefined;
  const note = el("small", {
    class: "error",
    role: "alert",
    id: `error-${Math.random().toString(36).slice(2)}`,
    text: problem,
  });
  place?.append(note);
  input.setAttribute("aria-invalid", "true");
  input.setAttribute("aria-describedby", note.id);
  return input;
}
