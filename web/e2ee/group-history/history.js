// History for new members: an admin's device sends them the earlier messages of a group.
//
// Nodes report the members and their roles, so neither is a reason to send. The reason is an action of the user on this
// device: adding a member under the user's own setting, or agreeing to an offer. `newcomers.js` stores it, and `settings.js`
// the setting. `sender.js` and `receiver.js` transfer the messages that `rules.js` allows, through `channel.js`.

import { Refusal, messagesOf, untilReachable } from "../../client/encryption-port.js";
import { hasBeenWriter } from "../bot-chains.js";
import { usersOf } from "../earlier-messages/memberships.js";
import { SealError } from "../error.js";
import { hasJoinBurst } from "../joins.js";
import { countDevices } from "../public-account.js";
import { KEEP_FOR } from "../streams.js";
import { Channel } from "./channel.js";
import { FINISHED, Newcomers } from "./newcomers.js";
import { Receiver } from "./receiver.js";
import { SETTING, fieldsOf, readSetting, replaces } from "./rules.js";
import { Sender } from "./sender.js";
import { Settings } from "./settings.js";

/** @import { Conv, Events } from "../../client/rookery.js" */
/** @import { ChatPort } from "../../client/encryption-port.js" */
/** @import { Directory } from "../device-directory.js" */
/** @import { Outbound } from "../outbound.js" */
/** @import { OwnDevice } from "../own-device.js" */
/** @import { HistoryState } from "../seal.js" */
/** @import { Vault } from "../vault.js" */
/** @import { Newcomer } from "./newcomers.js" */
/** @import { Part } from "./receiver.js" */
/** Offer that the user has answered: the member, and the start of the membership. @typedef {[user: string, joinedAt?: number]} Answered */

/** Time in which the event for an own addition is expected. All times are in milliseconds. */
const ADDED_WITHIN = 600_000;
/** Time for which the repetition of the setting waits for more members during a burst of joins. It needs a key generation. */
const REPEAT_WAIT = 120_000;
/** Shortest and longest pause after a failure. */
const PAUSE_MIN = 2_000;
const PAUSE_MAX = 600_000;
/** Number of answered offers in one note to the user's devices. */
const PER_NOTE = 100;

export class GroupHistory {
  #chat;
  #device;
  #vault;
  #directory;
  #channel;
  #settings;
  #newcomers;
  #sender;
  #receiver;
  #schedule;

  /**
   * @param {ChatPort} chat @param {OwnDevice} device @param {Vault} vault @param {Directory} directory @param {Outbound} outbound
   * @param {() => void} schedule Plans a call of `work`.
   */
  constructor(chat, device, vault, directory, outbound, schedule) {
    this.#chat = chat;
    this.#device = device;
    this.#vault = vault;
    this.#directory = directory;
    this.#schedule = schedule;
    this.#channel = new Channel(directory, outbound);
    this.#settings = new Settings(chat, vault);
    this.#newcomers = new Newcomers(vault);
    this.#sender = new Sender(chat, this.#channel, this.#newcomers);
    this.#receiver = new Receiver(chat, vault, this.#channel, this.#settings, this.#newcomers);
  }

