// Encryption of a chat: connects the parts for the signed-in user. `seal.d.ts` describes the interface.
//
// Each device has its own keys in `vault.js`. A user's devices sign a list of each other (`device-chain.js`): `own-device.js`
// keeps this device in it, and `device-directory.js` checks the lists of other users. `link-proofs.js` compares two
// lists by an invitation link. `recovery/` adds spare keys to the list, which approve a device after the loss of all others.
//
// `outbound.js` encrypts a message for the devices that `readers.js` names. Each direction of a conversation has its own MLS
// group (`streams.js`, `mls.js`). Other readers mean a new group, whose invitations use `foreign-key-packages.js`.
// `joins.js`, `unopened-generations.js` and `earlier-messages/renewals.js` keep the number of these groups low.
// `inbound.js` joins such a group with `own-key-packages.js`, decrypts, and checks the sender. A key works once, so
// `content-copies.js` keeps the result until `expiry.js` deletes it. `earlier-messages/` gets unreadable messages again.
// `envelope.js` binds the outer fields to the content, and `removed-devices.js` ends removed keys.
// After a long absence, `kept-invitations.js` finds invitations that have left the log, and `ended-chains.js` the keys of senders
// who have started over.
// `reader-watch/` reports members of an MLS group whom no event or chain explains.
// `backup/` keeps all messages on the nodes, encrypted for the spare keys. `nicknames.js` tells the user's devices the
// user's own names for other users. `repeated-edits.js` sends an edit again that has expired for a reader.
// `group-history/` gives new members of a group its earlier messages. `bot-chains.js` tells which members only write.
//
// `encrypted-conversations.js` forbids a return to clear text, and `clear-text-marks.js` marks clear text that arrives anyway.

import {
  DELETE,
  EDITED,
  NICKNAMES,
  conversationId,
  fitsInto,
  holesOf,
  isEncryptedOnly,
  live,
  messagesOf,
  untilReachable,
} from "../client/encryption-port.js";
import { Backup } from "./backup/backup.js";
import { BACKUP } from "./backup/keys.js";
import { accessOf } from "./bot-chains.js";
import { Marks } from "./clear-text-marks.js";
import { queue } from "./concurrency-limit.js";
import {
  INVITATION,
  forgetContent,
  forgetContentAtOnce,
  forgetUnconfirmed,
  forgetUnsent,
  newestMid,
} from "./content-copies.js";
import { isSpare, safetyNumber } from "./device-chain.js";
import { Directory } from "./device-directory.js";
import { EarlierMessages } from "./earlier-messages/exchange.js";
import { takeNotice } from "./earlier-messages/missed-changes.js";
import { EncryptedConversations } from "./encrypted-conversations.js";
import { envelopeOf } from "./envelope.js";
import { isOrdered, signOrder } from "./erasure-order.js";
import { SealError } from "./error.js";
import { Expiry } from "./expiry.js";
import { SETTING } from "./group-history/rules.js";
import { Inbound } from "./inbound.js";
import { Invitations } from "./invitation-files.js";
import { SHARED_STORE, keyStoreOf } from "./key-store.js";
import { ANSWER, LinkProofs } from "./link-proofs.js";
import { Nicknames } from "./nicknames.js";
import { clusterTime, openedFields } from "./opened-message.js";
import { Outbound } from "./outbound.js";
import { OwnDevice, REQUEST } from "./own-device.js";
import { ReaderWatch } from "./reader-watch/watch.js";
import { Readers, TOO_MANY, withoutKeys } from "./readers.js";
import { SPARE_HINT, Spares } from "./recovery/spares.js";
import { sealRepetition } from "./repeated-edits.js";
import { Restores } from "./restores.js";
import { isEncrypted } from "./streams.js";
import { Vault } from "./vault.js";

