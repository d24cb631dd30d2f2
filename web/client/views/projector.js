// Projector: shows the rows of a conversation with its marks and settings, and with the changes that are not sent yet.

import { project } from "../model/projection.js";
import { isSilent } from "../model/row.js";
import { mergedState } from "../model/settings.js";
import { withdrawalsIn } from "../model/withdrawal.js";

/** @import { Conv, Message } from "../rookery.js" */
/** @import { MessageStore } from "../messages/store.js" */
/** @import { Context } from "../model/projection.js" */
/** @import { Row } from "../model/row.js" */
/** @import { Summary } from "../model/summary.js" */
/** @import { Data } from "../storage/data.js" */
/** Data of the present user. `data` and `messages` are replaced at each login and logout. @typedef {{ readonly user: string, readonly data: Data, readonly messages: MessageStore }} Local */

export class Projector {
  #local;
  #conv;

  /** @param {Local} local @param {Conv} conv */
  constructor(local, conv) {
    this.#local = local;
    this.#conv = conv;
  }

  get summary() {
    return this.#local.messages.summary(this.#conv);
  }

  /** Rows of the outbox in this conversation. */
  get unsent() {
    return [...this.#local.data.tables.outbox.values()].filter(({ conv }) => conv === this.#conv);
  }

  /** Settings of the conversation. @returns {NonNullable<Summary["state"]>} */
  get state() {
    let state = this.summary.state ?? { seq: 0 };
    for (const { kind, body, client, refusal } of this.#local.data.tables.outbox.values()) {
      const next = kind === ".state" && !refusal && JSON.parse(body ?? "");
      if (next?.conv === this.#conv) state = mergedState(state, next, client?.changed);
    }
    return state;
  }

  /** @returns {Context} */
  get context() {
    const { data, user: me } = this.#local;
    const { delivered, read, expired, past } = this.summary;
    const { era, clockAhead, blocked } = data;
    const { starred = [] } = this.state;
    return { me, delivered, read, expired, era, past, clockAhead, blocked, starred, withdrawals: withdrawalsIn(data) };
  }

  /** @param {Row} row @param {readonly Row[]} [relations] Stored ones. @returns {Message} */
  project(row, relations = []) {
    return project(row, [...relations, ...unsentRelations(this.unsent, row)], this.context);
  }

  /** The same for many messages. @param {readonly { row: Row, relations: Row[] }[]} entries */
  projectAll(entries) {
    const { unsent, context } = this;
    return entries.map(({ row, relations }) => project(row, [...relations, ...unsentRelations(unsent, row)], context));
  }
}

/** @param {readonly Row[]} unsent @param {Row} target */
export const unsentRelations = (unsent, { mid }) =>
  unsent.filter((row) => mid && row.reply_to === mid && isSilent(row) && !row.refusal);
