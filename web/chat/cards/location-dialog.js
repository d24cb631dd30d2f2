// Location dialog: shows the position of the device before it is sent. The user can enter another one.

import { t } from "../i18n/translation.js";
import { accuracyText } from "../messages/card-node.js";
import { coordinatesText, parseCoordinates } from "../messages/card-text.js";
import { el } from "../ui/element.js";
import { ask } from "../ui/sheet.js";

/** Time for the device to find its position, in milliseconds. */
const TIMEOUT_MS = 20_000;

/** @returns {Promise<import("../messages/card-text.js").Place | undefined>} */
export async function askLocation() {
  const input = el("input", { dir: "ltr", autocomplete: "off", maxLength: 60 });
  // With the focus in the field, a phone would open its keyboard.
  const status = el("p", { role: "status", tabIndex: -1, autofocus: true, text: t("Finding your location…") });
  const field = el("label", { class: "field" }, el("span", { text: t("Latitude and longitude") }), input);
  const form = el("form", { onsubmit: (/** @type {Event} */ event) => event.preventDefault() }, status, field);
  /** @type {import("../messages/card-text.js").Place | undefined} */
  let place;
  let isTyped = false;
  input.addEventListener("input", () => {
    isTyped = true;
    place = parseCoordinates(input.value);
    status.textContent = t("Enter two numbers, such as {example}.", { example: "\u206648.8584, 2.2945\u2069" });
  });
  const watch = navigator.geolocation.watchPosition(
    ({ coords: { latitude: lat, longitude: lon, accuracy } }) => {
      if (isTyped) return;
      place = { lat, lon, accuracy };
      input.value = coordinatesText(place);
      status.textContent = accuracyText(accuracy);
      form.dispatchEvent(new Event("input"));
    },
    (error) => {
      if (isTyped || place) return;
      status.textContent =
        error.code === error.PERMISSION_DENIED
          ? t("Rookery has no access to your location. Allow it in the browser’s settings, or enter coordinates.")
          : t("Your location was not found. Turn on location services, or enter coordinates.");
    },
    { enableHighAccuracy: true, timeout: TIMEOUT_MS },
  );
  const choices = [{ value: "send", label: t("Send") }];
  const answer = await ask({ title: t("Send location"), content: form, choices, ready: () => !!place });
  navigator.geolocation.clearWatch(watch);
  return answer ? place : undefined;
}
