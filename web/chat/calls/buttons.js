// Buttons that start a call, or join the one of a group.

import { running } from "./running-calls.js";
import { el, emit, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { formatNumber, t } from "../i18n/translation.js";

export class CallButtons extends LiveElement {
  /** Set before the element is connected. @type {import("../../client/rookery.js").Conv} */
  conv = /** @type {any} */ (undefined);

  connectedCallback() {
    const { conv } = this;
    const tool = (/** @type {string} */ name, /** @type {string} */ label, /** @type {boolean} */ video) =>
      el(
        "button",
        {
          type: "button",
          class: `icon-button ${name}`,
          title: label,
          "aria-label": label,
          onclick: () => emit(this, "start-call", { conv, video }),
        },
        icon(name),
      );
    const start = [tool("phone", t("Voice call"), false), tool("video", t("Video call"), true)];
    if (conv.startsWith("u:")) return this.replaceChildren(...start);
    this.watch(running, (calls) => {
      const call = calls.get(conv);
      const count = Object.keys(call?.people ?? {}).length;
      this.replaceChildren(
        ...(call
          ? [
              el(
                "button",
                {
                  type: "button",
                  class: "button join-call",
                  "aria-label": t("{count, plural, one {Join the call: # person} other {Join the call: # people}}", {
                    count,
                  }),
                  onclick: () => emit(this, "start-call", { conv, video: call.video }),
                },
                icon(call.video ? "video" : "phone"),
                t("Join"),
                el("b", { text: formatNumber(count) }),
              ),
            ]
          : start),
      );
    });
  }
}
customElements.define("call-buttons", CallButtons);
