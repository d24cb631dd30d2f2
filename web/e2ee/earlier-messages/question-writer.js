// Question writer: asks for the messages that this device cannot read, by the times and routes of `rules.js`.

import { isWriter } from "../bot-chains.js";
import { countDevices } from "../public-account.js";
import { KEEP_FOR } from "../streams.js";
import { chainStartOf, settleChainStart } from "./chain-start.js";
import {
  MISSING,
  afterQuestion,
  isDormant,
  isLate,
  isOutOfReach,
  nextQuestionAt,
  promptsFrom,
  questionBody,
  questionsOf,
  questionsTo,
} from "./rules.js";

/** @import { Conv, Refusal } from "../../client/rookery.js" */
/** @import { ChatPort } from "../../client/encryption-port.js" */
/** @import { Content } from "../content-copies.js" */
/** @import { Directory } from "../device-directory.js" */
/** @import { Vault } from "../vault.js" */
/** @import { AnswerReader } from "./answer-reader.js" */
/** @import { PresenceGuard } from "./presence-guard.js" */
/** @import { Circumstances, Wanted } from "./rules.js" */

/** Time in which unreadable messages are collected for one question. All times are in milliseconds. */
export const COLLECT = 2_000;
/** Time until another attempt after an error. */
export const RETRY_AFTER = 60_000;

export class QuestionWriter {
  #chat;
  #me;
  #vault;
  #directory;
  #answerReader;
  #guard;
  #post;
  /** Time at which each user has last written, in this page. @type {Map<string, number>} */
  #heard = new Map();
  /** Authors whose next message causes another question, and from when on. @type {Map<string, number>} */
  #awaited = new Map();
  #hasOwnNews = false;

  /**
   * @param {{ chat: ChatPort, me: string, vault: Vault, directory: Directory, answerReader: AnswerReader, guard: PresenceGuard }} parts
   * @param {(conv: Conv, content: Content) => Promise<void>} post Encrypts and sends a message.
   */
  constructor({ chat, me, vault, directory, answerReader, guard }, post) {
    this.#chat = chat;
    this.#me = me;
    this.#vault = vault;
    this.#directory = directory;
    this.#answerReader = answerReader;
    this.#guard = guard;
    this.#post = post;
  }

