// Channel for the history of groups: the requests to the nodes. It never sends clear text.

import { withRetry } from "../device-directory.js";
import { random, toHex } from "../encoding.js";
import { SealError } from "../error.js";

/** @import { Conv, Refusal } from "../../client/rookery.js" */
/** @import { Directory } from "../device-directory.js" */
/** @import { Outbound } from "../outbound.js" */

export class Channel {
  #directory;
  #outbound;

  /** @param {Directory} directory @param {Outbound} outbound */
  constructor(directory, outbound) {
    this.#directory = directory;
    this.#outbound = outbound;
  }

  /** Returns the role of a user as the nodes report it. Undefined unless both that user and this one are members. @param {Conv} conv @param {string} user */
  async roleOf(conv, user) {
    try {
      const { members } = await withRetry(() =>
        this.#directory.call("GET /v1/groups/{group}", { group: conv.slice(2) }),
      );
      return members.find((member) => member.user === user)?.role;
    } catch (error) {
      if (!/^(forbidden|not_found|bad_request)$/.test(/** @type {Refusal} */ (error).code)) throw error;
    }
  }

  /** Encrypts and sends a silent message. @param {Conv} to @param {string} kind @param {object} fields */
  async post(to, kind, fields) {
    const sealed = await this.#outbound.close(to, { kind, body: JSON.stringify(fields) });
    if (sealed.kind !== ".mls")
      throw new SealError("seal_users_without_keys", "a participant cannot receive encrypted messages yet");
    const cid = `mls-${toHex(random(16))}`;
    await withRetry(() => this.#directory.call("POST /v1/messages", { to, ...sealed, cid }));
  }
}
