// Invitation files: the Welcome of a large group is in a file of the cluster, because it does not fit into a message.

import { atNode, offline, timerDelay, uploadFile } from "../client/encryption-port.js";
import { fromBase64, hash } from "./encoding.js";
import { SealError } from "./error.js";
import { FILE, readWelcome } from "./mls.js";

/** @import { Refusal } from "../client/rookery.js" */
/** @import { ChatPort } from "../client/encryption-port.js" */
/** @import { Body } from "./mls.js" */
/** @import { Vault } from "./vault.js" */
/** Invitation to the group `id` whose file could not be read at the time `at`. @typedef {{ id: string, file: string, at: number }} InvitationRow */

/** Longest body with a Welcome in the message itself. */
const BODY_MAX = 24 * 1_024;
/** Largest file that is read, in bytes. 2,048 devices need about 700 KB, and 2.4 MB with the largest valid key packages. */
const FILE_MAX = 3 * 2 ** 20;
/** Longest time until a node begins to send a file, in milliseconds. Other messages wait for it. */
const ANSWER_TIMEOUT = 15_000;
/** Further time for each byte of the file, in milliseconds: enough for 160 kbit/s. */
const BYTE_TIME = 0.05;
/** Time until another attempt. */
const RETRY_AFTER = 30_000;

export class Invitations {
  #chat;
  #vault;
  #end = new AbortController();

  /** @param {ChatPort} chat @param {Vault} vault */
  constructor(chat, vault) {
    this.#chat = chat;
    this.#vault = vault;
  }

  stop() {
    this.#end.abort();
  }

  /** Returns the body of an invitation that fits into a message. Uploads a large Welcome. @param {string} body */
  async shorten(body) {
    if (body.length <= BODY_MAX) return body;
    const [welcome, message] = body.split(" ");
    const bytes = fromBase64(welcome);
    const file = /** @type {any} */ ({
      length: bytes.length,
      read: async (/** @type {number} */ from, /** @type {number} */ to) => bytes.subarray(from, to),
    });
    try {
      return `${FILE}${await uploadFile(this.#chat, file, await hash(bytes), { signal: this.#end.signal })} ${message}`;
    } catch (error) {
      const { code, message: reason } = /** @type {Refusal} */ (error);
      const cause =
        code === "not_found" ? "the cluster stores no files. Its setting `media_listen` changes that" : reason;
      throw new SealError(
        "seal_invitation_not_uploaded",
        `the invitation to this large group was not uploaded: ${cause}`,
        { cause: error },
      );
    }
  }

  /**
   * Adds the Welcome from a file, if one is needed for a message. Later messages of the group repeat a failed attempt.
   *
   * @param {Body} parts @returns {Promise<Body>}
   */
  async complete(parts) {
    const { groupId: id, welcome } = parts;
    if (welcome) return parts;
    /** @type {InvitationRow | undefined} */
    const failed = await this.#vault.get("invitations", id);
    const file = parts.file ?? failed?.file;
    if (!file || (failed && failed.at > Date.now() - RETRY_AFTER)) return parts;
    try {
      const whole = { ...parts, welcome: readWelcome(await this.#read(file)) };
      if (failed) await this.#vault.write([{ table: "invitations", key: id }]);
      return whole;
    } catch (error) {
      await this.#vault.write([{ table: "invitations", key: id, row: { id, file, at: Date.now() } }]);
      throw error;
    }
  }

  /** @param {string} id */
  async #read(id) {
    const late = new AbortController();
    const signal = AbortSignal.any([this.#end.signal, late.signal]);
    const deadline = Date.now() + ANSWER_TIMEOUT;
    let timer = setTimeout(() => late.abort(), ANSWER_TIMEOUT);
    // Another user has written the id. It must not lead to another address.
    const path = `/v1/media/${encodeURIComponent(id)}`;
    const headers = { range: `bytes=0-${FILE_MAX - 1}` };
    return atNode(
      this.#chat,
      async (node) => {
        const response = await node.ask("GET", path, { headers, signal });
        const length = Math.min(Number(response.headers.get("content-length")) || FILE_MAX, FILE_MAX);
        clearTimeout(timer);
        timer = setTimeout(() => late.abort(), timerDelay(deadline - Date.now() + length * BYTE_TIME));
        // The connection can break within the answer.
        return new Uint8Array(
          await response.arrayBuffer().catch(() => {
            throw offline();
          }),
        );
      },
      { signal },
    ).finally(() => clearTimeout(timer));
  }
}
