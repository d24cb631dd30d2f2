// Erasure of this device after its removal. With encryption, it needs an order that another device of the user has signed.

/** @import { Client } from "../chat.js" */
/** @import { Frame } from "../rules/effects.js" */
/** Part of the chat that this module uses. @typedef {Pick<Client, "emit" | "options">} Host */

/** Returns the answers of the encryption to an event. @param {Host} chat @param {string} event @param {unknown} value */
async function answersTo(chat, event, value) {
  await chat.options.seal?.ready;
  /** @type {Promise<any>[]} */
  const tasks = [];
  chat.emit(event, value, (/** @type {Promise<unknown>} */ task) => tasks.push(task));
  return Promise.all(tasks);
}

/** Returns the order for another device, if this one can sign it. @param {Host} chat @param {string} device @returns {Promise<string | undefined>} */
export const signOrder = async (chat, device) => (await answersTo(chat, "removing", device)).find(Boolean);

/** Returns the order in an event. Nodes send it as a signal, right before the removal. @param {Frame} frame @returns {string | undefined} */
export const orderIn = ({ ev, d }) => (ev === "signal" && d.body.startsWith("rookery erase 1\n") ? d.body : undefined);

/** Whether this device may erase its data. A failed check keeps them. @param {Host} chat @param {string} [order] */
export const mayErase = (chat, order) =>
  answersTo(chat, "removed", order).then(
    (answers) => answers.every(Boolean),
    (error) => void console.warn("rookery: cannot check the order to erase this device:", error),
  );
