// Kept invitations: the nodes keep an invitation for longer than the log does, so that it outlives the messages that need it.

import { untilReached } from "./device-directory.js";
import { readBody } from "./mls.js";

/** @import { Conv, Events } from "../client/rookery.js" */
/** @import { ChatPort } from "../client/encryption-port.js" */
/** @import { Vault } from "./vault.js" */

/** Number of invitations in a request, and maximum number of requests for one conversation. */
const PAGE = 100;
const PAGES_MAX = 50;
/** Time after an absence in which a message can still need an invitation from it: the life of a key generation, and a day. */
const NEEDED_FOR = 8 * 86_400_000;
/** Number of invitations that are tried for one group. Any member can send a false one. */
const CANDIDATES_MAX = 8;

/** Whether the invitation for a message can have left the log unread. @param {{ at: number }} message @param {number} [missedAt] End of the last absence. */
export const mayNeedKept = ({ at }, missedAt = -Infinity) => at < missedAt + NEEDED_FOR;

export class KeptInvitations {
  #call;
  #vault;
  /** Invitations by conversation and MLS group, the oldest first. @type {Map<Conv, Promise<Map<string, Events["message"][]>>>} */
  #loaded = new Map();

  /** @param {ChatPort["call"]} call @param {Vault} vault */
  constructor(call, vault) {
    this.#call = call;
    this.#vault = vault;
  }

  /** Returns the unchecked invitations to an MLS group. Waits for a connection. @param {Conv} conv @param {string} id */
  async to(conv, id) {
    const groups = this.#loaded.get(conv) ?? this.#load(conv);
    this.#loaded.set(conv, groups);
    return (await groups).get(id) ?? [];
  }

  /** Frees the memory after the log is read. */
  forget() {
    this.#loaded.clear();
  }

  /** @param {Conv} conv */
  async #load(conv) {
    /** @type {Map<string, Events["message"][]>} */
    const groups = new Map();
    /** @type {number | undefined} */
    let before;
    try {
      for (let pages = 0; pages < PAGES_MAX && (!pages || before); pages++) {
        const ask = () => this.#call("GET /v1/conversations/{conv}/invitations", { conv, before, limit: PAGE });
        const { messages, next } = await untilReached(ask, this.#vault);
        for (const message of /** @type {Events["message"][]} */ (messages).reverse()) {
          const id = message.conv === conv ? groupOf(message.body) : undefined;
          if (id) groups.set(id, [message, ...(groups.get(id) ?? [])].slice(0, CANDIDATES_MAX));
        }
        before = next;
      }
    } catch (error) {
      console.warn("rookery: cannot load earlier invitations:", error);
    }
    return groups;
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
