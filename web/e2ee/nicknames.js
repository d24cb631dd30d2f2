// Nicknames: exchanges the user's own names for other users with the user's devices. The chat stores and shows them.
//
// Promises: each message has all nicknames of its device, so it makes up for a lost one. A change made without a connection, or
// before the approval of the device, leaves afterwards.
// Never sends clear text, and takes nicknames only from an approved device of the user, or from the backup.

import { NICKNAMES, readNickname, replacesNickname } from "../client/encryption-port.js";
import { queue } from "./concurrency-limit.js";
import { streamOf, unwrapped } from "./streams.js";

/** @import { Conv } from "../client/rookery.js" */
/** @import { Change, ChatPort, Nickname } from "../client/encryption-port.js" */
/** @import { Content, ContentRow } from "./content-copies.js" */
/** @import { OwnDevice } from "./own-device.js" */
/** @import { Vault } from "./vault.js" */
/** @typedef {(conv: Conv, content: Content) => Promise<void>} Post */

/** Key in the vault's table `self` of the times of the sent changes, by user. */
const SENT = "nicknames";
/** Number of nicknames that fit into one message. */
const PER_MESSAGE = 50;
/** Time until another attempt after an error, in milliseconds. */
const RETRY_AFTER = 60_000;

/** @param {ChatPort} chat @returns {Nickname[]} */
export const allNicknames = (chat) => [...chat.data.tables.nicknames.values()];

/** Stores the nicknames that are newer than those of this device. @param {ChatPort} chat @param {readonly unknown[]} values */
export async function takeNicknames({ data }, values) {
  const { nicknames } = data.tables;
  /** @type {Map<string, Nickname>} */
  const newer = new Map();
  for (const each of values.map(readNickname))
    if (each && replacesNickname(each, newer.get(each.user) ?? nicknames.get(each.user))) newer.set(each.user, each);
  if (newer.size) await data.commit([...newer].map(([key, row]) => ({ table: "nicknames", key, row })));
}

/** Sends all nicknames, if there are any, to the user's devices. @param {ChatPort} chat @param {string} me @param {Post} post */
export async function sendNicknames(chat, me, post) {
  const left = allNicknames(chat).map(({ user, name, at }) => ({ user, name, at }));
  while (left.length) await post(`u:${me}`, { kind: NICKNAMES, body: JSON.stringify(left.splice(0, PER_MESSAGE)) });
}

export class Nicknames {
  #chat;
  #device;
  #vault;
  #post;
  #inOrder = queue();
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;
  #subscriptions;

  /** @param {ChatPort} chat @param {OwnDevice} device @param {Vault} vault @param {Post} post Encrypts and sends a message. */
  constructor(chat, device, vault, post) {
    this.#chat = chat;
    this.#device = device;
    this.#vault = vault;
    this.#post = post;
    this.#subscriptions = [
      device.state.subscribe(() => this.#run()),
      chat.link.subscribe(() => this.#run()),
      chat.on("changed", (/** @type {Change[]} */ changes) => {
        if (changes.some(({ table }) => table === "nicknames")) this.#run();
      }),
    ];
  }

  /** Takes a decrypted message of the kind `.nicknames`. @param {{ conv: string, from: string }} message @param {string} body */
  async receive({ conv, from }, body) {
    if (from === this.#device.user && conv === `u:${from}`) await takeNicknames(this.#chat, listIn(body));
  }

  stop() {
    clearTimeout(this.#timer);
    for (const end of this.#subscriptions) end();
  }

  /** The tab with the socket sends the changes of all tabs. */
  #run() {
    const chat = this.#chat;
    if (!chat.leader || chat.link.value.state !== "live" || this.#device.state.peek().state !== "active") return;
    clearTimeout(this.#timer);
    this.#inOrder(() => this.#sendChanges()).catch((error) => {
      if (this.#device.isOver) return;
      console.warn("rookery: cannot send the nicknames:", error);
      clearTimeout(this.#timer);
      this.#timer = setTimeout(() => this.#run(), RETRY_AFTER);
    });
  }

  async #sendChanges() {
    /** @type {[user: string, at: number][] | undefined} */
    const stored = await this.#vault.get("self", SENT);
    if (!stored) await this.#takeHidden();
    const sent = new Map(stored);
    const own = allNicknames(this.#chat).filter(({ isLocal }) => isLocal);
    const isDue = own.some(({ user, at }) => sent.get(user) !== at);
    if (isDue) await sendNicknames(this.#chat, this.#device.user, this.#post);
    if (isDue || !stored)
      await this.#vault.write([{ table: "self", key: SENT, row: own.map(({ user, at }) => [user, at]) }]);
  }

  /** Takes the messages that this device has received while it ran 0.5.0. That release hides them, but keeps their contents. */
  async #takeHidden() {
    const { user } = this.#device;
    const own = streamOf(user, `u:${user}`, user);
    /** @type {ContentRow[]} */
    const rows = await this.#vault.all("contents");
    const contents = rows.filter(({ stream, from }) => stream === own && from === user).map(unwrapped);
    const values = contents.flatMap((content) => (content?.kind === NICKNAMES ? listIn(content.body) : []));
    await takeNicknames(this.#chat, values);
  }
}

/** @param {string} body @returns {unknown[]} */
function listIn(body) {
  try {
    return [JSON.parse(body)].flat();
  } catch {
    // The next message has all nicknames again.
    return [];
  }
}