  /** @param {Conv} conv @returns {Promise<HistoryState>} */
  async state(conv) {
    const { on = false, by } = (await this.#settings.get(conv)) ?? {};
    const all = on ? await this.#newcomers.all(conv) : [];
    const chains = await Promise.all(all.map(({ user }) => this.#directory.known(user)));
    const rows = all.filter((_, i) => !hasBeenWriter(chains[i]));
    const usersIn = (/** @type {Newcomer["state"]} */ wanted) =>
      rows.filter(({ state }) => state === wanted).map(({ user }) => user);
    return { on, by, offers: usersIn("offered"), pending: usersIn("agreed") };
  }

  // Actions of the user

  /** @param {Conv} conv @param {boolean} on */
  async set(conv, on) {
    const { user } = this.#device;
    if (typeof on !== "boolean" || conv[0] !== "g")
      throw new Refusal({ code: "bad_request", message: "the history setting needs a group, and true or false" });
    // A node that refuses the change must not keep this device sending.
    if (!on) await this.#withdrawConsent(conv);
    await untilReachable(this.#chat);
    if ((await this.#channel.roleOf(conv, user)) !== "admin")
      throw new Refusal({ code: "forbidden", message: "only admins can change the history setting of a group" });
    const at = Math.max(Math.round(this.#directory.clock.now()), ((await this.#settings.get(conv))?.at ?? 0) + 1);
    await this.#channel.post(conv, SETTING, { on, at });
    await this.#settings.store(conv, { on, at, by: user, isOwn: true });
    this.#schedule();
  }

  /** The user is about to add members on this device. @param {{ conv: Conv, users: string[] }} request */
  async adding({ conv, users }) {
    const { on, isOwn } = (await this.#settings.get(conv)) ?? {};
    for (const user of on && isOwn ? users : [])
      await this.#newcomers.change(conv, user, (old) => (!old || old.state === "done") && { state: "adding" });
  }

  /** Users with new keys keep their offers. @param {Conv} conv @param {readonly string[]} users @param {boolean} agrees */
  async answerOffers(conv, users, agrees) {
    const chains = await Promise.all(users.map((user) => (agrees ? this.#directory.known(user) : undefined)));
    const refused = users.filter((_, index) => chains[index]?.isNew);
    /** @type {Answered[]} */
    const answered = [];
    for (const user of users.filter((each) => !refused.includes(each)))
      await this.#newcomers.change(conv, user, (old) => {
        if (old?.state === "offered") answered.push([user, old.joinedAt]);
        return agrees ? old?.state === "offered" && { state: "agreed" } : old && FINISHED;
      });
    this.#schedule();
    this.#tellOwnDevices(conv, answered).catch((error) => {
      // These devices then ask the user again.
      if (!this.#device.isOver) console.warn("rookery: cannot tell the other devices of an answer:", error);
    });
    if (refused.length)
      throw new SealError("seal_new_keys", `the keys of ${refused.join(", ")} are new. Accept them first`);
  }

  /** @param {Conv} conv @param {Answered[]} left */
  async #tellOwnDevices(conv, left) {
    const { user } = this.#device;
    if (countDevices(await this.#directory.known(user)) < 2) return;
    while (left.length) await this.#channel.post(`u:${user}`, SETTING, { conv, answered: left.splice(0, PER_NOTE) });
  }

  // Events of the log

  /** Takes a decrypted setting. Returns the line for the conversation, if it is a change. @param {Events["message"]} message @param {string} body */
  async openSetting({ conv: name, from, seq, at }, body) {
    const conv = /** @type {Conv} */ (name);
    const fields = fieldsOf(body);
    if (from === this.#device.user && conv === `u:${from}`) return void (await this.#dropOffers(fields));
    const setting = readSetting({ by: from, ...fields }, at);
    if (!setting || conv[0] !== "g") return;
    // The sender can have lost the role since, and the nodes can fail to report it.
    if (!setting.on && replaces(setting, await this.#settings.get(conv))) await this.#withdrawConsent(conv);
    if ((await this.#channel.roleOf(conv, from)) !== "admin") return;
    const isChange = !("by" in fields);
    await this.#settings.store(conv, { ...setting, isOwn: isChange && from === this.#device.user });
    this.#schedule();
    if (isChange)
      return { kind: SETTING, body: "", change: { conv, seq, at, by: from, change: "history", on: setting.on } };
  }

  /** Takes the note of another device of the user. It does not say how the user has answered. @param {Record<string, unknown>} note */
  async #dropOffers({ conv, answered }) {
    if (typeof conv !== "string" || !Array.isArray(answered)) return;
    for (const [user, joinedAt] of answered.slice(0, PER_NOTE).filter(Array.isArray))
      await this.#newcomers.change(
        /** @type {Conv} */ (conv),
        String(user),
        (old) => old?.state === "offered" && old.joinedAt === joinedAt && FINISHED,
      );
  }

  /** @param {Events["group"]} event */
  async regrouped(event) {
    const { user: me } = this.#device;
    const conv = /** @type {Conv} */ (event.conv);
    if (event.change === "left" || event.change === "removed") {
      const gone = usersOf(event);
      for (const { user, state } of await this.#newcomers.all(conv))
        if (gone.includes(me) || (gone.includes(user) && state !== "adding")) await this.#newcomers.finish(conv, user);
      // This device misses changes of the setting from here on.
      if (gone.includes(me)) await this.#settings.requireConsent(conv);
    }
    if (event.change !== "added" || event.users.includes(me) || !(await this.#settings.get(conv))?.on) return;
    const { by, users, at: joinedAt } = event;
    if (by !== me && !(users.includes(by) && (await this.#channel.roleOf(conv, me)) === "admin")) return;
    for (const user of users) {
      await this.#newcomers.change(conv, user, (old) => {
        const state = old?.state === "adding" && by === me ? "agreed" : "offered";
        // An event can arrive twice.
        return old?.joinedAt !== joinedAt && { state, joinedAt };
      });
    }
    const { first = Date.now() } = (await this.#vault.get("history-repeats", conv)) ?? {};
    await this.#vault.write([{ table: "history-repeats", key: conv, row: { conv, since: Date.now(), first } }]);
    this.#schedule();
  }

  /** @param {{ conv: Conv, mid: string }} event */
  async erased({ conv, mid }) {
    const row = (await this.#newcomers.all(conv)).length && (await messagesOf(this.#chat).findAny({ conv, mid }));
    if (!row || row.ttl_s) return;
    await this.#newcomers.erase(row);
    this.#schedule();
  }

  // Background work

  /** Stores received parts, and sends the next ones. Returns the time of the next run. */
  async work() {
    let next = await this.#receiveParts();
    for (const newcomer of await this.#newcomers.all())
      next = Math.min(next, await this.#serve(newcomer).catch((error) => this.#retryAt(newcomer.since, error)));
    for (const { conv, since, first } of await this.#vault.all("history-repeats"))
      next = Math.min(
        next,
        await this.#repeatSetting(conv, since, first).catch((error) => this.#retryAt(since, error)),
      );
    return next;
  }

  async #receiveParts() {
    let next = Infinity;
    /** Senders with a part that must be repeated. An erasure must not overtake it. */
    const delayed = new Set();
    /** @type {Part[]} */
    const parts = await this.#vault.all("history-parts");
    for (const part of parts.sort((a, b) => a.at - b.at || a.seq - b.seq)) {
      if (delayed.has(part.from)) continue;
      await this.#receiver.accept(part).catch((error) => {
        next = Math.min(next, this.#retryAt(part.at, error));
        if (error.retry && part.at > this.#directory.clock.now() - KEEP_FOR) delayed.add(part.from);
      });
      if (!delayed.has(part.from)) await this.#vault.write([{ table: "history-parts", key: part.mid }]);
    }
    return next;
  }

  /** Takes one step for a member. Returns the time of the next one. @param {Newcomer} newcomer */
  async #serve(newcomer) {
    const { conv, user, state, since, erased } = newcomer;
    const isLate = Date.now() > since + (state === "adding" ? ADDED_WITHIN : KEEP_FOR);
    const setting = state === "done" ? undefined : await this.#settings.get(conv);
    if (state !== "done" && (isLate || !setting?.on)) await this.#newcomers.finish(conv, user);
    else if (erased?.length && isLate) await this.#newcomers.change(conv, user, () => ({ erased: [] }));
    else if (erased?.length) await this.#sender.sendErasures(newcomer);
    else if (state !== "agreed" || !setting) return Infinity;
    else {
      const keys = await this.#directory.devices(user, 0);
      if (hasBeenWriter(keys)) await this.#newcomers.finish(conv, user);
      else if (!keys?.active.size) return this.#retryAt(since);
      // The user has agreed for other keys.
      else if (keys.isNew) await this.#askAgain(conv, user);
      else await this.#sender.sendPart(newcomer, setting);
    }
    return 0;
  }

  /**
   * New members cannot read the message that has made the setting.
   *
   * @param {Conv} conv @param {number} since Time of the last addition. @param {number} [first] Time of the first one that waits.
   */
  async #repeatSetting(conv, since, first = since) {
    const isEarly = Math.abs(Date.now() - first) < REPEAT_WAIT;
    if (isEarly && (await hasJoinBurst(this.#vault, conv, this.#directory.clock.now()))) return first + REPEAT_WAIT;
    const { on, by, at } = (await this.#settings.get(conv)) ?? {};
    if (on && Date.now() < since + KEEP_FOR && (await this.#channel.roleOf(conv, this.#device.user)) === "admin")
      await this.#channel.post(conv, SETTING, { on, by, at });
    await this.#vault.locked(async () => {
      const isLast = (await this.#vault.get("history-repeats", conv))?.since === since;
      if (isLast) await this.#vault.write([{ table: "history-repeats", key: conv }]);
    });
    return Infinity;
  }

  /** @param {Conv} conv */
  async #withdrawConsent(conv) {
    await this.#settings.requireConsent(conv);
    for (const { user } of await this.#newcomers.all(conv)) await this.#askAgain(conv, user);
  }

  /** @param {Conv} conv @param {string} user */
  #askAgain(conv, user) {
    return this.#newcomers.change(
      conv,
      user,
      (old) => old?.state === "agreed" && { state: "offered", oldest: undefined, length: undefined },
    );
  }

  /** Returns the time of another attempt. The pause grows with the age of the task. @param {number} since @param {unknown} [error] */
  #retryAt(since, error) {
    if (error && this.#device.isOver) throw error;
    if (error) console.warn("rookery: cannot exchange the history of a group:", error);
    return Date.now() + Math.min(Math.max((Date.now() - since) / 4, PAUSE_MIN), PAUSE_MAX);
  }
}
