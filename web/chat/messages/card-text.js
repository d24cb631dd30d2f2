// Card texts: locations and contacts are texts of a fixed form, so every client can show, forward and export them.

import { asciiDigits, bodyOf } from "../../client/internal.js";

/** Degrees, and the accuracy in metres. @typedef {{ lat: number, lon: number, accuracy?: number }} Place */
/** @typedef {{ user: string, name: string }} Contact */
/** @typedef {Pick<import("../../client/rookery.js").Message, "kind" | "body">} Content */

const LOCATION = /^📍 https:\/\/www\.openstreetmap\.org\/\?mlat=([-\d.]+)&mlon=([-\d.]+)&zoom=16(?: \(±(\d+) m\))?$/u;
const CONTACT = /^👤 (.{1,256}) \(@([a-z0-9._-]{1,64})\)$/u;
const PHONE_CONTACT = /^👤 (.{1,256}?) \(([+(\d][\d ().-]{3,28}\d)\)$/u;
/** Two numbers. A comma between digits is a decimal comma if something else separates the numbers. */
const COORDINATES = /^([-+]?\d+(?:[.,]\d+)?)°? ?[NS]?[\s,;،、]+([-+]?\d+(?:[.,]\d+)?)°? ?[EW]?$/i;

/** Five decimals are about a metre. @param {number} value */
const degrees = (value) => value.toFixed(5);

/** @param {Place} place */
export const coordinatesText = ({ lat, lon }) => `${degrees(lat)}, ${degrees(lon)}`;

/** @param {Place} place */
export const mapAddress = ({ lat, lon }) =>
  `https://www.openstreetmap.org/?mlat=${degrees(lat)}&mlon=${degrees(lon)}&zoom=16`;

/** @param {Place} place */
export const locationText = (place) =>
  `📍 ${mapAddress(place)}${place.accuracy ? ` (±${Math.ceil(place.accuracy)} m)` : ""}`;

/** @param {Contact} contact */
export const contactText = ({ user, name }) => `👤 ${name.replace(/\s+/g, " ").trim() || user} (@${user})`;

/** Card of a person without an account. @param {string} name @param {string} phone */
export const phoneContactText = (name, phone) => `👤 ${name.replace(/\s+/g, " ") || phone} (${phone})`;

/** @param {number} lat @param {number} lon @param {number} [accuracy] @returns {Place | undefined} */
function validPlace(lat, lon, accuracy = 0) {
  if (![lat, lon].every(Number.isFinite) || Math.abs(lat) > 90 || Math.abs(lon) > 180) return undefined;
  return { lat, lon, ...(Number.isFinite(accuracy) && accuracy > 0 && { accuracy }) };
}

/** Reads latitude and longitude as people type them. @param {string} text */
export function parseCoordinates(text) {
  const plain = asciiDigits(text)
    .normalize("NFKC")
    .replaceAll("٫", ".")
    .replace(/[()]/g, "")
    .replaceAll("−", "-")
    .trim();
  const [, lat, lon] = (COORDINATES.exec(plain) ?? []).map((part) => Number(part.replace(",", ".")));
  return validPlace(/s/i.test(plain) ? -Math.abs(lat) : lat, /w/i.test(plain) ? -Math.abs(lon) : lon);
}

/** Returns the place of a location card, or of a message of the kind `location`. @param {Content} message */
export function locationOf({ kind, body }) {
  const found = kind === "text" && LOCATION.exec(body);
  if (found) return validPlace(Number(found[1]), Number(found[2]), Number(found[3]));
  if (kind !== "location") return undefined;
  const { lat = NaN, lon = NaN, accuracy_m } = bodyOf(kind, body);
  return validPlace(lat, lon, accuracy_m);
}

/** @param {Content} message @returns {Contact | undefined} */
export function contactOf({ kind, body }) {
  const found = kind === "text" && CONTACT.exec(body);
  return found ? { name: found[1], user: found[2] } : undefined;
}

/** @param {Content} message */
export function phoneContactOf({ kind, body }) {
  const found = kind === "text" && PHONE_CONTACT.exec(body);
  return found ? { name: found[1], phone: found[2] } : undefined;
}
