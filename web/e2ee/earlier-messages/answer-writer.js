// Answer writer: sends messages to devices that cannot read them.

import { DELETE, coverageOf, isUnencrypted, messagesOf, sharedBy } from "../../client/encryption-port.js";
import { hasBeenWriter } from "../bot-chains.js";
import { earlierOf, readable } from "../chat-rows.js";
import { findCopy } from "../content-copies.js";
import { audienceIn, writtenFields } from "../content-form.js";
import { isSpare } from "../device-chain.js";
import { hasPredecessor } from "../ended-chains.js";
import { envelopeOf } from "../envelope.js";
import { sendNicknames } from "../nicknames.js";
import { CONTENT_MAX, streamOf } from "../streams.js";
import { storeText } from "./answer-files.js";
import { findAudience, isRecordedChain } from "./audiences.js";
import { chainStartEntries } from "./chain-start.js";
import { audienceEntries, contactEntries, coverageEntry, readableWithExtras } from "./extras.js";
import { Renewals } from "./renewals.js";
import {
  AGAIN,
  EARLIER,
  isFor,
  isRecent,
  isRecordedFor,
  isShort,
  originOf,
  readQuestion,
  shortAnswers,
  turnOf,
} from "./rules.js";

/** @import { Conv } from "../../client/rookery.js" */
/** @import { ChatPort } from "../../client/encryption-port.js" */
/** @import { Content } from "../content-copies.js" */
/** @import { Devices, Directory } from "../device-directory.js" */
/** @import { OwnDevice } from "../own-device.js" */
/** @import { Change, Vault } from "../vault.js" */
/** @import { AudienceRecord } from "./audiences.js" */
/** @import { Task } from "./exchange.js" */
/** @import { PresenceGuard } from "./presence-guard.js" */
/** @import { Earlier, Place } from "./rules.js" */
/** `allowed`: the asking user gets a message. `needs agreement`: only after the user of this device has accepted new keys. @typedef {"allowed" | "needs agreement"} Permission */
/** Asked message, with its stream. @typedef {{ message: Earlier, stream: string, permission: Permission }} Found */

/** Time between two answers with all messages to one device, in milliseconds. */
const ALL_EVERY = 600_000;
/** Time until a device that waits for its own messages looks at a question again. */
const BEHIND_FOR = 30_000;
/** Longest line with a coverage, in characters. Readers refuse lines of more than 256 KiB. */
const COVERAGE_MAX = 200_000;
/** Number of deletions that fit into one message. */
const DELETIONS = 80;

export class AnswerWriter {
  #chat;
  #device;
  #vault;
  #directory;
  #guard;
  #post;
  #renewals;
  /** Messages that another device of the user has sent to the user's devices, and when. @type {Map<string, number>} */
  #sent = new Map();

