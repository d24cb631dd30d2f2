// Records a small backup that all clients must read alike: `node tools/record-backup.js > ../tests/e2ee/backup.json`.

import { gzip } from "../client/media/compression.js";
import { SealedFile, importKey } from "../client/media/format.js";
import { toBase64url } from "../client/model/file.js";
import { createKey, writeHead } from "../e2ee/backup/head.js";
import { listOf } from "../e2ee/backup/layout.js";
import { createKeys, nextEntry, sign } from "../e2ee/device-chain.js";
import { random, toBase64, utf8 } from "../e2ee/encoding.js";
import { createCode, seedOf } from "../e2ee/recovery/spare-code.js";
import { deriveSpare, recordOf } from "../e2ee/recovery/spare-key.js";

const AT = 1_767_225_660_000;
/** Stored bytes in Base64, by id. @type {Record<string, string>} */
const files = {};

/** @param {Uint8Array} bytes */
function put(bytes) {
  const id = "abcdefgh"[Object.keys(files).length].repeat(32);
  files[id] = toBase64(bytes);
  return id;
}

/** @param {object[]} lines */
async function store(...lines) {
  const key = toBase64url(random(32));
  const packed = await gzip(new Blob(lines.map((line) => `${JSON.stringify(line)}\n`)));
  const file = new SealedFile(packed, await importKey(key));
  return { id: put(await file.read(0, file.length)), key, size: packed.size };
}

/** @param {string} user */
async function firstDevice(user) {
  const keys = await createKeys();
  const chain = [await sign(await nextEntry(user, [], { add: "phone", key: keys.publicKey }), "phone", keys)];
  return { user, device: "phone", keys, chain };
}

const midOf = (/** @type {number} */ n) => `01KDVDQ4K${n}`.padEnd(26, "A");

/** @param {number} n @param {string} from @param {string} body @param {object} [more] */
function message(n, from, body, more) {
  return { mid: midOf(n), kind: "text", body, conv: "u:ann", from, at: AT + n, seq: n, n, epoch: "e1", ...more };
}

const [ann, bob] = [await firstDevice("ann"), await firstDevice("bob")];
const { user, chain } = bob;
const code = await createCode();
const spare = await deriveSpare(user, await seedOf(code));
const entry = await nextEntry(user, chain, { add: spare.name, key: spare.keys.publicKey });
chain.push(await sign(await sign(entry, spare.name, spare.keys), bob.device, bob.keys));

const messages = [
  message(1, "ann", "Grüße 👋\nsecond line"),
  message(2, "bob", "helo", { reply_to: midOf(1), client: { mentions: ["ann"] } }),
  message(3, "bob", "hello", { kind: ".edit", reply_to: midOf(2) }),
  message(4, "ann", "👍", { kind: ".reaction", reply_to: midOf(2) }),
];
const contact = { contact: "ann", chain: ann.chain, compared: true, at: AT + 9 };
const older = await store(
  { ...contact, compared: false, at: AT },
  ...messages.slice(0, 2),
  message(5, "ann", "erased"),
  message(6, "ann", "edit of an erased message", { kind: ".edit", reply_to: midOf(5) }),
  message(7, "ann", "deleted"),
);
const removals = [{ erased: midOf(5) }, { deleted: { conv: "u:ann", mid: midOf(7) } }];
const recent = [await store(contact, ...removals, { unknown: "kind" }, ...messages.slice(1))];
const segments = [older];
const { text, kept } = listOf(segments);
const index = { ...(await store({ segments })), list: put(utf8(text)), kept };
const head = await writeHead(bob, {
  n: 2,
  at: AT + 9,
  chain,
  spares: [{ name: spare.name, kind: "code", open: spare.open.publicKey }],
  key: createKey(),
  root: { index, recent },
  list: put(utf8(listOf([...recent, index]).text)),
});
const record = await recordOf(user, "code", spare);
console.log(JSON.stringify({ user, code, chain, record, head, files, messages, contacts: [contact] }, undefined, 2));
