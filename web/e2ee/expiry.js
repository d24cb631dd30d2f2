// Expiry: deletes keys and contents whose time is over.

import { forgetEditsOfDeleted, forgetUnconfirmed } from "./content-copies.js";
import { HOUR } from "./earlier-messages/rules.js";
import { KEEP_FOR, senderKey } from "./streams.js";

/** @import { ChatPort } from "../client/encryption-port.js" */
/** @import { ClusterClock } from "./cluster-clock.js" */
/** @import { EditRow } from "./content-copies.js" */
/** @import { MembershipRow } from "./earlier-messages/memberships.js" */
/** @import { OwnDevice } from "./own-device.js" */
/** @import { GroupRow } from "./streams.js" */
/** @import { Change, Vault } from "./vault.js" */

/** Deletes at the start, after the device has first read its log, and every hour. Looks for leftover edits after each connection. */
export class Expiry {
  #chat;
  #device;
  #vault;
  #clock;
  #timer;
  #end;

  /** @param {ChatPort} chat @param {OwnDevice} device @param {Vault} vault @param {ClusterClock} clock */
  constructor(chat, device, vault, clock) {
    this.#chat = chat;
    this.#device = device;
    this.#vault = vault;
    this.#clock = clock;
    this.#timer = setInterval(() => this.#run(), HOUR);
    let wasLive = chat.link.value.state === "live";
    let isLive = false;
    this.#run();
    this.#end = chat.link.subscribe(({ state }) => {
      if (state === "live" && !isLive) void this.#forgetEdits();
      isLive = state === "live";
      if (state !== "live" || wasLive) return;
      wasLive = true;
      this.#run();
    });
  }

  stop() {
    clearInterval(this.#timer);
    this.#end();
  }

  async #forgetEdits() {
    try {
      await this.#device.started;
      await forgetEditsOfDeleted(this.#vault, this.#chat);
    } catch (error) {
      if (!this.#device.isOver) console.warn("rookery: cannot delete the edits of deleted messages:", error);
    }
  }

  async #run() {
    // Until the log is read, waiting messages can need old keys.
    const isLive = this.#chat.link.value.state === "live";
    try {
      await this.#device.started;
      // The last reading of the clock can be wrong by now, so a device without a connection deletes nothing.
      const hasTime = await this.#device.supply.read().then(
        () => true,
        () => false,
      );
      if (hasTime) await expireContents(this.#vault, this.#clock.now());
      if (isLive) await forgetUnconfirmed(this.#vault, this.#chat.data.tables.outbox);
      if (isLive && hasTime) await expireKeys(this.#vault, this.#clock.now());
    } catch (error) {
      if (!this.#device.isOver) console.warn("rookery: cannot delete old keys:", error);
    }
  }
}

/** Deletes copies of contents, and notes about messages. @param {Vault} vault @param {number} now Time of the cluster. */
function expireContents(vault, now) {
  return vault.locked(async () => {
    /** @type {Change[]} */
    const changes = [];
    for (const { end, key } of await vault.upTo("ends", new Date(now).toISOString())) {
      const { mid } = (await vault.get("contents", key)) ?? {};
      changes.push({ table: "contents", key }, { table: "ends", key: end });
      if (mid) changes.push({ table: "mids", key: mid });
    }
    for (const { target, mid, until } of /** @type {EditRow[]} */ (await vault.all("edit-copies")))
      if (until < now) changes.push({ table: "edit-copies", key: [target, mid] });
    // These rows have the time of this device.
    const own = Date.now();
    for (const { user, mid, at } of await vault.all("given"))
      if (at < own - HOUR) changes.push({ table: "given", key: [user, mid] });
    for (const { id, at } of await vault.all("invitations"))
      if (at < own - KEEP_FOR) changes.push({ table: "invitations", key: id });
    if (changes.length) await vault.write(changes);
  });
}

/** @param {Vault} vault @param {number} now Time of the cluster. */
function expireKeys(vault, now) {
  return vault.locked(async () => {
    /** @type {Change[]} */
    const changes = [];
    for (const { ref, until } of await vault.all("packages"))
      if (until < now) changes.push({ table: "packages", key: ref });
    for (const { stream, group, replaced } of /** @type {GroupRow[]} */ (await vault.all("groups"))) {
      if (!replaced || replaced > now - KEEP_FOR) continue;
      changes.push({ table: "groups", key: [stream, group.id] }, { table: "members", key: group.id });
      for (const { leaf } of await vault.all("senders", group.id))
        changes.push({ table: "senders", key: senderKey(group.id, leaf) });
    }
    for (const { stream, user, at } of await vault.all("fetched")) {
      if (at < now - KEEP_FOR) changes.push({ table: "fetched", key: [stream, user] });
    }
    for (const { conv, user, at, isMember } of /** @type {MembershipRow[]} */ (await vault.all("memberships"))) {
      // A removal holds for good.
      if (isMember && at < now - KEEP_FOR) changes.push({ table: "memberships", key: [conv, user] });
    }
    if (changes.length) await vault.write(changes);
  });
}