  /**
   * @param {ChatPort} chat @param {OwnDevice} device @param {Vault} vault @param {Directory} directory @param {PresenceGuard} guard
   * @param {(conv: Conv, content: Content) => Promise<void>} post Encrypts and sends a message.
   */
  constructor(chat, device, vault, directory, guard, post) {
    this.#chat = chat;
    this.#device = device;
    this.#vault = vault;
    this.#directory = directory;
    this.#guard = guard;
    this.#post = post;
    this.#renewals = new Renewals(device, vault, directory);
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
   * @param {Task} task
   * @param {boolean} isBehind Whether the backup or another device may still bring messages, and erasures of stored ones.
   * @returns {Promise<number | undefined>}
   */
  async answer(task, isBehind) {
    const { from, device, body, at } = task;
    const { user: me, device: own } = this.#device;
    const question = readQuestion(body);
    if (from !== me && !question.all) {
      const mids = await this.#ownAmong(task, question, isBehind);
      if (!mids.length) return;
      await this.#guard.loadSettings();
      if (this.#guard.isBlocked(from)) return;
      if (mids.length < question.mids.length) await this.#keep(task, mids, question.places);
      question.mids = mids;
    }
    const devices = [...((await this.#directory.known(me))?.active.keys() ?? [])].filter((name) => !isSpare(name));
    const due = at + turnOf(devices, own, from === me ? device : undefined);
    if (due > Date.now()) return due;
    if (!question.all) return this.#answerSome(task, question, isBehind);
    if (from === me && !question.except?.includes(own)) return this.#answerAll(device, at, question.after);
  }

  /**
   * Returns the asked messages that the user may have written. Each member gets the questions in a group.
   *
   * @param {Task} task @param {{ mids: string[], places?: Record<string, Place> }} question @param {boolean} isBehind
   */
  async #ownAmong({ conv }, { mids, places }, isBehind) {
    const mayBeOwn = async (/** @type {string} */ mid) => {
      const place = { conv, ...places?.[mid] };
      /** @type {{ from?: string } | undefined} */
      const known =
        (await findCopy(this.#vault, mid)) ??
        (await messagesOf(this.#chat).findAny({ conv: place.conv, mid, reply_to: place.target }));
      // Older versions have stored copies without their sender.
      return known ? (known.from ?? this.#device.user) === this.#device.user : isBehind;
    };
    const areOwn = await Promise.all(mids.map(mayBeOwn));
    return mids.filter((_, i) => areOwn[i]);
  }

  /** @param {Task} task @param {{ mids: string[], places?: Record<string, Place> }} question @param {boolean} isBehind */
  async #answerSome(task, { mids: asked, places }, isBehind) {
    const { from, conv, at } = task;
    const { user: me } = this.#device;
    // Somebody else may have begun anew in the name of this user. The user of this device decides first.
    const chain = from === me ? undefined : await this.#directory.devices(from);
    const { isNew, withheldUpTo = "" } = chain ?? {};
    if (isNew) return Infinity;
    const now = Date.now();
    const recent = new Set(
      (await this.#vault.all("given", from)).filter((row) => row.at > now - AGAIN).map(({ mid }) => mid),
    );
    const mids = asked.filter(
      (mid) => mid > withheldUpTo && !recent.has(mid) && !(from === me && this.#isSent(mid, at)),
    );
    const find = async (/** @type {string} */ mid) =>
      (await this.#findCopy(task, chain, mid)) ??
      (chain && !isBehind ? this.#findRecorded(chain, { conv, mid, ...places?.[mid] }) : undefined);
    const found = await Promise.all(mids.map(find));
    const permitted = found.flatMap((each) => (each?.permission === "allowed" ? each : []));
    const held = chain
      ? await this.#guard.heldFor(
          from,
          permitted.map(({ stream }) => stream),
        )
      : [];
    const allowed = permitted.filter(({ stream }) => !held.includes(stream));
    const messages = allowed.map(({ message }) => message);
    if (from === me) await this.#addStored(messages, mids);
    if (messages.length) {
      // A group can have newer members, so the answer is for the asking user alone.
      await this.#renewals.withAnswer(task, allowed, () => this.#send(`u:${from}`, [new Blob(messages.map(lineOf))]));
      await this.#vault.write(messages.map(({ mid }) => given(from, mid, now)));
    }
    const rest = mids.filter((_, i) => (found[i] ? !allowed.includes(found[i]) : isBehind));
    const needsAgreement = found.some((each) => each?.permission === "needs agreement");
    if (!chain || !rest.length) return;
    if (rest.length < asked.length) await this.#keep(task, rest, places);
    if (!needsAgreement) return isBehind ? now + BEHIND_FOR : Infinity;
    await this.#directory.markNew(chain);
    return Infinity;
  }

  /** Stores the part of a question that has to wait. @param {Task} task @param {string[]} mids @param {Record<string, Place>} [places] */
  #keep(task, mids, places) {
    const rest = places && Object.fromEntries(mids.map((mid) => [mid, places[mid]]));
    const row = { ...task, body: JSON.stringify({ mids, places: rest }) };
    return this.#vault.write([{ table: "tasks", key: task.mid, row }]);
  }

  /**
   * Returns the copy of a recent message that the user may have.
   *
   * @param {Task} question @param {Devices | undefined} chain Of the asking user, if that is another one. @param {string} mid
   * @returns {Promise<Found | undefined>}
   */
  async #findCopy({ from, conv }, chain, mid) {
    const row = await findCopy(this.#vault, mid);
    const { user: me } = this.#device;
    const now = this.#directory.clock.now();
    if (!row || !isFor({ from, conv, isWriter: hasBeenWriter(chain) }, me, row, now)) return;
    const { kind, body, stream, audience } = row;
    const message = { mid, kind, body, ...writtenFields(row), ...originOf(row, from) };
    if (from === me) return { message: { ...message, ...audienceIn(row) }, stream, permission: "allowed" };
    if (!chain || !isRecent(row, now)) return;
    const sent = { audience, conv: originOf(row, me).conv };
    const record = audience && (await findAudience(this.#vault, audience[0]));
    // The copy also names the members who have joined since the encryption. They count as readers without keys.
    const readers = { [from]: "", ...record?.readers };
    const permission = await permissionOf(chain, sent, { conv: record?.conv ?? sent.conv, readers }, now);
    return permission && { message, stream, permission };
  }

  /**
   * Returns an own message of any age that the chat has stored, if it was encrypted for another user.
   *
   * @param {Devices} chain Of that user. @param {{ conv: Conv, mid: string, target?: string }} place
   * @returns {Promise<Found | undefined>}
   */
  async #findRecorded(chain, { conv, mid, target }) {
    const { user: me } = this.#device;
    const messages = messagesOf(this.#chat);
    const row = await messages.findAny({ conv, mid, reply_to: target });
    const record = row?.audience && (await findAudience(this.#vault, row.audience[0]));
    // A node can report an earlier time, which would make old messages recent.
    const now = Math.max(this.#directory.clock.now(), Date.now());
    if (!row || !record || row.from !== me || isUnencrypted(row) || sharedBy(row) || !earlierOf(row, now)) return;
    const { user: from, withheldUpTo = "" } = chain;
    const permission = await permissionOf(chain, row, record, now);
    if (!permission) return;
    const { kind = "", body = "", reply_to: about } = row;
    // An edit has the text of its message.
    if (kind[0] === "." && about && (about <= withheldUpTo || (await this.#isOver(conv, about, now)))) return;
    const stream = streamOf(me, conv, me);
    const fields = writtenFields({ ...row, e: envelopeOf(row) });
    return { message: { mid, kind, body, ...fields, ...originOf({ stream, from: me }, from) }, stream, permission };
  }

  /** Whether a message is erased, is deleted or has disappeared. @param {Conv} conv @param {string} mid @param {number} now */
  async #isOver(conv, mid, now) {
    const { erased, at = 0, ttl_s: ttl = Infinity } = (await messagesOf(this.#chat).find(conv, mid)) ?? {};
    return erased || at + ttl * 1_000 <= now || messagesOf(this.#chat).deletions.mayHave(mid, conv);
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

  /** @param {string} device @param {number} asked @param {number} [after] Number of the log up to which the device has all messages. */
  async #answerAll(device, asked, after) {
    const { user: me } = this.#device;
    const { at = -Infinity } = (await this.#vault.get("given", [me, `all ${device}`])) ?? {};
    if (at + ALL_EVERY > Date.now()) return at + ALL_EVERY;
    // The device asks after the upload of its key packages. Earlier messages may have left it out.
    await this.#vault.write([{ table: "absent", key: `${me}/${device}` }]);
    // Without the deletions, the new device would ask the senders for these messages.
    const deletions = messagesOf(this.#chat).deletions.all;
    while (deletions.length)
      await this.#post(`u:${me}`, { kind: DELETE, body: JSON.stringify(deletions.splice(0, DELETIONS)) });
    await sendNicknames(this.#chat, me, this.#post);
    // Later messages can be missing in the pages.
    const coverage = coverageOf(messagesOf(this.#chat), this.#chat.data, after);
    // The keys of the contacts come first, because the new device may be about to write to them.
    const records = [...(await contactEntries(this.#directory, me)), ...(await audienceEntries(this.#vault))];
    records.push(...(await chainStartEntries(this.#vault, this.#directory, me)));
    const pages = [new Blob(records.filter(({ mid }) => !this.#isSent(mid, asked)).map(lineOf))];
    for await (const page of readableWithExtras(this.#chat, this.#directory.clock.now(), after))
      pages.push(new Blob(page.filter(({ mid }) => !this.#isSent(mid, asked)).map(lineOf)));
    const last = coverage && lineOf(coverageEntry(this.#device.device, coverage));
    await this.#send(`u:${me}`, pages, last && last.length <= COVERAGE_MAX ? last : "");
    await this.#vault.write([given(me, `all ${device}`, Date.now())]);
  }

  /**
   * Sends messages, as a file if they are too long.
   *
   * @param {Conv} conv @param {Blob[]} pages Messages as lines. @param {string} [last] Line that is sent only after all others.
   */
  async #send(conv, pages, last = "") {
    const lines = new Blob([...pages, last]);
    if (lines.size < CONTENT_MAX) {
      const body = `{"messages":[${(await lines.text()).trimEnd().replaceAll("\n", ",")}]}`;
      if (isShort(body)) return this.#post(conv, { kind: EARLIER, body });
    }
    const file = await storeText(this.#chat, lines).catch((error) => {
      if (!/^(not_found|too_large)$/.test(error.code)) throw error;
    });
    if (file) return this.#post(conv, { kind: EARLIER, body: JSON.stringify({ file }) });
    // This cluster stores no files, or none of this size.
    const text = await new Blob(pages).text();
    const bodies = shortAnswers(text);
    const count = bodies.reduce((sum, body) => sum + JSON.parse(body).messages.length, 0);
    if (last && count === text.split("\n").length - 1) bodies.push(...shortAnswers(last));
    for (const body of bodies) await this.#post(conv, { kind: EARLIER, body });
  }
}

/**
 * Decides about an own message by the record of its readers. Undefined if the asking user must not get it.
 *
 * @param {Devices} chain Of the asking user. @param {Parameters<typeof isRecordedFor>[1]} message
 * @param {Pick<AudienceRecord, "conv" | "readers">} record @param {number} now @returns {Promise<Permission | undefined>}
 */
async function permissionOf(chain, message, record, now) {
  const { user: from, isAgreed } = chain;
  const isSameChain = await isRecordedChain(record.readers[from], chain);
  const asker = { from, isWriter: hasBeenWriter(chain), isSameChain, isFirstChain: !hasPredecessor(chain.chain) };
  if (isRecordedFor({ ...asker, isAgreed }, message, record, now)) return "allowed";
  if (isRecordedFor({ ...asker, isAgreed: true }, message, record, now)) return "needs agreement";
}

/** @param {Earlier} message */
const lineOf = (message) => `${JSON.stringify(message)}\n`;

/** Row about a message that a user has got again, or about all of them. @param {string} user @param {string} mid @param {number} at @returns {Change} */
const given = (user, mid, at) => ({ table: "given", key: [user, mid], row: { user, mid, at } });
