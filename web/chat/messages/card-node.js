// Card of a location or a contact. Showing it loads nothing.

import { t } from "../i18n/translation.js";
import { avatar } from "../ui/avatar.js";
import { el, emit } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { contactOf, coordinatesText, locationOf, mapAddress, phoneContactOf } from "./card-text.js";

/** @param {number} metres */
export const accuracyText = (metres) =>
  t("{count, plural, one {Accurate to # metre} other {Accurate to # metres}}", { count: Math.ceil(metres) });

/**
 * Returns the card of a message, if it is one.
 *
 * @param {import("./card-text.js").Content} message @param {boolean} [isRequest] In a message request, a card opens nothing.
 */
export function cardNode(message, isRequest) {
  const [place, contact, phone] = [locationOf(message), contactOf(message), phoneContactOf(message)];
  const card = place ? locationParts(place) : contact ? contactParts(contact) : phone && phoneParts(phone);
  if (!card) return undefined;
  return el("div", { class: "message-card" }, card.sign, el("div", {}, ...card.lines), !isRequest && card.action);
}

/** @param {import("./card-text.js").Place} place */
function locationParts(place) {
  const href = mapAddress(place);
  return {
    sign: el("span", { class: "round-icon tint-3" }, icon("place")),
    lines: [
      el("b", { text: t("Location") }),
      el("small", { dir: "ltr", text: coordinatesText(place) }),
      place.accuracy ? el("small", { text: accuracyText(place.accuracy) }) : null,
    ],
    action: el("a", { href, target: "_blank", rel: "noopener noreferrer", text: t("Open in OpenStreetMap") }),
  };
}

/** A sender can invent the name, so the card shows the user name and leads to the real profile. @param {import("./card-text.js").Contact} contact */
function contactParts({ user, name }) {
  const onclick = () => emit(document.body, "open-sheet", { name: "person", user });
  return {
    sign: avatar({ title: name, id: user, size: 44 }),
    lines: [el("b", { dir: "auto", text: name }), el("small", { dir: "ltr", text: `@${user}` })],
    action: el("button", { type: "button", "data-for": "contact", text: t("View contact"), onclick }),
  };
}

/** @param {{ name: string, phone: string }} contact */
function phoneParts({ name, phone }) {
  return {
    sign: avatar({ title: name, id: phone, size: 44 }),
    lines: [el("b", { dir: "auto", text: name }), el("small", { dir: "ltr", text: phone })],
    action: el("a", { href: `tel:${phone.replace(/\(0\)|[^+\d]/g, "")}`, text: t("Call this number") }),
  };
}
