// Reader watch: compares the members of each MLS group with the events of its conversation, and with the device chains.
//
// Nodes name the members of a group, and the inviting device can have got other keys than this one. `rules.js` decides, and
// `lines.js` tells the user. `absences.js` finds the members whose addition this device has missed.
//
// A member is explained by the announced users or by a membership row. One write changes both, and the comparison reads both
// under the lock of the vault. Otherwise it could find a member in neither.

import { timerDelay } from "../../client/encryption-port.js";
import { unbrokenLog, usersOf } from "../earlier-messages/memberships.js";
import { SealError } from "../error.js";
import { commonStreamOf, userOf } from "../streams.js";
import { Absences } from "./absences.js";
import { addLine, keepListed, listReaders, unlistReaders } from "./lines.js";
import { dueAt, isExplainedBy, isForeign, mayBeBack, uncheckedRow } from "./rules.js";

/** @import { Conv, Events } from "../../client/rookery.js" */
/** @import { ChatPort } from "../../client/encryption-port.js" */
/** @import { Directory } from "../device-directory.js" */
/** @import { Memberships } from "../earlier-messages/memberships.js" */
/** @import { Member } from "../mls.js" */
/** @import { OwnDevice } from "../own-device.js" */
/** @import { Readers } from "../readers.js" */
/** @import { Change, Vault } from "../vault.js" */
/** @import { KnownReaders, Unchecked } from "./rules.js" */
/** @typedef {{ chat: ChatPort, device: OwnDevice, vault: Vault, directory: Directory, readers: Readers, memberships: Memberships }} Parts */

/** Time until another attempt after an error, in milliseconds. */
const RETRY_AFTER = 60_000;

export class ReaderWatch {
  #parts;
  #absences;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;
  #liveSince = Date.now();
  #work = Promise.resolve();
  /** Whether a write waits, and with it the events of the log. */
  #isStalled = false;
  #endStorageWatch;

