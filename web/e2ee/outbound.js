// Outbound messages: encrypts them. The new state of the keys is stored before the message leaves.

import { ProxyWatch, Refusal, isEncryptedOnly, outerKindOf } from "../client/encryption-port.js";
import { accessOf, isWriter } from "./bot-chains.js";
import { queue } from "./concurrency-limit.js";
import { EARLIER, INVITATION, SHARED, contentRows, outboxRow } from "./content-copies.js";
import { audienceIn } from "./content-form.js";
import { withRetry } from "./device-directory.js";
import { Audiences } from "./earlier-messages/audiences.js";
import { isRepairable } from "./earlier-messages/rules.js";
import { random, toHex } from "./encoding.js";
import { SealError } from "./error.js";
import { Packages } from "./foreign-key-packages.js";
import { hasJoinBurst } from "./joins.js";
import { create, encrypt } from "./mls.js";
import { namesOf } from "./readers.js";
import {
  canWait,
  commonStreamOf,
  groupRows,
  lackingIn,
  memberRows,
  newestOf,
  nextId,
  pack,
  senderKey,
  senderRows,
  streamOf,
  withGroup,
  writerStreamOf,
} from "./streams.js";
import { unopenedGeneration } from "./unopened-generations.js";

/** @import { Fault } from "../client/encryption-port.js" */
/** @import { Conv } from "../client/rookery.js" */
/** @import { Content } from "./content-copies.js" */
/** @import { Directory } from "./device-directory.js" */
/** @import { EncryptedConversations } from "./encrypted-conversations.js" */
/** @import { Invitations } from "./invitation-files.js" */
/** @import { Member } from "./mls.js" */
/** @import { OwnDevice } from "./own-device.js" */
/** @import { Readers, Audience } from "./readers.js" */
/** @import { Absence, GroupRow } from "./streams.js" */
/** @import { Vault } from "./vault.js" */

/**
 * Purpose of a generation.
 *
 * @typedef {object} Purpose
 * @property {boolean} isFinal Whether the conversation is then encrypted for good: a pending invitation is sent, and this device
 *   forbids clear text.
 * @property {boolean} [isChoice] Whether the user is about to choose the encryption of a group.
 */

/** Longest wait for a generation of another tab, in milliseconds. A phone can suspend that tab while it has the lock. */
const TAB_WAIT = 10_000;
/** Age of the device chains from which a new group is made, in milliseconds. */
const RECENT = 10_000;

export class Outbound {
  #device;
  #vault;
  #directory;
  #readers;
  #invitations;
  #conversations;
  #packages;
  #audiences;
  #delayed;
  #inviting;
  #isLive;
  #neverClearText;
  /** Order of the work on the next generation, by stream. @type {Map<string, ReturnType<typeof queue>>} */
  #queues = new Map();
  /** Groups whose next generation is being prepared. @type {Set<Conv>} */
  #preparing = new Set();

  /**
   * @param {OwnDevice} device @param {Vault} vault @param {Directory} directory @param {Readers} readers
   * @param {Invitations} invitations @param {EncryptedConversations} conversations
   * @param {{ neverClearText?: boolean, isLive: () => boolean, delayed: (conv: Conv, fault: Fault) => void,
   *   inviting: (id: string, conv: Conv, stream: string) => Promise<void> }} options `delayed` is called when a limit makes the
   *   messages of a conversation wait, and `inviting` before the keys of a group leave.
   */
  constructor(
    device,
    vault,
    directory,
    readers,
    invitations,
    conversations,
    { neverClearText, delayed, inviting, isLive },
  ) {
    this.#isLive = isLive;
    this.#device = device;
    this.#vault = vault;
    this.#directory = directory;
    this.#readers = readers;
    this.#invitations = invitations;
    this.#conversations = conversations;
    this.#delayed = delayed;
    this.#inviting = inviting;
    this.#neverClearText = neverClearText;
    this.#packages = new Packages(device, vault, directory);
    this.#audiences = new Audiences(device, directory);
  }

