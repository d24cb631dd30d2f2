// SHA-256 of data that arrives in parts. WebCrypto has only a function for whole data.

/** First 32 bits of the fractional parts of a root of the first primes. @param {number} count @param {number} power */
function constants(count, power) {
  /** @type {number[]} */
  const primes = [];
  for (let number = 2; primes.length < count; number++)
    if (primes.every((prime) => number % prime)) primes.push(number);
  return primes.map((prime) => fraction(prime, power));
}

/**
 * Returns 32 bits after the point of a root, exactly: floating-point numbers do not have enough digits for it.
 *
 * @param {number} prime @param {number} power 2 for the square root, 3 for the cube root.
 */
function fraction(prime, power) {
  const target = BigInt(prime) << BigInt(32 * power);
  let root = 0n;
  for (let bit = 1n << 36n; bit; bit >>= 1n) if ((root + bit) ** BigInt(power) <= target) root += bit;
  return Number(root & 0xffff_ffffn);
}

const ROUNDS = Int32Array.from(constants(64, 3));
const START = Int32Array.from(constants(8, 2));
const BLOCK = 64;

export class Sha256 {
  #state = START.slice();
  #words = new Int32Array(64);
  /** Begin of a block whose end has not arrived. */
  #rest = new Uint8Array(BLOCK);
  #length = 0;

  /** @param {Uint8Array} data */
  update(data) {
    let at = 0;
    const waiting = this.#length % BLOCK;
    this.#length += data.length;
    if (waiting) {
      at = Math.min(BLOCK - waiting, data.length);
      this.#rest.set(data.subarray(0, at), waiting);
      if (waiting + at < BLOCK) return this;
      this.#add(this.#rest, 0, BLOCK);
    }
    const end = data.length - ((data.length - at) % BLOCK);
    this.#add(data, at, end);
    this.#rest.set(data.subarray(end));
    return this;
  }

  /** Ends the data, and returns the hash. */
  digest() {
    const length = this.#length;
    // A bit, zeros, and the length in bits fill the last block.
    const end = new Uint8Array(9 + BLOCK - 1 - ((length + 8) % BLOCK));
    end[0] = 0x80;
    const bits = new DataView(end.buffer);
    bits.setUint32(end.length - 8, Math.floor(length / 2 ** 29));
    bits.setUint32(end.length - 4, (length * 8) % 2 ** 32);
    this.update(end);
    const result = new DataView(new ArrayBuffer(32));
    for (const [i, word] of this.#state.entries()) result.setInt32(i * 4, word);
    return new Uint8Array(result.buffer);
  }

  /** Adds whole blocks. @param {Uint8Array} data @param {number} from @param {number} to */
  #add(data, from, to) {
    const words = this.#words;
    const state = this.#state;
    // V8 needs twice the time if these are read by destructuring.
    let a = state[0];
    let b = state[1];
    let c = state[2];
    let d = state[3];
    let e = state[4];
    let f = state[5];
    let g = state[6];
    let h = state[7];
    for (let at = from; at < to; at += BLOCK) {
      for (let i = 0, byte = at; i < 16; i++, byte += 4) {
        words[i] = (data[byte] << 24) | (data[byte + 1] << 16) | (data[byte + 2] << 8) | data[byte + 3];
      }
      for (let i = 16; i < 64; i++) {
        const x = words[i - 15];
        const y = words[i - 2];
        const s0 = ((x >>> 7) | (x << 25)) ^ ((x >>> 18) | (x << 14)) ^ (x >>> 3);
        const s1 = ((y >>> 17) | (y << 15)) ^ ((y >>> 19) | (y << 13)) ^ (y >>> 10);
        words[i] = (((words[i - 16] + s0) | 0) + ((words[i - 7] + s1) | 0)) | 0;
      }
      for (let i = 0; i < 64; i++) {
        const s1 = ((e >>> 6) | (e << 26)) ^ ((e >>> 11) | (e << 21)) ^ ((e >>> 25) | (e << 7));
        const t1 = (((h + s1) | 0) + (((g ^ (e & (f ^ g))) + ROUNDS[i]) | 0) + words[i]) | 0;
        const s0 = ((a >>> 2) | (a << 30)) ^ ((a >>> 13) | (a << 19)) ^ ((a >>> 22) | (a << 10));
        const t2 = (s0 + ((a & b) ^ (c & (a ^ b)))) | 0;
        h = g;
        g = f;
        f = e;
        e = (d + t1) | 0;
        d = c;
        c = b;
        b = a;
        a = (t1 + t2) | 0;
      }
      state[0] = a = (state[0] + a) | 0;
      state[1] = b = (state[1] + b) | 0;
      state[2] = c = (state[2] + c) | 0;
      state[3] = d = (state[3] + d) | 0;
      state[4] = e = (state[4] + e) | 0;
      state[5] = f = (state[5] + f) | 0;
      state[6] = g = (state[6] + g) | 0;
      state[7] = h = (state[7] + h) | 0;
    }
  }
}
