// Web Crypto for a walk, with the same results as that of Node.js. There, each of a walk's 40,000 calls costs a job in another
// thread. Here, hashes, ciphers and signatures run at once, and all tabs share the results of imports and of checked signatures.

import {
  KeyObject,
  createCipheriv,
  createDecipheriv,
  createHash,
  createHmac,
  diffieHellman,
  hkdfSync,
  sign,
  verify,
} from "node:crypto";

const { subtle: real } = crypto;
const TAG_BYTES = 16;

const bytesOf = (data) =>
  ArrayBuffer.isView(data) ? Buffer.from(data.buffer, data.byteOffset, data.byteLength) : Buffer.from(data);
const bufferOf = (bytes) => new Uint8Array(bytes).buffer;
const nameOf = (algorithm) => algorithm.name ?? algorithm;
const hmac = (key, data) => createHmac(nameOf(key.algorithm.hash), key.secret).update(bytesOf(data)).digest();

function gcm(create, { iv, additionalData }, { secret }) {
  const cipher = create(`aes-${secret.length * 8}-gcm`, secret, bytesOf(iv));
  return additionalData ? cipher.setAAD(bytesOf(additionalData)) : cipher;
}

export function createSubtle() {
  const results = new Map();
  const ids = new WeakMap();
  const once = (id, compute) => results.get(id) ?? results.set(id, compute()).get(id);
  return {
    generateKey: (...given) => real.generateKey(...given),
    exportKey: (...given) => real.exportKey(...given),
    async digest(algorithm, data) {
      return bufferOf(createHash(nameOf(algorithm)).update(bytesOf(data)).digest());
    },
    async importKey(format, data, algorithm, ...more) {
      if (!nameOf(algorithm).endsWith("25519")) return { algorithm, secret: Buffer.from(bytesOf(data)) };
      const id = JSON.stringify([format, format === "jwk" ? data : bytesOf(data).toString("base64"), algorithm, more]);
      const key = await once(id, () => real.importKey(format, data, algorithm, ...more));
      ids.set(key, id);
      return key;
    },
    async sign(algorithm, key, data) {
      return bufferOf(key.secret ? hmac(key, data) : sign(null, bytesOf(data), KeyObject.from(key)));
    },
    async verify(algorithm, key, signature, data) {
      if (key.secret) return hmac(key, data).equals(bytesOf(signature));
      const id = [ids.get(key), ...[signature, data].map((part) => bytesOf(part).toString("base64"))].join(" ");
      return once(id, () => verify(null, bytesOf(data), KeyObject.from(key), bytesOf(signature)));
    },
    async deriveBits(algorithm, key, bits) {
      if (!key.secret)
        return bufferOf(
          diffieHellman({ privateKey: KeyObject.from(key), publicKey: KeyObject.from(algorithm.public) }),
        );
      return hkdfSync(nameOf(algorithm.hash), key.secret, bytesOf(algorithm.salt), bytesOf(algorithm.info), bits / 8);
    },
    async encrypt(algorithm, key, data) {
      const cipher = gcm(createCipheriv, algorithm, key);
      return bufferOf(Buffer.concat([cipher.update(bytesOf(data)), cipher.final(), cipher.getAuthTag()]));
    },
    async decrypt(algorithm, key, data) {
      const cipher = gcm(createDecipheriv, algorithm, key).setAuthTag(bytesOf(data).subarray(-TAG_BYTES));
      return bufferOf(Buffer.concat([cipher.update(bytesOf(data).subarray(0, -TAG_BYTES)), cipher.final()]));
    },
  };
}
