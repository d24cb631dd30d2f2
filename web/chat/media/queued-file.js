// Queued file: the moment at which the outbox takes over a file from the page.

/** @import { Talk } from "../../client/rookery.js" */

/**
 * Waits until a file is in the outbox. From then on, its upload keeps the tab busy, and its row shows a failure.
 *
 * @param {Talk} talk
 * @param {Promise<unknown>} sending
 */
export function untilQueued(talk, sending) {
  const before = new Set(talk.messages.value.map(({ key }) => key));
  return new Promise((resolve, reject) => {
    const stop = talk.messages.subscribe((all) => {
      if (all.some(({ key, progress }) => progress !== undefined && !before.has(key))) resolve(undefined);
    });
    void sending.then(resolve, reject).finally(stop);
  });
}
