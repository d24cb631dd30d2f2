// Subject of a gesture: the one message that the user means. A row can show a whole album.

import { MessageRow } from "../messages/message-row.js";
import { writtenText } from "../messages/message-text.js";

/** @import { Message } from "../../client/rookery.js" */
/** `picture` shows the message, if it is one of an album. @typedef {{ row: MessageRow, message: Message, picture?: HTMLElement }} Subject */

/** Returns the pictures of an album as they are drawn, and none for any other row. @param {MessageRow} row @returns {Required<Subject>[]} */
export function picturesOf(row) {
  const { album } = row;
  if (album.length < 2) return [];
  return [...row.querySelectorAll("media-picture")].flatMap((element) => {
    const picture = /** @type {HTMLElement} */ (element);
    const message = album.find(({ key }) => key === picture.dataset.message);
    return message ? { row, message, picture } : [];
  });
}

/**
 * Returns the message at an element. Beside the pictures of an album, that is the one with the caption, or else the first
 * one. Changes of a group have no actions.
 *
 * @param {EventTarget | null} target @returns {Subject | undefined}
 */
export function subjectAt(target) {
  const element = /** @type {Element} */ (target);
  const row = element.closest("message-row");
  if (!(row instanceof MessageRow) || row.message.change) return undefined;
  const pictures = picturesOf(row);
  return (
    pictures.find(({ picture }) => picture.contains(element)) ??
    pictures.find(({ message }) => writtenText(message)) ??
    pictures[0] ?? { row, message: row.message }
  );
}
