// Answer reader: stores messages that other devices have sent again.

import { TIMER, applyCoverage, isSilent, isUnreadable, messagesOf } from "../../client/encryption-port.js";
import { loadAll, rowOf, storeCopies, takeErasures, unmarked } from "../chat-rows.js";
import { takeContacts } from "../contact-records.js";
import { endRow, forgetContent } from "../content-copies.js";
import { audienceIn, fieldsIn } from "../content-form.js";
import { endOf } from "../envelope.js";
import { clusterTime, handedContent, isFrom, opened } from "../opened-message.js";
import { CONTENT_MAX, KEEP_FOR } from "../streams.js";
import { linesOf } from "./answer-files.js";
import { takeAudiences } from "./audiences.js";
import { takeChainStart } from "./chain-start.js";
import { reportStory, storeGroupChange, storePlaceholder } from "./extras.js";
import { takeAskedOnce } from "./missed-changes.js";
import { EARLIER_FOR, IDS, isAccepted, readAnswer, readEarlier, wantedRow } from "./rules.js";

/** @import { Conv } from "../../client/rookery.js" */
/** @import { ChatPort, Row } from "../../client/encryption-port.js" */
/** @import { ClusterClock } from "../cluster-clock.js" */
/** @import { Content } from "../content-copies.js" */
/** @import { Handed } from "../opened-message.js" */
/** @import { Change, Vault } from "../vault.js" */
/** @import { Task } from "./exchange.js" */
/** @import { Earlier, Wanted } from "./rules.js" */

/** Longest answer of another user, in bytes. Without a limit, any user could make this device load large files. */
const FOREIGN_MAX = IDS * 2 * CONTENT_MAX;

export class AnswerReader {
  /** Conversations that have got messages which the chat did not have. @type {Set<Conv>} */
  #grown = new Set();
  #chat;
  #vault;
  #clock;
  #me;

  /** @param {ChatPort} chat @param {Vault} vault @param {ClusterClock} clock @param {string} me */
  constructor(chat, vault, clock, me) {
    this.#chat = chat;
    this.#vault = vault;
    this.#clock = clock;
    this.#me = me;
  }

