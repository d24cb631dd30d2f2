// Kind `location`, which other clients write. This chat sends a place as a text of a fixed form.

import { t } from "../../i18n/translation.js";
import { locationOf, locationText } from "../card-text.js";

/** @import { Kind } from "./table.js" */

/** Returns the text of a card with the same place. @param {string} body */
function cardOf(body) {
  const place = locationOf({ kind: "location", body });
  return place ? locationText(place) : "";
}

/** Returns the known fields of a valid body. @param {string} body */
function fieldsOf(body) {
  const place = locationOf({ kind: "location", body });
  return place && { lat: place.lat, lon: place.lon, accuracy_m: place.accuracy };
}

/** @type {Kind} */
export const location = {
  accepts: (message) => !!locationOf(message),
  preview: () => `📍 ${t("Location")}`,
  sign: () => ({}),
  searchText: ({ body }) => cardOf(body),
  forward: ({ body }) => body,
  isEditable: false,
  isWithheld: false,
  export: ({ body }) => ({ text: cardOf(body), location: fieldsOf(body) }),
  import(fields) {
    // Earlier releases have written the body as the text.
    const body = fields.location ? JSON.stringify(fields.location) : `${fields.text}`;
    const place = fieldsOf(body);
    return place && { text: cardOf(body), content: { kind: "location", body: JSON.stringify(place) } };
  },
};
