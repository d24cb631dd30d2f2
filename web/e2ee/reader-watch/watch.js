// Reader watch: compares the members of each MLS group with the events of its conversation, and with the device chains.
//
// Nodes name the members of a group, and the inviting device can have got other keys than this one. `rules.js` decides, and
// `lines.js` tells the user. `absences.js` finds the members whose addition this device has missed.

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
/** @import { Vault } from "../vault.js" */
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
    this.#timer = setTimeout(() => vault.alone("readers", checkAll), wait);
  }

  stop() {
    this.#absences.stop();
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

  /** Takes a change of a group from the log. @param {Events["group"]} event */
  async regrouped(event) {
    const { by, change } = event;
    const conv = /** @type {Conv} */ (event.conv);
    const users = usersOf(event);
    if (change === "created") await this.#change(conv, ({ announced = [by, ...users] }) => ({ announced }));
    if (change === "added")
      await this.#change(conv, ({ announced }) => ({ announced: announced && [...new Set([...announced, ...users])] }));
    if (change === "removed" || change === "left") await this.removed(conv, users);
  }

  /** @param {Conv} conv @param {readonly string[]} users */
  async removed(conv, users) {
    const { chat, device, vault } = this.#parts;
    const stays = (/** @type {string} */ user) => !users.includes(user);
    await unlistReaders(chat, conv, stays);
    if (stays(device.user))
      return this.#change(conv, ({ announced, reported, joinedAway }) => ({
        announced: announced?.filter(stays),
        reported: reported?.filter(stays),
        joinedAway: joinedAway?.filter(stays),
      }));
    // This device gets no events while its user is not a member.
    /** @type {Unchecked[]} */
    const waiting = await vault.all("unchecked");
    const ended = waiting.filter((row) => row.conv === conv).map(({ id }) => ({ table: "unchecked", key: id }));
    await vault.write([{ table: "readers", key: conv }, ...ended]);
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

  /** @param {Conv} conv @param {(row: KnownReaders) => Partial<KnownReaders>} change */
  #change(conv, change) {
    const { vault } = this.#parts;
    return vault.locked(async () => {
      const old = (await vault.get("readers", conv)) ?? { conv };
      await vault.write([{ table: "readers", key: conv, row: { ...old, ...change(old) } }]);
    });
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
      const link = { isLive: chat.link.value.state === "live", since: this.#liveSince, unlisted };
      const due = dueAt(row, link, Date.now());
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
    await this.#learnMembers(conv, users);
    const [removals, present] = [
      await memberships.removals(conv),
      { era: chat.data.era, log: await unbrokenLog(chat.data) },
    ];
    /** @type {KnownReaders | undefined} */
    const known = await vault.get("readers", conv);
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
    const isReplaced = (await vault.get("groups", [stream, id]))?.replaced;
    if (conv[0] === "g" && !isReplaced)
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

  /** Believes the first members that this device sees in a group whose creation it has missed. @param {Conv} conv @param {string[]} first */
  async #learnMembers(conv, first) {
    const { readers, vault } = this.#parts;
    if (conv[0] !== "g" || (await vault.get("readers", conv))?.announced) return;
    const { users } = await readers.groupOf(conv).catch(
      // The nodes describe a group only to its members.
      (error) => (error.retry ? Promise.reject(error) : { users: [] }),
    );
    await this.#change(conv, ({ announced = [...new Set([...users, ...first])] }) => ({ announced }));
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
