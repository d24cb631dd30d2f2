// Message match: finds the messages of an export among those of earlier imports. Pure rules.
//
// An export has each minute whole, except its first and its last one. So two messages of one minute and one author are the same
// if neither has a better partner. Each step pairs such messages, in their order and from the surest sign to the weakest.

/** @import { Gist } from "./gist.js" */

const MINUTE = 60_000;
/** Time zones differ by multiples of the first, and by at most the second, in minutes. */
const ZONE_STEP = 15;
const ZONE_MAX = 26 * 60;
/** Number of messages that show another time zone. */
const ZONE_PROOF = 3;
/** Number of equal messages that show the same chat, however many others are missing. */
const CHAT_PROOF = 20;

/** @param {Gist} gist */
const minuteOf = ({ at }) => Math.floor(at / MINUTE);

/** Returns a text that is equal for a message in all time zones. @param {Gist} gist */
export const signOf = (gist) => `${minuteOf(gist) % ZONE_STEP} ${gist.content}`;

/** Returns the first and the last time. @param {readonly { at: number }[]} all */
export const periodOf = (all) => ({
  first: all.reduce((least, { at }) => Math.min(least, at), Infinity),
  last: all.reduce((most, { at }) => Math.max(most, at), 0),
});

/** @template {Gist} Known */
export class MessageMatch {
  /** Known message for each one of the export. @type {(Known | undefined)[]} */
  partners;
  /** Whether both sides have messages in common, and few others in that time. @type {boolean} */
  overlaps;
  /** Whether these are more than the user can have sent to two chats. @type {boolean} */
  isSameChat;
  /** Name in the export for each name of the known messages. @type {Map<string, string>} */
  names = new Map();
  #known;
  #archived;
  /** @type {Set<Known>} */
  #taken = new Set();
  /** Minutes that each message of the export can have among the known ones. @type {number[][]} */
  #minutes = [];

  /**
   * @param {readonly Known[]} known In their order. @param {readonly Gist[]} archived
   * @param {boolean} hasLastingIds Whether each export of one account gives a message the same id.
   */
  constructor(known, archived, hasLastingIds) {
    this.#known = known;
    this.#archived = archived;
    this.partners = archived.map(() => undefined);
    if (hasLastingIds) this.#pairByIds(() => true);
    this.overlaps = this.isSameChat = this.#taken.size > 0;
    if (this.isSameChat || !known.length) return;

    const anchors = this.#anchors();
    this.#learnTimes(anchors);
    this.#learnNames(anchors);
    this.#pair(
      ({ content }) => content,
      ({ content }) => (content ? [content] : []),
    );
    // The user can have edited a message, or chosen another reading of the dates. Ids of placeholders only count them.
    this.#pairByIds(({ form }) => form !== "placeholder");
    const equal = [...this.#taken];
    this.#pair(
      ({ form }) => form,
      ({ form }) => (form === "text" ? [] : form === "file" ? ["placeholder"] : ["placeholder", "file"]),
    );
    this.#pairByIds(() => true);
    const hasEqualId = archived.some(({ id }, index) => this.partners[index]?.id === id);
    const isProven = equal.length >= CHAT_PROOF;
    this.overlaps = isProven || ((equal.length > 0 || hasEqualId) && this.#coversMost());
    this.isSameChat = isProven || (this.overlaps && equal.length > 1 && equal.some(({ from }) => from));
    // The author has edited a text, a mention has got a name, or a file has another one.
    const partial = Object.values(this.#periods()).flatMap(({ first, last }) => [first, last]);
    this.#pair(
      ({ form }) => form,
      ({ form, isEdited }, minute) => (isEdited || !partial.includes(minute) ? [form, "unreadable"] : ["unreadable"]),
    );
  }

