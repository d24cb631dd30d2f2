// Notice above the input: members of an encrypted group cannot read its new messages.

import { isInvented } from "../demo/demo.js";
import { listNodes, t, tNodes } from "../i18n/translation.js";
import { bdi, el, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { plainName } from "../ui/names.js";
import { encryptionOf } from "./encryption.js";

/** Members that the notice names. */
const NAMES_MAX = 3;

export class LeftOutNotice extends LiveElement {
  /** Set before the element is connected. @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);
  /** Set before the element is connected. @type {import("../../client/rookery.js").Conv} */
  conv = /** @type {any} */ (undefined);
  #shown = "";

  connectedCallback() {
    this.role = "status";
    this.watch(encryptionOf(this.conv), (state) => {
      const leftOut = state.leftOut.filter((user) => !isInvented(this.chat.me.value?.user ?? "", user));
      if (leftOut.join() === this.#shown) return;
      this.#shown = leftOut.join();
      this.replaceChildren(...(leftOut.length ? [icon("key"), this.#sentence(leftOut)] : []));
    });
  }

  /** @param {readonly string[]} users */
  #sentence(users) {
    const named = users.slice(0, NAMES_MAX).map((user) => this.#name(user));
    const count = users.length - named.length;
    const others = count ? [t("{count, plural, one {# other member} other {# other members}}", { count })] : [];
    return el(
      "span",
      {},
      ...tNodes(
        "{count, plural, one {{names} needs} other {{names} need}} to open Rookery to read new messages. The group stays encrypted.",
        { names: listNodes([...named, ...others], "conjunction"), count: users.length },
      ),
    );
  }

  /** Adds the user name, because a member can choose the name of another one. @param {string} user */
  #name(user) {
    const element = el("span", {});
    this.watch(this.chat.person(user), (person) => {
      const name = plainName(person);
      element.replaceChildren(...(name === user ? [] : [bdi(name), " "]), bdi(`@${user}`));
    });
    return element;
  }
}
customElements.define("left-out-notice", LeftOutNotice);