  /**
   * Returns the content for the nodes. Without a connection, waits for one, as the message itself does.
   *
   * @param {Conv} conv @param {Content} content @param {string} [cid] Of a message in the outbox. @returns {Promise<Content>}
   */
  async close(conv, content, cid) {
    const proxy = new ProxyWatch();
    for (;;) {
      try {
        return await this.#close(conv, content, cid);
      } catch (error) {
        const { retry, fault } = /** @type {Refusal} */ (error);
        if (!retry || this.#device.isOver) throw error;
        const lasting = proxy.failed(fault, this.#isLive());
        if (lasting) throw new Refusal(lasting);
      }
    }
  }

  /** Begins the generation that the next message to a group needs, unless the next join would waste it. @param {Conv} conv */
  async prepare(conv) {
    if (this.#preparing.has(conv)) return;
    this.#preparing.add(conv);
    try {
      if (await hasJoinBurst(this.#vault, conv, this.#directory.clock.now())) return;
      const { users, isEncrypted } = await this.#readers.groupOf(conv);
      // An invitation encrypts a group for good, so the first one waits for a message.
      if (users.length > 1) await this.#generation(conv, { isFinal: !!isEncrypted });
    } finally {
      this.#preparing.delete(conv);
    }
  }

  /**
   * Records an admin's choice to encrypt a group, after `check`. Messages wait meanwhile. The record cannot be undone, so all
   * steps that can fail come first.
   *
   * @param {Conv} conv @param {() => Promise<void>} check
   */
  choose(conv, check) {
    return this.#alone(`choice ${conv}`, async () => {
      await check();
      const { row } = await this.#generation(conv, { isFinal: false, isChoice: true });
      if (row?.welcome) await this.#shorten(row, row.welcome);
      await this.#conversations.begin(conv);
    });
  }

  /** Returns the stream of this user's messages. @param {Conv} conv */
  async #ownStream(conv) {
    const { user, keys } = this.#device;
    const onlyWrites = conv[0] === "g" && keys && isWriter(await this.#directory.known(user));
    return onlyWrites ? writerStreamOf(conv, user) : streamOf(user, conv, user);
  }

  /**
   * Returns the readers and the group for the next message. Both are missing if the message is sent as it is.
   *
   * @param {Conv} conv @param {Purpose} purpose
   */
  async #generation(conv, purpose) {
    const start = Date.now();
    const stream = await this.#ownStream(conv);
    /** @param {number} [maxAge] */
    const look = async (maxAge) => {
      const audience = await this.#check(conv, purpose, maxAge);
      return { audience, row: audience && (await this.#find(stream, audience)) };
    };
    const present = await look();
    if (!present.audience || (present.row && !present.row.welcome)) return present;
    return this.#alone(stream, async () => {
      let { audience, row } = await look();
      // The present group may contain a device that is missing in a chain of the last hour.
      if (audience && !row) ({ audience, row } = await look(RECENT + Date.now() - start));
      row ??= audience && (await this.#renew(stream, audience));
      if (row && purpose.isFinal) await this.#invite(conv, row);
      return { audience, row };
    });
  }

  /**
   * Runs one task of a stream at a time, in all tabs. So a message waits for a generation that is being prepared.
   * The lock only saves key packages: `#renew` handles a faster tab.
   *
   * @template T @param {string} stream @param {() => Promise<T>} task @returns {Promise<T>}
   */
  #alone(stream, task) {
    const inOrder = this.#queues.get(stream) ?? queue();
    this.#queues.set(stream, inOrder);
    return inOrder(() => this.#vault.aloneUntil(`generation ${stream}`, AbortSignal.timeout(TAB_WAIT), task));
  }

  /** @param {Conv} conv @param {Content} content @param {string} [cid] @returns {Promise<Content>} */
  async #close(conv, content, cid) {
    const stream = streamOf(this.#device.user, conv, this.#device.user);
    if (conv[0] === "g") await this.#alone(`choice ${conv}`, async () => {});
    const { audience, row } = await this.#generation(conv, { isFinal: true });
    if (!row && isEncryptedOnly(content.kind))
      throw new SealError("seal_users_without_keys", "a participant cannot receive encrypted messages yet");
    if (!row) {
      const { e: _, ...clear } = content;
      return clear;
    }
    // The callers have judged an older chain than the one of these keys.
    if ([EARLIER, SHARED].includes(content.kind) && audience?.newKeys.length)
      throw new SealError("seal_new_keys", `the keys of ${namesOf(audience.newKeys)} are new. Accept them first`);
    // A new device can lack the profile that tells a bot from a person.
    if (content.kind === ".story" && accessOf(await this.#directory.known(conv.slice(2))))
      throw new SealError(undefined, "bots get no stories");
    const { group } = row;
    const users = conv[0] === "g" ? audience?.users : undefined;
    const packed = pack(content);
    return this.#vault.locked(async () => {
      const { user, keys } = this.#device;
      const [own, record] = await Promise.all([
        this.#vault.get("senders", senderKey(group.id, group.leaf)),
        isRepairable(content.kind, conv, user) &&
          this.#audiences.record(this.#vault, { conv, group: group.id, users: audience?.users }),
      ]);
      const { sender, message } = await encrypt(group, own, keys, packed);
      const now = this.#directory.clock.now();
      const recorded = audienceIn({ audience: record && [record.id, now] });
      const kept = { ...content, ...recorded, stream, from: user, users, group: group.id };
      const copy = await contentRows(message, kept, now);
      if (cid) copy.push(await outboxRow(cid, message));
      await this.#vault.write([...senderRows(group.id, [sender]), ...copy, ...(record ? record.changes : [])]);
      return { kind: outerKindOf(content.kind), body: message };
    });
  }

  /**
   * Whether the messages of a conversation are sent as they are. All messages pass this gate.
   *
   * @param {Conv} conv @param {Pick<Audience, "isOpen" | "isEncrypted">} audience
   */
  async allowsClearText(conv, { isOpen, isEncrypted }) {
    if (!isOpen || isEncrypted) return false;
    const { state, reasonCode } = this.#device.state.peek();
    const hasFailed = state === "failed" && !this.#device.isUnsupported && reasonCode !== "seal_cluster_too_old";
    return !this.#neverClearText && !hasFailed && !(await this.#conversations.has(conv));
  }

  /** Returns the readers. Undefined if the message is sent as it is. @param {Conv} conv @param {Purpose} purpose @param {number} [maxAge] */
  async #check(conv, { isFinal, isChoice }, maxAge) {
    const audience = await this.#readers.of(conv, maxAge, !!maxAge, isChoice);
    const { reason, reasonCode, isOpen, isForSome, held } = audience;
    if (await this.allowsClearText(conv, audience)) return;
    if (reason && !isForSome)
      throw Object.assign(new SealError(reasonCode, reason), { isDowngrade: isOpen && !this.#neverClearText });
    if (isFinal) await this.#conversations.add(conv);
    if (held.length)
      throw new SealError(
        "seal_new_keys",
        `the keys of ${namesOf(held)} are new. Compare the safety number, or accept the new keys`,
      );
    return audience;
  }

  /**
   * Returns the present group if exactly the readers can read it.
   *
   * @param {string} stream @param {Audience} audience @returns {Promise<GroupRow | undefined>}
   */
  async #find(stream, audience) {
    const { row, lacking } = await this.#newest(stream, audience);
    if (!lacking) return;
    /** @type {Absence[]} */
    const absences = lacking.size ? await this.#vault.all("absent") : [];
    const waiting = absences.filter((each) => lacking.has(each.id) && canWait(each, this.#directory.clock.now()));
    return waiting.length === lacking.size ? row : undefined;
  }

  /** Returns the newest group, and the devices that it lacks if it is right otherwise. @param {string} stream @param {Audience} audience */
  async #newest(stream, { devices }) {
    const row = newestOf(await this.#vault.all("groups", stream));
    /** @type {Member[]} */
    const members = row ? await this.#vault.get("members", row.group.id) : [];
    const lacking = row && lackingIn(row, members, devices, { now: this.#directory.clock.now(), own: Date.now() });
    return { row, members, lacking };
  }

  /** Returns the members of a group without a device that can read new messages. @param {Conv} conv @param {Audience} audience */
  async leftOut(conv, audience) {
    const { users, devices, reason, isForSome } = audience;
    if (conv[0] !== "g" || (reason && !isForSome)) return [];
    const absent = new Set((await this.#vault.all("absent")).map(({ id }) => id));
    if (absent.size)
      for (const { id } of (await this.#newest(await this.#ownStream(conv), audience)).members) absent.delete(id);
    const readers = new Set([...devices.keys()].filter((id) => !absent.has(id)).map((id) => id.split("/")[0]));
    return users.filter((user) => !readers.has(user)).sort();
  }

  /** Creates the next group of a stream. @param {string} stream @param {Audience} audience @returns {Promise<GroupRow>} */
  async #renew(stream, audience) {
    const { id, keys, user } = this.#device;
    const { row: newest, members, lacking } = await this.#newest(stream, audience);
    const checked = new Map();
    // As long as the lacking devices have no packages, those of the other members are not used up.
    const hasOthers = members.some((member) => !member.id.startsWith(`${user}/`));
    if (lacking && hasOthers && !(await this.#packages.ofDevices(stream, lacking, checked)).length) return newest;
    const packages = await this.#packages.of(stream, audience, checked);
    // The missing devices may have no packages. Then the present group is still the right one.
    const present = await this.#find(stream, audience);
    if (present) return present;
    const now = this.#directory.clock.now();
    const unopened = await unopenedGeneration(this.#vault, stream);
    const groupId = nextId(stream, await this.#vault.all("groups", stream), unopened);
    const { group, senders, welcome } = await create(groupId, id, keys, packages, now);
    /** @type {GroupRow} */
    const row = { stream, group, since: now, seen: Date.now() };
    if (welcome) {
      const { sender, message } = await encrypt(group, senders[group.leaf], keys, pack(INVITATION));
      senders[group.leaf] = sender;
      row.welcome = { cid: `mls-${toHex(random(16))}`, body: `${welcome} ${message}` };
    }
    return this.#vault.locked(async () => {
      // Another tab can have been faster. Two groups must not use the same packages.
      const other = await this.#find(stream, audience);
      if (other) return other;
      const rows = groupRows(withGroup(await this.#vault.all("groups", stream), row, now));
      await this.#vault.write([...rows, ...memberRows(groupId, senders), ...(await this.#packages.used(stream))]);
      return row;
    });
  }

  /**
   * Sends the invitation to a group until a node has it. It is a message of its own, because the user can withdraw the
   * first message.
   *
   * @param {Conv} conv @param {GroupRow} row
   */
  async #invite(conv, row) {
    if (!row.welcome) return;
    // The message can return before the answer of the node.
    const { cid, body } = await this.#shorten(row, row.welcome);
    await this.#inviting(row.group.id, conv, row.stream);
    await withRetry(() =>
      this.#directory.call("POST /v1/messages", { to: conv, kind: ".mls", cid, body }).catch((error) => {
        if (error.retry && error.limit) this.#delayed(conv, error.fault);
        throw error;
      }),
    );
    await this.#storeInvitation(row);
  }

  /** Moves a long Welcome into a file, and stores the invitation as it is sent. @param {GroupRow} row @param {NonNullable<GroupRow["welcome"]>} welcome */
  async #shorten(row, { cid, body }) {
    const welcome = { cid, body: await this.#invitations.shorten(body) };
    await this.#storeInvitation(row, welcome);
    return welcome;
  }

  /** @param {GroupRow} row @param {GroupRow["welcome"]} [welcome] Missing when a node has the invitation. */
  #storeInvitation({ stream, group: { id } }, welcome) {
    return this.#vault.locked(async () => {
      const { welcome: _, ...row } = await this.#vault.get("groups", [stream, id]);
      const copy = { ...INVITATION, stream: commonStreamOf(stream) };
      await this.#vault.write([
        ...groupRows([welcome ? { ...row, welcome } : row]),
        ...(welcome ? await contentRows(welcome.body, copy, this.#directory.clock.now()) : []),
      ]);
    });
  }
}
