// Prompt owner: gathers the facts for the rules, and shows their plan. No other part decides which prompt appears.

import { isPublicAccount } from "../demo/demo.js";
import { t } from "../i18n/translation.js";
import { isKept, keepingAdvice } from "../list/persistence.js";
import { turnOnNotifications } from "../notifications/notifications.js";
import { reachability, REMEDIES } from "../notifications/reachability.js";
import { BackupOffer } from "../recovery/backup-offer.js";
import { LiveElement } from "../ui/element.js";
import { install, installPrompt } from "../ui/installation.js";
import { toastError } from "../ui/toast.js";
import { promptCard, promptLine } from "./cards.js";
import { dismiss, dismissalsOf, dismissIfIgnored, restoreLine } from "./dismissals.js";
import { planOf } from "./rules.js";

/** @import { Chat } from "../../client/rookery.js" */
/** @import { TalkList } from "../list/talk-list.js" */
/** @import { Content } from "./cards.js" */
/** @import { Facts, Prompt } from "./rules.js" */

const narrow = matchMedia("(width < 700px)");

/** Stands after the alerts, above both the list and the conversation. Its own content is the prompt of a conversation. */
export class PromptOwner extends LiveElement {
  /** Set before the element is connected. @type {Chat} */
  chat = /** @type {any} */ (undefined);
  /** Set before the element is connected. @type {TalkList} */
  list = /** @type {any} */ (undefined);
  /** @type {BackupOffer | undefined} */
  #backup;
  /** @type {Prompt | undefined} */
  #shown;
  /** Description of the content of each place. An unchanged content keeps its focus. @type {Map<Element, string>} */
  #drawn = new Map();

  connectedCallback() {
    this.role = "status";
    const show = () => this.#show();
    this.#backup = new BackupOffer(this, this.chat, show);
    let before = reachability.value;
    this.watch(reachability, (state) => {
      // Each start is `on` until a subscription has failed.
      if (state === "on" && before !== "on") restoreLine();
      before = state;
      show();
    });
    this.watch(installPrompt, show);
    this.watch(isKept, show);
    this.listen(narrow, "change", show);
    this.listen(window, "storage", show);
    const observer = new MutationObserver(show);
    observer.observe(this.#alertPlace, { childList: true, subtree: true, attributeFilter: ["class"] });
    observer.observe(this.#app, { attributeFilter: ["class"] });
    this.onDisconnect(() => observer.disconnect());
  }

  get #alertPlace() {
    return /** @type {HTMLElement} */ (this.parentElement);
  }

  get #app() {
    return /** @type {HTMLElement} */ (this.list.parentElement);
  }

  /** @param {HTMLElement[]} alerts @returns {Facts} */
  #facts(alerts) {
    const { user = "", device = "" } = this.chat.me.value ?? {};
    return {
      reachability: reachability.value,
      canInstall: !!installPrompt.value,
      backup: this.#backup?.state ?? "unknown",
      mayLoseChats: isKept.value === false && !!keepingAdvice(),
      dismissed: dismissalsOf(device),
      isVisitor: isPublicAccount(user),
      alerts: alerts.map(({ localName }) => localName),
      screen: !narrow.matches ? "wide" : this.#app.classList.contains("talking") ? "conversation" : "list",
    };
  }

  /** @returns {void} */
  #show() {
    if (!this.isConnected) return;
    const alerts = /** @type {HTMLElement[]} */ ([...this.#alertPlace.querySelectorAll(":scope > .shown")]);
    const facts = this.#facts(alerts);
    const { prompt, hasLine, hasFirstSteps, alerts: visible } = planOf(facts, this.#shown);
    const precedesBackup = prompt && prompt !== "backup" && prompt !== "storage";
    if (precedesBackup && dismissIfIgnored(prompt === "notifications" ? prompt : "install")) return this.#show();
    this.#shown = prompt;
    for (const alert of alerts) alert.toggleAttribute("data-waiting", !visible.includes(alert.localName));
    const content = prompt && this.#contentOf(prompt);
    const [inTalk, inList] = facts.screen === "conversation" ? [content] : [undefined, content];
    this.#draw(this, inTalk, ({ title, accept, decline }) =>
      promptLine(accept && title ? title : REMEDIES["not-installed"], accept, decline.run),
    );
    this.#draw(this.list.offer, inList, promptCard);
    this.#draw(this.list.statusLine, hasLine && facts.reachability !== "on" && facts.reachability, (state) =>
      promptLine(REMEDIES[state], state === "not-asked" ? this.#turnOn : undefined, () => this.#dismiss("line", state)),
    );
    this.list.steps.hidden = !hasFirstSteps;
  }

  /** @template T @param {Element} place @param {T | false | undefined} content @param {(content: T) => Node} render */
  #draw(place, content, render) {
    const description = content ? JSON.stringify(content) : "";
    if (description === (this.#drawn.get(place) ?? "")) return;
    this.#drawn.set(place, description);
    place.replaceChildren(...(content ? [render(content)] : []));
  }

  /** @param {Parameters<typeof dismiss>} given */
  #dismiss(...given) {
    dismiss(...given);
    this.#show();
  }

  #turnOn = { label: t("Turn on"), run: () => void turnOnNotifications(this.chat).catch(toastError) };

  /** @param {Prompt} prompt @returns {Content | undefined} */
  #contentOf(prompt) {
    const advised = () => this.#dismiss("install");
    const understood = { label: t("Got it"), run: advised };
    switch (prompt) {
      case "home-screen":
        return {
          name: t("Install Rookery"),
          title: t("Install Rookery to get notifications"),
          text: keepingAdvice(),
          decline: understood,
        };
      case "notifications":
        return {
          name: t("Get notified"),
          title: t("Get notified of messages and calls?"),
          text: t("Otherwise you see them only when you open Rookery."),
          accept: this.#turnOn,
          decline: { label: t("Not now"), run: () => this.#dismiss("notifications") },
        };
      case "install":
        return {
          name: t("Install Rookery"),
          title: t("Install Rookery on this device?"),
          text: t("It gets its own icon, and your chats are safer from deletion."),
          accept: { label: t("Install"), run: () => void install().catch(toastError).then(advised) },
          decline: { label: t("Not now"), run: advised },
        };
      case "backup":
        return this.#backup?.content;
      case "storage":
        return { name: t("Storage"), text: keepingAdvice(), decline: understood };
    }
  }
}
customElements.define("prompt-owner", PromptOwner);
