// Look: after a push, the service worker announces each unread chat that it has not announced yet.
//
// Push services drop, repeat and reorder stored pushes, so a push only says that there may be news. The node knows what is
// unread and muted, and `announced.js` what the user has heard of. Without the node's answer, only the pushed chat is shown.

import { exceptionOf, isQuiet, totalUnread, unreadOf } from "../../client/internal.js";
import { t } from "../i18n/translation.js";
import { ALL_CHATS, ANNOUNCED, Announced } from "./announced.js";
import { reachNodes } from "./answering-node.js";
import { senderOf } from "./chat-sender.js";
import { withDeadline } from "./deadline.js";
import { namesOn, readRows, storedSettingsOf, writeRows } from "./device-rows.js";
import { countText, isSoundless, linesOf } from "./notification-text.js";
import { checkStrangers, survey } from "./survey.js";
import { canReplace, listTray, messageActions, NOTE_TAG, reviseTray, showBadge, showInTray } from "./tray.js";
import { bodyOf, isRingOver, remainingLines } from "./tray-rules.js";
import { UnreadMessages } from "./unread-messages.js";

/** @import { Conv } from "../../client/rookery.js" */
/** @import { Row } from "../../client/internal.js" */
/** @import { Heard } from "./announced.js" */
/** @import { Device } from "./device-rows.js" */
/** @import { Push } from "./push-notification.js" */
/** @import { Listed, Survey } from "./survey.js" */
/** @import { Line } from "./tray-rules.js" */
/** @typedef {{ isUnknown: boolean, isRequest: boolean }} Standing */

/**
 * Reason for a look.
 *
 * @typedef {object} Cause
 * @property {Push} [push] Missing after a ring.
 * @property {boolean} [hasSounded] Whether the ring has made a sound. A look makes one at most, and none beside a ring.
 * @property {boolean} [isBesideAnother] Whether an earlier look is still running, which covers the other chats.
 */

/**
 * State of one chat.
 *
 * @typedef {object} Finding
 * @property {number} count Number of messages that the user has not heard of.
 * @property {boolean} wantsSound Whether one of them asks for a sound.
 * @property {number} n Newest entry that this finding covers.
 * @property {{ pages: UnreadMessages, unread: Row[], fresh: Row[] }} [messages] Missing if they could not be read.
 */

/** Number of chats that are read at the same time. */
const AT_ONCE = 4;
/** Time for the record and the report after the notifications, in milliseconds. */
const REPORT_WITHIN = 2_500;

/** @param {ServiceWorkerRegistration} registration @param {Device} device @param {Cause} cause */
export async function look(registration, device, cause) {
  await new Look(registration, device, await survey(device), cause).run();
}

/** Tells the nodes that this worker looks, before its first push. @param {string} user */
export async function reportFirstLook(user) {
  const [session] = await readRows(user, [["self", "session"]]);
  await (await reachNodes(session)).call("POST /v1/push/looks", { device: session.device }, session.token);
}

class Look {
  /** New rows, by their keys. @type {Map<string, Heard>} */
  #heard = new Map();
  /** Ids of the erased messages that were seen. @type {Set<string>} */
  #erased = new Set();
  #hasShown = false;
  /** Whether this look covers all chats, and not only the pushed one. */
  #coversAll;
  /** @type {Promise<{ users: string[] }> | undefined} */
  #blocked;
  #hasSounded;
  #registration;
  #device;
  #survey;
  #push;
  #listed;
  #epoch;
  #announced;
  #nameOf;

  /** @param {ServiceWorkerRegistration} registration @param {Device} device @param {Survey} answers @param {Cause} cause */
  constructor(registration, device, answers, { push, hasSounded = false, isBesideAnother }) {
    const { announced, position } = device.stored;
    this.#registration = registration;
    this.#device = device;
    this.#survey = answers;
    this.#push = push;
    this.#hasSounded = hasSounded;
    this.#coversAll = !!answers.list && !!answers.mutes && !isBesideAnother;
    this.#listed = new Map(answers.list?.chats.map((chat) => [chat.conv, chat]));
    this.#epoch = answers.list ? answers.list.epoch : position?.epoch;
    this.#announced = new Announced(announced, this.#epoch, position);
    this.#nameOf = namesOn(device);
  }

