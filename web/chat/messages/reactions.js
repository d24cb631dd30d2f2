// Reactions to one message, as a row of buttons.

import { formatList, formatNumber, t } from "../i18n/translation.js";
import { el, emit } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { toastError } from "../ui/toast.js";
import { canSend } from "./permissions.js";

/** @import { Message } from "../../client/rookery.js" */
/** @import { Context } from "./message-row.js" */

/** A click adds or removes the user's reaction. A tap, and a click of a user who cannot react, lists the people. @param {Message} message @param {Pick<Context, "me" | "nameOf" | "talk">} context */
export function reactionsNode(message, { me, nameOf, talk }) {
  if (!message.reactions.length || message.erased) return undefined;
  const canReact = canSend(talk, ".reaction");
  return el(
    "div",
    { class: "reactions" },
    ...message.reactions.map(({ emoji, users, unencrypted }) => {
      const own = users.includes(me);
      const list = formatList(users.map((user) => (user === me ? t("You") : nameOf(user))));
      const names = unencrypted ? t("{names} (not encrypted)", { names: list }) : list;
      return el(
        "button",
        {
          type: "button",
          class: "reaction",
          title: names,
          "aria-label": `${emoji} ${names}`,
          "aria-pressed": canReact ? own : undefined,
          "data-for": `${message.key} ${emoji}`,
          // A finger gets no tooltip.
          onclick: (/** @type {PointerEvent} */ { pointerType }) =>
            !canReact || pointerType === "touch" || matchMedia("(hover: none)").matches
              ? emit(document.body, "open-sheet", { name: "message-info", message })
              : void talk.react(message, own ? "" : emoji).catch(toastError),
        },
        el("span", { text: emoji }),
        users.length > 1 ? ` ${formatNumber(users.length)}` : null,
        unencrypted && icon("lock-open"),
      );
    }),
  );
}
