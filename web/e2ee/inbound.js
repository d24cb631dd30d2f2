// Inbound messages: decrypts them, and checks which device has sent them.
//
// Messages are decrypted in batches, in their order and under the lock of the vault. One write has their contents and the keys
// that follow, so a key is never used up without its content. A message that needs an answer of the nodes ends its batch:
// no request runs under the lock.

import { isWriter } from "./bot-chains.js";
import { SHARED, contentRows, storedContent } from "./content-copies.js";
import { isSpare } from "./device-chain.js";
import { untilReached } from "./device-directory.js";
import { Audiences } from "./earlier-messages/audiences.js";
import { taskRows } from "./earlier-messages/exchange.js";
import { isInternal, isRepairable } from "./earlier-messages/rules.js";
import { hashOf } from "./encoding.js";
import { endedChainOf } from "./ended-chains.js";
import { endOf } from "./envelope.js";
import { KeptInvitations, mayNeedKept } from "./kept-invitations.js";
import { decrypt, hasKey, joinGroup, readBody, readSenderData, refsOf } from "./mls.js";
import { uncheckedRow } from "./reader-watch/rules.js";
import { isBeforeRemoval } from "./removed-devices.js";
import {
  canBeSender,
  commonStreamOf,
  groupRows,
  memberRows,
  partsOf,
  senderKey,
  senderRows,
  streamOf,
  streamsFor,
  unpack,
  userOf,
  withGroup,
} from "./streams.js";
import { noteUnopened } from "./unopened-generations.js";
import { VaultBatch } from "./vault-batch.js";

/** @import { Conv, Events } from "../client/rookery.js" */
/** @import { Content } from "./content-copies.js" */
/** @import { Devices, Directory } from "./device-directory.js" */
/** @import { Invitations } from "./invitation-files.js" */
/** @import { Body, Group, Member, OwnPackage, Sender, SenderData } from "./mls.js" */
/** @import { OwnDevice } from "./own-device.js" */
/** @import { GroupRow } from "./streams.js" */
/** @import { Change, Vault } from "./vault.js" */
/** Parts of the own device that decryption needs. @typedef {Pick<OwnDevice, "user" | "keys" | "isIn" | "used">} Receiver */
/** @typedef {Events["message"]} Message */
/** @typedef {{ content: Content } | { error: unknown }} Outcome */
/** Answer of the nodes that a message waits for. @typedef {"invitation" | "kept invitation" | "chain" | "ended chains"} Need */
/**
 * Message that waits for its decryption.
 *
 * @typedef {object} Entry
 * @property {Message} message
 * @property {string} stream Stream of its MLS group.
 * @property {Body} [parts] Missing if the body is damaged.
 * @property {unknown} [error] Reason why the message cannot be decrypted.
 * @property {SenderData} [senderData] Sender and number of the message, if its group is stored.
 * @property {unknown} [chainError] Reason why the chain of the sender was not loaded.
 * @property {number} [era] Era of the chat at the arrival of the message.
 * @property {Need[]} met Needs for which the nodes were asked.
 */

/** Number of changed rows at which a batch ends. An invitation to a large group alone has thousands. */
const ROWS_MAX = 4_000;

export class Inbound {
  #device;
  #vault;
  #directory;
  #invitations;
  #session;
  #audiences;
  /** Results of `prepare`, until `open` takes them. @type {WeakMap<Message, Outcome>} */
  #prepared = new WeakMap();

  /**
   * @param {Receiver} device @param {Vault} vault @param {Directory} directory @param {Invitations} invitations
   * @param {object} [session]
   * @param {() => void} [session.asked] Called after a question or an answer about missing messages.
   * @param {() => void} [session.joined] Called after an invitation.
   * @param {(device: string, content: Content) => void} [session.heard] Called with the `USER/DEVICE` of each decrypted message.
   * @param {() => number} [session.era] Returns the era of the chat.
   * @param {() => boolean} [session.isLive] Whether the log is read to its end.
   * @param {() => number | undefined} [session.missedAt] Last time at which this device found that the log had dropped unread events.
   */
  constructor(device, vault, directory, invitations, session = {}) {
    this.#device = device;
    this.#vault = vault;
    this.#directory = directory;
    this.#invitations = invitations;
    this.#session = session;
    this.#audiences = new Audiences(device, directory);
    this.kept = new KeptInvitations(directory.call, vault);
  }