  async run() {
    const convs = this.#chatsToRead();
    const standingOf = await checkStrangers(this.#device, this.#survey.nodes, convs);
    const queue = convs.values();
    const work = async () => {
      for (const conv of queue) await this.#announce(conv, standingOf(conv));
    };
    await Promise.all(Array.from({ length: AT_ONCE }, work));
    const isNoteNeeded = !!this.#push && !this.#hasShown;
    if (isNoteNeeded) await this.#showNote();
    await Promise.all([
      withDeadline(REPORT_WITHIN, (inTime) => inTime(Promise.all([this.#record(), this.#report()]))),
      this.#findErasedLines(convs)
        .then(() => this.#removeOutdated(isNoteNeeded))
        .then(() => this.#showBadge()),
    ]);
  }

  /** Returns the pushed chat, and then the others that can have news. */
  #chatsToRead() {
    const mayHaveNews = (/** @type {Listed} */ { conv, unread, last }) =>
      unread > 0 && (last?.n ?? Infinity) > this.#announced.upTo(conv) && this.#muteOf(conv) !== "all";
    const others = this.#coversAll ? [...this.#listed.values()].filter(mayHaveNews).map(({ conv }) => conv) : [];
    const pushed = this.#push && this.#listed.get(this.#push.conv)?.unread !== 0 ? [this.#push.conv] : [];
    return /** @type {Conv[]} */ ([...new Set([...pushed, ...others])]);
  }

  /** Returns the settings of a chat. Only without an answer does the stored mute count: another device can have changed it. @param {string} conv */
  #settingsOf(conv) {
    const { mutes } = this.#survey;
    const stored = storedSettingsOf(this.#device, conv);
    if (!mutes) return stored;
    const mutedExcept = mutes.except_mentions.includes(conv) ? "mentions" : undefined;
    return { mutedUntil: Number(Object(mutes.until)[conv] ?? 0), mutedExcept, markedUnread: stored.markedUnread };
  }

  /** Returns the messages of a chat that its mute stops. @param {string} conv */
  #muteOf(conv) {
    const settings = this.#settingsOf(conv);
    if (!isQuiet(settings)) return "none";
    return exceptionOf(settings) === "mentions" ? "others" : "all";
  }

  /** @param {Conv} conv @param {Standing} standing */
  async #announce(conv, standing) {
    const finding = (await this.#device.inTime(this.#read(conv))) ?? this.#estimate(conv);
    // The pushed chat stands for a push without news, unless that would show its lines twice, or lines that are read.
    const isRepeatable = finding.messages ? canReplace() && finding.messages.unread.length > 0 : !this.#survey.list;
    if (finding.count || (conv === this.#push?.conv && isRepeatable)) await this.#show(conv, standing, finding);
  }

  /** Reads the messages of a chat. Undefined if the node has not listed it. @param {Conv} conv @returns {Promise<Finding | undefined>} */
  async #read(conv) {
    const { nodes } = this.#survey;
    const { session, position } = this.#device.stored;
    const listed = this.#listed.get(conv);
    if (!nodes || !session || !listed) return undefined;
    const isPushed = conv === this.#push?.conv;
    const passed = this.#muteOf(conv) === "others" ? { n: isPushed ? this.#push?.n : undefined } : undefined;
    const asked = conv[0] === "g" ? (this.#blocked ??= nodes.call("GET /v1/blocked", {}, session.token)) : undefined;
    const blocked = (await asked)?.users ?? [];
    const upTo = this.#announced.upTo(conv);
    const pages = new UnreadMessages(this.#device, session, nodes, conv);
    const oldest = isPushed ? Math.min(upTo, position?.n ?? 0) : upTo;
    const unread = await pages.find({ readUpTo: listed.read_up_to, blocked, passed }, oldest);
    for (const mid of pages.erased) this.#erased.add(mid);
    const fresh = unread.filter(({ n = 0 }) => n > (n === passed?.n ? this.#passedUpTo(conv) : upTo));
    const hasMore = fresh.length > 0 && !passed && !pages.reaches(upTo);
    const count = Math.max(fresh.length, hasMore ? this.#announced.newAmong(conv, listed.unread) : 0);
    const wantsSound = hasMore || fresh.some((row) => !isSoundless(row));
    return { count, wantsSound, n: pages.newest, messages: { pages, unread, fresh } };
  }

  /**
   * Returns the newest entry up to which no message that has passed a mute is news. An earlier look can have missed such a
   * message, as it does a reply if this device lacks the answered one. A tab misses none.
   *
   * @param {Conv} conv
   */
  #passedUpTo(conv) {
    const byTab = Math.min(this.#announced.floor, this.#device.stored.position?.n ?? 0);
    return Math.max(byTab, this.#announced.notifiedUpTo(conv));
  }

  /** Judges a chat by the list or by its push, without its messages. @param {Conv} conv @returns {Finding} */
  #estimate(conv) {
    const { list } = this.#survey;
    const listed = this.#listed.get(conv);
    const push = conv === this.#push?.conv ? this.#push : undefined;
    const isMuted = this.#muteOf(conv) !== "none";
    const n = listed && !isMuted ? (listed.last?.n ?? list?.n) : push?.n;
    // Only a push tells that a message has passed a mute. One from before a restore can name an entry that the log has lost.
    if ((isMuted && !push) || (n ?? 0) > (list?.n ?? Infinity)) return { count: 0, wantsSound: false, n: 0 };
    const isNews = (n ?? Infinity) > (isMuted ? this.#passedUpTo(conv) : this.#announced.upTo(conv));
    const count = isNews ? this.#announced.newAmong(conv, listed?.unread ?? push?.unread ?? 1) || 1 : 0;
    return { count, wantsSound: isNews, n: n ?? 0 };
  }

  /** @param {Conv} conv @param {Standing} standing @param {Finding} finding */
  async #show(conv, { isUnknown, isRequest }, { count, wantsSound, n, messages }) {
    const { user, stored, inTime } = this.#device;
    const listed = this.#listed.get(conv);
    const unread = listed?.unread ?? this.#push?.unread ?? 1;
    const isOpen = !stored.isHidden && !isUnknown;
    const shown = isOpen && messages?.pages.open(canReplace() ? messages.unread : messages.fresh);
    const opened = (shown && (await inTime(shown))) || [];
    const lines = linesOf(opened, this.#nameOf, user);
    const sender = { name: listed?.title ?? listed?.name, from: opened.at(-1)?.message.from, isUnknown };
    const { title, icon } = await senderOf(this.#device, this.#nameOf, conv, sender);
    const isAudible = wantsSound && !stored.isSilenced && !isUnknown && this.#muteOf(conv) !== "all";
    const silent = !isAudible || this.#hasSounded;
    this.#hasSounded ||= isAudible;
    const options = {
      body: isRequest ? t("Message request") : bodyOf(lines) || countText(canReplace() ? unread : count || unread),
      icon,
      actions: listed && !isUnknown ? messageActions() : [],
      tag: conv,
      data: { user, conv, isPush: true, lines, seq: listed?.received, n: n || undefined, unread },
      silent,
    };
    const isShown = await showInTray(this.#registration, title, options, (earlier) => this.#remaining(conv, earlier));
    this.#hasShown ||= isShown;
    if (n > this.#announced.notifiedUpTo(conv)) this.#heard.set(conv, { n, epoch: this.#epoch, unread });
  }

  /** Returns the lines of an earlier notification that stay. @param {string} conv @param {Line[]} lines */
  #remaining(conv, lines) {
    return remainingLines(lines, this.#listed.get(conv)?.read_up_to ?? 0, this.#erased, canReplace());
  }

  /** Browsers end a subscription whose pushes show nothing. All such pushes share one notification. */
  async #showNote() {
    const isRead = this.#listed.get(this.#push?.conv ?? "")?.unread === 0 || (canReplace() && this.#erased.size > 0);
    const body = isRead
      ? t("Messages were read on another device, or deleted.")
      : t("No new messages since the last notification.");
    await showInTray(this.#registration, "Rookery", { body, tag: NOTE_TAG, silent: true });
  }

  /** End of the log, if all chats up to there were examined. */
  get #examined() {
    const { list } = this.#survey;
    return this.#coversAll && list?.isWhole ? { n: list.n, epoch: list.epoch } : undefined;
  }

  async #record() {
    const examined = this.#examined;
    if (examined && examined.n > this.#announced.floor) this.#heard.set(ALL_CHATS, examined);
    const rows = [...this.#heard].map(
      ([key, row]) =>
        /** @type {[string[], unknown]} */ ([
          [ANNOUNCED, key],
          [key, row],
        ]),
    );
    if (rows.length && this.#device.stored.session) await writeRows(this.#device.user, rows);
  }

  async #report() {
    const { nodes } = this.#survey;
    const { session } = this.#device.stored;
    if (!nodes || !session || !this.#coversAll) return;
    // After a ring, the push of the missed call must still come, to end that ring.
    const upTo = this.#push && this.#examined?.epoch ? this.#examined : {};
    await nodes.call("POST /v1/push/looks", { device: session.device, ...upTo }, session.token);
  }

  /** A notification that loses its read lines is shown again, so the others must not be erased. @param {Conv[]} fetched Chats whose erasures are known. */
  async #findErasedLines(fetched) {
    const { nodes } = this.#survey;
    const { session } = this.#device.stored;
    if (!nodes || !session || !canReplace()) return;
    const shrinking = (await listTray(this.#registration)).filter(({ data }) => {
      if (!data?.lines || fetched.includes(data.conv)) return false;
      const { length } = this.#remaining(data.conv, data.lines);
      return length > 0 && length < data.lines.length;
    });
    const find = async (/** @type {Notification} */ { data }) => {
      const erased = await this.#device.inTime(
        new UnreadMessages(this.#device, session, nodes, data.conv).findErased(),
      );
      for (const mid of erased ?? []) this.#erased.add(mid);
    };
    await Promise.all(shrinking.map(find));
  }

  /** Removes the rings that are over, the messages that are read or erased, and earlier notes. @param {boolean} isNoteNeeded */
  #removeOutdated(isNoteNeeded) {
    const push = this.#push;
    return reviseTray(this.#registration, ({ tag, data }) => {
      if (tag === NOTE_TAG) return isNoteNeeded;
      const listed = (data?.user ?? this.#device.user) === this.#device.user ? this.#listed.get(data?.conv) : undefined;
      if (data?.rangAt !== undefined || (data?.conv && tag !== data.conv)) {
        const pushedAt = push?.conv === data.conv ? (push?.since_ms ?? 0) : -Infinity;
        const messageAt = push ? Math.max(pushedAt, listed?.last?.at ?? -Infinity) : -Infinity;
        return !isRingOver(data, messageAt, Date.now());
      }
      // A tab or another look can have announced a message that is newer than the list.
      if (!listed || data.shownAt > (this.#survey.list?.askedAt ?? 0)) return true;
      if (!listed.unread || !data.lines?.length) return listed.unread > 0;
      return this.#remaining(data.conv, data.lines);
    });
  }

  /** Counts the unread messages as a tab does. The stored list lacks the earlier pushes, whose notifications have their numbers. */
  async #showBadge() {
    const counts = new Map([...this.#device.stored.talks].map(([conv, talk]) => [conv, talk.at ? unreadOf(talk) : 0]));
    for (const { data } of await listTray(this.#registration))
      if (data?.unread) counts.set(data.conv, Math.max(data.unread, counts.get(data.conv) ?? 0));
    if (this.#push) counts.set(this.#push.conv, this.#push.unread);
    const { talks, position } = this.#device.stored;
    const isSameLog = position?.epoch === this.#survey.list?.epoch;
    for (const { conv, unread, received } of this.#listed.values()) {
      const talk = isSameLog ? talks.get(conv) : undefined;
      // The node also counts erased and deleted messages.
      counts.set(conv, talk ? Math.min(unread, unreadOf(talk) + Math.max(received - talk.received, 0)) : unread);
    }
    await showBadge(totalUnread([...counts].map(([conv, unread]) => ({ unread, ...this.#settingsOf(conv) }))));
  }
}
