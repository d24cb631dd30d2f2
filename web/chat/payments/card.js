// Card of a payment request. It opens the payer's own app, or shows a QR code for it. The chat itself moves no money.

import { bodyOf } from "../../client/internal.js";
import { bdi, el, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { textNodes } from "../messages/message-nodes.js";
import { amountText, ibanText, paymentOf } from "./rules.js";
import { copy } from "../ui/toast.js";
import { t } from "../i18n/translation.js";

/** Shows the request in the attribute `data-body`. */
export class PaymentCard extends LiveElement {
  connectedCallback() {
    const { body = "" } = this.dataset;
    const payment = paymentOf(body);
    if (!payment) {
      // Another program has written something else. Readers can still make sense of it.
      this.className = "plain";
      this.dir = "auto";
      this.replaceChildren(...textNodes(body, [], (user) => user));
      return;
    }
    const { note, link, transfer } = payment;
    this.replaceChildren(
      el("small", {}, icon("money"), t("Payment request")),
      el("b", { class: "amount", text: amountText(payment) }),
      note ? el("p", { dir: "auto", text: note }) : "",
    );
    if (transfer) {
      const { name, iban } = transfer;
      const picture = el("img", {
        class: "qr",
        alt: t("QR code for your banking app: {amount} to {name}", { amount: amountText(payment), name }),
        width: 184,
        height: 184,
      });
      void import("../ui/qr-code.js")
        .then(({ drawCode, qrCode }) => {
          picture.src = drawCode(qrCode(bodyOf("payment-request", body).epc ?? ""));
        })
        .catch((error) => {
          console.warn("cannot show the QR code:", error);
          picture.remove();
        });
      this.append(
        picture,
        el("p", { class: "hint-line", text: t("Scan it with your banking app, or copy the account number.") }),
        el(
          "button",
          {
            type: "button",
            class: "account",
            "data-for": "iban",
            title: t("Copy account number"),
            onclick: () => void copy(iban, t("Account number copied")),
          },
          el("span", {}, el("b", {}, bdi(name)), el("span", { text: ibanText(iban), dir: "ltr" })),
          icon("copy"),
        ),
      );
    }
    if (link) {
      this.append(
        el("a", {
          class: "button primary",
          href: link.href,
          target: "_blank",
          rel: "noopener noreferrer",
          text: t("Open payment page"),
        }),
        el("small", { class: "host" }, icon("link"), bdi(link.host)),
      );
    }
  }
}
customElements.define("payment-card", PaymentCard);
