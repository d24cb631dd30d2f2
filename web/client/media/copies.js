// Copies: files that last as long as their messages. Nothing evicts them. Several messages can own one content.
//
// They have tables of their own, because the contents in the table `opened` can be evicted.

/** @import { Conv, Message, Store } from "../rookery.js" */
/** @import { Host } from "./host.js" */
/**
 * Row of the table `owners`. Without `mid`, the file was uploaded here, and its message is not stored yet. Without `size`, the
 * message needs no further download: its file has expired, or the user has freed its space.
 * `exceeds`: limit at which the unpacking has stopped, in bytes. Only a higher limit is worth another download.
 *
 * @typedef {{ id: string, at: number, size?: number, exceeds?: number, conv?: Conv, mid?: string }} Owner
 */

const DAY = 86_400_000;
/** Time for which an uploaded file waits for its message, in milliseconds. */
const UNSENT_FOR = 2 * DAY;
/** Number of messages that are looked up at once. */
const BATCH = 200;
const LAST = "\uffff";

/** @param {Pick<Owner, "id" | "conv" | "mid">} owner */
const keyOf = ({ id, conv, mid = "" }) => [id, conv ?? "", mid];

export class Copies {
  #store;
  #host;
  /** End of the last change of this tab. @type {Promise<unknown>} */
  #turn = Promise.resolve();

  /** @param {Store | undefined} store @param {Pick<Host, "messages" | "user">} host */
  constructor(store, host) {
    this.#host = host;
    const { user } = host;
    // After a logout, any access would create the erased database again.
    this.#store = () => (host.user === user ? store : undefined);
  }

  /** @param {string} [id] Default: of all files. */
  async owners(id) {
    const range = { from: [id ?? ""], to: [id ?? LAST, LAST] };
    return /** @type {Owner[]} */ ((await this.#store()?.read("owners", range)) ?? []);
  }

  /** @param {string} id @param {Message} message */
  async owner(id, { mid }) {
    return (await this.owners(id)).find((owner) => owner.mid === mid);
  }

  /** @param {string} id @returns {Promise<Blob | undefined>} */
  async content(id) {
    const [row] = (await this.#store()?.read("copies", { from: id, to: id })) ?? [];
    return Object(row).content;
  }

  /** Returns the stored bytes by conversation. */
  async sizes() {
    /** @type {Map<Conv, number>} */
    const sizes = new Map();
    const distinct = new Map((await this.owners()).map((owner) => [`${owner.conv} ${owner.id} ${!owner.size}`, owner]));
    for (const { conv, size } of distinct.values()) if (conv && size) sizes.set(conv, (sizes.get(conv) ?? 0) + size);
    return sizes;
  }

  /**
   * Keeps a content for a stored message, or for one that is about to be sent. Returns false for another message.
   *
   * @param {string} id @param {Blob} content @param {Message} [message]
   */
  add(id, content, message) {
    return this.#inTurn(async () => {
      const store = this.#store();
      if (!store || (message && !(await this.#isStored(message)))) return false;
      const old = await this.owners(id);
      if (message && old.some(({ mid, size }) => size && mid === message.mid)) return true;
      const owner = { ...ownerOf(id, message), size: content.size };
      await store.write([
        ...(old.some(({ size }) => size) ? [] : [{ table: "copies", key: id, row: { content } }]),
        { table: "owners", key: keyOf({ id }) },
        { table: "owners", key: keyOf(owner), row: owner },
      ]);
      // Another tab can have removed the message meanwhile.
      if (message && !(await this.#isStored(message))) await this.#remove([owner]);
      return true;
    });
  }

  /** Records that no node has the file of a message, or that the file exceeds a limit. @param {string} id @param {Message} message @param {number} [exceeds] */
  async giveUp(id, message, exceeds) {
    const owner = { ...ownerOf(id, message), ...(exceeds && { exceeds }) };
    await this.#store()?.write([{ table: "owners", key: keyOf(owner), row: owner }]);
  }

  /** Removes owners, and the contents that have no other one. @param {(owner: Owner) => boolean} isGone */
  forget(isGone) {
    return this.#inTurn(async () => this.#remove((await this.owners()).filter(isGone)));
  }

  /** Deletes the contents of a conversation. They are loaded again only when the user opens them. @param {Conv} conv */
  free(conv) {
    return this.#inTurn(async () =>
      this.#remove(
        (await this.owners()).filter((owner) => owner.conv === conv),
        true,
      ),
    );
  }

  /** Once a day, removes the copies without a message. */
  async dropOrphans() {
    const [checkedAt = 0] = (await this.#store()?.read("checks", { from: "owners", to: "owners" })) ?? [];
    if (Math.abs(Date.now() - Number(checkedAt)) < DAY) return;
    const { messages } = this.#host;
    for (const owners = await this.owners(); owners.length;) {
      const batch = owners.splice(0, BATCH);
      const areKept = await Promise.all(
        batch.map((owner) => (owner.mid ? this.#isStored(owner) : owner.at > Date.now() - UNSENT_FOR)),
      );
      // A chat that has ended reads nothing.
      if (messages !== this.#host.messages || messages.isClosed) return;
      await this.#inTurn(() => this.#remove(batch.filter((_, i) => !areKept[i])));
    }
    await this.#store()?.write([{ table: "checks", key: "owners", row: Date.now() }]);
  }

  /** @param {{ conv?: Conv, mid?: string }} message */
  async #isStored({ conv, mid }) {
    const row = conv && mid && (await this.#host.messages.find(conv, mid));
    return !!row && !row.erased;
  }

  /** @param {Owner[]} gone @param {boolean} [staysOwner] */
  async #remove(gone, staysOwner) {
    const keys = new Set(gone.map((owner) => `${keyOf(owner)}`));
    const ids = [...new Set(gone.map(({ id }) => id))];
    const owners = await Promise.all(ids.map((id) => this.owners(id)));
    const unused = ids.filter((_, i) => !owners[i].some((owner) => owner.size && !keys.has(`${keyOf(owner)}`)));
    if (!gone.length) return;
    // Only a write without new rows succeeds in a full storage.
    await this.#store()?.write([
      ...gone.map((owner) => ({ table: "owners", key: keyOf(owner) })),
      ...unused.map((id) => ({ table: "copies", key: id })),
    ]);
    if (staysOwner)
      await this.#store()?.write(gone.map(({ size, ...row }) => ({ table: "owners", key: keyOf(row), row })));
  }

  /** @template T @param {() => Promise<T>} task */
  #inTurn(task) {
    const result = this.#turn.then(task);
    this.#turn = Promise.allSettled([result]);
    return result;
  }
}

/** @param {string} id @param {Message} [message] @returns {Owner} */
const ownerOf = (id, message) => ({
  id,
  at: Date.now(),
  conv: message?.conv,
  mid: message?.mid,
});
