// Keys of a call: each device encrypts its session descriptions, so that no node can take part in the call.

import { encryption, encryptionOf, startEncryption } from "../encryption/encryption.js";

/** @import { Chat, Conv, Events } from "../../client/rookery.js" */
/** @import { CallSignal } from "./call.js" */

/** Silent message with a key. */
const KIND = ".call";
/** Time for which nodes store this message, in seconds. */
const KEEP_S = 86_400;
/** Length of the random part of each encrypted text, in bytes. */
const NONCE = 12;
/** Time for the attempts to read a key. All times are in milliseconds. */
const READ_WITHIN = 25_000;
/** Pause between them: the invitation to the encrypted group can arrive after the first signal. */
const RETRY_AFTER = 300;

/** A description that the other device has not sent, or that this one cannot check. */
export class InsecureError extends Error {}

/** Whether messages of a conversation are encrypted. @param {Conv} conv @returns {Promise<boolean>} */
const isEncrypted = (conv) =>
  new Promise((resolve) => {
    const end = encryptionOf(conv).subscribe(({ state }) => {
      if (state === "checking") return;
      resolve(state === "encrypted");
      queueMicrotask(() => end());
    });
  });

/** Text that binds a description to its two devices and its number. @param {string} from @param {string} to @param {number} n */
const aboutOf = (from, to, n) => new TextEncoder().encode(`${from} ${to} ${n}`);

export class CallKeys {
  /** Whether descriptions are encrypted. False until the first one has arrived or left. */
  isUsed = false;
  #chat;
  #conv;
  #call;
  #leg;
  /** Key of this device, and the id of its message. Undefined if the conversation is not encrypted. */
  #own = Promise.resolve(/** @type {{ mid: string, key: CryptoKey } | undefined} */ (undefined));
  /** Keys of the other devices, by the ids of their messages. @type {Map<string, Promise<CryptoKey>>} */
  #others = new Map();

  /** @param {Chat} chat @param {Conv} conv @param {string} call @param {string} leg */
  constructor(chat, conv, call, leg) {
    this.#chat = chat;
    this.#conv = conv;
    this.#call = call;
    this.#leg = leg;
  }

  /** Creates the key of this device, and sends it in an encrypted message. Rejects if this is not possible. */
  async create() {
    this.#own = this.#send();
    await this.#own;
  }

  async #send() {
    const bytes = crypto.getRandomValues(new Uint8Array(32));
    const body = JSON.stringify({ call: this.#call, leg: this.#leg, key: toText(bytes) });
    const content = await startEncryption(this.#chat).close(this.#conv, { kind: KIND, body });
    // Nodes could read this key.
    if (content.kind === KIND) return undefined;
    const cid = `call-${this.#leg}`;
    const { mid } = await this.#chat.call("POST /v1/messages", { to: this.#conv, cid, ttl_s: KEEP_S, ...content });
    return { mid, key: await importKey(bytes) };
  }

  /** @param {string} mid @param {string} from @param {string} leg @returns {Promise<CryptoKey>} */
  #keyOf(mid, from, leg) {
    const known = this.#others.get(mid);
    if (known) return known;
    const key = this.#read(mid, from, leg);
    this.#others.set(mid, key);
    return key;
  }

  /** Reads the key of another device. @param {string} mid @param {string} from @param {string} leg */
  async #read(mid, from, leg) {
    for (const end = Date.now() + READ_WITHIN; ; await new Promise((resolve) => setTimeout(resolve, RETRY_AFTER))) {
      try {
        const message = /** @type {Events["message"]} */ (await this.#chat.call("GET /v1/messages/{mid}", { mid }));
        // Nodes can invent messages that are not encrypted, and name others.
        const isRight = message.kind === ".mls" && message.conv === this.#conv && message.from === from;
        const { kind, body = "" } = (isRight && (await encryption.value?.open(message))) || {};
        const content = JSON.parse(kind === KIND ? body : "{}");
        // The description of a bot that only writes would be enough to get sound and picture of this device.
        const isWriter = this.#conv[0] === "g" && (await encryption.value?.contact(from))?.bot === "write";
        if (!isWriter && content.call === this.#call && content.leg === leg)
          return await importKey(toBytes(content.key));
        throw new Error("the message has no key of this device");
      } catch (error) {
        if (Date.now() < end) continue;
        console.warn("call: no key:", error);
        throw new InsecureError("the key of the other device cannot be read");
      }
    }
  }

  /**
   * Encrypts a session description, unless the conversation is not encrypted. Returns fields of the signal.
   *
   * @param {unknown} setup @param {string} to @param {number} n
   * @returns {Promise<Pick<CallSignal, "setup" | "key">>}
   */
  async close(setup, to, n) {
    const own = await this.#own;
    this.isUsed = own !== undefined;
    if (!own) return { setup };
    const iv = crypto.getRandomValues(new Uint8Array(NONCE));
    const text = new TextEncoder().encode(JSON.stringify(setup));
    const closed = await crypto.subtle.encrypt(
      { name: "AES-GCM", iv, additionalData: aboutOf(this.#leg, to, n) },
      own.key,
      text,
    );
    return { key: own.mid, setup: toText(new Uint8Array([...iv, ...new Uint8Array(closed)])) };
  }

  /** Decrypts a session description. Rejects if another device has written it. @param {CallSignal} signal @param {string} from */
  async open({ setup, key: mid, leg, n }, from) {
    if (typeof mid !== "string") {
      if ((await this.#own) || (await isEncrypted(this.#conv)))
        throw new InsecureError("a description is not encrypted");
      return setup;
    }
    const key = await this.#keyOf(mid, from, leg);
    try {
      const bytes = toBytes(/** @type {string} */ (setup));
      const options = { name: "AES-GCM", iv: bytes.subarray(0, NONCE), additionalData: aboutOf(leg, this.#leg, n) };
      return JSON.parse(new TextDecoder().decode(await crypto.subtle.decrypt(options, key, bytes.subarray(NONCE))));
    } catch {
      throw new InsecureError("a description was changed on the way");
    }
  }
}

/** @param {Uint8Array<ArrayBuffer>} bytes */
const importKey = (bytes) => crypto.subtle.importKey("raw", bytes, "AES-GCM", false, ["encrypt", "decrypt"]);

/** Base64, as in all encrypted contents. @param {Uint8Array} bytes */
const toText = (bytes) => btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));

/** @param {string} text */
const toBytes = (text) => Uint8Array.from(atob(text), (letter) => letter.charCodeAt(0));
