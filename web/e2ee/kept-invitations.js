// Kept invitations: the nodes keep an invitation for longer than the log does, so that it outlives the messages that need it.

import { untilReached } from "./device-directory.js";
import { readBody } from "./mls.js";

/** @import { Conv, Events } from "../client/rookery.js" */
/** @import { ChatPort } from "../client/encryption-port.js" */
/** @import { Vault } from "./vault.js" */

/** Number of invitations in a request, and maximum number of requests for one group. */
const PAGE = 100;
const PAGES_MAX = 50;

/**
 * Returns the kept invitation to an MLS group, unchecked. Waits for a connection.
 *
 * @param {ChatPort["call"]} call @param {Vault} vault @param {Conv} conv @param {string} id
 * @returns {Promise<Events["message"] | undefined>}
 */
export async function findKept(call, vault, conv, id) {
  /** @type {number | undefined} */
  let before;
  for (let pages = 0; pages < PAGES_MAX; pages++) {
    const ask = () => call("GET /v1/conversations/{conv}/invitations", { conv, before, limit: PAGE });
    const { messages, more, next } = await untilReached(ask, vault);
    const found = messages.find((message) => message.conv === conv && groupOf(message.body) === id);
    if (found || !more) return /** @type {Events["message"] | undefined} */ (found);
    before = next;
  }
}

/** Returns the id of the group to which a body invites. @param {string} [body] */
function groupOf(body = "") {
  try {
    const { groupId, welcome, file } = readBody(body);
    return welcome || file ? groupId : undefined;
  } catch {
    // Any user can send a damaged invitation.
    return undefined;
  }
}
