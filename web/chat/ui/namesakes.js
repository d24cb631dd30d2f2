// Namesakes: pure rules that find people whose display names are equal or look alike.

/** Letters of other alphabets and digits, by the Latin letter that they resemble. `I` counts as `l`. */
const LOOKALIKES = {
  a: "АаΑαɑᴀ",
  b: "ВвЬьΒβʙ",
  c: "СсϹϲᴄ",
  d: "ԁᴅđð",
  e: "ЕеΕεᴇ",
  g: "Ԍɡɢց",
  h: "НнһΗʜħհ",
  j: "Јјϳȷᴊ",
  k: "КкΚκᴋ",
  l: "Ii1|ІіӀӏΙιıɩɪʟłǀ",
  m: "МмΜϺᴍ",
  n: "Νηпɴո",
  o: "0ОоΟοσᴏøՕօ",
  p: "РрΡρᴘ",
  q: "Ԛԛզ",
  r: "гʀ",
  s: "ЅѕꜱՏ",
  t: "ТтΤτᴛ",
  u: "иυμᴜʋՍս",
  v: "Ѵѵνᴠ",
  w: "Ԝԝѡωᴡ",
  x: "ХхΧχ",
  y: "УуҮүΥγʏ",
  z: "Ζᴢ",
};
const LATIN = new Map(Object.entries(LOOKALIKES).flatMap(([latin, all]) => Array.from(all, (one) => [one, latin])));

/** Blanks can push the end of a name out of sight, and direction overrides can reverse it. */
const BLANKS = /[\s\u115f\u1160\u2800\u3164\uffa0]+/gu;
const OVERRIDES = /[\u202a-\u202e\u2066-\u2069]/gu;
const INVISIBLE = /\p{Default_Ignorable_Code_Point}/gu;
/** Characters that do not distinguish two names at a glance: accents, punctuation, symbols and spaces. */
const MINOR =
  /[\u0300-\u036f]|[\u02b9-\u02ff]|(?<=[\p{sc=Latin}\p{sc=Greek}\p{sc=Cyrillic}\p{sc=Common}]\p{M}*)\p{M}|[^\p{L}\p{N}\p{M}|]/gu;
/** Letters that can imitate Latin ones, and that `LOOKALIKES` lacks. */
const UNLISTED = /[\p{sc=Cherokee}\p{sc=Lisu}\p{sc=Coptic}\p{sc=Canadian_Aboriginal}\u{10280}-\u{1052f}\uab30-\uab6f]/u;
/** A Latin letter beside one of another alphabet. East Asian names have no space there. */
const FOREIGN = String.raw`[^\P{L}\p{sc=Latin}\p{sc=Common}\p{sc=Han}\p{sc=Hira}\p{sc=Kana}\p{sc=Hang}]`;
const MIXED = new RegExp(String.raw`\p{sc=Latin}\p{M}*${FOREIGN}|${FOREIGN}\p{M}*\p{sc=Latin}`, "u");

/** Returns a name as it is shown. @param {string} name */
export const cleanName = (name) =>
  name
    .replace(OVERRIDES, "")
    .split(BLANKS)
    .filter((word) => word.replace(INVISIBLE, ""))
    .join(" ");

/** @param {string} name */
export const firstName = (name) => cleanName(name).split(" ")[0] ?? name;

/** @param {string} name */
const decomposed = (name) => name.normalize("NFKD").replace(INVISIBLE, "");

/** Returns the same text for names that look alike, like the skeleton of Unicode TS 39. @param {string} name */
function computeSkeleton(name) {
  const plain = decomposed(name);
  const toLatin = (/** @type {string} */ one) => LATIN.get(one) ?? LATIN.get(one.toLowerCase()) ?? one.toLowerCase();
  return Array.from(plain.replace(MINOR, "") || plain, toLatin)
    .join("")
    .replaceAll("m", "rn")
    .replaceAll("w", "vv");
}

/** Cache of skeletons. Each change of the list compares all shown names again. @type {Map<string, string>} */
const skeletons = new Map();
const SKELETONS_MAX = 20_000;

/** @param {string} name */
function skeletonOf(name) {
  if (skeletons.size >= SKELETONS_MAX) skeletons.clear();
  const skeleton = skeletons.get(name) ?? computeSkeleton(name);
  skeletons.set(name, skeleton);
  return skeleton;
}

/** Whether a name may imitate another name or a user name in a way that its skeleton does not show. @param {string} name */
const isSuspect = (name) => [/(^|\W)@/, MIXED, UNLISTED].some((pattern) => pattern.test(decomposed(name)));

/** Index of the names of some people. */
export class Namesakes {
  /** Users by the skeleton of their name. @type {Map<string, Set<string>>} */
  #byName = new Map();
  /** @type {Map<string, Set<string>>} */
  #byFirstName = new Map();
  /** @type {Map<string, string>} */
  #nicknames;

  /**
   * @param {Iterable<{ user: string, name?: string }>} people
   * @param {readonly { user: string, name: string }[]} [nicknames] The user's own names for people. Nobody else may pass for
   *   such a person by either name.
   */
  constructor(people, nicknames = []) {
    const given = nicknames.filter(({ name }) => name);
    this.#nicknames = new Map(given.map(({ user, name }) => [user, name]));
    for (const { user, name } of [...people, ...given]) {
      add(this.#byName, name || user, user);
      add(this.#byFirstName, firstName(name || user), user);
    }
  }

  /** Whether another person has a name like this one. @param {string} user @param {string} name */
  isShared(user, name) {
    return hasOther(this.#byName, name, user);
  }

  /** Whether a name must be shown with its user name. @param {string} user @param {string} name */
  isAmbiguous(user, name) {
    if (!cleanName(name)) return true;
    // No stranger can have chosen a nickname.
    return this.#nicknames.get(user) !== name && (this.isShared(user, name) || isSuspect(name));
  }

  /** Returns `Mum`, or `Mum (@eve)` for a namesake. @param {string} user @param {string} name */
  fullName(user, name) {
    return this.isAmbiguous(user, name) ? withUserName(user, name) : cleanName(name);
  }

  /** Whether the first word of a name identifies the person. @param {string} user @param {string} name */
  isFirstNameEnough(user, name) {
    return !this.isAmbiguous(user, name) && !hasOther(this.#byFirstName, firstName(name), user);
  }
}

/** @param {Map<string, Set<string>>} index @param {string} name @param {string} user */
function add(index, name, user) {
  const skeleton = skeletonOf(name);
  index.set(skeleton, (index.get(skeleton) ?? new Set()).add(user));
}

/** @param {Map<string, Set<string>>} index @param {string} name @param {string} user */
function hasOther(index, name, user) {
  const users = index.get(skeletonOf(name));
  return !!users && users.size > Number(users.has(user));
}

/**
 * Returns the people whose names can appear side by side: the partners and members of conversations.
 *
 * @param {readonly string[]} convs
 * @param {(key: string) => { name?: string, members?: readonly { user: string, name?: string }[] } | undefined} rowOf
 *   Reads the library's table `people`.
 */
export const peopleIn = (convs, rowOf) =>
  convs.flatMap((conv) =>
    conv[0] === "g" ? (rowOf(conv)?.members ?? []) : { user: conv.slice(2), name: rowOf(conv.slice(2))?.name },
  );

/** @param {string} user @param {string} name */
export const withUserName = (user, name) =>
  name === user || !cleanName(name) ? `@${user}` : `${cleanName(name)} (@${user})`;
