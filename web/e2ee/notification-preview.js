// Notification preview: decrypts messages for a notification, outside of any tab. It works on a snapshot of the keys and stores nothing.
// A tab therefore finds each key unused, and a message that a tab has opened before has its content in the snapshot.

import { live } from "../client/encryption-port.js";
import { Directory } from "./device-directory.js";
import { hashOf } from "./encoding.js";
import { Inbound } from "./inbound.js";
import { Invitations } from "./invitation-files.js";
import { readBody } from "./mls.js";
import { opened } from "./opened-message.js";
import { isEncrypted, streamOf, streamsFor } from "./streams.js";
import { Vault } from "./vault.js";

/** @import { Conv, Events, Store } from "../client/rookery.js" */
/** @import { ChatPort, Nodes, Row, SessionRow } from "../client/encryption-port.js" */
/** @import { Prefix } from "./row-snapshot.js" */

export class Preview {
  #session;
  #nodes;
  #snapshot;

  /**
   * @param {Omit<SessionRow, "urls">} session @param {Nodes} nodes
   * @param {(prefixes: Prefix[]) => Promise<Store>} snapshot Copies rows of the vault.
   */
  constructor(session, nodes, snapshot) {
    this.#session = session;
    this.#nodes = nodes;
    this.#snapshot = snapshot;
  }

  /**
   * Returns messages as a tab would store them: decrypted, or with the mark for clear text. Unreadable ones stay as they are.
   *
   * @param {Conv} conv @param {readonly Row[]} wanted
   * @param {readonly Row[]} page Messages of the conversation, with the invitations that no tab has opened.
   * @returns {Promise<Row[]>}
   */
  async open(conv, wanted, page) {
    const groups = new Set(wanted.flatMap((row) => groupOf(row) ?? []));
    const invitations = page.filter((row) => row.body?.includes(" ") && groups.has(groupOf(row) ?? ""));
    const encrypted = [...new Set([...invitations, ...wanted.filter(isEncrypted)])];
    const prefixes = await Promise.all(encrypted.map((row) => this.#prefixesOf(row)));
    const vault = new Vault(
      await this.#snapshot([["self", "keys"], ["packages"], ["conversations", conv], ...prefixes.flat()]),
    );
    const contents = await this.#decrypt(vault, encrypted);
    const wasEncrypted = !!(await vault.get("conversations", conv));
    const isLate = (/** @type {Row} */ row) => wasEncrypted || page.slice(0, page.indexOf(row)).some(isEncrypted);
    return wanted.map((row) =>
      !isEncrypted(row) && isLate(row)
        ? { ...row, client: { ...row.client, unencrypted: true } }
        : (opened(row, contents.get(row)) ?? row),
    );
  }

  /** Returns the rows that `Inbound` reads for a message. @param {Row} row @returns {Promise<Prefix[]>} */
  async #prefixesOf(row) {
    const { conv, from, body = "" } = row;
    const group = groupOf(row) ?? "";
    const streams = streamsFor(streamOf(this.#session.user, conv, from), from);
    return [
      ["contents", await hashOf(body)],
      ["chains", from],
      ...streams.map((stream) => /** @type {Prefix} */ (["groups", stream])),
      ["members", group],
      ["senders", group],
      ["invitations", group],
    ];
  }

  /** Returns the contents of the readable messages. @param {Vault} vault @param {readonly Row[]} rows */
  async #decrypt(vault, rows) {
    const { user, device, token } = this.#session;
    const nodes = this.#nodes;
    const keys = await vault.get("self", "keys");
    /** @type {ChatPort["call"]} */
    const call = (name, given) =>
      nodes.call(name, given, token).catch((error) => {
        // `Directory` waits for a connection after a refusal, and a notification cannot wait.
        throw new Error(`${name} has failed`, { cause: error });
      });
    const chat = /** @type {ChatPort} */ (
      /** @type {unknown} */ ({ nodes, link: live({}), session: { get: async () => token } })
    );
    const inbound = new Inbound(
      {
        user,
        keys,
        isIn: (chain) => chain?.active.get(device) === keys.publicKey && !chain?.isNew,
        // The tab that opens the invitation replaces the key package.
        used() {},
      },
      vault,
      new Directory(vault, call),
      new Invitations(chat, vault),
    );
    /** @type {Map<Row, Awaited<ReturnType<Inbound["open"]>>>} */
    const contents = new Map();
    for (const row of rows) {
      await inbound.open(/** @type {Events["message"]} */ (row)).then(
        (content) => contents.set(row, content),
        (error) => console.debug("rookery: cannot decrypt a message:", error),
      );
    }
    return contents;
  }
}

/** Returns the id of the MLS group of a message. Undefined for clear text, and for a damaged message. @param {Row} row */
function groupOf(row) {
  try {
    return isEncrypted(row) ? readBody(row.body ?? "").groupId : undefined;
  } catch {
    // Its decryption reports the damage.
    return undefined;
  }
}
