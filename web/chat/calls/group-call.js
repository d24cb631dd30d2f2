// Call of a group: each device connects with each other one. People join and leave at any time.
// In a group that does not fit into one call, the call is *quiet*: it rings nobody, and members join it from the chat.

import { timerDelay } from "../../client/internal.js";
import { Call, RING_EVERY, RING_FOR, RING_LOST } from "./call.js";
import { t } from "../i18n/translation.js";
import { isKnownBot } from "../ui/names.js";

/** @import { Chat, Conv, Group, GroupTalk } from "../../client/rookery.js" */
/** @import { CallSignal, Outcome } from "./call.js" */
/** @import { CallJournal } from "./journal.js" */
/** @import { CallPair } from "./pair.js" */

/** Each device sends its picture to each other one, so more people need too much of the network. */
export const PEOPLE_MAX = 6;
/** Height of the picture that each of the others gets, in pixels. */
const HEIGHT = 360;
/** Time in which a device must reach the first one of the others. All times are in milliseconds. */
const JOIN_WITHIN = 30_000;
/** Time for which the caller of a quiet call waits for others. */
const QUIET_WAIT = 300_000;
/** Time in which several changes are announced together. */
const ANNOUNCE_AFTER = 200;

/** Whether all people of a group fit into one call. False while its members are unknown. @param {Chat} chat @param {Group} group */
export function fitsIntoCall(chat, { members }) {
  return members.length > 0 && members.filter(({ user }) => !isKnownBot(chat, user)).length <= PEOPLE_MAX;
}

export class GroupCall extends Call {
  /** Legs and users, as the last announcement of another device names them. @type {Record<string, string>} */
  #people;
  /** End of the ringing, or of the wait in a quiet call. */
  #waitUntil = 0;
  /** Time of the last announcement of another device that rings. */
  #heardRing = 0;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;
  /** Legs that have left the call for good. @type {Set<string>} */
  #left = new Set();
  #isWritten = false;
  /** @type {(() => void)[]} */
  #ends = [];

