// Client fields: the parts of a message's `client` that the chat computes with. Other programs can write any value there,
// so the reader leaves out those of a wrong type.

/** @import { Import } from "./imported-messages.js" */

/** @param {unknown} value */
const textIn = (value) => (typeof value === "string" ? value : undefined);

/** @param {unknown} value */
const numberIn = (value) => (typeof value === "number" ? value : undefined);

/** @param {{ client?: unknown }} message @returns {{ album?: string, place?: number, import?: Import }} */
export function clientFieldsOf({ client }) {
  const { album, place, import: origin } = Object(client);
  return { album: textIn(album), place: numberIn(place), import: origin ? readImport(origin) : undefined };
}

/** The readers of reactions and votes check their own lists. @param {any} origin @returns {Import} */
function readImport({ id, at, from, edited, reactions, votes, unnamed }) {
  return { id: textIn(id) ?? "", at: numberIn(at) ?? 0, from: textIn(from), edited, reactions, votes, unnamed };
}
