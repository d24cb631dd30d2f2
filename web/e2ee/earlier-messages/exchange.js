// Exchange of earlier messages: asks other devices for messages that this one cannot read, and answers such questions.
//
// `rules.js` decides who asks and who may get an answer, with the help of `memberships.js` in groups. `question-writer.js` asks.
// `answer-writer.js` sends messages again, when `presence-guard.js` lets it. `answer-reader.js` stores them, and `answer-files.js`
// carries long answers as files.
// `audiences.js` records for whom a message was encrypted, and `transfer.js` asks the user's other devices for all messages.

import { DELETE, NICKNAMES, holesOf, isNewGap, live, timerDelay } from "../../client/encryption-port.js";
import { readableContent } from "../chat-rows.js";
import { withRetry } from "../device-directory.js";
import { random, toHex } from "../encoding.js";
import { GroupHistory } from "../group-history/history.js";
import { SETTING } from "../group-history/rules.js";
import { canBeSender, KEEP_FOR } from "../streams.js";
import { AnswerReader } from "./answer-reader.js";
import { AnswerWriter } from "./answer-writer.js";
import { chainStartOf } from "./chain-start.js";
import { coverageId, isRecordId } from "./extras.js";
import { Memberships } from "./memberships.js";
import { askOnce } from "./missed-changes.js";
import { PresenceGuard } from "./presence-guard.js";
import { COLLECT, QuestionWriter, RETRY_AFTER } from "./question-writer.js";
import { EARLIER, HOUR, MISSING, isPrompt, isWanted, readAnswer, readQuestion, wantedRow } from "./rules.js";
import { Transfer } from "./transfer.js";

/** @import { Conv, Events, Refusal } from "../../client/rookery.js" */
/** @import { Change as ChatChange, ChatPort } from "../../client/encryption-port.js" */
/** @import { Content } from "../content-copies.js" */
/** @import { Directory } from "../device-directory.js" */
/** @import { Member } from "../mls.js" */
/** @import { Outbound } from "../outbound.js" */
/** @import { OwnDevice } from "../own-device.js" */
/** @import { Change, Vault } from "../vault.js" */
/**
 * Question or answer of another device, until it is handled. `key`: signature key of this device. `at`: time of the arrival.
 *
 * @typedef {{ mid: string, kind: string, body: string, conv: Conv, from: string, device: string, key: string, at: number }} Task
 */

/** Longest time between two runs, in milliseconds. */
const RUN_EVERY = HOUR;

/**
 * Returns the row that keeps a question or an answer until it is handled.
 *
 * @param {{ mid: string, conv: string, from: string }} message @param {Pick<Member, "id" | "key">} sender Device that has sent it.
 * @param {Content} content @returns {Change[]}
 */
export const taskRows = ({ mid, conv, from }, { id, key }, { kind, body }) =>
  kind !== MISSING && kind !== EARLIER
    ? []
    : [
        {
          table: "tasks",
          key: mid,
          row: { mid, kind, body, conv, from, device: id.split("/")[1], key, at: Date.now() },
        },
      ];

/** Interval in which the number of arrived messages is shown, in milliseconds. */
const COUNT_EVERY = 1_000;

export class EarlierMessages {
  /** Time at which the user's present chain began. */
  keysSince = live(/** @type {number | undefined} */ (undefined));
  #chat;
  #device;
  #vault;
  #directory;
  #outbound;
  #answerReader;
  #answerWriter;
  #questionWriter;
  #guard;
  #isRestoring;
  #end;
  /** Time of the last message of each `USER/DEVICE` in this page. @type {Map<string, number>} */
  #heard = new Map();
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;
  #dueAt = Infinity;
  #isWorking = false;
  #hasDeferred = false;

  /**
   * @param {ChatPort} chat @param {OwnDevice} device @param {Vault} vault @param {Directory} directory @param {Outbound} outbound
   * @param {() => Promise<boolean>} isRestoring Whether the backup still brings messages.
   */
  constructor(chat, device, vault, directory, outbound, isRestoring) {
    this.#chat = chat;
    this.#device = device;
    this.#vault = vault;
    this.#directory = directory;
    this.#outbound = outbound;
    this.#answerReader = new AnswerReader(chat, vault, directory.clock, device.user);
    this.history = new GroupHistory(chat, device, vault, directory, outbound, () => this.schedule());
    this.memberships = new Memberships(chat, vault, device.user);
    const guard = (this.#guard = new PresenceGuard(chat, vault, directory.clock));
    const send = this.#send.bind(this);
    this.#answerWriter = new AnswerWriter(chat, device, vault, directory, guard, send);
    const parts = { chat, me: device.user, vault, directory, answerReader: this.#answerReader, guard };
    this.#questionWriter = new QuestionWriter(parts, send);
    this.#isRestoring = isRestoring;
    const ask = (/** @type {string} */ body) => this.post(`u:${device.user}`, { kind: MISSING, body });
    this.transfer = new Transfer(chat, device, vault, directory, ask);
    this.#end = chat.on("changed", (/** @type {ChatChange[]} */ changes) => {
      const hasGap = changes.some(isNewGap);
      if (hasGap) this.#questionWriter.ownDeviceArrived();
      if (hasGap || changes.some(({ key }) => key === "blocked" || key === "settings")) this.schedule();
    });
    device.state.subscribe(({ state }) => {
      if (state === "active") this.schedule();
    });
  }