  /**
   * @param {Chat} chat
   * @param {Conv} conv
   * @param {{ journal: CallJournal, video: boolean, isQuiet?: boolean, id?: string, from?: string,
   *   people?: Record<string, string> }} options The last three are those of a call that goes on.
   */
  constructor(chat, conv, options) {
    super(chat, conv, options);
    this.#people = options.people ?? {};
    this.isQuiet = !!options.isQuiet;
    this.media.height = HEIGHT;
    this.#ends.push(
      this.#group.subscribe(({ myRole }) => {
        if (myRole === "gone") this.finish("answered", false);
        for (const pair of this.pairs.values()) if (!this.#isMember(pair.user)) this.#removePair(pair);
      }),
      chat.conversations.subscribe(() => this.#readLine()),
    );
    if (!this.isCaller) this.#rung();
  }

  get #group() {
    return /** @type {GroupTalk} */ (this.chat.talk(this.conv)).group;
  }

  /** @param {string} user */
  #isMember(user) {
    const { members } = this.#group.value;
    return !members.length || members.some((member) => member.user === user);
  }

  get #me() {
    return this.chat.me.value?.user ?? "";
  }

  // Beginning

  /** Rings or tells all members. Rejects without a microphone, and if the call cannot be encrypted. */
  async call() {
    const opening = this.openMedia();
    // The ringing does not wait for the key.
    await Promise.all([this.secure(), opening, opening.then(() => this.#begin())]);
  }

  #begin() {
    if (this.phase !== "calling") return;
    const wait = this.isQuiet ? QUIET_WAIT : RING_FOR;
    this.#waitUntil = Date.now() + wait;
    this.endAfter(wait, "missed");
    this.#announce(!this.isQuiet);
    // Members who do not look at the chat learn of the call by its line.
    if (this.isQuiet) this.#writeOnce("started");
  }

  #rung() {
    this.endAfter(RING_LOST, "missed");
  }

  /** Takes part in a call that rings or goes on. */
  async accept() {
    if (this.phase !== "incoming") return;
    this.notifyOwnDevices("accept");
    if (Object.keys(this.#people).length >= PEOPLE_MAX) {
      this.finish("refused", false);
      throw new Error(
        t("{limit, plural, other {This call is full. At most # people can take part.}}", { limit: PEOPLE_MAX }),
      );
    }
    this.update({ phase: "connecting" });
    this.endAfter(JOIN_WITHIN, "lost");
    const preparing = Promise.all([this.secure(), this.openMedia()]);
    this.#meetAll();
    this.#announceLater(RING_EVERY);
    await preparing;
  }

  // People

  /** Connects with everybody whom this device does not know yet. */
  #meetAll() {
    for (const [leg, user] of Object.entries(this.#people)) if (user !== this.#me) this.#meet(user, leg);
  }

  /** Connects with another device. The one with the smaller leg makes the offer, and the other one asks for it. @param {string} user @param {string} leg */
  #meet(user, leg) {
    const known = this.pairs.get(leg);
    if (known || this.#left.has(leg) || !this.#isMember(user)) return known;
    if (this.pairs.size >= PEOPLE_MAX - 1) return void this.notify("busy", { to: leg }, { conv: `u:${user}` });
    const pair = this.connect({ user, leg, isOffering: this.leg < leg });
    this.#requestOffer(pair);
    return pair;
  }

  /** @param {CallPair} pair */
  #requestOffer({ user, leg, isWaiting }) {
    if (isWaiting) this.notify("join", { to: leg }, { conv: `u:${user}` });
  }

  /** Removes a person who has left or is lost. @param {CallPair} pair */
  #removePair(pair) {
    pair.close();
    this.pairs.delete(pair.leg);
    delete this.#people[pair.leg];
    this.showOthers();
    if (this.pairs.size || !this.shown.peek().since || this.phase === "ended") return;
    // The others can still answer. Without them, the call is over.
    const left = this.#waitUntil - Date.now();
    if (left <= 0) return this.finish("answered", true);
    this.update({ phase: "calling" });
    this.endAfter(left, "answered");
  }

  /** @override @param {CallPair} pair */
  pairChanged(pair) {
    const before = this.shown.peek().others.find(({ leg }) => leg === pair.leg)?.state;
    super.pairChanged(pair);
    if (pair.state === "failed") {
      // The other device then begins anew, too, once an announcement names this one.
      this.notify("end", { to: pair.leg }, { conv: `u:${pair.user}` });
      this.#removePair(pair);
    } else if (pair.state === "connected" && before !== "connected") {
      this.cancelEnd();
      this.#writeOnce("started");
      this.#readLine();
      this.#announceLater(ANNOUNCE_AFTER);
    }
  }

  // Announcements

  /** People in the call, as this device sees them. */
  #present() {
    /** @type {Record<string, string>} */
    const people = {};
    for (const { state, leg, user } of this.pairs.values())
      if (state === "connected" || state === "reconnecting") people[leg] = user;
    return people;
  }

  /** @param {number} ms */
  #announceLater(ms) {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#announce(), timerDelay(ms));
  }

  /** Tells the group of the call. The caller rings, and then the device with the smallest leg goes on. */
  #announce(urgent = false) {
    if (this.phase === "ended") return;
    this.#announceLater(RING_EVERY);
    for (const pair of this.pairs.values()) this.#requestOffer(pair);
    const others = this.#present();
    const isWaiting = Date.now() < this.#waitUntil;
    const isRinging = isWaiting && !this.isQuiet;
    const isFirst = Object.keys(others).every((leg) => this.leg < leg) && Date.now() > this.#heardRing + 2 * RING_EVERY;
    if (!isRinging && !(isFirst && (isWaiting || this.shown.peek().since))) return;
    const people = { ...others, [this.leg]: this.#me };
    this.signal(isRinging ? "ring" : "running", { video: this.video, people }, { urgent }).then(
      (told) => {
        if (told && isRinging) this.update({ isRinging: true });
      },
      (error) => console.warn("call: not announced:", error),
    );
  }

  // Signals

  /** @param {CallSignal} signal @param {string} from */
  hear(signal, from) {
    const { type, leg, to, people } = signal;
    const isIncoming = this.phase === "incoming";
    if (this.phase === "ended" || (to && to !== this.leg)) return;
    if (from === this.#me) {
      if (isIncoming && /^(accept|decline)$/.test(type)) this.finish("elsewhere", false);
      return;
    }
    if (people) this.#people = { ...people };
    if (type === "ring") this.#heardRing = Date.now();
    if (isIncoming) {
      if (type === "ring") this.#rung();
      else if (type === "running" || (type === "end" && !Object.keys(people ?? {}).length))
        this.finish("missed", false);
      return;
    }
    const known = this.pairs.get(leg);
    if (known && known.user !== from) return;
    if (type === "ring" || type === "running") this.#meetAll();
    else if (type === "join") this.#meet(from, leg);
    else if (type === "setup") this.#meet(from, leg)?.hear(signal);
    else if (type === "media") known?.hear(signal);
    else if (type === "end") {
      if (!to) this.#left.add(leg);
      if (known) this.#removePair(known);
    } else if (type === "busy" && !this.shown.peek().since) this.finish("full", true);
  }

  // End

  /** Declines or leaves the call. The others go on. */
  hangUp() {
    if (this.phase === "incoming") {
      this.notifyOwnDevices("decline");
      this.finish("declined", false);
    } else this.finish(this.shown.peek().since ? "answered" : "missed", true);
  }

  /** Ends the call without a trace, because another member calls at the same moment. */
  drop() {
    this.#isWritten = true;
    this.finish("elsewhere", true);
  }

  /** @override @param {Outcome} outcome @param {boolean} tells */
  finish(outcome, tells) {
    if (this.phase === "ended") return;
    clearTimeout(this.#timer);
    for (const end of this.#ends.splice(0)) end();
    // Also those whom this device has not reached.
    const others = Object.entries({ ...this.#people, ...this.#present() }).filter(
      ([leg]) => leg !== this.leg && !this.#left.has(leg),
    );
    super.finish(outcome, tells, { people: Object.fromEntries(others) });
    if (outcome !== "refused") this.#writeOnce("missed");
  }

  /** Marks the line about the call as read, because this user is in the call. Earlier messages stay unread. */
  #readLine() {
    const { unread, last } = this.chat.conversations.value.find(({ conv }) => conv === this.conv) ?? {};
    if (this.shown.peek().since && unread === 1 && last?.kind === "call") this.chat.talk(this.conv).read();
  }

  /** The caller writes one line about the call. @param {"started" | "missed"} outcome */
  #writeOnce(outcome) {
    if (!this.isCaller || this.#isWritten) return;
    this.#isWritten = true;
    this.writeLine({ outcome, ms: 0 });
  }
}
