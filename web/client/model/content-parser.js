// Content parser: the only reader of a message's JSON body and of its `client` for views, search and export. Other programs
// can write any value, so a field of a wrong type is left out, and texts and lists are cut at their limits.
//
// Never write a result back: storage, backup and answers keep the original, with its unknown fields.

/** Returns a checked value, or undefined. @template T @typedef {(value: unknown) => T | undefined} Reader */

/** Longest name, id or media type, in characters. */
const LABEL_MAX = 1_024;
/** Maximum number of options of a poll. */
const OPTIONS_MAX = 100;
/** Longest other list. */
const LIST_MAX = 1_000;
/** Longest thumbnail, in characters: twice the documented size. */
const THUMB_MAX = 22_000;
/** Longest side of a picture, in pixels. */
const SIDE_MAX = 2 ** 20;

/** Half of a surrogate pair is replaced, because it fits into no address. @returns {Reader<string>} */
const text =
  (max = Infinity) =>
  (value) =>
    typeof value === "string" ? value.slice(0, max).replace(/\p{Cs}/gu, "\ufffd") : undefined;

/** Reads a text that is useless if it is cut. @param {number} max @returns {Reader<string>} */
const whole = (max) => (value) => (typeof value === "string" && value.length <= max ? value : undefined);

/** @param {RegExp} form @returns {Reader<string>} */
const matching = (form) => (value) => (typeof value === "string" && form.test(value) ? value : undefined);

/** @param {number} min @returns {Reader<number>} */
const number =
  (min, max = Number.MAX_SAFE_INTEGER) =>
  (value) =>
    typeof value === "number" && value >= min && value <= max ? value : undefined;

/** @param {number} min @param {number} [max] @returns {Reader<number>} */
const integer = (min, max) => (value) => (Number.isInteger(value) ? number(min, max)(value) : undefined);

/** @type {Reader<true>} */
const flag = (value) => value === true || undefined;

/** Leaves out invalid items. @template T @param {Reader<T>} item @returns {Reader<T[]>} */
const list =
  (item, max = LIST_MAX) =>
  (value) =>
    Array.isArray(value)
      ? /** @type {T[]} */ (
          value
            .slice(0, max)
            .map((each) => item(each))
            .filter((each) => each !== undefined)
        )
      : undefined;

/**
 * @template {Record<string, Reader<unknown>>} T
 * @param {T} readers
 * @returns {Reader<{ [Name in keyof T]?: Exclude<ReturnType<T[Name]>, undefined> }>}
 */
const record = (readers) => (value) => {
  if (typeof value !== "object" || !value) return;
  /** @type {any} */
  const fields = {};
  for (const name in readers) {
    const field = readers[name](Object(value)[name]);
    if (field !== undefined) fields[name] = field;
  }
  return fields;
};

const label = text(LABEL_MAX);
const people = list(label);

/** A wrong type gives an empty text, so that it differs from a missing field. @type {Reader<string>} */
const present = (value) => (value === undefined ? undefined : (text()(value) ?? ""));

/** @type {Reader<[emoji: string, people: string[]]>} */
function reaction(value) {
  const emoji = Array.isArray(value) && whole(39)(value[0]);
  return emoji ? [emoji, people(value[1]) ?? []] : undefined;
}

/** Fields of the bodies by kind. A text without a limit is what people have written, which the message size limits. */
const BODIES = {
  media: record({
    size: integer(0),
    unpacked: integer(0),
    w: integer(1, SIDE_MAX),
    h: integer(1, SIDE_MAX),
    ms: integer(0),
    id: label,
    key: label,
    sha256: label,
    type: label,
    name: label,
    thumb: whole(THUMB_MAX),
    pack: label,
    wave: whole(LABEL_MAX),
    text: text(),
    sticker: flag,
  }),
  poll: record({
    question: text(),
    // A cut list would change the meaning of the poll.
    options: (value) => (Object(value).length > OPTIONS_MAX ? undefined : list(text())(value)),
    many: Boolean,
    closed: flag,
  }),
  location: record({ lat: number(-90, 90), lon: number(-180, 180), accuracy_m: number(0) }),
  call: record({
    call: label,
    outcome: label,
    ms: number(0),
    video: (value) => (value === null ? null : flag(value)),
  }),
  "payment-request": record({ amount: label, currency: label, note: text(), link: present, epc: present }),
  ".answer": record({ press: label, text: text(), alert: flag }),
};

/** Reads the votes of an imported poll whose voters have no names. */
export const readUnnamed = record({
  voters: integer(1),
  counts: list((count) => integer(0)(count) ?? 0, OPTIONS_MAX),
});

const readClient = record({
  mentions: list(matching(/^[\w.-]{1,64}$/)),
  album: label,
  place: number(0),
  forwarded: flag,
  story: flag,
  quiet: flag,
  colour: matching(/^#[\da-f]{6}$/i),
  import: record({
    id: label,
    at: number(0),
    from: label,
    edited: flag,
    reactions: list(reaction),
    votes: list((voters) => people(voters) ?? [], OPTIONS_MAX),
    unnamed: readUnnamed,
  }),
});

/** Returns the value of a JSON text, unchecked. @param {string} [json] */
export function parse(json) {
  try {
    return JSON.parse(json ?? "");
  } catch {
    // The callers treat a damaged body like a missing one.
    return undefined;
  }
}

/**
 * Returns the valid fields of a body. A damaged one has none.
 *
 * @template {keyof typeof BODIES} Kind
 * @param {Kind} kind @param {string} [body]
 * @returns {NonNullable<ReturnType<(typeof BODIES)[Kind]>>}
 */
export const bodyOf = (kind, body) => /** @type {any} */ (BODIES[kind](parse(body)) ?? {});

/** Returns the indexes in the body of a vote. @param {string} [body] */
export const choicesOf = (body) => list(integer(0), OPTIONS_MAX)([parse(body)].flat()) ?? [];

/** Returns the valid fields of a message's `client`. @param {{ client?: unknown } | null} [message] */
export const clientFieldsOf = (message) => readClient(message?.client) ?? {};