  /** Decrypts and stores messages together, for the following calls of `open`. @param {readonly Message[]} messages */
  async prepare(messages) {
    const valid = messages.filter((message) => canBeSender(this.#device.user, message));
    for (const [i, outcome] of (await this.#decryptAll(valid)).entries()) this.#prepared.set(valid[i], outcome);
  }

  /**
   * Returns the content of a message, or nothing for one that is for the encryption itself.
   *
   * @param {Message} message @returns {Promise<Content | undefined>}
   */
  async open(message) {
    if (!canBeSender(this.#device.user, message))
      throw new Error(`${message.from} has no part in the conversation ${message.conv}`);
    const outcome = this.#prepared.get(message) ?? (await this.#openAlone(message));
    this.#prepared.delete(message);
    if ("error" in outcome) throw outcome.error;
    return isInternal(outcome.content.kind) ? undefined : outcome.content;
  }

  /** An own message has its content already, and needs neither keys nor the lock. @param {Message} message @returns {Promise<Outcome>} */
  async #openAlone(message) {
    const content = await storedContent(this.#vault, streamIn(message, this.#device.user), message);
    return content ? { content } : (await this.#decryptAll([message]))[0];
  }

  /** Rejects if the vault fails. @param {readonly Message[]} messages */
  async #decryptAll(messages) {
    const waiting = messages.map((message) => ({ ...entryOf(message, this.#device.user), era: this.#session.era?.() }));
    /** @type {Outcome[]} */
    const outcomes = [];
    while (waiting.length) {
      const { done, need } = await this.#vault.locked(() => this.#decryptBatch(waiting));
      outcomes.push(...done);
      waiting.splice(0, done.length);
      if (need === "invitation") await this.#loadInvitation(waiting[0]);
      if (need === "kept invitation") await this.#openKept(waiting[0]);
      if (need === "chain") await this.#loadChains(waiting);
      if (need === "ended chains") await this.#loadEnded(waiting);
    }
    return outcomes;
  }

  /** Decrypts and stores the first messages. `need` is that of the next one. @param {readonly Entry[]} entries */
  async #decryptBatch(entries) {
    const batch = new VaultBatch(this.#vault);
    const [chains] = await Promise.all([this.#chainsOf(entries), prefetch(batch, entries)]);
    /** @type {Outcome[]} */
    const done = [];
    /** @type {Need | undefined} */
    let need;
    for (const entry of entries) {
      const result = await this.#decrypt(batch, entry, chains.get(entry.message.from)).catch((error) => ({ error }));
      if (typeof result === "string") need = result;
      else done.push(result);
      if (Object(result).error && entry.parts) await noteUnopened(batch, entry.parts.groupId);
      if (need || batch.size >= ROWS_MAX) break;
    }
    await batch.commit();
    if (batch.hasChanged("members")) this.#device.used();
    if (batch.hasChanged("tasks") || batch.hasChanged("history-parts")) this.#session.asked?.();
    if (batch.hasChanged("unchecked")) this.#session.joined?.();
    return { done, need };
  }

  /** Returns the stored chains of the senders. @param {readonly Entry[]} entries */
  async #chainsOf(entries) {
    const users = [...new Set(entries.map(({ message }) => message.from))];
    const chains = await Promise.all(users.map((user) => this.#directory.known(user)));
    return new Map(users.map((user, i) => [user, chains[i]]));
  }

  /** @param {Entry} entry */
  async #loadInvitation(entry) {
    entry.met.push("invitation");
    try {
      entry.parts &&= await this.#invitations.complete(entry.parts);
    } catch (error) {
      entry.error = error;
    }
  }

  /** Opens the invitation for a message as if the log had brought it. @param {Entry} entry */
  async #openKept({ message, parts, met }) {
    met.push("kept invitation");
    const candidates = await this.kept.to(/** @type {Conv} */ (message.conv), parts?.groupId ?? "");
    for (const kept of candidates.filter((each) => canBeSender(this.#device.user, each)))
      if ("content" in (await this.#decryptAll([kept]))[0]) return;
  }

  /** Loads the ended chains of the first sender. One answer serves all waiting messages. @param {readonly Entry[]} entries */
  async #loadEnded(entries) {
    const { from } = entries[0].message;
    for (const { message, met } of entries) if (message.from === from) met.push("ended chains");
    await untilReached(() => this.#directory.loadEnded(from), this.#vault).catch((error) => {
      if (error.code !== "not_found") console.warn("rookery: cannot load the earlier keys of a sender:", error);
    });
  }

  /** Loads the chain of the first sender, and those of all unknown ones. One answer serves all waiting messages. @param {readonly Entry[]} entries */
  async #loadChains(entries) {
    const unasked = entries.filter(({ met }) => !met.includes("chain"));
    const load = async (/** @type {string} */ user) => {
      const theirs = unasked.filter(({ message }) => message.from === user);
      for (const { met } of theirs) met.push("chain");
      await this.#directory.present(user).catch((error) => {
        for (const entry of theirs) entry.chainError = error;
      });
    };
    const chains = [...(await this.#chainsOf(unasked))];
    await Promise.all(chains.filter(([, chain], i) => !i || !chain).map(([user]) => load(user)));
  }

  /**
   * Decrypts a message, and adds its changes to the batch. A message that fails or waits changes nothing.
   *
   * @param {VaultBatch} batch @param {Entry} entry @param {Devices} [chain] Of the sender. @returns {Promise<Outcome | Need>}
   */
  async #decrypt(batch, entry, chain) {
    const { message, stream, parts, error, met } = entry;
    // The list of conversations and the log can bring a message at the same time.
    const stored = !(await isUnopened(batch, entry)) && (await storedContent(batch, commonStreamOf(stream), message));
    if (stored) return { content: stored };
    if (!parts || error) return { error };
    const held = await groupOf(batch, entry);
    const mayHaveFile = !held && !parts.welcome && !met.includes("invitation");
    if (mayHaveFile && (parts.file || (await batch.get("invitations", parts.groupId)))) return "invitation";
    const isUninvited = !held && !parts.welcome && !parts.file && !met.includes("kept invitation");
    if (isUninvited && mayNeedKept(message, this.#session.missedAt?.())) return "kept invitation";
    if (!chain && !met.includes("chain")) return "chain";
    /** @type {Change[]} */
    const changes = [];
    const { group, senders, inviter } = held
      ? { ...held, senders: undefined, inviter: undefined }
      : await this.#join(batch, parts, changes);
    const find = async (/** @type {number} */ leaf) =>
      senders ? senders.find((each) => each.leaf === leaf) : batch.get("senders", senderKey(group.id, leaf));
    const { sender: device, content: plain } = await decrypt(group, parts.message, find, entry.senderData);
    const signed = this.#checkSigners(inviter ? [device, inviter] : [device], entry, chain);
    if (typeof signed === "string") return signed;
    const content = { ...unpack(plain), ...signed };
    if (senders) changes.push(...(await this.#rowsOfGroup(batch, entry, group, senders)));
    const { conv, from, at } = message;
    const isOwn = from === this.#device.user;
    const members = isOwn && conv[0] === "g" ? (senders ?? (await batch.get("members", group.id))) : undefined;
    if (isOwn && !signed.formerKeys && isRepairable(content.kind, conv, from)) {
      const record = await this.#audiences.record(batch, { conv, group: group.id, members: senders });
      content.audience = [record.id, Math.min(at, this.#directory.clock.now())];
      changes.push(...record.changes);
    }
    changes.push(...senderRows(group.id, [device]), ...(await this.#rowsOfContent(entry, content, device, members)));
    await batch.write(changes);
    if (!signed.formerKeys) this.#session.heard?.(device.id, content);
    return { content };
  }

  /**
   * Throws unless devices of the sender have signed a message. Returns the mark for its content, or what the check needs.
   *
   * @param {readonly Member[]} signers @param {Entry} entry @param {Devices} [chain] @returns {{ formerKeys?: true } | Need}
   */
  #checkSigners(signers, { message, stream, met, chainError }, chain) {
    const { conv, from } = message;
    const isOwn = from === this.#device.user;
    const ownKey = isOwn ? this.#device.keys.publicKey : undefined;
    const chainOf = (/** @type {Member} */ signer) =>
      chain && (this.#isApproved(signer, from, chain) ? chain.chain : endedChainOf(chain, signer, ownKey));
    const [signing, ...others] = signers.map(chainOf);
    if (!chain || !signing || others.includes(undefined)) {
      // The sender may have added the device after the chain was loaded.
      if (!met.includes("chain")) return "chain";
      const mayHaveEnded = !isOwn && !chainError && (!chain || !!chain.ended || chain.served === 0);
      if (mayHaveEnded && !met.includes("ended chains")) return "ended chains";
      throw chainError ?? new Error(`a device that ${from} has not approved sent this message`);
    }
    if (signers.some((signer) => this.#hasEnded(signer, message, chain))) {
      // A device of an ended chain can have begun a newer one with the same key.
      if (signing !== chain.chain && !met.includes("chain")) return "chain";
      throw new Error(`a removed device of ${from} sent this message`);
    }
    // In the common stream, members would reuse a group whose keys the writer has.
    if (conv[0] === "g" && isWriter({ chain: signing }) === (stream === conv))
      throw new Error(`${from} must not write in the stream ${stream}`);
    return signing === chain.chain && !chain.isEnded ? {} : { formerKeys: true };
  }

  /** @param {Member} device @param {string} from @param {Devices} chain */
  #isApproved({ id, key }, from, chain) {
    // A node can invent a chain of this user with a device of its own, but not with this one.
    if (from === this.#device.user && !this.#device.isIn(chain)) return false;
    // The holder of a spare key must add a device, which the user sees.
    return id === `${from}/${chain.all.get(key)}` && !isSpare(id.slice(from.length + 1));
  }

  /** @param {Member} device @param {Message} message @param {Devices} chain */
  #hasEnded({ id, key }, { from, at }, chain) {
    const times = { at, now: this.#directory.clock.now(), isLive: !!this.#session.isLive?.() };
    return chain.active.get(id.slice(from.length + 1)) !== key && !isBeforeRemoval(chain, key, times);
  }

  /** Opens an invitation, and deletes the private keys for it. @param {VaultBatch} batch @param {Body} parts @param {Change[]} changes */
  async #join(batch, { welcome, groupId }, changes) {
    /** @type {(OwnPackage & { isLast?: boolean })[]} */
    const packages = welcome ? await batch.all("packages", ({ ref }) => ref) : [];
    for (const ref of welcome ? refsOf(welcome) : []) {
      const own = packages.find((each) => each.ref === ref);
      if (!own || !welcome) continue;
      const joined = await joinGroup(welcome, own, this.#device.keys);
      if (joined.group.id !== groupId) break;
      // The last-resort package can have opened other groups, too.
      if (!own.isLast) changes.push({ table: "packages", key: ref });
      return joined;
    }
    throw new Error("this device has no key for this message");
  }

  /** @param {VaultBatch} batch @param {Entry} invitation @param {Group} group @param {readonly Sender[]} senders */
  async #rowsOfGroup(batch, { message, stream, era }, group, senders) {
    const now = this.#directory.clock.now();
    const row = { stream, group, since: Math.min(message.at, now), seen: Date.now(), era };
    return [
      ...groupRows(withGroup(await groupsOf(batch, stream), row, now)),
      ...memberRows(group.id, senders),
      uncheckedRow({ id: group.id, conv: /** @type {Conv} */ (message.conv), stream, at: row.since, seen: row.seen }),
      ...(await this.#directory.outdated(senders)),
    ];
  }

  /**
   * @param {Entry} entry @param {Content} content @param {Member} device Device that has sent the message.
   * @param {readonly Member[]} [members] Readers of an own message to a group.
   */
  async #rowsOfContent({ message, stream, parts }, content, device, members) {
    const { conv, from, body = "", mid, at, seq } = message;
    const users = members && [...new Set(members.map(userOf))];
    const now = this.#directory.clock.now();
    const end = endOf({ ...message, at: Math.min(at, now) }, content.e);
    const own = from === this.#device.user && { group: parts?.groupId };
    const rows = await contentRows(
      body,
      { ...content, stream: commonStreamOf(stream), from, mid, users, ...own },
      now,
      end,
      message,
    );
    // Other messages would come from these without the mark.
    if (content.formerKeys) return rows;
    if (content.kind === SHARED)
      rows.push({ table: "history-parts", key: mid, row: { mid, conv, from, at, seq, body: content.body } });
    return [...rows, ...taskRows({ mid, conv, from }, device, content)];
  }
}

/** @param {Message} message @param {string} me */
const streamIn = ({ conv, from }, me) => streamOf(me, /** @type {Conv} */ (conv), from);

/** @param {VaultBatch} batch @param {string} stream @returns {Promise<GroupRow[]>} */
const groupsOf = (batch, stream) => batch.all("groups", (row) => [row.stream, row.group.id], stream);

/** Returns the stored group of a message. @param {VaultBatch} batch @param {Entry} entry */
const groupOf = async (batch, { stream, parts }) =>
  (await groupsOf(batch, stream)).find(({ group }) => group.id === parts?.groupId);

/** @param {Message} message @param {string} me @returns {Entry} */
function entryOf(message, me) {
  const entry = { message, stream: streamIn(message, me), met: [] };
  try {
    const parts = readBody(message.body ?? "");
    const { stream } = partsOf(parts.groupId);
    if (streamsFor(entry.stream, message.from).includes(stream)) return { ...entry, stream, parts };
    throw new Error("an encrypted message belongs to another conversation");
  } catch (error) {
    return { ...entry, error };
  }
}

/**
 * Whether the key of a message is unused, so that the message has no stored content. That does not follow in a replaced
 * group: a repeated invitation renews all its keys after their expiry.
 *
 * @param {VaultBatch} batch @param {Entry} entry
 */
async function isUnopened(batch, entry) {
  const { senderData } = entry;
  const held = senderData && (await groupOf(batch, entry));
  if (!held || held.replaced) return false;
  const sender = await batch.get("senders", senderKey(held.group.id, senderData.leafIndex));
  return !!sender && hasKey(sender, senderData.generation);
}

/**
 * Reads the rows that the messages need. The reads of each step begin together, and so share a transaction of IndexedDB.
 *
 * @param {VaultBatch} batch @param {readonly Entry[]} entries
 */
async function prefetch(batch, entries) {
  const groups = await Promise.all(entries.map((entry) => groupOf(batch, entry)));
  await Promise.all(
    entries.map(async (entry, i) => {
      const [held, message] = [groups[i], entry.parts?.message];
      // The decryption reports a damaged message.
      if (held && message) entry.senderData ??= await readSenderData(held.group, message).catch(() => undefined);
    }),
  );
  const areUnopened = await Promise.all(entries.map((entry) => isUnopened(batch, entry)));
  const keys = await Promise.all(
    entries.filter((_, i) => !areUnopened[i]).map(({ message }) => hashOf(message.body ?? "")),
  );
  await Promise.all(keys.map((key) => batch.get("contents", key)));
}
