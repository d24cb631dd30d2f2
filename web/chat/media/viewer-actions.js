// Actions of the viewer: the reactions to the shown picture, and a row of buttons from the table of actions.

import { openReactions } from "../actions/menu.js";
import { canReact, offerOf, offersOf } from "../actions/table.js";
import { t } from "../i18n/translation.js";
import { reactionsNode } from "../messages/reactions.js";
import { el } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { openMenu } from "../ui/menu.js";
import { refill } from "../ui/sheet-page.js";

/** @import { Message } from "../../client/rookery.js" */
/** @import { Offer, Place } from "../actions/table.js" */
/** @typedef {Pick<Offer, "icon" | "label"> & { name: string, run: (button: HTMLElement) => void }} Tool */

export class ViewerActions {
  #reactions = el("div");
  #buttons = el("div", { class: "viewer-buttons" });
  element = el("div", { class: "viewer-actions" }, this.#reactions, this.#buttons);
  /** @type {Tool[]} */
  #tools = [];
  #place;
  #close;

  /** @param {Place} place @param {() => void} close Closes the viewer. */
  constructor(place, close) {
    this.#place = place;
    this.#close = close;
  }

  /** @param {Message} message */
  show(message) {
    refill(this.#reactions, reactionsNode(message, this.#place));
    const before = this.#tools;
    this.#tools = this.#toolsFor(message);
    // Buttons that stay keep a tap that has begun, and get the focus back from their menu.
    if (`${before.map(({ name }) => name)}` === `${this.#tools.map(({ name }) => name)}`) return;
    const buttons = this.#tools.map(({ name, label, icon: image }, index) => {
      const properties = { type: "button", class: "icon-button", title: label, "aria-label": label, "data-for": name };
      const button = el("button", properties, icon(image));
      button.addEventListener("click", () => this.#tools[index].run(button));
      return button;
    });
    refill(this.#buttons, ...buttons);
  }

  /** @param {Message} message @returns {Tool[]} */
  #toolsFor(message) {
    const place = this.#place;
    const reply = offerOf("reply", [message], place);
    const deletions = offersOf([message], place, ["discard", "deleteForMe", "erase"]);
    /** @type {(Tool | false | undefined)[]} */
    const tools = [
      reply && {
        ...reply,
        run: () => {
          // The input cannot take the focus below a modal dialog.
          this.#close();
          reply.run();
        },
      },
      canReact(message, place) && {
        name: "react",
        icon: "smile",
        label: t("React"),
        run: (button) => openReactions(message, place, button),
      },
      ...offersOf([message], place, ["showInChat", "forward", "share", "save"]),
      { name: "delete", icon: "trash", label: t("Delete"), run: (button) => openMenu(button, deletions) },
    ];
    return tools.filter((tool) => !!tool);
  }
}
