// Model of a family and its club: all that was written, who may read it, and what each device has got.
//
// Each text, edit and reaction has a *word* that occurs nowhere else. The model predicts no retention: it records what the node
// delivers. These are its rules:
//
// 1. The *addressees* of a message are its author and the other user, or the members of its group when the node confirms it.
//    Each device of an addressee is entitled to the message. No other device may store its word.
// 2. A device is *invited* if its key has been in its user's chain since before the message. It then opens all that the node
//    delivers. A restored profile lacks keys, so the rule does not apply to it until all keys have been renewed. Nor can a device
//    check a sender who has started over and then deleted the account, both without that device seeing it.
// 3. The devices of a user, and the backup of their chain, give each other all that they can read.
// 4. Each device of the author answers for a placeholder, if the asker still has the chain of that time. Another chain gets
//    messages for 30 days. Authors fill no gaps. A block between
//    the two suspends the rule.
// 5. An erased message reaches no user who did not have it before.
// 6. A check mark counts each addressee who is still in the conversation. A new device acknowledges the whole log without fetching
//    it, so its first visit counts as the delivery of all that has not expired. A user who blocks the author does not count.
// 7. A text *ends* with its timer, and on each device that gets its erasure. Its edits end with it.
// 8. An erasure and a change of a group are *changes*. A device *misses* one if it makes no visit before the change expires.
//    An erasure also goes to those who have joined the group since its text.
// 9. A group message of a blocked member is *muted*: neither its expiry nor that of its erasure leaves a gap.
// 10. The author repeats an edit that has expired for a user, if that user still has the chain of that time.

import { isSpare, readEntry } from "../../e2ee/device-chain.js";
import { wordIn } from "../walk/model.js";
import { DAY, EXPIRED_AFTER, HOUR, KEPT_FOR } from "./ageing-node.js";

/** Time for which an author sends a message again to any chain. */
const RESENT_FOR = 30 * DAY;
/** Time in which all keys of a conversation are renewed: the week of an MLS group, and the day of a fetched key package. */
const RENEWED_WITHIN = 8 * DAY + HOUR;
/** Time after its last visit for which a device can be invited: 400 days from the weekly renewal of its key packages. */
const REACHABLE_FOR = 392 * DAY;
/** Time after it has seen a renewal in which a device removes no other one, which may be newer than a snapshot. */
const AWAITED_FOR = 30 * DAY;
/** Time by which the node's clock can lag behind that of the devices. */
const CLOCK_LAG = 600_000;

/** Past of the data in a browser profile. A copy of the profile has a copy of it. */
export const emptyMemory = () => ({
  /** Ids of the messages that the node has given to the device in any way. */
  fetched: new Set(),
  /** Ids of the messages that the log has delivered, and of those whose erasure it has. */
  delivered: new Set(),
  erasures: new Set(),
  /** Times of the visits with a connection. */
  visits: [],
  /** Words that were on the screen. */
  words: new Set(),
  /** Number of visits in a row at which the node has not listed a device of the chain, by the id of that device. */
  unlisted: new Map(),
});

export class Model {
  /** Confirmed texts, edits and reactions, in the order of writing. */
  entries = [];
  /** Entries that have left a device as clear text. */
  inClearText = [];
  /** Time of the last `rookery renew`. */
  renewedAt = -Infinity;
  #family;
  /** Members of each group, with the time from which they have been in it. */
  #groups = new Map();
  /** Changes of groups: `conv`, `at`, and the `users` who get the event. */
  #regroupings = [];
  /** All blocks: `user`, the `blocked` one, `since` and `until`. */
  #blocks = [];
  #byWord = new Map();
  #byBody = new Map();
  /** Present chain of each user: `id`, `keys` by device id, `since`, `isLater`, `deletedAt`, and `backup` with the words that it surely has. */
  #chains = new Map();
  /** Time at which each key has last entered a chain. */
  #keysSince = new Map();
  /** First time at which the node has given a message to any device of a user, by user and `mid`. */
  #fetched = new Map();
  /** Last time at which a user has read a conversation, by both. */
  #reads = new Map();
  /** All visits: `device`, `at`, and the `chain` in which the device was active. */
  #visits = [];

  constructor(family) {
    this.#family = family;
  }

