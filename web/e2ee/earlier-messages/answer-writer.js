// Answer writer: sends messages to devices that cannot read them.

import { DELETE, messagesOf } from "../../client/encryption-port.js";
import { hasBeenWriter } from "../bot-chains.js";
import { readable } from "../chat-rows.js";
import { writtenFields } from "../content-form.js";
import { isSpare } from "../device-chain.js";
import { CONTENT_MAX, expiredGroupRows, streamOf, streamsFor } from "../streams.js";
import { storeText } from "./answer-files.js";
import { contactEntries, readableWithExtras } from "./extras.js";
import { AGAIN, EARLIER, isFor, isShort, originOf, readQuestion, shortAnswers, turnOf } from "./rules.js";

/** @import { Conv } from "../../client/rookery.js" */
/** @import { ChatPort } from "../../client/encryption-port.js" */
/** @import { Content, ContentRow } from "../content-copies.js" */
/** @import { Directory } from "../device-directory.js" */
/** @import { OwnDevice } from "../own-device.js" */
/** @import { Change, Vault } from "../vault.js" */
/** @import { Task } from "./exchange.js" */
/** @import { Earlier } from "./rules.js" */

/** Time between two answers with all messages to one device, in milliseconds. */
const ALL_EVERY = 600_000;
/** Number of deletions that fit into one message. */
const DELETIONS = 80;

export class AnswerWriter {
  #chat;
  #device;
  #vault;
  #directory;
  #post;
  /** Messages that another device of the user has sent to the user's devices, and when. @type {Map<string, number>} */
  #sent = new Map();

  /**
   * @param {ChatPort} chat @param {OwnDevice} device @param {Vault} vault @param {Directory} directory
   * @param {(conv: Conv, content: Content) => Promise<void>} post Encrypts and sends a message.
   */
  constructor(chat, device, vault, directory, post) {
    this.#chat = chat;
    this.#device = device;
    this.#vault = vault;
    this.#directory = directory;
    this.#post = post;
  }