/** @import { Chat, Conv, Events, Store } from "../client/rookery.js" */
/** @import { ChatPort, Live } from "../client/encryption-port.js" */
/** @import { SizeLimits } from "./group-size.js" */
/** @import { Audience } from "./readers.js" */
/** @import * as seal from "./seal.js" */
/** Options, with the lower limits of a test. @typedef {seal.SealOptions & { sizeLimits?: SizeLimits }} Options */

export { codeLogin } from "./recovery/code-login.js";
export { prfExtension, prfOf } from "./recovery/prf.js";
export { createCode } from "./recovery/spare-code.js";

/** Age from which the keys of a conversation are loaded again when it is opened, in milliseconds. */
const OPENED = 60_000;
/** Kind of the message with the key of a call. */
const CALL_KEY = ".call";
/** Time in which several changes are shown together. */
const SHOW_AFTER = 100;

/** Parts for one signed-in user. */
class Session {
  /**
   * @param {ChatPort} chat @param {{ user: string, device: string }} me @param {Store | undefined} given
   * @param {() => void} changed @param {Options} options
   */
  constructor(
    chat,
    { user, device },
    given,
    changed,
    { isPublic, neverClearText, settings, startsEncrypted, sizeLimits },
  ) {
    const name = `${chat.name} ${user} seal`;
    const { store, sharedAs } = keyStoreOf(chat, user, name, given);
    this.vault = new Vault(store, sharedAs, changed, (source, failure) => chat.storageState.report(source, failure));
    this.conversations = new EncryptedConversations(this.vault, globalThis.document && name);
    this.marks = new Marks(chat, this.vault, this.conversations);
    /** @type {Directory} */
    this.directory = new Directory(
      this.vault,
      chat.call.bind(chat),
      (chain) => chain.user === user && !!this.device.keys && this.device.isIn(chain),
    );
    this.device = new OwnDevice(user, device, this.vault, this.directory, isPublic?.(user));
    this.spares = new Spares(this.device, this.vault, this.directory);
    this.readers = new Readers(
      this.device,
      this.directory,
      {
        versionOf: (conv) => chat.talk(conv).changes,
        isBegun: async (conv, users) => startsEncrypted?.(users) || this.conversations.isBegun(conv),
        removedFrom: (conv) => this.earlier.memberships.removed(conv),
        hasInvitation: async (conv) => (await this.vault.all("groups", conv)).some(({ welcome }) => !welcome),
      },
      sizeLimits,
    );
    this.invitations = new Invitations(chat, this.vault);
    this.outbound = new Outbound(
      this.device,
      this.vault,
      this.directory,
      this.readers,
      this.invitations,
      this.conversations,
      {
        neverClearText,
        delayed: (conv, fault) => chat.share({ delayed: { conv, fault } }),
        isLive: () => chat.link.value.state === "live",
        inviting: (...group) => this.watch.inviting(...group),
      },
    );
    /** @type {EarlierMessages} */
    this.earlier = new EarlierMessages(chat, this.device, this.vault, this.directory, this.outbound, () =>
      this.backup.isRestoring(),
    );
    this.inbound = new Inbound(this.device, this.vault, this.directory, this.invitations, {
      asked: () => this.earlier.schedule(),
      joined: () => this.watch.schedule(),
      heard: (id, content) => this.earlier.heard(id, content),
      era: () => chat.data.era,
      missedAt: () => holesOf(chat.data).missed?.at,
      isLive: () => chat.link.value.state === "live",
    });
    this.proofs = new LinkProofs(this.device, this.vault, this.directory);
    this.restores = new Restores(chat, this.device, this.vault, this.directory);
    this.expiry = new Expiry(chat, this.device, this.vault, this.directory.clock);
    const { vault, directory, conversations, readers, spares } = this;
    const { memberships } = this.earlier;
    /** @type {ReaderWatch} */
    this.watch = new ReaderWatch({ chat, device: this.device, vault, directory, readers, memberships });
    const post = this.earlier.post.bind(this.earlier);
    this.nicknames = new Nicknames(chat, this.device, vault, post);
    const ended = () => this.earlier.resume();
    /** @type {Backup} */
    this.backup = new Backup({
      chat,
      device: this.device,
      vault,
      directory,
      conversations,
      spares,
      settings,
      post,
      ended,
    });
  }

