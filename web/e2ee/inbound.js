// Inbound messages: decrypts them, and checks which device has sent them.

import { SHARED, contentRows, storedContent } from "./content-copies.js";
import { isSpare } from "./device-chain.js";
import { taskRows } from "./earlier-messages/exchange.js";
import { isInternal } from "./earlier-messages/rules.js";
import { decrypt, joinGroup, readBody, refsOf } from "./mls.js";
import { groupRows, memberRows, partsOf, senderKey, senderRows, streamOf, unpack, withGroup } from "./streams.js";

/** @import { Conv, Events } from "../client/rookery.js" */
/** @import { Content } from "./content-copies.js" */
/** @import { Devices, Directory } from "./device-directory.js" */
/** @import { Invitations } from "./invitation-files.js" */
/** @import { Body, Member } from "./mls.js" */
/** @import { OwnDevice } from "./own-device.js" */
/** @import { GroupRow } from "./streams.js" */
/** @import { Change, Vault } from "./vault.js" */
/** Parts of the own device that decryption needs. @typedef {Pick<OwnDevice, "user" | "keys" | "isIn" | "used">} Receiver */

export class Inbound {
  #device;
  #vault;
  #directory;
  #invitations;
  #asked;

  /**
   * @param {Receiver} device @param {Vault} vault @param {Directory} directory @param {Invitations} invitations
   * @param {() => void} asked Called after a question or an answer about missing messages.
   */
  constructor(device, vault, directory, invitations, asked) {
    this.#device = device;
    this.#vault = vault;
    this.#directory = directory;
    this.#invitations = invitations;
    this.#asked = asked;
  }

  /**
   * Returns the content of a message, or nothing for one that is for the encryption itself.
   *
   * @param {Events["message"]} message @returns {Promise<Content | undefined>}
   */
  async open(message) {
    const { conv, from, body = "", mid, at, ttl_s: ttl = Infinity } = message;
    const stream = streamOf(this.#device.user, /** @type {Conv} */ (conv), from);
    const content =
      (await storedContent(this.#vault, stream, body, mid, at + ttl * 1_000)) ??
      (await this.#decrypt(message, stream, readBody(body)));
    return isInternal(content.kind) ? undefined : content;
  }

  /** @param {Events["message"]} message @param {string} stream @param {Body} body */
  async #decrypt(message, stream, body) {
    const { from } = message;
    if (partsOf(body.groupId).stream !== stream)
      throw new Error("an encrypted message belongs to another conversation");
    const parts = await this.#invitations.complete(body);
    const known = await this.#directory.known(from);
    const content =
      (known && (await this.#read(message, stream, parts, known))) ??
      // The sender may have added the device after the chain was loaded.
      (await this.#read(message, stream, parts, await this.#directory.present(from)));
    if (!content) throw new Error(`a device that ${from} has not approved sent this message`);
    return content;
  }

  /**
   * Decrypts and stores a message. Returns undefined if the chain lacks the sending device.
   *
   * @param {Events["message"]} message @param {string} stream @param {Body} parts @param {Devices} [sender]
   * @returns {Promise<Content | undefined>}
   */
  #read({ conv, from, body = "", mid, at, seq, ttl_s: ttl = Infinity }, stream, parts, sender) {
    return this.#vault.locked(async () => {
      // The list of conversations and the log can bring a message at the same time.
      const stored = await storedContent(this.#vault, stream, body, mid);
      if (stored) return stored;
      const now = this.#directory.clock.now();
      /** @type {GroupRow[]} */
      const rows = await this.#vault.all("groups", stream);
      /** @type {Change[]} */
      const changes = [];
      const held = rows.find(({ group }) => group.id === parts.groupId);
      const { group, senders } = held ? { ...held, senders: undefined } : await this.#join(parts, changes);
      const { sender: device, content: plain } = await decrypt(group, parts.message, async (leaf) =>
        senders ? senders.find((each) => each.leaf === leaf) : this.#vault.get("senders", senderKey(group.id, leaf)),
      );
      // A node can invent a chain of this user with a device of its own, but not with this one.
      if (from === this.#device.user && !this.#device.isIn(sender)) return;
      // A removed device is accepted: its messages can arrive after its removal.
      if (device.id !== `${from}/${sender?.all.get(device.key)}`) return;
      // The holder of a spare key must add a device, which the user sees.
      if (isSpare(device.id.slice(from.length + 1))) return;
      const content = unpack(plain);
      if (senders) {
        changes.push(...groupRows(withGroup(rows, { stream, group, since: Math.min(at, now), seen: Date.now() }, now)));
        changes.push(...memberRows(group.id, senders), ...(await this.#directory.outdated(senders)));
      }
      const isOwn = from === this.#device.user && conv[0] === "g";
      /** @type {Member[]} */
      const members = isOwn ? (senders ?? (await this.#vault.get("members", group.id))) : [];
      const users = isOwn ? [...new Set(members.map(({ id }) => id.split("/")[0]))] : undefined;
      const tasks = taskRows({ mid, conv, from }, device, content);
      if (content.kind === SHARED)
        tasks.push({ table: "history-parts", key: mid, row: { mid, conv, from, at, seq, body: content.body } });
      await this.#vault.write([
        ...changes,
        ...senderRows(group.id, [device]),
        ...(await contentRows(body, { ...content, stream, mid, users }, now, at + ttl * 1_000)),
        ...tasks,
      ]);
      if (!held) this.#device.used();
      if (tasks.length) this.#asked();
      return content;
    });
  }

  /** Opens an invitation, and deletes the private keys for it. @param {Body} parts @param {Change[]} changes */
  async #join({ welcome, groupId }, changes) {
    for (const ref of welcome ? refsOf(welcome) : []) {
      const own = await this.#vault.get("packages", ref);
      if (!own || !welcome) continue;
      const joined = await joinGroup(welcome, own, this.#device.keys);
      if (joined.group.id !== groupId) break;
      // The last-resort package can have opened other groups, too.
      if (!own.isLast) changes.push({ table: "packages", key: ref });
      return joined;
    }
    throw new Error("this device has no key for this message");
  }
}