  /** Returns the time of a message of the export in the time zone of the known ones. @param {number} index */
  timeOf(index) {
    const gist = this.#archived[index];
    return gist.at + ((this.#minutes[index]?.[0] ?? minuteOf(gist)) - minuteOf(gist)) * MINUTE;
  }

  /** Returns the known partner of each message whose content is unique on both sides, by the index in the export. */
  #anchors() {
    const [known, archived] = [uniqueContents(this.#known), uniqueContents(this.#archived)];
    const pairs = this.#archived.flatMap((gist, index) => {
      const partner = archived.get(gist.content) && known.get(gist.content);
      return partner ? { index, partner, shift: minuteOf(partner) - minuteOf(gist) } : [];
    });
    const counts = new Map();
    for (const { shift } of pairs) counts.set(shift, (counts.get(shift) ?? 0) + 1);
    const isZone = (/** @type {number} */ shift) =>
      shift % ZONE_STEP === 0 && Math.abs(shift) <= ZONE_MAX && counts.get(shift) >= ZONE_PROOF;
    return pairs.filter(({ shift }) => !shift || isZone(shift));
  }

  /** Summer time changes the shift, so each message takes those of the anchors beside it. @param {{ index: number, shift: number }[]} anchors */
  #learnTimes(anchors) {
    let next = 0;
    this.#minutes = this.#archived.map((gist, index) => {
      if (anchors[next]?.index < index) next++;
      const beside = anchors[next]?.index === index ? [anchors[next]] : [anchors[next - 1], anchors[next]];
      const shifts = new Set(anchors.length ? beside.flatMap((anchor) => anchor?.shift ?? []) : [0]);
      return [...shifts].map((shift) => minuteOf(gist) + shift);
    });
  }

  /** @param {{ index: number, partner: Known }[]} anchors */
  #learnNames(anchors) {
    for (const { from } of this.#archived) this.names.set(from, from);
    for (const { index, partner } of anchors) this.names.set(partner.from, this.#archived[index].from);
  }

  /** @param {(gist: Gist) => boolean} counts */
  #pairByIds(counts) {
    this.#take(
      ({ id }) => id,
      (gist) => (counts(gist) ? [gist.id] : []),
    );
  }

  /**
   * Pairs messages of one minute that have a key in common: first those of the same author, then those of a name that the export lacks.
   *
   * @param {(known: Known) => string | undefined} keyOf @param {(archived: Gist, minute: number) => string[]} keysOf
   */
  #pair(keyOf, keysOf) {
    const joined = (/** @type {unknown[]} */ ...parts) => parts.join("\n");
    for (const isSameAuthor of [true, false]) {
      this.#take(
        (gist) => {
          const [key, name] = [keyOf(gist), this.names.get(gist.from)];
          return key && (name !== undefined) === isSameAuthor ? joined(minuteOf(gist), name, key) : undefined;
        },
        (gist, index) =>
          this.#minutes[index].flatMap((minute) =>
            keysOf(gist, minute).map((key) => joined(minute, isSameAuthor ? gist.from : undefined, key)),
          ),
      );
    }
  }

  /**
   * Gives each message without a partner the first free one with any of its keys.
   *
   * @param {(known: Known) => string | undefined} keyOf @param {(archived: Gist, index: number) => string[]} keysOf
   */
  #take(keyOf, keysOf) {
    /** Indexes of the free messages, the first one at the end. @type {Map<string, number[]>} */
    const free = new Map();
    for (let index = this.#known.length - 1; index >= 0; index--) {
      const key = !this.#taken.has(this.#known[index]) && keyOf(this.#known[index]);
      if (key && !free.has(key)) free.set(key, []);
      if (key) free.get(key)?.push(index);
    }
    if (!free.size) return;
    for (const [index, gist] of this.#archived.entries()) {
      if (this.partners[index]) continue;
      const lists = keysOf(gist, index).flatMap((key) => (free.get(key)?.length ? [free.get(key) ?? []] : []));
      const first = lists.sort((a, b) => a[a.length - 1] - b[b.length - 1])[0]?.pop();
      if (first === undefined) continue;
      this.partners[index] = this.#known[first];
      this.#taken.add(this.#known[first]);
    }
  }

  /** Returns the first and the last minute of both sides, in the time of the known messages. */
  #periods() {
    const archived = periodOf(this.#minutes.map(([at]) => ({ at })));
    return { archived, known: periodOf(this.#known.map((gist) => ({ at: minuteOf(gist) }))) };
  }

  /** Whether at least half of the messages have a partner, on both sides of the common time. */
  #coversMost() {
    const { archived, known } = this.#periods();
    const isInside = (/** @type {number} */ minute) =>
      minute > Math.max(archived.first, known.first) && minute < Math.min(archived.last, known.last);
    const alone = [
      this.#known.filter((gist) => !this.#taken.has(gist) && isInside(minuteOf(gist))),
      this.#minutes.filter(([minute], index) => !this.partners[index] && isInside(minute)),
    ];
    return alone.every(({ length }) => length <= this.#taken.size);
  }
}

/** Returns each message by its content, and undefined for a content that repeats. @template {Gist} T @param {readonly T[]} all */
function uniqueContents(all) {
  /** @type {Map<string | undefined, T | undefined>} */
  const unique = new Map([[undefined, undefined]]);
  for (const gist of all) unique.set(gist.content, unique.has(gist.content) ? undefined : gist);
  return unique;
}
