// Files: the media of one user on this device. Written files until they are uploaded, the ids of uploaded ones, unsent
// recordings, and a cache of opened files. With the option `keepFiles`, the files of messages go to `copies.js` instead.

import { live } from "../live.js";
import { FROZEN, whileFrozen } from "../storage/freeze.js";
import { indexedDbStore } from "../storage/indexed-db.js";
import { isFull } from "../storage/write-queue.js";
import { timerDelay } from "../timer-delay.js";
import { Copies } from "./copies.js";

/** @import { Chat, Conv, MediaFile, Message, Store } from "../rookery.js" */
/** @import { Host } from "./host.js" */

/**
 * Opened file on this device, with the message from which it was opened last. `until`: time at which the message
 * disappears.
 *
 * @typedef {{ id: string, at: number, size: number, conv?: Conv, mid?: string, until?: number }} OpenedFile
 */

const DAY = 86_400_000;
/** Time for which an uploaded file is sent again without another upload. All times are in milliseconds. */
const REMEMBERED = 30 * DAY;
/** Time after which a written file without a message is deleted. Its message may not be stored yet. */
const ORPHANED = 10_000;
/** Pause before another attempt to store a written file. */
const STORE_AGAIN = 5_000;
/** Time for another tab to hand over a file. */
const TAB_WAIT = 2_000;
/** Size of all opened files that are kept, in bytes. Less if the browser has little space. */
const KEPT_MAX = 2 ** 30;
/** Part of the browser's space that opened files may take. */
const SPACE_SHARE = 0.2;
/** Tables with the contents of unsent messages. */
const UNSENT_TABLES = ["written", "originals"];

/** @type {Map<string, Files>} */
const all = new Map();

/** Returns the files of the signed-in user. @param {Chat | Host} chat */
export function filesOf(chat) {
  const client = /** @type {Host} */ (/** @type {unknown} */ (chat));
  const name = `${client.name} ${client.user} files`;
  const files = all.get(name) ?? new Files(client, name);
  all.set(name, files);
  return files;
}

/** A chosen file becomes unreadable when the user deletes or edits it in the gallery. @param {Blob} content */
async function isReadable(content) {
  const [{ status }] = await Promise.allSettled([content.slice(0, 1).arrayBuffer()]);
  return status === "fulfilled";
}

class Files {
  /** Set in all tabs when the write of a file has failed, until `spaceFreed`. Browsers do not tell a full disk from other causes. */
  lacksSpace = live(false);
  /** Recordings that the storage has refused. @type {Map<Conv, object>} */
  #unstored = new Map();
  #chat;
  #user;
  /** Content of unsent messages by their keys. @type {Map<string, Blob>} */
  #written = new Map();
  /** Contents that must be prepared before their upload. @type {WeakSet<Blob>} */
  #originals = new WeakSet();
  /** Contents that the storage does not have. @type {WeakSet<Blob>} */
  #volatile = new WeakSet();
  /** Uploaded files by the fingerprints of their contents. @type {Map<string, { at: number, file: MediaFile }>} */
  #uploaded = new Map();
  /** @type {Store | undefined} */
  #store;
  /** @type {BroadcastChannel | undefined} */
  #channel;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #expiryTimer;

