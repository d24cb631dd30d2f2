// Encrypted conversations: the record that forbids clear text in a conversation. An entry stays until the user signs out.

/** @import { Vault } from "./vault.js" */

export class EncryptedConversations {
  #vault;
  #prefix;
  /** Conversations whose entry this tab has seen in the vault. @type {Set<string>} */
  #stored = new Set();

  /**
   * @param {Vault} vault
   * @param {string} [name] Name of a second record in `localStorage`, which survives the loss of the keys.
   */
  constructor(vault, name) {
    this.#vault = vault;
    this.#prefix = name && `${name} encrypted `;
  }

  /** Whether a conversation is encrypted. Also true if the record cannot be read. @param {string} conv */
  async has(conv) {
    if (this.#withCopy((storage, prefix) => storage.getItem(prefix + conv))) return true;
    try {
      return !!(await this.#vault.get("conversations", conv));
    } catch (error) {
      console.warn("rookery: cannot read whether a conversation is encrypted:", error);
      return true;
    }
  }

  /** @param {string} conv */
  async add(conv) {
    if (this.#stored.has(conv)) return;
    const isStored = await this.#vault.get("conversations", conv);
    this.#withCopy((storage, prefix) => storage.setItem(prefix + conv, "yes"));
    if (!isStored) await this.#vault.write([{ table: "conversations", key: conv, row: { conv, since: Date.now() } }]);
    this.#stored.add(conv);
  }

  /** Records that the user wants a group encrypted, even if no other member has keys. @param {string} conv */
  begin(conv) {
    return this.#vault.write([{ table: "self", key: ["begun", conv], row: { conv } }]);
  }

  /** @param {string} conv */
  async isBegun(conv) {
    return !!(await this.#vault.get("self", ["begun", conv]));
  }

  /** Deletes the second record. The first one is deleted with the vault. */
  eraseCopy() {
    this.#withCopy((storage, prefix) => {
      for (const key of Object.keys(storage)) if (key.startsWith(prefix)) storage.removeItem(key);
    });
  }

  /** @template T @param {(storage: Storage, prefix: string) => T} use */
  #withCopy(use) {
    try {
      return this.#prefix ? use(localStorage, this.#prefix) : undefined;
    } catch {
      // The browser forbids this storage, or it is full. The vault has the record, too.
      return undefined;
    }
  }
}