  /** The chat has received all events. */
  connected() {
    this.inbound.kept.forget();
    this.spares.connected();
    this.watch.connected();
    this.directory.endRemovedKeys().catch((error) => {
      if (!this.device.isOver) console.warn("rookery: cannot end the keys of removed devices:", error);
    });
    this.restores.follow().then(
      () => this.earlier.schedule(),
      (error) => {
        if (!this.device.isOver) console.warn("rookery: cannot renew the keys after a restore:", error);
      },
    );
  }

  /** Lets the nodes record that a group is encrypted, for its new members. Its lock can be older than any such message. @param {Conv} conv */
  async markGroup(conv) {
    if (!(await this.conversations.has(conv)) || this.device.state.peek().state !== "active") return;
    const { users, isEncrypted } = await this.readers.groupOf(conv);
    // A group of one shows its lock only because nobody lacks keys.
    const hasBegun = users.length > 1 || (await this.vault.all("groups", conv)).length;
    if (!isEncrypted && hasBegun) await this.earlier.post(conv, INVITATION);
  }

  stop() {
    this.backup.stop();
    this.expiry.stop();
    this.nicknames.stop();
    this.earlier.stop();
    this.watch.stop();
    this.device.stop();
    this.invitations.stop();
    this.vault.close();
  }
}

/** @implements {seal.Encryption} */
class Encryption {
  device = live(/** @type {seal.DeviceState} */ ({ state: "starting" }));
  requests = live(/** @type {readonly { device: string }[]} */ ([]));
  spares = live(/** @type {seal.SparesState} */ ({ canAdd: false, list: [], notices: [] }));
  earlier = live(/** @type {seal.EarlierState} */ ({ state: "none" }));
  keysSince = live(/** @type {number | undefined} */ (undefined));
  backup = live(/** @type {seal.BackupState} */ ({ state: "unknown" }));
  #chat;
  #store;
  #options;
  /** Missing while no user is signed in. @type {Live<Session | undefined>} */
  #session = live(/** @type {Session | undefined} */ (undefined));
  /** Newest session, also after its end. @type {Session | undefined} */
  #last;
  /** @type {Map<Conv, Live<seal.ConversationState>>} */
  #states = new Map();
  /** @type {Map<Conv, Live<seal.HistoryState>>} */
  #histories = new Map();
  /** Conversations whose state is up to date. @type {Set<Conv>} */
  #checked = new Set();
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;
  /** Ends all subscriptions. @type {(() => void)[]} */
  #ends;
  #isOver = false;