  /** A user has written. Returns whether that causes a question. @param {string} user */
  heard(user) {
    this.#heard.set(user, Date.now());
    return Date.now() >= (this.#awaited.get(user) ?? Infinity);
  }

  /** A device of the user is new, or is back from an absence. So a question between them can have expired. */
  ownDeviceArrived() {
    this.#hasOwnNews = true;
  }

  /** Asks for messages that are missing. Returns the time of the next question. @param {number} [allSince] Time of an open question for all messages. */
  async request(allSince) {
    await settleChainStart(this.#vault, this.#directory, this.#me);
    const stored = await this.#wanted();
    const hasOwnNews = this.#hasOwnNews;
    this.#hasOwnNews = false;
    if (!stored.length) return Infinity;
    await this.#guard.loadSettings();
    const given = await this.#circumstances(allSince);
    const { rows, nextLook } = await this.#stillMissing(stored, given);
    const due = questionsOf(rows, this.#me, given);
    const byId = new Map(rows.map((row) => [row.mid, row]));
    const rowsOf = (/** @type {string[]} */ mids) => mids.flatMap((mid) => byId.get(mid) ?? []);
    if (hasOwnNews && given.hasOthers)
      for (const { conv, mids } of questionsTo(`u:${this.#me}`, rows.filter(isDormant)))
        await this.#ask(conv, rowsOf(mids));
    const next = Math.min(due.next, nextLook);
    if (!due.questions.length) return next;
    const inGroups = due.questions.flatMap(({ conv, mids }) => (conv[0] === "g" ? rowsOf(mids) : []));
    const routes = { isApart: await this.#separation(inGroups), isOpenTo: await this.#openness(inGroups, given.now) };
    for (const { conv, mids } of questionsOf(rows, this.#me, { ...given, ...routes }).questions) {
      // The attempts must last until the user accepts a message request.
      if (!(await this.#chat.requests.allowsAutomaticMessage(conv))) continue;
      await this.#ask(conv, rowsOf(mids));
      // A question counts only now, because the page can close before it has left.
      await this.#store(rowsOf(mids).map((row) => afterQuestion(row, given.now, !!given.isFutile?.(row))));
    }
    return Math.min(next, given.now + RETRY_AFTER);
  }

  /** Returns the messages to ask for, and notes which of their authors have written. */
  async #wanted() {
    /** @type {Wanted[]} */
    const stored = await this.#vault.all("wanted");
    const isNews = (/** @type {Wanted} */ row) => (this.#heard.get(row.from) ?? 0) >= promptsFrom(row);
    const rows = stored.map((row) => (isNews(row) ? { ...row, isHeard: true } : row));
    this.#awaited = new Map();
    for (const row of rows)
      this.#awaited.set(row.from, Math.min(promptsFrom(row), this.#awaited.get(row.from) ?? Infinity));
    await this.#store(rows.filter((row, i) => row !== stored[i]));
    return rows;
  }

  /** @param {number} [allSince] @returns {Promise<Circumstances>} */
  async #circumstances(allSince) {
    const hasOthers = countDevices(await this.#directory.known(this.#me)) > 1;
    const start = await chainStartOf(this.#vault, this.#directory, this.#me);
    const chains = await this.#directory.rows();
    const time = this.#directory.clock.now();
    const isFutile = (/** @type {Wanted} */ { mid, from }) =>
      from !== this.#me &&
      (this.#guard.isBlocked(from) || !!chains.get(from)?.isEnded || isOutOfReach(mid, start?.at, time));
    return { now: Date.now(), hasOthers, allSince, isFutile };
  }

  /** Deletes the rows of messages that have become readable, and returns the others. @param {Wanted[]} stored @param {Circumstances} given */
  async #stillMissing(stored, given) {
    const { now } = given;
    /** @type {Wanted[]} */
    const rows = [];
    /** @type {Wanted[]} */
    const looked = [];
    let nextLook = Infinity;
    for (const row of stored) {
      // Thousands of messages can stay unreadable for good, so each is read only before its next question, and once a month.
      const isResting = isDormant(row) && nextQuestionAt(row, this.#me, given) > now;
      const isUnchecked = Math.max(row.at, row.lookedAt ?? 0) <= now - KEEP_FOR;
      const state = isResting && !isUnchecked ? "missing" : await this.#answerReader.showLate(row);
      if (state === "done") await this.#vault.write([{ table: "wanted", key: row.mid }]);
      else if (state === "missing") rows.push(row);
      // The pauses double.
      else nextLook = Math.min(nextLook, now + Math.max(COLLECT, now - row.since));
      if (state === "missing" && isResting && isUnchecked) looked.push({ ...row, lookedAt: now });
    }
    await this.#store(looked);
    return { rows, nextLook };
  }

  /** Returns a test whether a question in a group would miss a user: that user only writes, or one of both has left. @param {Wanted[]} rows */
  async #separation(rows) {
    const writers = new Set();
    for (const user of new Set(rows.map(({ from }) => from)))
      if (isWriter(await this.#directory.known(user))) writers.add(user);
    /** @type {Map<Conv, string[]>} */
    const groups = new Map();
    for (const conv of new Set(rows.map((row) => row.conv))) {
      const { members } = await this.#directory.call("GET /v1/groups/{group}", { group: conv.slice(2) }).catch(
        // The nodes describe a group only to its members.
        (/** @type {Refusal} */ error) => (error.retry ? Promise.reject(error) : { members: [] }),
      );
      groups.set(
        conv,
        members.map(({ user }) => user),
      );
    }
    return (/** @type {Conv} */ conv, /** @type {string} */ user) =>
      writers.has(user) || groups.get(conv)?.includes(user) === false;
  }

  /** Returns a test whether an author of a late question may see that this user is online. @param {Wanted[]} rows @param {number} now */
  async #openness(rows, now) {
    const open = new Set();
    for (const user of new Set(rows.filter((row) => isLate(row, now)).map(({ from }) => from)))
      if (await this.#chat.requests.allowsAutomaticMessage(`u:${user}`)) open.add(user);
    return (/** @type {string} */ user) => open.has(user);
  }

  /** @param {Conv} conv @param {readonly Wanted[]} rows */
  #ask(conv, rows) {
    // For example, the keys of a contact are new, and the user has not agreed.
    return this.#post(conv, { kind: MISSING, body: questionBody(conv, rows) }).catch((error) =>
      console.warn("rookery: cannot ask for missing messages:", error),
    );
  }

  /** @param {readonly Wanted[]} rows */
  async #store(rows) {
    if (rows.length) await this.#vault.write(rows.map((row) => ({ table: "wanted", key: row.mid, row })));
  }
}