  /** Another device of the user has answered. @param {string} user Asking user. @param {Iterable<string>} mids */
  async answered(user, mids) {
    const now = Date.now();
    if (user !== this.#device.user)
      return void (await this.#vault.write([...mids].map((mid) => given(user, mid, now))));
    for (const mid of mids) this.#sent.set(mid, now);
  }

  /**
   * Answers a question. Returns the time at which it must be looked at again, if it is not finished.
   *
   * @param {Task} task @returns {Promise<number | undefined>}
   */
  async answer({ from, conv, device, body, at }) {
    const { user: me, device: own } = this.#device;
    const question = readQuestion(body);
    const devices = [...((await this.#directory.known(me))?.active.keys() ?? [])].filter((name) => !isSpare(name));
    const due = at + turnOf(devices, own, from === me ? device : undefined);
    if (due > Date.now()) return due;
    if (question.all) return from === me ? this.#answerAll(device, at) : undefined;
    // Somebody else may have begun anew in the name of this user. The user of this device decides first.
    const chain = from === me ? undefined : await this.#directory.devices(from);
    const { isNew, withheldUpTo = "" } = chain ?? {};
    if (isNew) return Infinity;
    const now = Date.now();
    const recent = new Set(
      (await this.#vault.all("given", from)).filter((row) => row.at > now - AGAIN).map(({ mid }) => mid),
    );
    const mids = question.mids.filter(
      (mid) => mid > withheldUpTo && !recent.has(mid) && !(from === me && this.#isSent(mid, at)),
    );
    const streams = new Set([streamOf(me, `u:${from}`, me)]);
    const asker = { from, conv, isWriter: hasBeenWriter(chain) };
    const messages = (await Promise.all(mids.map((mid) => this.#find(asker, mid, streams)))).flatMap(
      (found) => found ?? [],
    );
    if (from === me) await this.#addStored(messages, mids);
    if (!messages.length) return;
    await this.#renewSoon(streams);
    // A group can have newer members, so the answer is for the asking user alone.
    await this.#send(`u:${from}`, [new Blob(messages.map(lineOf))]);
    await this.#vault.write(messages.map(({ mid }) => given(from, mid, now)));
  }

  /**
   * Lets the next messages begin new groups. The asking device has no keys for those of these streams, and perhaps none for the
   * answer.
   *
   * @param {Iterable<string>} streams
   */
  #renewSoon(streams) {
    return this.#vault.locked(async () => {
      const rows = (await Promise.all([...streams].map((stream) => this.#vault.all("groups", stream)))).flat();
      await this.#vault.write(expiredGroupRows(rows));
    });
  }

  /**
   * Returns a message that the user may have, and adds its stream.
   *
   * @param {Parameters<typeof isFor>[0]} question @param {string} mid @param {Set<string>} streams
   * @returns {Promise<Earlier | undefined>}
   */
  async #find(question, mid, streams) {
    const { key } = (await this.#vault.get("mids", mid)) ?? {};
    /** @type {ContentRow | undefined} */
    const row = key && (await this.#vault.get("contents", key));
    if (!row || !isFor(question, this.#device.user, row, this.#directory.clock.now())) return;
    for (const stream of streamsFor(row.stream, this.#device.user)) streams.add(stream);
    return { mid, kind: row.kind, body: row.body, ...writtenFields(row), ...originOf(row, question.from) };
  }

  /** Adds messages that only the chat has stored. @param {Earlier[]} messages @param {readonly string[]} mids */
  async #addStored(messages, mids) {
    const missing = new Set(mids);
    for (const { mid } of messages) missing.delete(mid);
    if (!missing.size) return;
    for await (const page of readable(this.#chat, this.#directory.clock.now())) {
      messages.push(...page.filter(({ mid }) => missing.delete(mid)));
      if (!missing.size) return;
    }
  }

  /** Whether another device has sent a message since a question. @param {string} mid @param {number} since */
  #isSent(mid, since) {
    return (this.#sent.get(mid) ?? 0) >= since;
  }

  /** @param {string} device @param {number} asked */
  async #answerAll(device, asked) {
    const { user: me } = this.#device;
    const { at = -Infinity } = (await this.#vault.get("given", [me, `all ${device}`])) ?? {};
    if (at + ALL_EVERY > Date.now()) return at + ALL_EVERY;
    // The device asks after the upload of its key packages. Earlier messages may have left it out.
    await this.#vault.write([{ table: "absent", key: `${me}/${device}` }]);
    // Without the deletions, the new device would ask the senders for these messages.
    const deletions = messagesOf(this.#chat).deletions.all;
    while (deletions.length)
      await this.#post(`u:${me}`, { kind: DELETE, body: JSON.stringify(deletions.splice(0, DELETIONS)) });
    // The keys of the contacts come first, because the new device may be about to write to them.
    const contacts = await contactEntries(this.#directory, me);
    const pages = [new Blob(contacts.filter(({ mid }) => !this.#isSent(mid, asked)).map(lineOf))];
    let isAnswered = false;
    for await (const page of readableWithExtras(this.#chat, this.#directory.clock.now())) {
      const rest = page.filter(({ mid }) => !this.#isSent(mid, asked));
      isAnswered ||= rest.length < page.length;
      pages.push(new Blob(rest.map(lineOf)));
    }
    // An empty answer tells the new device that there is nothing, unless another one has answered.
    if (!isAnswered || pages.some(({ size }) => size)) await this.#send(`u:${me}`, pages);
    await this.#vault.write([given(me, `all ${device}`, Date.now())]);
  }

  /** Sends messages, as a file if they are too long. @param {Conv} conv @param {Blob[]} pages Messages as lines. */
  async #send(conv, pages) {
    const lines = new Blob(pages);
    if (lines.size < CONTENT_MAX) {
      const body = `{"messages":[${(await lines.text()).trimEnd().replaceAll("\n", ",")}]}`;
      if (isShort(body)) return this.#post(conv, { kind: EARLIER, body });
    }
    const file = await storeText(this.#chat, lines).catch((error) => {
      if (!/^(not_found|too_large)$/.test(error.code)) throw error;
    });
    if (file) return this.#post(conv, { kind: EARLIER, body: JSON.stringify({ file }) });
    // This cluster stores no files, or none of this size.
    for (const body of shortAnswers(await lines.text())) await this.#post(conv, { kind: EARLIER, body });
  }
}

/** @param {Earlier} message */
const lineOf = (message) => `${JSON.stringify(message)}\n`;

/** Row about a message that a user has got again, or about all of them. @param {string} user @param {string} mid @param {number} at @returns {Change} */
const given = (user, mid, at) => ({ table: "given", key: [user, mid], row: { user, mid, at } });