  /**
   * Returns the content of a message that cannot be decrypted, if another device has sent it again. Otherwise asks for it, and
   * throws the error.
   *
   * @param {Events["message"]} message @param {unknown} error @returns {Promise<Content>}
   */
  async recover(message, error) {
    // The answer of such a sender would put the refused text into the conversation.
    if (!canBeSender(this.#device.user, message)) throw error;
    const { mid, from, reply_to: target } = message;
    const conv = /** @type {Conv} */ (message.conv);
    const content =
      (await this.#answerReader.content(message)) ??
      (await readableContent(this.#chat, { conv, mid, from, reply_to: target }));
    // Only its own encryption proves who has sent a deletion, a nickname or a setting.
    if (content && ![DELETE, NICKNAMES, SETTING].includes(content.kind)) return content;
    if (isWanted(message) && (await this.#vault.get("wanted", mid))?.from !== from) {
      await this.#vault.write([wantedRow(message, Date.now())]);
      this.schedule(COLLECT);
    } else if (await askOnce(this.#chat, this.#device, this.#vault, message)) this.schedule(COLLECT);
    throw error;
  }

  /** A message of a device has arrived, so a question can reach its user. @param {string} id `USER/DEVICE`. @param {Content} content */
  heard(id, content) {
    const [user] = id.split("/");
    const isBack = user === this.#device.user && (this.#heard.get(id) ?? 0) < Date.now() - HOUR;
    this.#heard.set(id, Date.now());
    if ((isPrompt(content) && this.#questionWriter.heard(user)) || isBack) this.schedule(COLLECT);
  }

  /** Own messages to groups have their places in the log. @param {readonly { conv: string, mid: string, at: number }[]} messages */
  async placed(messages) {
    await this.memberships.sent(messages);
    if (await this.#guard.placed(messages)) this.schedule();
  }

  /** Whether the backup or another device may still bring messages, edits and erasures. */
  async isBehind() {
    return holesOf(this.#chat.data).open.length > 0 || (await this.transfer.isBehind()) || this.#isRestoring();
  }

  /** Shows the stored state in this tab. */
  async show() {
    await this.transfer.show();
    const start = await chainStartOf(this.#vault, this.#directory, this.#device.user);
    if (start?.at !== this.keysSince.peek()) this.keysSince.set(start?.at);
  }

  /** The backup has been read, so that questions which have waited for it can get their answers. */
  resume() {
    if (this.#hasDeferred) this.schedule();
    this.#hasDeferred = false;
  }

  /** Plans a run that handles questions and answers, and asks for missing messages. @param {number} [wait] */
  schedule(wait = 0) {
    const delay = Math.min(wait, RUN_EVERY);
    // This clock runs like the timer, also when the user sets the clock of the device.
    const at = performance.now() + delay;
    if (at >= this.#dueAt || this.#device.isOver) return;
    this.#dueAt = at;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => {
      this.#dueAt = Infinity;
      // One tab at a time does this.
      this.#vault.alone("earlier", (lost) => this.#work(lost));
    }, timerDelay(delay));
  }

  stop() {
    clearTimeout(this.#timer);
    this.#dueAt = -Infinity;
    this.#end();
  }

  /** @param {AbortSignal} lost Aborted when another tab may take over. */
  async #work(lost) {
    if (this.#isWorking) return this.schedule(COLLECT);
    // The log may still have answers of other devices. With the connection, this is called again.
    if (this.#device.state.peek().state !== "active" || this.#chat.link.value.state !== "live") return;
    this.#isWorking = true;
    let next = Infinity;
    const steps = [
      () => this.#handleTasks(lost),
      () => this.transfer.request((device) => this.#heard.get(`${this.#device.user}/${device}`) ?? 0),
      async () => this.#questionWriter.request((await this.transfer.awaited())?.at),
      () => this.history.work(),
    ];
    try {
      for (const step of steps) next = lost.aborted ? 0 : Math.min(next, await step());
    } catch (error) {
      if (this.#device.isOver) return;
      next = Date.now() + RETRY_AFTER;
      console.warn("rookery: cannot get earlier messages:", error);
    } finally {
      this.#isWorking = false;
    }
    this.schedule(next - Date.now());
  }

  /** Handles the questions and answers of other devices. Returns the time of the next run. @param {AbortSignal} lost */
  async #handleTasks(lost) {
    let next = Infinity;
    /** @type {Task[]} */
    const tasks = await this.#vault.all("tasks");
    // An answer of another device can make an own one unnecessary.
    for (const task of tasks.sort((a, b) => Number(b.kind === EARLIER) - Number(a.kind === EARLIER))) {
      if (lost.aborted) break;
      /** @type {number | undefined | void} */
      let again;
      try {
        again = await (task.kind === EARLIER ? this.#accept(task, tasks) : this.#answer(task, tasks));
      } catch (error) {
        if (this.#device.isOver) throw error;
        const { retry, reasonCode } = /** @type {Refusal} */ (error);
        if (retry) again = Date.now() + RETRY_AFTER;
        // The user of this device decides first.
        if (reasonCode === "seal_new_keys") again = Infinity;
        else console.warn("rookery: cannot exchange earlier messages:", error);
      }
      if (again && task.at > Date.now() - KEEP_FOR) next = Math.min(next, again);
      else await this.#vault.write([{ table: "tasks", key: task.mid }]);
    }
    return next;
  }

  /** @param {Task} question @param {readonly Task[]} tasks */
  async #answer(question, tasks) {
    const { mid, from, device, body } = question;
    // An answer can wait for weeks, while its question is repeated.
    const isRepetition = (/** @type {Task} */ task) =>
      task.mid > mid && task.from === from && task.device === device && task.body === body;
    if (from !== this.#device.user && tasks.some(isRepetition)) return;
    // The coverage of an answer to the own user needs the gaps.
    if (from === this.#device.user && holesOf(this.#chat.data).open.length) return Infinity;
    // The backup can finish during the answer.
    this.#hasDeferred = true;
    const again = await this.#answerWriter.answer(question, await this.isBehind());
    if (!again && from === this.#device.user && readQuestion(body).all) this.#questionWriter.ownDeviceArrived();
    return again;
  }

  /** @param {Task} answer @param {readonly Task[]} tasks */
  async #accept(answer, tasks) {
    const { from, conv, body, device, key } = answer;
    const { user: me } = this.#device;
    const asking = conv.slice(2);
    if (from === me && !(await this.#isOwn(key)))
      throw new Error("a device that the user has not approved sent earlier messages");
    if (from === me && asking !== me) {
      // Copy of an answer to another user.
      const { file, messages } = readAnswer(body);
      const questions = file ? tasks.filter((task) => task.kind === MISSING && task.from === asking) : [];
      const mids = [
        ...messages.map(({ mid }) => mid),
        ...questions.flatMap((task) => readQuestion(task.body).mids ?? []),
      ];
      return this.#answerWriter.answered(asking, mids);
    }
    const question = from === me ? await this.transfer.question() : undefined;
    const isAwaited = question && question.state !== "done";
    if (isAwaited) await this.transfer.store({ ...question, state: "loading" });
    const isNew = question && !question.isReturn && question.at > Date.now() - KEEP_FOR;
    let count = 0;
    let [isWhole, hasRecords] = [false, false];
    let shownAt = performance.now();
    for await (const mids of this.#answerReader.accept(answer, { wantsAll: isAwaited, isNew })) {
      if (from === me) await this.#answerWriter.answered(me, mids);
      count += mids.length;
      isWhole ||= mids.includes(coverageId(device));
      hasRecords ||= mids.some(isRecordId);
      if (!isAwaited || performance.now() < shownAt + COUNT_EVERY) continue;
      shownAt = performance.now();
      await this.transfer.store({ ...question, state: "loading", count });
    }
    if (!question || !(isAwaited || isWhole)) return;
    // An answer about single messages has no erasures.
    if (question.isReturn && !hasRecords) return this.transfer.store({ ...question, state: "asked" });
    await this.#answerReader
      .complete()
      .catch((error) => console.warn("rookery: cannot load all older messages:", error));
    const answered = [...new Set([...(question.answered ?? []), ...(isWhole ? [key] : [])])];
    await this.transfer.store({ ...question, state: "done", answered });
  }

  /**
   * Whether a device is in one chain with this one. A node can invent a chain of the user with another device, which could
   * otherwise write earlier messages in the name of all contacts.
   *
   * @param {string} key
   */
  async #isOwn(key) {
    const own = await this.#directory.known(this.#device.user);
    return !!own && this.#device.isIn(own) && own.all.has(key);
  }

  /** Encrypts and sends a message, unless it would show a stranger that the user is online. @param {Conv} conv @param {Content} content */
  async post(conv, content) {
    if (!(await this.#chat.requests.allowsAutomaticMessage(conv))) throw new Error(`${conv} is not accepted yet`);
    await this.#send(conv, content);
  }

  /** @param {Conv} conv @param {Content} content */
  async #send(conv, content) {
    const sealed = await this.#outbound.close(conv, content);
    if (sealed.kind !== ".mls") throw new Error(`messages in ${conv} are not encrypted`);
    await withRetry(() =>
      this.#directory.call("POST /v1/messages", { to: conv, ...sealed, cid: `mls-${toHex(random(16))}` }),
    );
  }
}
