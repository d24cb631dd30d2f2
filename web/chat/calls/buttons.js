// Buttons that start a call, or join the one of a group.

import { running } from "./running-calls.js";
import { canStartCall } from "../messages/permissions.js";
import { el, emit, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { formatNumber, t } from "../i18n/translation.js";
import { openMenu } from "../ui/menu.js";

export class CallButtons extends LiveElement {
  /** Set before the element is connected. @type {import("../../client/rookery.js").Talk} */
  talk = /** @type {any} */ (undefined);

  connectedCallback() {
    const { talk } = this;
    const { conv } = talk;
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
    const show = () => {
      const call = running.value.get(conv);
      if (call) this.replaceChildren(joinButton(conv, call));
      else if (!canStartCall(talk)) this.replaceChildren();
      // The buttons keep the focus.
      else if (!this.contains(start[0])) this.replaceChildren(...start);
    };
    this.watch(running, show);
    this.watch(/** @type {import("../../client/rookery.js").GroupTalk} */ (talk).group, show);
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

/** @param {string} conv @param {import("./running-calls.js").Running} call */
function joinButton(conv, { people, video }) {
  const count = Object.keys(people).length;
  return el(
    "button",
    {
      type: "button",
      class: "button join-call",
      "aria-label": t("{count, plural, one {Join the call: # person} other {Join the call: # people}}", { count }),
      onclick: () => emit(document.body, "start-call", { conv, video }),
    },
    icon(video ? "video" : "phone"),
    t("Join"),
    el("b", { text: formatNumber(count) }),
  );
}
