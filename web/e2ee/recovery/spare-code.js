// Recovery code: the seed of a spare key as a text to print and to type. Pure rules: no storage and no network.
//
// 26 characters of Crockford's Base32 hold the 16 bytes and two zero bits. Two more hold the first 10 bits of the bytes' SHA-256.

import { blocks, hash, numberOf, random } from "../encoding.js";
import { SealError } from "../error.js";

const ALPHABET = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";
const SEED_BYTES = 16;
const LENGTH = 28;
/** Characters that people take for those of the alphabet: Latin, Cyrillic and Greek ones. */
const LOOK_ALIKES = "OIL|U" + "АВЕЗКМНОРСТУХІ" + "ΑΒΕΖΗΙΚΜΝΟΡΤΥΧ";
const MEANT = "0111V" + "ABE3KMH0PCTYX1" + "ABEZH1KMN0PTYX";

/** Returns seven blocks of four characters. @param {Uint8Array} seed */
export async function codeOf(seed) {
  const check = numberOf((await hash(seed)).subarray(0, 2)) >> 6n;
  const digits = ((numberOf(seed) << 12n) | check).toString(32).padStart(LENGTH, "0");
  return blocks(Array.from(digits, (digit) => ALPHABET[parseInt(digit, 32)]).join(""), 4);
}

export const createCode = () => codeOf(random(SEED_BYTES));

/** Reads a typed code. Blanks, punctuation, letter case and look-alikes do not matter. @param {string} code */
export async function seedOf(code) {
  const typed = code
    .normalize("NFKC")
    .toUpperCase()
    .replace(/[^\p{L}\p{N}|]/gu, "");
  const characters = Array.from(typed, (character) => MEANT[LOOK_ALIKES.indexOf(character)] ?? character);
  if (characters.length !== LENGTH) {
    throw new SealError("seal_code_length", `a recovery code has ${LENGTH} characters, not ${characters.length}`);
  }
  const value = characters.reduce((sum, character) => (sum << 5n) | BigInt(ALPHABET.indexOf(character) & 31), 0n);
  const seed = Uint8Array.from({ length: SEED_BYTES }, (_, i) => Number((value >> BigInt(132 - 8 * i)) & 255n));
  if ((await codeOf(seed)).replaceAll(" ", "") !== characters.join("")) {
    throw new SealError("seal_code_mistyped", "the recovery code has a typing error. Compare it with your copy");
  }
  return seed;
}