  /** @param {ChatPort} chat @param {Store} [store] @param {seal.SealOptions} [options] */
  constructor(chat, store, options = {}) {
    if (store && store === chat.options.store) throw new TypeError(SHARED_STORE);
    this.#chat = chat;
    this.#store = store;
    this.#options = options;
    // Only its confirmation gives the copy of an own message an id, so the erasure must not overtake it.
    const inOrder = queue();
    /** Handles an event of the log. The chat acknowledges it afterwards. @param {string} event @param {(session: Session, value: any) => Promise<unknown>} handle */
    const on = (event, handle) =>
      chat.on(event, (value, waitFor) => {
        const task = inOrder(async () => handle(await this.#ready(), value));
        waitFor?.(task);
        return task;
      });
    /** Handles the events of one kind that are emitted together. @param {string} event @param {(session: Session, values: any[]) => Promise<unknown>} handle */
    const onAll = (event, handle) => {
      /** @type {{ values: unknown[], task: Promise<unknown> } | undefined} */
      let waiting;
      return chat.on(event, (value, waitFor) => {
        /** @type {unknown[]} */
        const values = waiting?.values ?? [];
        values.push(value);
        waiting ??= {
          values,
          task: inOrder(async () => {
            waiting = undefined;
            return handle(await this.#ready(), values);
          }),
        };
        waitFor?.(waiting.task);
        return waiting.task;
      });
    };
    this.#ends = [
      chat.me.subscribe((me) => this.#follow(me)),
      chat.link.subscribe(({ state, isErased }) => {
        if (state === "live") this.#session.peek()?.connected();
        else this.#session.peek()?.readers.disconnected();
        if (state === "signed-out") this.#signedOut(isErased);
      }),
      on("adding", (session, request) =>
        Promise.all([session.earlier.history.adding(request), session.markGroup(request.conv)]),
      ),
      chat.on("composing", (conv) =>
        // The message makes another attempt, and shows its failure.
        this.#prepare(conv).catch((error) => console.debug("rookery: cannot prepare the keys of a group:", error)),
      ),
      chat.on("writing-to-bots", (conv, show) => {
        const state = this.#states.get(conv);
        if (state?.isWatched) show(state.peek().bots ?? {});
      }),
      chat.on("addressing", (conv, waitFor) =>
        waitFor?.(this.#ready().then(async ({ readers }) => (await readers.of(conv)).bots)),
      ),
      chat.on("removing", (name, waitFor) =>
        waitFor?.(this.#ready().then(({ device, directory }) => signOrder(device, directory, name))),
      ),
      // Only one tab gets these events.
      chat.on("removed", (order, waitFor) =>
        waitFor?.(
          this.#ready().then(({ device, directory }) =>
            device.keys ? isOrdered(device, directory, order) : device.isUnsupported,
          ),
        ),
      ),
      // Not in order with the events below: a page of the history must not wait for the log.
      chat.on("opening", (messages, waitFor) => waitFor?.(this.#openTogether(messages))),
      chat.on("overtaking", (conv, waitFor) => waitFor?.(this.#wouldBeginEncryption(conv))),
      chat.on("repeating", (repetition, waitFor) => waitFor?.(this.#sealRepetition(repetition))),
      on("confirmed", (_, message) => this.open(message)),
      onAll("erased", ({ vault }, mids) => forgetContent(vault, ...mids)),
      chat.on("deleted", (mids, waitFor) => {
        const task = inOrder(async () => {
          const { earlier, vault } = await this.#ready();
          earlier.schedule();
          await forgetContent(vault, ...mids);
          await forgetUnconfirmed(vault, chat.data.tables.outbox);
        });
        waitFor?.(this.#makeRoomBefore(task, mids));
      }),
      on("regrouped", async ({ earlier, readers, watch }, change) => {
        readers.disconnected();
        await watch.regrouped(change);
        await earlier.history.regrouped(change);
      }),
      on("removedMembers", ({ watch }, request) => watch.removedHere(request)),
      onAll("erasedInGroup", ({ earlier }, events) =>
        Promise.all(events.map((event) => earlier.history.erased(event))),
      ),
      onAll("placed", ({ earlier, watch }, messages) => earlier.placed(messages).then(() => watch.placed(messages))),
      on("discarded", ({ vault }, body) =>
        forgetUnsent(vault, body).catch((error) => console.warn("rookery: cannot delete the copy of a text:", error)),
      ),
      this.device.subscribe(({ state }) => {
        if (state === "active") chat.leader?.repeatDeletions();
      }),
    ];
  }

  /** The user has signed in or out. @param {{ user: string, device: string } | undefined} me */
  #follow(me) {
    const old = this.#session.peek();
    old?.stop();
    if (!me) return;
    const session = new Session(this.#chat, me, this.#store, () => this.#changed(), this.#options);
    session.device.state.subscribe(this.device.set);
    session.spares.state.subscribe(this.spares.set);
    session.device.requests.subscribe(this.requests.set);
    session.earlier.transfer.state.subscribe(this.earlier.set);
    session.earlier.keysSince.subscribe(this.keysSince.set);
    session.backup.state.subscribe(this.backup.set);
    this.#last = session;
    this.#session.set(session);
    this.#changed();
  }

  /** After the end of a session, the user can sign in again and continue. After `signOut`, nothing may remain. @param {boolean} [isErased] */
  async #signedOut(isErased) {
    const session = this.#last;
    this.#session.set(undefined);
    if (!(isErased ?? (await this.#isStoreEmpty()))) return;
    session?.conversations.eraseCopy();
    await session?.vault.erase();
  }

  /**
   * Waits for the task that deletes the copies of messages. In a full store, that task waits for the room which the purge of
   * these messages makes, so the copies are deleted ahead of it.
   *
   * @param {Promise<unknown>} task @param {string[]} mids
   */
  async #makeRoomBefore(task, mids) {
    let endWatch = () => {};
    const full = new Promise((resolve) => {
      endWatch = this.#chat.storageState.state.subscribe((state) => state === "full" && resolve(this.#session.peek()));
    });
    const waiting = await Promise.race([task, full]).finally(endWatch);
    await (waiting instanceof Session ? forgetContentAtOnce(waiting.vault, mids) : task);
  }

  /** Whether the chat has deleted its data. */
  async #isStoreEmpty() {
    const { store } = this.#chat.options;
    return store ? !(await store.read("self", { from: "session", to: "session" })).length : !this.#chat.remembered();
  }

  async #ready() {
    for await (const session of this.#session) {
      await session?.device.started;
      if (session) return session;
      if (this.#isOver) break;
    }
    throw new Error("the encryption has ended");
  }

  /** @param {Conv} conv @param {import("./content-copies.js").Content} content @param {string} [cid] */
  async close(conv, content, cid) {
    const { device, readers, restores, outbound } = await this.#ready();
    await device.ready();
    await restores.follow();
    // The event about a change of the members can be behind the backlog.
    if (this.#chat.link.value.state === "catching-up") readers.disconnected();
    const header = cid && this.#chat.data.tables.outbox.get(cid);
    return outbound.close(conversationId(conv), header ? { ...content, e: envelopeOf(header) } : content, cid);
  }

  /** The chat is about to call `open` for these messages. @param {readonly Events["message"][]} messages */
  async #openTogether(messages) {
    const { inbound, marks } = await this.#ready();
    await marks.prepare(messages);
    await inbound.prepare(messages.filter(isEncrypted));
  }

  /** Whether the next message would end the clear text of a conversation. @param {Conv} conv */
  async #wouldBeginEncryption(conv) {
    const { conversations, device, outbound, readers } = await this.#ready();
    if (await conversations.has(conv)) return false;
    await device.ready();
    // The message reads the members anew, too.
    readers.disconnected();
    return !(await outbound.allowsClearText(conv, await readers.of(conv)));
  }

  /** @param {import("../client/encryption-port.js").Repetition} repetition */
  async #sealRepetition(repetition) {
    const { device, directory, earlier, outbound, readers, vault } = await this.#ready();
    await device.ready();
    /** @type {import("./repeated-edits.js").Parts} */
    const parts = {
      vault,
      directory,
      close: this.close.bind(this),
      isClear: async (conv) => outbound.allowsClearText(conv, await readers.of(conv)),
      isBehind: () => earlier.isBehind(),
    };
    return sealRepetition(parts, repetition);
  }

  /** Begins the keys for the next message while the user types. Only those of a group take long. @param {Conv} conv */
  async #prepare(conv) {
    if (conv[0] !== "g" || this.#chat.link.peek().state !== "live") return;
    const { device, restores, outbound } = await this.#ready();
    await device.ready();
    await restores.follow();
    await outbound.prepare(conv);
  }

  /** @param {Events["message"]} message */
  async open(message) {
    const { kind = "" } = message;
    const { backup, conversations, device, earlier, marks, nicknames, inbound, proofs, vault } = await this.#ready();
    if (kind === REQUEST) return void (await device.requested(message));
    if (kind === SPARE_HINT) {
      if (message.from !== device.user) return;
      if (message.client) await backup.takeOver(message);
      else void (await this.#ready()).spares.check();
      return;
    }
    // A node, or somebody with the password, can write clear text in the name of the user.
    if (isEncryptedOnly(kind) || (kind === DELETE && device.keys)) return;
    if (!isEncrypted(message)) return marks.open(message);
    // An unreadable message counts, too: a new device or member must not answer it with clear text.
    await conversations.add(message.conv);
    const content = await inbound.open(message).catch((error) => earlier.recover(message, error));
    if (!content || !fitsInto(content.kind, kind)) return;
    // These kinds give access to something or destroy it, and cannot show a mark.
    if (content.formerKeys && (isEncryptedOnly(content.kind) || [CALL_KEY, DELETE, BACKUP].includes(content.kind)))
      return;
    if (content.kind === BACKUP) return void (await backup.receive(message, content.body));
    if (content.kind === NICKNAMES) return void (await nicknames.receive(message, content.body));
    if (content.kind === SETTING) return earlier.history.openSetting(message, content.body);
    const isNotice = content.kind === EDITED && message.from !== device.user && !content.formerKeys;
    if (isNotice && (await takeNotice(this.#chat, vault, { ...message, body: content.body }))) earlier.schedule();
    if (content.kind !== ANSWER) return openedFields(message, content, clusterTime(this.#chat));
    await proofs.receive(message.from, content.body, message.at);
  }

  /** @param {string} device @param {string} digits */
  async approve(device, digits) {
    await untilReachable(this.#chat);
    const session = await this.#ready();
    await session.device.approve(device, digits, (request) => session.backup.handOver(request));
  }

  /** @param {string} device */
  async remove(device) {
    const session = await this.#ready();
    await session.device.remove(device);
    if (isSpare(device)) await session.spares.announce();
    // Questions to the senders may have waited for that device.
    session.earlier.schedule();
  }

  /** @param {seal.Seed} seed */
  async addSpare(seed) {
    return (await this.#withKeys()).spares.add(seed);
  }

  /** @param {seal.Seed} seed */
  async recover(seed) {
    const { backup, device, spares } = await this.#withKeys();
    const secret = await spares.secretOf(seed);
    // An approved device never asks for the spare key again, so it must have the key of the backup before.
    let isOpen = false;
    await spares.approveThisDevice(secret, async () => (isOpen = await backup.unlock(secret).catch(() => false)));
    // This attempt reports a failure, or finds a first version that another device has written meanwhile.
    if (!isOpen) await backup.unlock(secret);
    await device.lookAgain();
    await backup.show();
    await spares.announce();
  }

  /** @param {seal.Seed} seed @param {{ before?: number }} [options] */
  async openBackup(seed, { before } = {}) {
    const { backup, spares } = await this.#withKeys();
    return backup.unlock(await spares.secretOf(seed), before);
  }

  /** @param {{ replace?: boolean }} [options] */
  async backUp(options) {
    await (await this.#withKeys()).backup.save(options);
  }

  async checkSpares() {
    await (await this.#ready()).spares.check();
  }

  async dismissSpareNotices() {
    await (await this.#ready()).spares.dismissNotices();
  }

  /** Returns the session when its device knows its place in the chain. For actions that need a node. */
  async #withKeys() {
    await untilReachable(this.#chat);
    const session = await this.#ready();
    await session.device.ready();
    const { reason, reasonCode } = session.device.state.peek();
    if (reason) throw new SealError(reasonCode, reason);
    return session;
  }

  async beginAnew() {
    await untilReachable(this.#chat);
    await (await this.#ready()).device.beginAnew();
  }

  /** @param {Conv} conv */
  state(conv) {
    let state = this.#states.get(conv);
    if (!state) {
      state = live(
        /** @type {seal.ConversationState} */ ({ state: "checking", newKeys: [], leftOut: [] }),
        (isWatched) => {
          if (isWatched || !this.#checked.has(conv)) this.#check(conv, isWatched ? OPENED : undefined);
        },
      );
      this.#states.set(conv, state);
    }
    return state;
  }

  /** @param {readonly string[]} members */
  async keylessAmong(members) {
    await untilReachable(this.#chat);
    const { device, readers } = await this.#ready();
    await device.ready();
    const users = [...new Set([device.user, ...members])];
    return this.#options.startsEncrypted?.(users) ? [] : readers.keylessAmong(users, OPENED);
  }

  /** @param {readonly string[]} members */
  async groupSize(members) {
    await untilReachable(this.#chat);
    const { device, readers } = await this.#ready();
    await device.ready();
    return readers.sizeOf([...new Set([device.user, ...members])], OPENED);
  }

  /** @param {Conv} id */
  async encryptGroup(id) {
    const conv = conversationId(id);
    const { outbound, readers, restores } = await this.#withKeys();
    await outbound.choose(conv, async () => {
      const { users, isAdmin, isChosen } = await readers.groupOf(conv);
      const size = await readers.sizeOf(users, OPENED);
      if (size === "too-large") throw new SealError(TOO_MANY.reasonCode, `${TOO_MANY.reason}`);
      if (size === "large" && !isAdmin && !isChosen)
        throw new SealError("seal_too_many_devices", "only an admin can encrypt a group of this size");
      await restores.follow();
    });
    await this.#check(conv);
    await this.#chat.talk(conv).send(INVITATION);
  }

  /** Finds out whether a conversation is encrypted. @param {Conv} conv @param {number} [maxAge] */
  async #check(conv, maxAge) {
    this.#checked.add(conv);
    const { conversations, device, marks, outbound, readers, watch } = await this.#ready();
    await device.ready();
    /** @type {Partial<Audience> & { newKeys: string[], leftOut: string[] }} */
    const found = await readers
      .of(conv, maxAge)
      .then(async (audience) => ({ ...audience, leftOut: await outbound.leftOut(conv, audience) }))
      // Messages cannot be sent, for example because a chain is forged.
      .catch(({ message, reasonCode }) => ({ reason: message, reasonCode, isOpen: true, newKeys: [], leftOut: [] }));
    if (device.isOver) return;
    const { reason, reasonCode, isOpen, isEncrypted, needsChoice, leftOut, bots } = found;
    const newKeys = [...new Set([...found.newKeys, ...(await watch.withOtherKeys(conv))])];
    const isClear = await outbound.allowsClearText(conv, found);
    /** @type {seal.ConversationState} */
    const shown = isClear
      ? { state: "open", reason, reasonCode, newKeys, leftOut: [] }
      : { state: "encrypted", ...(leftOut.length ? withoutKeys(leftOut) : { reason, reasonCode }), newKeys, leftOut };
    const next = { ...shown, ...(needsChoice && { needsChoice }), ...(bots && { bots }) };
    // A user who has seen the lock relies on it. A browser without keys cannot tell whether the contacts have some.
    if ((!isOpen || isEncrypted) && !(await conversations.has(conv)) && device.keys) await marks.begin(conv);
    const state = this.#states.get(conv);
    if (JSON.stringify(next) !== JSON.stringify(state?.peek())) state?.set(next);
  }

  /** @param {Conv} conv */
  history(conv) {
    /** @type {seal.HistoryState} */
    const off = { on: false, offers: [], pending: [] };
    const state = this.#histories.get(conv) ?? live(off, () => void this.#showHistory(conv));
    this.#histories.set(conv, state);
    return state;
  }

  /** @param {Conv} conv */
  async #showHistory(conv) {
    try {
      const next = await (await this.#ready()).earlier.history.state(conv);
      if (JSON.stringify(next) !== JSON.stringify(this.history(conv).peek())) this.history(conv).set(next);
    } catch (error) {
      if (this.#session.peek()) console.warn("rookery: cannot show the history setting:", error);
    }
  }

  /** @param {Conv} conv @param {boolean} on */
  async setHistory(conv, on) {
    const { device, restores, earlier } = await this.#ready();
    await device.ready();
    await restores.follow();
    await earlier.history.set(conv, on);
    await this.#showHistory(conv);
  }

  /** @param {Conv} conv @param {string | readonly string[]} users */
  async shareHistory(conv, users, agrees = true) {
    const { history } = (await this.#ready()).earlier;
    await history.answerOffers(conv, [users].flat(), agrees).finally(() => this.#showHistory(conv));
  }

  /** A tab has changed stored keys. */
  #changed() {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => {
      const { backup, device, earlier, spares } = this.#session.peek() ?? {};
      device
        ?.show()
        .then(() => earlier?.show())
        .then(() => spares?.show())
        .then(() => backup?.show())
        .catch((error) => {
          if (!device.isOver) console.warn("rookery: cannot show the state of the encryption:", error);
        });
      this.#checked.clear();
      for (const [conv, state] of this.#states) if (state.isWatched) this.#check(conv);
      for (const [conv, state] of this.#histories) if (state.isWatched) this.#showHistory(conv);
    }, SHOW_AFTER);
  }

  /** @param {string} user */
  async contact(user) {
    const { device, directory } = await this.#ready();
    const [own, other] = await Promise.all([directory.devices(device.user), directory.devices(user, OPENED)]);
    if (!own || !other || other.isEnded) return;
    const number = await safetyNumber([own, other].map(({ user: name, chain }) => ({ user: name, first: chain[0] })));
    const devices = [...other.active.keys()].filter((name) => !isSpare(name));
    const bot = accessOf(other);
    return { number, verified: !!other.compared, devices, ...(bot && { bot }) };
  }

  /** @param {string} user @param {boolean | null} [on] @param {{ resend?: boolean }} [options] */
  async verify(user, on = true, { resend = true } = {}) {
    const { directory, earlier, vault, watch } = await this.#ready();
    const stored = messagesOf(this.#chat).summaries.map(({ last }) => last?.mid ?? "");
    const withheld = resend ? {} : { withheldUpTo: [await newestMid(vault), ...stored].sort().at(-1) };
    await directory.change(user, ({ isEnded, isNew, compared = false }) => ({
      ...(!isEnded && { compared: on ?? compared }),
      // Clearing a verification is no agreement.
      ...((isNew || on !== false) && { isAgreed: true }),
      isNew: false,
      isHeld: false,
      ...withheld,
    }));
    await watch.dismiss(user);
    // A question of this user may have waited for the agreement.
    earlier.schedule();
  }

  /** @param {string} id @param {number} until */
  async createProof(id, until) {
    return (await this.#ready()).proofs.create(id, until);
  }

  /** @param {string} id */
  async forgetProof(id) {
    await (await this.#ready()).proofs.forget(id);
  }

  /** @param {string} inviter @param {string} proof */
  async checkProof(inviter, proof) {
    const { result, answer } = await (await this.#ready()).proofs.check(inviter, proof);
    if (answer) await this.#chat.talk(`u:${inviter}`).send({ kind: ANSWER, body: answer });
    return result;
  }

  stop() {
    this.#isOver = true;
    for (const end of this.#ends) end();
    clearTimeout(this.#timer);
    this.#session.peek()?.stop();
    this.#session.set(undefined);
  }
}

/** @param {Chat} given @param {Store} [store] @param {seal.SealOptions} [options] @returns {seal.Encryption} */
export function openSeal(given, store, options) {
  const chat = /** @type {Chat & ChatPort} */ (given);
  // A program can have its own copy of the library. Only from 0.7.0 on does it have this method.
  if (typeof chat.privacyState?.load === "function") return new Encryption(chat, store, options);
  // A program that ignores the error must not go on in clear text.
  void chat.close();
  throw new TypeError("this encryption needs the library `rookery` 0.7.0 or newer: update your copy of it");
}
