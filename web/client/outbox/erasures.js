// Erasures: the deletion of a sent message for everyone, in any tab. `eraser.js` sends it.

import { erasureCid, isWithdrawalChange } from "../model/withdrawal.js";
import { Refusal, offline } from "../network/http.js";
import { recordOf, withdrawalOf } from "./withdrawals.js";

/** @import { Conv } from "../rookery.js" */
/** @import { Change } from "../storage/data.js" */
/** @import { TabHost } from "./host.js" */
/** @typedef {TabHost & { failure?: Error, on(event: string, listener: (...given: any[]) => void): () => void }} Host */

/** An eraser that stores no refusal removes the record instead. */
const REFUSED = { code: "forbidden", reasonCode: "not_erased", message: "the message can no longer be erased" };

/** Stores an erasure. Resolves when a node has carried it out, and rejects with a node's refusal. @param {Host} chat @param {Conv} conv @param {string} mid */
export async function erase(chat, conv, mid) {
  const { data } = chat;
  const cid = erasureCid({ conv, mid });
  await data.commit(recordOf({ conv, cid, key: cid, at: Date.now(), mid }));
  /** @type {(() => void)[]} */
  const ends = [];
  try {
    await new Promise((resolve, reject) => {
      const check = () => {
        const { settledAt, refusal } = withdrawalOf(data, cid) ?? { refusal: REFUSED };
        if (refusal) reject(new Refusal(refusal));
        else if (settledAt) resolve(undefined);
        else if (chat.failure || data !== chat.data) reject(chat.failure ?? offline());
      };
      ends.push(chat.on("changed", (/** @type {Change[]} */ changes) => changes.some(isWithdrawalChange) && check()));
      ends.push(chat.on("reloaded", check), chat.link.subscribe(check));
    });
  } finally {
    for (const end of ends) end();
  }
}