  /**
   * Returns the ids of the messages in an answer, part by part. They are then stored.
   *
   * @param {Task} answer
   * @param {{ wantsAll?: boolean, isNew?: boolean }} device `wantsAll`: this device has asked the sender for all messages.
   *   `isNew`: it takes the keys of contacts from its user's other devices.
   * @returns {AsyncGenerator<string[]>}
   */
  async *accept({ from, body }, { wantsAll, isNew }) {
    const { file, messages } = readAnswer(body);
    // Another user answers one question at a time.
    const [ids, longest] = from === this.#me ? [Infinity, Infinity] : [IDS, FOREIGN_MAX];
    let left = ids;
    /** @type {Map<string, Wanted>} */
    const wanted = new Map((await this.#vault.all("wanted")).map((row) => [row.mid, row]));
    for await (const part of file ? earlierIn(linesOf(this.#chat, file, longest)) : [messages]) {
      const contacts = isNew ? part.flatMap(({ extra }) => extra?.contact ?? []) : [];
      await takeContacts({ vault: this.#vault, clock: this.#clock, me: this.#me }, contacts);
      await this.#take(part.slice(0, left), from, wanted, wantsAll);
      if (from === this.#me) await this.#takeExtras(part.flatMap(({ extra }) => extra ?? []));
      yield part.map(({ mid }) => mid);
      left -= part.length;
      if (left <= 0) return;
    }
  }

  /** @param {readonly NonNullable<Earlier["extra"]>[]} extras */
  async #takeExtras(extras) {
    await takeAudiences(
      this.#vault,
      extras.flatMap(({ audience }) => audience ?? []),
    );
    await takeChainStart(this.#vault, extras.find(({ start }) => start)?.start);
    await takeErasures(
      this.#chat,
      this.#vault,
      extras.map(({ erased }) => erased),
    );
    for (const extra of extras) await this.#takeExtra(extra);
  }

  /** @param {NonNullable<Earlier["extra"]>} extra */
  async #takeExtra({ group, story, unreadable, coverage }) {
    if (coverage) await applyCoverage(messagesOf(this.#chat), this.#chat.data, coverage);
    const placeholder = unreadable && (await storePlaceholder(this.#chat, unreadable));
    if (placeholder) await this.#vault.write([wantedRow(placeholder, Date.now())]);
    if (story) await reportStory(this.#chat, story);
    const conv = group && (await storeGroupChange(this.#chat, group));
    if (conv) this.#grown.add(conv);
  }

  /** @param {readonly Earlier[]} messages @param {string} from @param {ReadonlyMap<string, Wanted>} asked @param {boolean} [wantsAll] */
  async #take(messages, from, asked, wantsAll) {
    const isOwn = from === this.#me;
    /** @type {Row[]} */
    const found = [];
    /** @type {Change[]} */
    const changes = [];
    const { deletions } = messagesOf(this.#chat);
    await Promise.all(
      messages.map(async (message) => {
        const { mid, kind, body } = message;
        const wanted = asked.get(mid);
        if (message.extra || (wanted && !(isAccepted(from, this.#me, wanted.from) && isFrom(wanted, message)))) return;
        const place = wanted
          ? { conv: wanted.conv, mid, reply_to: wanted.target }
          : isOwn && message.conv
            ? /** @type {Row} */ (message)
            : undefined;
        const stored = place && (await messagesOf(this.#chat).findAny(place));
        // A notice about edits can name the id of another user's message.
        if (stored && !isAccepted(from, this.#me, stored.from)) return;
        if (stored) {
          const row =
            opened(stored, message, clusterTime(this.#chat)) ?? (isOwn ? unmarked(stored, message) : undefined);
          if (row) found.push(row);
        } else if (isOwn && message.conv && (kind[0] !== "." || kind === TIMER || message.reply_to)) {
          found.push(rowOf(message, this.#chat.data.era));
          this.#grown.add(message.conv);
        } else if (wanted?.header) {
          await takeAskedOnce(this.#chat, this.#vault, wanted.header, message);
        } else if (wanted && kind === ".story") {
          await reportStory(this.#chat, { mid, body, conv: wanted.conv, from: wanted.from });
        } else {
          // An answer for another device can be about an erased message. If the chat loads it after all, this device asks again.
          if (deletions.hasId(mid) || !(wanted || (wantsAll && !(await this.#isGone(message))))) return;
          // The chat asks for the content when it loads the message.
          const until = Math.min(
            this.#clock.now() + (isOwn ? EARLIER_FOR : KEEP_FOR),
            latestEndOf(message, this.#clock.now()),
          );
          changes.push(
            { table: "contents", key: [mid, from], row: { by: from, ...handedContent(message) } },
            endRow([mid, from], until),
          );
          // An erasure may have ended the question meanwhile. Only `showLate` could then delete this copy.
          if (wanted) changes.push({ table: "wanted", key: mid, row: wanted });
          return;
        }
        if (wanted) changes.push({ table: "wanted", key: mid });
      }),
    );
    await storeCopies(this.#chat, found);
    if (changes.length) await this.#vault.write(changes);
  }

  /** Whether a message without a place, or the one that it is about, is erased or deleted. @param {Earlier} message */
  async #isGone(message) {
    const conv = /** @type {Conv | undefined} */ (message.origin?.conv);
    const mid = (isSilent(message) && message.e?.r) || message.mid;
    return !!conv && messagesOf(this.#chat).isGone(conv, mid);
  }

  /**
   * Loads what the nodes have of the conversations with added messages. The older ones follow without a gap then, and the user
   * can search in all of them.
   */
  async complete() {
    for (const conv of this.#grown) {
      await loadAll(this.#chat, conv);
      this.#grown.delete(conv);
    }
  }

  /**
   * Returns the content that another device has sent for a message. The sender is the one that the node reports with it.
   *
   * @param {{ mid: string, conv: string, from: string, at: number, ttl_s?: number }} message @returns {Promise<Content | undefined>}
   */
  async content(message) {
    const { mid, from } = message;
    const answers = /** @type {(Handed & { by: string })[]} */ (await this.#vault.all("contents", mid));
    const answer = answers.find((each) => isAccepted(each.by, this.#me, from) && isFrom(message, each));
    if (!answer) return;
    // Only the message itself tells when its time begins.
    const end = endOf(message, answer.e);
    if (end < Infinity) await this.#vault.write([endRow([mid, answer.by], end)]);
    return { kind: answer.kind, body: answer.body, ...fieldsIn(answer), ...audienceIn(answer) };
  }

  /**
   * Shows an answer that was there before its message. It stays `answered` until the chat has stored that message.
   *
   * @param {Wanted} wanted @returns {Promise<"missing" | "answered" | "done">}
   */
  async showLate(wanted) {
    const { conv, mid, target } = wanted;
    const messages = messagesOf(this.#chat);
    const { last } = messages.summary(conv);
    // Earlier releases have stored the last message of a new device in the list alone.
    const stored = (await messages.findAny({ conv, mid, reply_to: target })) ?? (last?.mid === mid ? last : undefined);
    const content = await this.content({ ...wanted, ...stored });
    const isAboutErased = async () =>
      !!target && !!content && isSilent(content) && !!(await messages.find(conv, target))?.erased;
    if (!stored && (messages.deletions.mayHave(target ?? mid, conv) || (await isAboutErased()))) {
      await forgetContent(this.#vault, mid);
      return "done";
    }
    // A story never has a row.
    if (!stored && wanted.since < Date.now() - KEEP_FOR) return "done";
    if (!stored) return content ? "answered" : "missing";
    const row = content && opened(stored, content, clusterTime(this.#chat));
    if (row) await storeCopies(this.#chat, [row]);
    return content || !isUnreadable(stored) ? "done" : "missing";
  }
}

/** Returns the time by which a message has disappeared, whenever it was sent. @param {Earlier} message @param {number} now */
const latestEndOf = ({ ttl_s, e }, now) => endOf({ at: now, ttl_s }, e);

/** @param {AsyncGenerator<string[]>} parts */
async function* earlierIn(parts) {
  for await (const lines of parts) yield lines.flatMap((line) => readEarlier(JSON.parse(line)) ?? []);
}
