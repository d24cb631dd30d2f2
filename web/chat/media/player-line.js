// A line above the conversations that controls a playing message while the page does not show its row.

import { t } from "../i18n/translation.js";
import { authorOf } from "../messages/message-text.js";
import { bdi, el, emit, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { player } from "./voice-player.js";

export class PlayerLine extends LiveElement {
  #toggle = el("button", { type: "button", class: "icon-button", onclick: () => this.#play() });
  #title = el("button", { type: "button", class: "title", title: t("Show in chat"), onclick: () => this.#reveal() });
  #close = el(
    "button",
    { type: "button", class: "icon-button", "aria-label": t("Close"), onclick: () => player.stop() },
    icon("close"),
  );

  connectedCallback() {
    this.role = "group";
    this.ariaLabel = t("Voice message");
    this.hidden = true;
    // The rows follow the player first. One that renders again leaves the page for a moment.
    const update = () => queueMicrotask(() => this.#show());
    this.listen(player, "change", update);
    this.listen(player, "rows", update);
    // The user has logged out.
    this.onDisconnect(() => player.stop());
  }

  #show() {
    const { current, isPlaying } = player;
    const isShown = current && !document.querySelector("voice-message.current");
    this.hidden = !isShown;
    if (!isShown) return this.replaceChildren();
    const { nameOf, me } = current.context;
    const author = authorOf(current.message);
    this.#toggle.replaceChildren(icon(isPlaying ? "pause" : "play"));
    this.#toggle.ariaLabel = isPlaying ? t("Pause") : t("Play");
    this.#title.replaceChildren(el("b", {}, bdi(author === me ? t("You") : nameOf(author))), " ", t("Voice message"));
    if (!this.hasChildNodes()) this.append(this.#toggle, this.#title, this.#close);
  }

  #play() {
    const { current } = player;
    if (current) void player.play(current.message, current.context);
  }

  #reveal() {
    const { conv, mid } = player.current?.message ?? {};
    if (conv) emit(this, "open-talk", { conv, mid });
  }
}
customElements.define("player-line", PlayerLine);