  /** @param {Host} chat @param {string} name */
  constructor(chat, name) {
    this.#chat = chat;
    this.#user = chat.user;
    // Other stores than this one cannot hold files.
    if (globalThis.indexedDB && !chat.options.store) {
      // The library deletes the database of this name when the user signs out.
      this.#store = this.#openStore(name);
      this.#channel = new BroadcastChannel(name);
      this.#channel.addEventListener("message", ({ data: { wanted, replaced, lacksSpace, isNew } }) => {
        const content = this.#written.get(wanted);
        // Any version takes an answer with `key` for a content that it may upload.
        if (content) this.#channel?.postMessage({ [this.isOriginal(content) ? "originalOf" : "key"]: wanted, content });
        this.#written.delete(replaced);
        if (lacksSpace !== undefined) this.lacksSpace.set(lacksSpace);
        if (isNew && this.lacksSpace.value) this.#shareSpace(true);
      });
      this.#channel.postMessage({ isNew: true });
    }
    this.copies = new Copies(this.#store, chat);
    if (this.#store) void this.#findErased();
    this.ready = this.#load();
  }

  /** Returns the database. Each write passes here, so that no failure goes unnoticed. @param {string} name @returns {Store} */
  #openStore(name) {
    /** @type {Store} */
    const store = indexedDbStore(name, undefined, (failure) => this.#chat.storageState.report(store, failure));
    /** @type {Store["write"]} */
    const write = (changes) =>
      store.write(changes).catch(async (error) => {
        if (error?.name === FROZEN) {
          await whileFrozen();
          return write(changes);
        }
        if (changes.some(({ row }) => Object.values(row ?? {}).some((value) => value instanceof Blob)))
          this.#shareSpace(true);
        throw error;
      });
    return { ...store, write };
  }

  /** @param {boolean} lacksSpace */
  #shareSpace(lacksSpace) {
    this.lacksSpace.set(lacksSpace);
    this.#channel?.postMessage({ lacksSpace });
  }

  /** Whether an unsent file or recording exists only in the memory of this page. */
  get hasUnsaved() {
    const isVolatile = (/** @type {string} */ key) => {
      const content = this.#written.get(key);
      return !!content && this.#volatile.has(content);
    };
    const rows = [...this.#chat.tables.outbox.values()].filter(({ progress }) => progress !== undefined);
    return this.#unstored.size > 0 || rows.some(({ key, cid }) => isVolatile(key ?? cid));
  }

  /** The user has made room, so background downloads resume. */
  spaceFreed() {
    this.#shareSpace(false);
  }

  async #load() {
    const now = Date.now();
    for (const { print, ...row } of await this.#read("uploaded")) {
      if (row.at > now - REMEMBERED) this.#uploaded.set(print, row);
      else await this.#write("uploaded", print);
    }
    await this.#dropOrphans();
  }

  /** Deletes the written files that a crash has left after their upload. */
  async #dropOrphans() {
    for (const table of UNSENT_TABLES) {
      const rows = await this.#read(table);
      const wanted = new Set([...this.#chat.tables.outbox.values()].map(({ key, cid }) => key ?? cid));
      for (const { key, at } of rows) {
        if (!wanted.has(key) && at < Date.now() - ORPHANED) await this.#write(table, key);
      }
    }
  }

  /** Returns the rows of a table, or one of them. @param {string} table @param {string} [key] @returns {Promise<any[]>} */
  async #read(table, key) {
    // Without its storage, this device has to load files again.
    return (await this.#store?.read(table, { from: key ?? "", to: key ?? "\uffff" }).catch(() => [])) ?? [];
  }

  /** Writes a row, or deletes it. Returns the error, if any. @param {string} table @param {string} key @param {object} [row] */
  async #write(table, key, row) {
    // The store is only a cache, except for `#keepWritten`, which reports a lack of space.
    return this.#store?.write([{ table, key, row }]).catch((/** @type {unknown} */ error) => error);
  }

  // Files of unsent messages

  /**
   * Keeps the content of a message until it is uploaded, also when the page closes.
   *
   * @param {string} key @param {Blob} content
   * @param {{ isOriginal?: boolean }} [options] An original must be prepared before its upload.
   */
  put(key, content, { isOriginal } = {}) {
    if (isOriginal) this.#originals.add(content);
    if (this.#written.has(key)) this.#channel?.postMessage({ replaced: key });
    this.#written.set(key, content);
    this.#volatile.add(content);
    // The upload does not wait for it.
    if (this.#store) void this.#keepWritten(key, content);
  }

  /** Whether a written content is such an original. @param {Blob} content */
  isOriginal(content) {
    return this.#originals.has(content);
  }

  /** Stores a written file as soon as there is space, unless it is uploaded before. @param {string} key @param {Blob} content */
  async #keepWritten(key, content) {
    const chat = this.#chat;
    const isWanted = () =>
      this.#written.get(key) === content &&
      [...chat.tables.outbox.values()].some((row) => (row.key ?? row.cid) === key && row.progress !== undefined);
    // An original stays until the upload has ended: the prepared content can consist of its parts.
    const table = this.isOriginal(content) ? "originals" : "written";
    // Safari's private windows store no files. The content then stays in memory.
    let failure;
    while (isFull((failure = await this.#write(table, key, { key, at: Date.now(), content })))) {
      await new Promise((resolve) => setTimeout(resolve, STORE_AGAIN));
      if (!isWanted()) break;
      chat.storageState.report(content, "full");
    }
    if (!failure) this.#volatile.delete(content);
    chat.storageState.report(content);
  }

  /** @param {string} key @returns {Promise<Blob | undefined>} */
  async written(key) {
    const held = this.#written.get(key) ?? (await this.#fromTab(key));
    const found = held && (await isReadable(held)) ? held : ((await this.#fromStore(key)) ?? held);
    // The prepared content can have arrived during these reads.
    const latest = this.#written.get(key);
    const content = latest && latest !== held ? latest : found;
    if (content) this.#written.set(key, content);
    return content;
  }

  /** @param {string} key @returns {Promise<Blob | undefined>} */
  async #fromStore(key) {
    const [[original], [written]] = await Promise.all([this.#read("originals", key), this.#read("written", key)]);
    if (original) this.#originals.add(original.content);
    return (written ?? original)?.content;
  }

  /** Gets a file from the tab in which the user has chosen it. @param {string} key @returns {Promise<Blob | undefined>} */
  #fromTab(key) {
    return new Promise((resolve) => {
      const channel = this.#channel;
      if (!channel) return resolve(undefined);
      const end = new AbortController();
      channel.addEventListener(
        "message",
        ({ data }) => {
          if ((data.key ?? data.originalOf) !== key) return;
          if (data.originalOf) this.#originals.add(data.content);
          resolve(data.content);
          end.abort();
        },
        { signal: end.signal },
      );
      setTimeout(() => {
        end.abort();
        resolve(undefined);
      }, TAB_WAIT);
      channel.postMessage({ wanted: key });
    });
  }

  /** @param {string} key */
  drop(key) {
    this.#written.delete(key);
    for (const table of UNSENT_TABLES) void this.#write(table, key);
  }

  // Recordings

  /** Returns the unsent recording of a conversation. @param {Conv} conv @returns {Promise<any>} */
  async recording(conv) {
    return this.#unstored.get(conv) ?? (await this.#read("recordings", conv))[0];
  }

  /** Stores such a recording, or deletes it. @param {Conv} conv @param {object} [recording] */
  async keepRecording(conv, recording) {
    if (this.#chat.user !== this.#user) return;
    const failure = await this.#write("recordings", conv, recording);
    if (recording && (failure || !this.#store)) this.#unstored.set(conv, recording);
    else this.#unstored.delete(conv);
  }

  // Uploaded files

  /** Returns an uploaded file with the same content. @param {string} print */
  uploaded(print) {
    return this.#uploaded.get(print)?.file;
  }

  /** @param {string} print @param {MediaFile} [file] Without it, the file is forgotten. */
  remember(print, file) {
    const row = { at: Date.now(), file };
    if (file) this.#uploaded.set(print, { ...row, file });
    else this.#uploaded.delete(print);
    void this.#write("uploaded", print, file && { print, ...row });
  }

  // Opened files

  /** @param {string} id @param {Message} [message] @returns {Promise<Blob | undefined>} */
  async opened(id, message) {
    // Without its storage, this device has to load files again.
    const [copy, [row]] = await Promise.all([this.copies.content(id).catch(() => undefined), this.#read("opened", id)]);
    const content = copy ?? row?.content;
    if (!content) return;
    const isCopied = message && (await this.keepCopy(id, content, message));
    if (!isCopied && row) void this.#use(id, content, message);
    if (!isCopied || !row) return content;
    await this.#forget(id);
    // The content of a deleted row can become unreadable.
    return this.copies.content(id);
  }

  /** Makes a content last as long as its message. Returns whether it does. @param {string} id @param {Blob} content @param {Message} [message] Missing before it is sent. */
  async keepCopy(id, content, message) {
    if (!this.#chat.options.keepFiles) return false;
    // After a failure, the file is loaded again the next time.
    return this.copies.add(id, content, message).catch(() => false);
  }

  /**
   * Keeps the content of an opened file. Deletes those that were not used for the longest time.
   *
   * @param {string} id @param {Blob} content @param {Message} [message] Missing for a profile picture.
   */
  async keep(id, content, message) {
    // No event could delete the file of a message that has no id yet.
    if (!this.#store || (message && !message.mid)) return;
    if (message && (await this.keepCopy(id, content, message))) return;
    // Each further attempt fills the disk for a moment, and a browser can then delete all its data.
    if (this.lacksSpace.value) return;
    const { quota = 0 } = (await navigator.storage?.estimate?.()) ?? {};
    const limit = Math.min(KEPT_MAX, quota * SPACE_SHARE);
    const { size } = content;
    if (size > limit / 2) return;
    /** @type {OpenedFile[]} */
    const used = await this.#read("used");
    let total = used.reduce((sum, row) => sum + row.size, size);
    for (const old of used.sort((a, b) => a.at - b.at)) {
      if (total <= limit) break;
      // An earlier release has cached what may be the last copy. It moves to the copies.
      if (old.mid && !old.until && this.#chat.options.keepFiles) continue;
      total -= old.size;
      await this.#forget(old.id);
    }
    await this.#use(id, content, message, true);
  }

  /** Notes the time and the message of an opened file. @param {string} id @param {Blob} content @param {Message} [message] */
  async #use(id, content, message, isNew = false) {
    const [old] = await this.#read("used", id);
    // The user can delete a message while its file loads.
    if (message && this.#chat.messages.deletions.has(message)) return;
    const source = message?.mid && { conv: message.conv, mid: message.mid, until: message.expiresAt };
    const used = { table: "used", key: id, row: { ...old, ...source, id, at: Date.now(), size: content.size } };
    await this.#store?.write(isNew ? [used, { table: "opened", key: id, row: { content } }] : [used]).catch(() => {
      // Without space, the file is loaded again the next time.
    });
    if (message?.expiresAt) await this.#clean();
  }

  /** @param {Parameters<Copies["forget"]>[0]} isGone */
  #forgetCopies(isGone) {
    return this.copies.forget(isGone).catch((error) => {
      // The daily check repeats it.
      if (this.#chat.options.keepFiles) console.warn("rookery: cannot delete the copy of a file:", error);
    });
  }

  /** Deletes an opened file. @param {string} id */
  async #forget(id) {
    await this.#store
      ?.write([
        { table: "opened", key: id },
        { table: "used", key: id },
      ])
      .catch((error) => console.warn("rookery: cannot delete an opened file:", error));
  }

  /** Deletes the contents of files, and the keys with which they were uploaded. @param {...string} ids */
  async forget(...ids) {
    await this.ready;
    for (const [print, { file }] of this.#uploaded) if (file.id && ids.includes(file.id)) this.remember(print);
    for (const id of ids) await this.#forget(id);
    await this.#forgetCopies(({ id, mid }) => !mid && ids.includes(id));
    await this.#dropOrphans();
  }

  /** Deletes the files of erased or deleted messages. @param {readonly (string | undefined)[]} mids */
  async forgetMessages(mids) {
    await this.#clean(mids);
    await this.#dropOrphans();
  }

  /** Deletes the files of erased messages that an earlier release has left. */
  async #findErased() {
    const erased = [];
    for (const { conv, mid } of /** @type {OpenedFile[]} */ (await this.#read("used"))) {
      if (!conv || !mid) continue;
      const row = await this.#chat.messages.find(conv, mid).catch(() => {
        // The next page repeats this check.
      });
      if (row?.erased) erased.push(mid);
    }
    await this.#clean(erased);
  }

  /**
   * Deletes the files of erased messages, and the cached ones of those that have disappeared. Called again when the next one disappears.
   *
   * @param {readonly (string | undefined)[]} [erased] `mid` of each erased message.
   */
  async #clean(erased = []) {
    // A logout has deleted everything.
    if (this.#chat.user !== this.#user) return;
    let next = Infinity;
    for (const { id, mid, until = Infinity } of /** @type {OpenedFile[]} */ (await this.#read("used"))) {
      if (until <= Date.now() || (mid && erased.includes(mid))) await this.#forget(id);
      else next = Math.min(next, until);
    }
    // A copy can be the last one, so the device's clock must not end it.
    if (erased.length) await this.#forgetCopies(({ mid }) => !!mid && erased.includes(mid));
    clearTimeout(this.#expiryTimer);
    if (next < Infinity) this.#expiryTimer = setTimeout(() => this.#clean(), timerDelay(next - Date.now()));
  }
}