  /** @param {Parts} parts */
  constructor(parts) {
    this.#parts = parts;
    this.#absences = new Absences(parts, {
      found: (conv, members) =>
        this.#change(conv, ({ announced = members }) => ({
          joinedAway: members.filter((user) => !announced.includes(user)),
        })),
      listed: () => this.schedule(),
    });
    this.#endStorageWatch = parts.chat.storageState.state.subscribe((state) => {
      const wasStalled = this.#isStalled;
      this.#isStalled = state !== "ok";
      if (wasStalled && !this.#isStalled) this.connected();
    });
  }

  /** The chat has received all events. */
  connected() {
    this.#liveSince = Date.now();
    this.schedule();
  }

  /** Plans the comparison of the groups that wait for it. @param {number} [wait] */
  schedule(wait = 0) {
    const { device, vault } = this.#parts;
    clearTimeout(this.#timer);
    if (device.isOver) return;
    const checkAll = (/** @type {AbortSignal} */ lost) => (this.#work = this.#work.then(() => this.#checkAll(lost)));
    this.#timer = setTimeout(() => vault.alone("readers", checkAll), timerDelay(wait));
  }

  stop() {
    this.#absences.stop();
    this.#endStorageWatch();
    clearTimeout(this.#timer);
  }

  /** This device is about to send the invitation to its group. @param {string} id @param {Conv} conv @param {string} stream */
  async inviting(id, conv, stream) {
    const { directory, vault } = this.#parts;
    if (conv[0] !== "g") return;
    await vault.write([
      uncheckedRow({ id, conv, stream, at: directory.clock.now(), seen: Date.now(), awaitsPlace: true }),
    ]);
    this.schedule();
  }

  /** Own messages have their places in the log, after the events about their readers. @param {readonly { conv: string }[]} messages */
  async placed(messages) {
    const { vault } = this.#parts;
    await vault.locked(async () => {
      /** @type {Unchecked[]} */
      const all = await vault.all("unchecked");
      const placed = all.filter(({ conv, awaitsPlace }) => awaitsPlace && messages.some((each) => each.conv === conv));
      if (!placed.length) return;
      await vault.write(placed.map((row) => uncheckedRow({ ...row, awaitsPlace: false })));
      this.schedule();
    });
  }

  /** Stores a change of a group from the log, together with its memberships. @param {Events["group"]} event */
  async regrouped(event) {
    const { memberships } = this.#parts;
    const { by, change } = event;
    const conv = /** @type {Conv} */ (event.conv);
    const users = usersOf(event);
    if (change === "created") await this.#change(conv, ({ announced = [by, ...users] }) => ({ announced }));
    if (change === "added") await memberships.changed(event, () => this.#rowsOfAddition(conv, users));
    if (change !== "removed" && change !== "left") return;
    await memberships.changed(event, () => this.#rowsOfRemoval(conv, users));
    await this.#unlist(conv, users);
  }

  /** Stores a removal that the user has asked for on this device. @param {{ conv: Conv, users: string[], since: number }} request */
  async removedHere(request) {
    const { directory, memberships } = this.#parts;
    const { conv } = request;
    const users = await memberships.removedHere(request, directory.clock.now(), (news) =>
      this.#rowsOfRemoval(conv, news),
    );
    await this.#unlist(conv, users);
  }

  /** Returns the users in whose name an unknown key has read a conversation. @param {Conv} conv @returns {Promise<string[]>} */
  async withOtherKeys(conv) {
    return (await this.#parts.vault.get("readers", conv))?.withOtherKeys ?? [];
  }

  /** The user has seen the notice about a contact. @param {string} user */
  async dismiss(user) {
    /** @type {KnownReaders[]} */
    const all = await this.#parts.vault.all("readers");
    for (const { conv } of all.filter(({ withOtherKeys }) => withOtherKeys?.includes(user)))
      await this.#change(conv, ({ withOtherKeys }) => ({
        withOtherKeys: withOtherKeys?.filter((each) => each !== user),
      }));
  }

  /** @param {Conv} conv @param {readonly string[]} users */
  async #rowsOfAddition(conv, users) {
    const { device, memberships } = this.#parts;
    // Members that this device has learned while its user was outside the group lack the changes of that time.
    const hasReturned = users.includes(device.user) && (await memberships.removals(conv)).has(device.user);
    return this.#rowsOfChange(conv, ({ announced }) => ({
      announced: announced && !hasReturned ? [...new Set([...announced, ...users])] : undefined,
    }));
  }

  /** @param {Conv} conv @param {readonly string[]} users @returns {Promise<Change[]>} */
  async #rowsOfRemoval(conv, users) {
    const { device, vault } = this.#parts;
    const stays = (/** @type {string} */ user) => !users.includes(user);
    if (stays(device.user))
      return this.#rowsOfChange(conv, ({ announced, reported, joinedAway }) => ({
        announced: announced?.filter(stays),
        reported: reported?.filter(stays),
        joinedAway: joinedAway?.filter(stays),
      }));
    // This device gets no events while its user is not a member.
    /** @type {Unchecked[]} */
    const waiting = await vault.all("unchecked");
    const ended = waiting.filter((row) => row.conv === conv).map(({ id }) => ({ table: "unchecked", key: id }));
    return [{ table: "readers", key: conv }, ...ended];
  }

  /** @param {Conv} conv @param {(row: KnownReaders) => Partial<KnownReaders>} change @returns {Promise<Change[]>} */
  async #rowsOfChange(conv, change) {
    const old = (await this.#parts.vault.get("readers", conv)) ?? { conv };
    return [{ table: "readers", key: conv, row: { ...old, ...change(old) } }];
  }

  /** @param {Conv} conv @param {(row: KnownReaders) => Partial<KnownReaders>} change */
  #change(conv, change) {
    const { vault } = this.#parts;
    return vault.locked(async () => vault.write(await this.#rowsOfChange(conv, change)));
  }

  /** @param {Conv} conv @param {readonly string[]} users */
  #unlist(conv, users) {
    return unlistReaders(this.#parts.chat, conv, (user) => !users.includes(user));
  }

  /** @param {AbortSignal} lost Aborted when another tab may take over. */
  async #checkAll(lost) {
    const { chat, device, vault } = this.#parts;
    let next = Infinity;
    const retry = (/** @type {unknown} */ error) => {
      next = Math.min(next, Date.now() + RETRY_AFTER);
      if (!device.isOver) console.warn("rookery: cannot check the readers of a conversation:", error);
    };
    /** @type {Unchecked[]} */
    const all = (await vault.all("unchecked").catch(retry)) ?? [];
    const unlisted = (all.length && (await this.#absences.unlisted().catch(retry))) || [];
    for (const row of all.sort((a, b) => a.seen - b.seen)) {
      const isLive = chat.link.value.state === "live" && !this.#isStalled;
      const due = dueAt(row, { isLive, since: this.#liveSince, unlisted }, Date.now());
      if (due > Date.now() || lost.aborted) next = Math.min(next, due);
      else await this.#check(row).catch(retry);
    }
    if (next < Infinity) this.schedule(next - Date.now());
  }

  /** Users come first, because a node can refuse the chains that the keys need. @param {Unchecked} group */
  async #check(group) {
    const { vault } = this.#parts;
    /** @type {Member[]} */
    const members = (await vault.get("members", group.id)) ?? [];
    await this.#checkUsers([...new Set(members.map(userOf))], group);
    await this.#checkKeys(members, group);
    await vault.write([{ table: "unchecked", key: group.id }]);
  }

  /** @param {string[]} users @param {Unchecked} group */
  async #checkUsers(users, group) {
    const { chat, device, memberships, vault } = this.#parts;
    const { id, conv, stream } = group;
    if (conv[0] === "g") await this.#learnMembers(group, users);
    const log = await unbrokenLog(chat.data);
    const [removals, known, stored] = await vault.locked(() =>
      Promise.all([
        memberships.removals(conv),
        /** @type {Promise<KnownReaders | undefined>} */ (vault.get("readers", conv)),
        vault.get("groups", [stream, id]),
      ]),
    );
    const present = { era: chat.data.era, log };
    // This user has left the group meanwhile.
    if (conv[0] === "g" && !known?.announced) return;
    const { announced = [conv.slice(2)], reported = [], joinedAway = [] } = known ?? {};
    // A bot that only writes has the keys of its own stream.
    const named = new Set([...announced, device.user, stream.slice(commonStreamOf(stream).length + 1)]);
    const isExplained = (/** @type {string} */ user, removal = removals.get(user)) =>
      named.has(user) || (!!removal && isExplainedBy(removal, group, present));
    const isListed = (/** @type {string} */ user, removal = removals.get(user)) =>
      !removal || mayBeBack(removal, present) || !isExplained(user);
    const unannounced = users.filter((user) => !isExplained(user) && !reported.includes(user));
    if (conv[0] === "g" && !stored?.replaced)
      await listReaders(
        chat,
        conv,
        stream,
        users.filter((user) => isListed(user)),
      );
    if (!unannounced.length) return;
    if (conv[0] === "g") await keepListed(chat, conv, unannounced);
    const away = unannounced.filter((user) => joinedAway.includes(user));
    const others = unannounced.filter((user) => !joinedAway.includes(user));
    if (away.length) await addLine(chat, conv, { change: "reader", users: away, whileAway: true });
    if (others.length) await addLine(chat, conv, { change: "reader", users: others });
    await this.#change(conv, (old) => ({ reported: [...(old.reported ?? []), ...unannounced] }));
  }

  /** @param {Member[]} members @param {Unchecked} group */
  async #checkKeys(members, group) {
    const { chat, device, vault } = this.#parts;
    const { conv } = group;
    /** @type {KnownReaders} */
    const { reported = [] } = (await vault.get("readers", conv)) ?? {};
    const leaves = (await this.#foreignLeaves(members, group)).filter(({ key }) => !reported.includes(key));
    const owners = [...new Set(leaves.map(userOf))];
    if (!owners.length) return;
    await addLine(chat, conv, { change: "keys", users: owners });
    await this.#change(conv, (old) => ({
      reported: [...(old.reported ?? []), ...leaves.map(({ key }) => key)],
      withOtherKeys: [...new Set([...(old.withOtherKeys ?? []), ...owners])].filter((user) => user !== device.user),
    }));
  }

  /** Believes the first members that this device sees in a group whose creation it has missed. @param {Unchecked} group @param {string[]} first */
  async #learnMembers({ id, conv }, first) {
    const { device, memberships, readers, vault } = this.#parts;
    const ownMembership = async () =>
      JSON.stringify((await memberships.of(conv)).find(({ user }) => user === device.user));
    while (!(await vault.get("readers", conv))?.announced) {
      const before = await ownMembership();
      // The removal of this user ends the comparison.
      if (!(await vault.get("unchecked", id))) return;
      const { users } = await readers.groupOf(conv).catch(
        // The nodes describe a group only to its members.
        (error) => (error.retry ? Promise.reject(error) : { users: [] }),
      );
      await vault.locked(async () => {
        // No event reports the changes between a removal of this user and the return.
        if ((await ownMembership()) !== before) return;
        // Additions can have overtaken the answer.
        const added = (await memberships.of(conv)).flatMap(({ user, isMember }) => (isMember ? user : []));
        const all = [...new Set([...users, ...first, ...added])];
        await vault.write(await this.#rowsOfChange(conv, ({ announced = all }) => ({ announced })));
      });
    }
  }

  /** Returns the members whose keys are not in their chains, not even in reloaded ones. @param {Member[]} members @param {Unchecked} group */
  async #foreignLeaves(members, { conv, seen }) {
    const { directory, memberships } = this.#parts;
    const rows = await directory.rows();
    const unlisted = members.filter((member) => isForeign(member, rows.get(userOf(member)), Infinity));
    const users = [...new Set(unlisted.map(userOf))];
    const results = await directory.devicesOfAll(users, () => Math.max(0, Date.now() - seen), false);
    const removals = await memberships.removals(conv);
    return unlisted.filter((member) => {
      const result = results[users.indexOf(userOf(member))];
      // An invalid chain proves no key.
      if (result.status === "rejected" && result.reason instanceof SealError) return true;
      if (result.status === "rejected") throw result.reason;
      // The nodes have no chain of a deleted account.
      if (!result.value) return !removals.has(userOf(member));
      if (result.value.at < seen) throw new Error(`the device chain of ${result.value.user} was not loaded`);
      return isForeign(member, result.value, seen);
    });
  }
}
