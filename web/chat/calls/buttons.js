// Buttons that start a call, or join the one of a group.

import { running } from "./running-calls.js";
import { el, emit, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { formatNumber, t } from "../i18n/translation.js";
import { openMenu } from "../ui/menu.js";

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
    start.unshift(menuButton(conv));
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

/** Returns one button for both kinds of calls. On a phone, it leaves room for a group's title. @param {string} conv */
function menuButton(conv) {
  const label = t("Start a call");
  const start = (/** @type {boolean} */ video) => () => emit(document.body, "start-call", { conv, video });
  const button = el(
    "button",
    { type: "button", class: "icon-button call-choice", "aria-label": label, "aria-haspopup": "menu" },
    icon("phone"),
  );
  button.addEventListener("click", () =>
    openMenu(button, [
      { label: t("Voice call"), icon: "phone", run: start(false) },
      { label: t("Video call"), icon: "video", run: start(true) },
    ]),
  );
  return button;
}