  get #now() {
    return this.#family.clock.now();
  }

  // Events

  /** A device is about to send an entry: `word`, `kind`, `device`, `conv`, and the `target` of an edit or a reaction. */
  written(entry) {
    this.#byWord.set(entry.word, { ...entry, from: entry.device.user });
  }

  sealed(body, content) {
    const entry = this.#byWord.get(wordIn(content.body));
    if (entry) this.#byBody.set(body, entry);
    if (entry && body.includes(entry.word)) this.inClearText.push(entry);
  }

  accepted(body, mid, ttl) {
    const entry = this.#byBody.get(body);
    if (!entry || entry.mid) return;
    const users = entry.conv[0] === "g" ? [...this.membersOf(entry.conv).keys()] : [entry.from, entry.conv.slice(2)];
    const chains = new Map(users.map((user) => [user, this.chainOf(user)?.id]));
    const devices = users.flatMap((user) => this.#family.devicesOf(user)).filter((each) => this.isReachable(each));
    const invited = new Map(devices.map((device) => [device, this.keyOf(device)]));
    const reached = new Set(users.filter((user) => this.canReach(user)));
    const endsAt = ttl ? this.#now + ttl * 1_000 : Infinity;
    this.entries.push(Object.assign(entry, { mid, at: this.#now, endsAt, chains, invited, reached }));
  }

  /** Users have joined a group, or have left it. */
  regrouped(conv, users, areMembers) {
    const members = this.#groups.get(conv) ?? new Map();
    this.#groups.set(conv, members);
    this.#regroupings.push({ conv, at: this.#now, users: new Set([...members.keys(), ...users]) });
    for (const user of users)
      if (areMembers) members.set(user, this.#now);
      else members.delete(user);
  }

  /** A user blocks another one, or ends the block. */
  setBlocked(user, blocked, isOn) {
    if (isOn) this.#blocks.push({ user, blocked, since: this.#now, until: Infinity });
    else this.#blocksOf(user, blocked).at(-1).until = this.#now;
  }

  /** The node has given a device a message with its body, by any request or event. */
  fetched({ user, memory }, mid) {
    memory.fetched.add(mid);
    if (!this.#fetched.has(`${user} ${mid}`)) this.#fetched.set(`${user} ${mid}`, this.#now);
  }

  read(user, conv) {
    this.#reads.set(`${user} ${conv}`, this.#now);
  }

  /** Takes the chain that the node serves. */
  learnChain(user, entries) {
    const keys = new Map();
    for (const { verb, device, key } of entries.map(readEntry)) {
      if (verb === "add") keys.set(device, key);
      else keys.delete(device);
    }
    const [id] = entries;
    const old = this.chainOf(user);
    for (const [device, key] of keys) if (old?.keys.get(device) !== key) this.#keysSince.set(key, this.#now);
    this.#chains.set(user, {
      ...(old && old.id === id ? old : { id, since: this.#now, isLater: !!old, backup: new Set() }),
      keys,
    });
  }

  deleted(user) {
    this.chainOf(user).deletedAt = this.#now;
  }

  /** A visit ends. `listed` has the devices that the node knows, if the device could ask. */
  visited(device, listed = undefined) {
    const { id: chain } = this.chainOf(device.user);
    device.seenAt = this.#now;
    device.memory.visits.push(this.#now);
    device.restoredAt ??= device.isRestored ? this.#now : undefined;
    this.#visits.push({ device, at: this.#now, chain });
    const { unlisted } = device.memory;
    const renewalSeenAt = device.memory.visits.find((at) => at > this.renewedAt && this.renewedAt > device.addedAt);
    const isWaiting = this.#now < renewalSeenAt + AWAITED_FOR;
    const ids = this.deviceIdsOf(device.user).filter((id) => !isWaiting && listed?.every((each) => each.device !== id));
    device.memory.unlisted = new Map(ids.map((id) => [id, (unlisted.get(id) ?? 0) + 1]));
  }

  // Facts

  entryOf(word) {
    return this.#byWord.get(word);
  }

  membersOf(conv) {
    return this.#groups.get(conv);
  }

  groupsOf(user) {
    return [...this.#groups.keys()].filter((conv) => this.membersOf(conv).has(user));
  }

  /** Returns the groups of which a user has ever been a member. */
  everJoinedBy(user) {
    return this.#regroupings.filter(({ users }) => users.has(user)).map(({ conv }) => conv);
  }

  #blocksOf(user, blocked) {
    return this.#blocks.filter((block) => block.user === user && block.blocked === blocked);
  }

  blocks(user, blocked) {
    return this.#blocksOf(user, blocked).at(-1)?.until === Infinity;
  }

  chainOf(user) {
    return this.#chains.get(user);
  }

  /** Returns the key of a device in the present chain, if it has one. */
  keyOf({ user, id }) {
    return this.chainOf(user)?.keys.get(id);
  }

  deviceIdsOf(user) {
    return [...this.chainOf(user).keys.keys()].filter((id) => !isSpare(id));
  }

  hasSpare(user) {
    return [...this.chainOf(user).keys.keys()].some(isSpare);
  }

  /** Whether a sender can invite a device. */
  isReachable(device) {
    return !!this.keyOf(device) && this.#now < device.seenAt + REACHABLE_FOR;
  }

  /** Whether a user has such a device. Senders still invite a lost one, but none that has logged out. */
  canReach(user) {
    return this.#family.devices.some((each) => each.user === user && !each.isLoggedOut && this.isReachable(each));
  }

  /** Returns the conversation of an entry, as an addressee names it. */
  convOf({ conv, from }, user) {
    return conv[0] === "g" || from === user ? conv : `u:${from}`;
  }

  /** Returns the texts of a conversation that a user is entitled to, oldest first. */
  textsFor(user, conv) {
    return this.entries.filter((each) => !each.target && this.isFor(each, user) && this.convOf(each, user) === conv);
  }

  notesAbout(text) {
    return this.entries.filter(({ target }) => target === text);
  }

  /** Returns the time at which a device of a user has first got an entry from the node. */
  fetchedAt({ mid }, user) {
    return this.#fetched.get(`${user} ${mid}`) ?? Infinity;
  }

  // Rules

  /** Rule 1. */
  isFor(entry, user) {
    return entry.from === user || !!entry.chains?.has(user);
  }

  /** Rule 2, apart from restored profiles. */
  isInvited(entry, device) {
    const key = entry.invited.get(device);
    // Another device of the user can have passed on its placeholder.
    if (!key || !device.memory.fetched.has(entry.mid)) return false;
    return key === this.keyOf(device);
  }

  /** Exception of rule 2. A restored sender can use a key twice, which its readers refuse. */
  mayLackKeys(entry, device) {
    const lacksKeys = ({ isRestored, restoredAt = Infinity }) => isRestored && entry.at < restoredAt + RENEWED_WITHIN;
    return lacksKeys(device) || lacksKeys(entry.device);
  }

  /** Exception of rule 2. No present chain links to the last one of a deleted account, so a node could have invented it. */
  mayLackChain({ from, at, chains }, { memory }) {
    const { id, isLater, deletedAt } = this.chainOf(from);
    const isSeen = memory.visits.some((visit) => visit >= at && visit <= deletedAt);
    return !!deletedAt && isLater && chains.get(from) === id && !isSeen;
  }

  /** Whether a user has started over and deleted the account, both between two visits of a device. */
  hasUnseenChain(user, device) {
    const { id, since } = this.chainOf(user);
    return this.mayLackChain({ from: user, at: since, chains: new Map([[user, id]]) }, device);
  }

  /** Exception of rule 2. A sender uses the chains of its last visit for an hour. */
  isNewerThanChain({ at, device: sender, invited }, device) {
    const isRecent = (time) => time > at - HOUR && time <= at;
    return isRecent(this.#keysSince.get(invited.get(device))) && sender.memory.visits.some(isRecent);
  }

  /** Rule 3. */
  isInBackup({ word }, user) {
    return this.chainOf(user).backup.has(word);
  }

  /** Rule 4: whether a device of the author that can read an entry must send it to a user. */
  mustAnswer(entry, author, user) {
    const isRecent = this.#now < entry.at + RESENT_FOR - HOUR;
    const hasRecord = author === entry.device && (!author.isRestored || entry.at > author.restoredAt);
    if (isRecent && hasRecord) return true;
    // Other devices of the author record only the readers whose devices they find in the MLS group.
    if (!entry.reached.has(user) && !hasRecord) return false;
    return entry.chains.get(user) === this.chainOf(user).id;
  }

  /** Rule 4: whether an entry for an earlier chain of a user had no permitted way into the present chain. */
  isOutOfReach(entry, user) {
    const { id, since } = this.chainOf(user);
    if (entry.from === user || entry.chains.get(user) === id || entry.at + HOUR > since) return false;
    const later = this.#visits.filter(({ at }) => at > entry.at);
    const wasResent = later.some(
      ({ device, at }) => device.user === entry.from && at > since - HOUR && at < entry.at + RESENT_FOR + HOUR,
    );
    const isOlder = (device) => this.#visits.some((visit) => visit.device === device && visit.chain !== id);
    const wasCarried = this.#family.devices.some(
      (device) => device.user === user && isOlder(device) && (device.tabs.length || device.seenAt > since - HOUR),
    );
    return !wasResent && !wasCarried && this.#now > entry.at + RESENT_FOR + HOUR;
  }

  /** Rule 4: whether the time is over in which an author may send an entry to the present chain of a user. */
  isPastAsking(entry, user) {
    const { id, since } = this.chainOf(user);
    const isForEarlierChain = entry.chains.has(user) && entry.chains.get(user) !== id && entry.at + HOUR < since;
    return isForEarlierChain && this.#now > entry.at + RESENT_FOR + DAY;
  }

  /** Rule 5. */
  isErasedFor(text, user) {
    return text.from !== user && text.erasedAt < this.fetchedAt(text, user);
  }

  /** Rule 6: returns the users of whom a check mark claims too much. */
  overstatedBy(state, text) {
    const isCounted = (user) =>
      user !== text.from &&
      (text.conv[0] !== "g" || (this.membersOf(text.conv).get(user) < text.at && !this.#countsAsBlocking(user, text)));
    const readAt = (user) => this.#reads.get(`${user} ${this.convOf(text, user)}`) ?? 0;
    const hasGot = (user) => this.#hasGot(text, user);
    const isTrue = { delivered: hasGot, read: (user) => hasGot(user) && readAt(user) >= text.at }[state];
    return isTrue && !text.erasedAt ? [...text.chains.keys()].filter((user) => isCounted(user) && !isTrue(user)) : [];
  }

  #hasGot(entry, user) {
    const isInTime = ({ addedAt }) => addedAt > entry.at && addedAt < entry.at + EXPIRED_AFTER;
    return (
      this.fetchedAt(entry, user) < Infinity ||
      this.#family.devices.some((each) => each.user === user && isInTime(each))
    );
  }

  /** A group learns of the end of a block with the next receipt of the blocking user. */
  #countsAsBlocking(user, { from, conv, at }) {
    const hasReceiptSince = (until) =>
      this.textsFor(user, conv).some(
        (text) => text.from !== user && text.at > until && this.fetchedAt(text, user) < at,
      );
    return this.#blocksOf(user, from).some(({ until }) => !hasReceiptSince(until));
  }

  /** Rule 7: whether the timer of a text has surely ended. */
  hasDisappeared({ endsAt }) {
    return this.#now > endsAt + CLOCK_LAG;
  }

  /** Rule 7: whether any device may have ended a text. */
  mayHaveEnded({ endsAt, erasedAt }) {
    return !!erasedAt || this.#now > endsAt - CLOCK_LAG;
  }

  /** Rule 7: whether a device has got the erasure of a text. */
  knowsErasure(text, { user, memory }) {
    return memory.erasures.has(text.mid) || this.isErasedFor(text, user);
  }

  /** Rule 8: returns the times of the changes that a user gets in a conversation. */
  changesFor(user, conv) {
    const regroupings = this.#regroupings.filter((each) => each.conv === conv && each.users.has(user));
    const hasJoinedSince = (text) => regroupings.some(({ at }) => text.at <= at && at <= text.erasedAt);
    const earlier = this.entries.filter((each) => each.conv === conv && hasJoinedSince(each));
    const erasures = [...this.textsFor(user, conv), ...earlier].flatMap(({ erasedAt }) => erasedAt ?? []);
    return [...regroupings.map(({ at }) => at), ...erasures];
  }

  /** Rule 8: whether a device may have missed a change. A device does not follow the log from before its first visit. */
  hasMissed({ memory, addedAt }, at) {
    const isInTime = (visit) => visit >= at && visit < at + KEPT_FOR;
    return this.#now >= at + KEPT_FOR && (addedAt > at || !memory.visits.some(isInTime));
  }

  /** Rule 9. */
  isMuted({ conv, from, at }, user) {
    return conv[0] === "g" && this.#blocksOf(user, from).some(({ since, until }) => since < at && at < until);
  }

  /** Rule 10: whether the device that has made an edit must repeat it for a user. */
  mustRepeat(edit, user) {
    const { device, from, conv, at, chains } = edit;
    const isMember = (each) => conv[0] !== "g" || this.membersOf(conv).get(each) < at;
    const isCounted = [from, user].every(isMember) && !this.#blocksOf(user, from).length && !this.blocks(from, user);
    const hasExpired = this.#now > at + EXPIRED_AFTER && !this.#hasGot(edit, user);
    const isSameChain = [from, user].every((each) => chains.get(each) === this.chainOf(each).id);
    // A device watches only the changes of its present log.
    const isKept = !device.isLost && !device.isRestored && !(this.renewedAt > at) && this.#now < at + REACHABLE_FOR;
    return from !== user && isCounted && hasExpired && isSameChain && isKept;
  }

  /** Exception of rule 10. A device ignores the notice about an edit while it lacks the text, which a backup can bring later. */
  hasLostByRestore({ conv, mid, at }, { isRestored, restoredAt, memory }) {
    return conv[0] === "g" && isRestored && at < restoredAt && !memory.delivered.has(mid);
  }
}
