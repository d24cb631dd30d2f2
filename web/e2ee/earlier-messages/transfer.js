// Transfer: the question of a new or returning device for the messages of the user's other devices, and its progress.

import { holesOf, lastHoleOf, live, messagesOf, presentGapsOf } from "../../client/encryption-port.js";
import { isSpare, readEntry } from "../device-chain.js";
import { countDevices } from "../public-account.js";
import { HOUR } from "./rules.js";

/** @import { ChatPort } from "../../client/encryption-port.js" */
/** @import { Devices, Directory } from "../device-directory.js" */
/** @import { OwnDevice } from "../own-device.js" */
/** @import { EarlierState } from "../seal.js" */
/** @import { Vault } from "../vault.js" */
/**
 * Last question of this device.
 *
 * @typedef {object} Question
 * @property {string} key Of this device then.
 * @property {"asked" | "loading" | "done"} state
 * @property {number} at Time of the first attempt.
 * @property {number} [count] Number of entries that have arrived.
 * @property {boolean} [isRecovered] Whether a spare key has approved the device, so that the others may be lost.
 * @property {boolean} [isReturn] Whether the device had its messages before an absence.
 * @property {string} [hole] Last hole of the log before the question.
 * @property {number} [after] Number of the log from which on it asks.
 * @property {string[]} [answered] Keys of the devices that have answered. With new keys, a device can have other messages.
 * @property {string[]} [heard] Devices that have turned up since the last attempt. A page may end before the next one is due.
 * @property {number} [tries] Number of repetitions.
 * @property {number} [repeatedAt] Time of the last one.
 */

export class Transfer {
  state = live(/** @type {EarlierState} */ ({ state: "none" }));
  #chat;
  #device;
  #vault;
  #directory;
  #ask;

  /** @param {ChatPort} chat @param {OwnDevice} device @param {Vault} vault @param {Directory} directory @param {(body: string) => Promise<void>} ask */
  constructor(chat, device, vault, directory, ask) {
    this.#chat = chat;
    this.#device = device;
    this.#vault = vault;
    this.#directory = directory;
    this.#ask = ask;
  }

  /** Returns the question of this device, if it has asked. @returns {Promise<Question | undefined>} */
  async question() {
    const question = await this.#vault.get("self", "earlier");
    // Keys are missing while the device starts.
    return question?.key === this.#device.keys?.publicKey ? question : undefined;
  }

  /** @param {Question} row */
  store(row) {
    return this.#vault.write([{ table: "self", key: "earlier", row }]);
  }

  /** Shows in all tabs whether earlier messages are on their way. A returning device shows its gaps instead, until an answer arrives. */
  async show() {
    const { state: stored = "none", at: since, count, isReturn } = (await this.question()) ?? {};
    const state = isReturn && stored === "asked" ? "none" : stored;
    const old = this.state.peek();
    if (state !== old.state || count !== old.count) this.state.set({ state, since, ...(count && { count }) });
  }

  /** Returns the question, while this device expects an answer from another one. */
  async awaited() {
    const question = await this.question();
    const isOpen = question?.state === "loading" || (question?.state === "asked" && !question.isRecovered);
    return isOpen && countDevices(await this.#directory.known(this.#device.user)) > 1 ? question : undefined;
  }

  /** Whether another device of the user may still tell of messages and erasures that this one has missed. */
  async isBehind() {
    const hole = lastHoleOf(this.#chat.data);
    const isUnasked = !!hole && hole !== (await this.question())?.hole;
    return isUnasked ? countDevices(await this.#directory.known(this.#device.user)) > 1 : !!(await this.awaited());
  }

  /**
   * Asks after the approval of this device, and after each hole in its log. The first device of a chain asks for its gaps,
   * because it can approve an older one. Returns the time of the next look.
   *
   * @param {(device: string) => number} heardAt Time of the last message of a device of the user.
   */
  async request(heardAt) {
    const { user, keys } = this.#device;
    const { open, missed } = holesOf(this.#chat.data);
    // An answer can close only the gaps that are stored. Their write plans another run.
    if (open.length) return Infinity;
    const [own, question] = await Promise.all([this.#directory.known(user), this.question()]);
    if (!own || countDevices(own) < 2) return Infinity;
    const signers = own.chain.map(readEntry).find(({ key }) => key === keys.publicKey)?.signatures;
    const hole = lastHoleOf(this.#chat.data);
    /** @type {Question} */
    const next = { key: keys.publicKey, state: "asked", at: Date.now(), hole };
    if (!question && signers?.length === 2) {
      await this.#ask(JSON.stringify({ all: true }));
      await this.store({ ...next, isRecovered: isSpare(signers[1].device) });
    } else if (missed ? hole !== question?.hole : !question && this.#firstGap() < Infinity) {
      const unanswered = question && question.state !== "done" ? (question.after ?? 0) : Infinity;
      const after = Math.min(missed?.after ?? Infinity, unanswered, this.#firstGap());
      await this.#ask(JSON.stringify({ all: true, after }));
      await this.store({ ...next, isReturn: true, after });
    } else if (question) return this.#repeat(question, own, heardAt);
    return Infinity;
  }

  /** Returns the start of the first gap, or infinity. */
  #firstGap() {
    const gaps = messagesOf(this.#chat).summaries.flatMap((summary) => presentGapsOf(summary, this.#chat.data));
    return gaps.reduce((first, [after]) => Math.min(first, after), Infinity);
  }

  /** Asks again when a device turns up that has not answered: the question can have expired. @param {Question} question @param {Devices} own @param {(device: string) => number} heardAt */
  async #repeat(question, own, heardAt) {
    const { at, repeatedAt = at, tries = 0, heard = [] } = question;
    const answered = [...own.active].flatMap(([device, key]) => (question.answered?.includes(key) ? device : []));
    const isBack = (/** @type {string} */ device) =>
      device !== this.#device.device &&
      !answered.includes(device) &&
      (heard.includes(device) || heardAt(device) > repeatedAt);
    const back = [...own.active.keys()].filter(isBack);
    if (!back.length) return Infinity;
    const after = question.state === "done" ? this.#firstGap() : (question.after ?? 0);
    if (after === Infinity) return Infinity;
    // The pauses double, because an older client may never answer.
    const due = repeatedAt + HOUR * 2 ** tries;
    if (due > Date.now()) {
      if (`${back}` !== `${heard}`) await this.store({ ...question, heard: back });
      return due;
    }
    await this.#ask(JSON.stringify({ all: true, after, except: answered }));
    await this.store({ ...question, tries: tries + 1, repeatedAt: Date.now(), heard: [] });
    return Infinity;
  }
}
