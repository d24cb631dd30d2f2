// Timer in the bar of a conversation, while its messages disappear. It opens the setting, for those who may change it.

import { t } from "../i18n/translation.js";
import { disappearing } from "../messages/disappearing.js";
import { el, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { toast } from "../ui/toast.js";
import { duration, shortDuration } from "../messages/duration.js";
import { canSend } from "../messages/permissions.js";

export class TimerButton extends LiveElement {
  /** Set before the element is connected. @type {import("../../client/rookery.js").Talk} */
  talk = /** @type {any} */ (undefined);
  #seconds = 0;

  connectedCallback() {
    this.watch(this.talk.timer, () => this.#show());
    this.watch(this.talk.messages, () => this.#show());
  }

  #show() {
    const seconds = disappearing(this.talk);
    if (seconds === this.#seconds) return;
    this.#seconds = seconds;
    if (!seconds) return this.replaceChildren();
    const label = t("Messages disappear after {time}", { time: duration(seconds) });
    const open = () =>
      canSend(this.talk, ".timer")
        ? import("../messages/talk-menu.js").then(({ askDisappearing }) => askDisappearing(this.talk))
        : toast(label);
    this.replaceChildren(
      el(
        "button",
        { type: "button", class: "icon-button", title: label, "aria-label": label, onclick: open },
        icon("timer"),
        el("small", { text: shortDuration(seconds) }),
      ),
    );
  }
}
customElements.define("timer-button", TimerButton);
