// A line above the conversations on a page at a former address of the chat. At the present address, it stays hidden, and
// answers the questions of such pages.

import { encryption } from "../encryption/encryption.js";
import { t, tNodes } from "../i18n/translation.js";
import { onMove, readMoves } from "../recovery/move-messages.js";
import { bdi, el, emit, LiveElement } from "../ui/element.js";
import { movedTo } from "../ui/server.js";

/** @import { Chat } from "../../client/rookery.js" */
/** @import { Client } from "../../client/internal.js" */
/** @import { Encryption } from "../../e2ee/seal.js" */

export class MovedLine extends LiveElement {
  /** Set before the element is connected. @type {Chat} */
  chat = /** @type {any} */ (undefined);
  /** Ids of the questions that this page has taken up. @type {Set<string>} */
  #answered = new Set();
  #removed = new AbortController();

  async connectedCallback() {
    const url = await movedTo();
    if (!this.isConnected) return;
    if (url) return this.#show(url);
    const chat = /** @type {Client} */ (this.chat);
    this.onDisconnect(() => this.#removed.abort());
    this.watch(encryption, (running) => {
      if (!running) return;
      const answer = () =>
        void this.#answer(chat, running).catch((error) => console.warn("cannot read the questions of a move:", error));
      this.onDisconnect(onMove(chat, answer));
      this.watch(running.device, answer);
      this.watch(chat.link, answer);
    });
  }

  /** @param {string} url */
  #show(url) {
    const address = el("a", { href: `${url}/chat/`, target: "_blank" }, bdi(new URL(url).host));
    const onclick = () => emit(this, "open-sheet", { name: "move", url });
    this.replaceChildren(
      el("span", {}, ...tNodes("This chat has moved to {address}.", { address })),
      el("button", { type: "button", text: t("Move now"), onclick }),
    );
    this.role = "status";
    this.className = "moved-line shown";
  }

  /** @param {Client} chat @param {Encryption} running */
  async #answer(chat, running) {
    if (running.device.value.state !== "active" || chat.link.value.state !== "live") return;
    const { questions } = await readMoves(chat);
    for (const question of new Map(questions.map((each) => [each.device, each])).values()) {
      if (question.device === chat.me.value?.device || this.#answered.has(question.id)) continue;
      this.#answered.add(question.id);
      import("../recovery/move-transfer.js")
        .then(({ answerQuestion }) => answerQuestion(chat, running, question, this.#removed.signal))
        .catch((error) => {
          // The next connection tries again.
          this.#answered.delete(question.id);
          console.warn("cannot compare with the old device:", error);
        });
    }
  }
}
customElements.define("moved-line", MovedLine);
