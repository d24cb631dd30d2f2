// MLS: the only module that knows the library ts-mls. Keys and groups are plain JSON, so that any store can keep them.
//
// Members never commit: a change of the members creates a new group. A group is therefore stored without its key tree,
// and only the keys of its messages remain. Each member has its own ones, so that a message changes little, also in a
// group of hundreds.

import { createGroupInfoWithRatchetTree } from "ts-mls/createCommit.js";
import { applyProposals, createGroup, joinGroup as join, nextEpochContext } from "ts-mls/clientState.js";
import { encode } from "ts-mls/codec/tlsEncoder.js";
import { getCiphersuiteFromName } from "ts-mls/crypto/ciphersuite.js";
import { getCiphersuiteImpl } from "ts-mls/crypto/getCiphersuiteImpl.js";
import { deriveTreeSecret } from "ts-mls/crypto/kdf.js";
import {
  createConfirmationTag,
  createContentCommitSignature,
  verifyFramedContentSignature,
} from "ts-mls/framedContent.js";
import { decodeGroupContext, groupContextEncoder } from "ts-mls/groupContext.js";
import { decodeKeyPackage, encodeKeyPackage, generateKeyPackageWithKey, makeKeyPackageRef } from "ts-mls/keyPackage.js";
import { initializeEpoch } from "ts-mls/keySchedule.js";
import { decodeMlsMessage, encodeMlsMessage } from "ts-mls/message.js";
import { protectApplicationData } from "ts-mls/messageProtection.js";
import {
  decodePrivateMessageContent,
  decryptSenderData,
  privateContentAADEncoder,
  toAuthenticatedContent,
} from "ts-mls/privateMessage.js";
import { createSecretTree, deriveKey, deriveNonce } from "ts-mls/secretTree.js";
import { emptyPskIndex } from "ts-mls/pskIndex.js";
import { extendRatchetTree } from "ts-mls/ratchetTree.js";
import { treeHashRoot } from "ts-mls/treeHash.js";
import { leafWidth, toLeafIndex } from "ts-mls/treemath.js";
import { decryptGroupInfo, decryptGroupSecrets, encryptGroupInfo, encryptGroupSecrets } from "ts-mls/welcome.js";
import { ratchetTreeFromExtension } from "ts-mls/groupInfo.js";
import { limiter } from "./concurrency-limit.js";
import { createKeys, isWeak } from "./device-chain.js";
import { fromBase64, textOf, toBase64, toHex, utf8 } from "./encoding.js";
import { withPauses } from "./event-loop-yield.js";

/** @import { ClientState } from "ts-mls" */
/** @import { KeyPackage as Package } from "ts-mls" */
/** @import { Keys } from "./device-chain.js" */
/**
 * Device in an MLS group. `id` is `USER/DEVICE`, `key` its signature key in Base64, and `leaf` its place.
 *
 * @typedef {{ id: string, key: string, leaf: number }} Member
 */
/**
 * Member with the keys of its messages. `secret` is for message number `next`. `skipped` has the key and the nonce of
 * earlier messages that have not arrived.
 *
 * @typedef {Member & { secret: string, next: number, skipped: Record<number, [key: string, nonce: string]> }} Sender
 */
/**
 * MLS group. `context` is the encoded GroupContext, and `leaf` the place of this device.
 *
 * @typedef {{ id: string, context: string, senderSecret: string, leaf: number }} Group
 */
/**
 * Key package of this device with its private keys. `ref` is the name by which a Welcome refers to it, and `until` the end
 * of its lifetime.
 *
 * @typedef {{ ref: string, value: string, init: string, leaf: string, until: number }} OwnPackage
 */
/**
 * Key package of another device, which both MLS libraries accept. No other package of a group may have one of its `uniqueKeys`.
 *
 * @typedef {{ id: string, key: string, uniqueKeys: string[], value: Package }} ForeignPackage
 */

const DAY = 86_400;
/** Lifetime of a key package, in seconds before and after its creation. Older clients refuse more than 90 days. */
const USUAL = { before: 3_600, after: 90 * DAY - 3_600 };
/** The same for the long-lived package. Its early start is for libraries that compare it with a wrong clock. */
const LONG = { before: 400 * DAY, after: 400 * DAY };
/** Longest remaining lifetime that is accepted, in seconds. */
const REMAINING_MAX = 430 * DAY;
/** Size of a key package, in bytes. Larger ones would inflate the invitation for everybody. */
const PACKAGE_MAX = 1_024;
/** Skipped messages of one member whose keys are kept, and number of messages that can be missing in a row. */
const SKIPPED = 1_000;
const GAP = 10_000;
/** Members for whom the secrets of a Welcome are encrypted at once. Each holds several copies of the whole tree. */
const SECRETS_AT_ONCE = 4;
/** Start of a body whose Welcome is in a file. */
export const FILE = "file:";
const SUITE = "MLS_128_DHKEMX25519_AES128GCM_SHA256_Ed25519";
const suite = () => (loading ??= getCiphersuiteImpl(getCiphersuiteFromName(SUITE)).then(withPauses));
/** @type {ReturnType<typeof getCiphersuiteImpl> | undefined} */
let loading;
/** Group without a use, against which the library checks single packages. @type {Promise<ClientState> | undefined} */
let trialGroup;
/** Keys without a use, with which the init keys of packages are tried. @type {Promise<{ privateKey: CryptoKey }> | undefined} */
let trialKeys;

/**
 * Reads a whole value.
 *
 * @template T @param {(bytes: Uint8Array, at: number) => [T, number] | undefined} decode @param {string} text
 */
function read(decode, text) {
  const bytes = fromBase64(text);
  const [value, length] = decode(bytes, 0) ?? [];
  if (value === undefined || length !== bytes.length) throw new Error("a part of the encryption is damaged");
  return value;
}

/** @param {import("ts-mls").Credential} credential */
const idOf = (credential) => (credential.credentialType === "basic" ? textOf(credential.identity) : "");

/** @param {string} id @param {Keys} keys @param {number} now In milliseconds. */
async function generate(id, { publicKey, privateKey }, now, { before, after } = USUAL) {
  const time = Math.floor(now / 1_000);
  return generateKeyPackageWithKey(
    { credentialType: "basic", identity: utf8(id) },
    { versions: ["mls10"], ciphersuites: [SUITE], extensions: [], proposals: [], credentials: ["basic"] },
    { notBefore: BigInt(time - before), notAfter: BigInt(time + after) },
    [],
    { signKey: fromBase64(privateKey), publicKey: fromBase64(publicKey) },
    await suite(),
  );
}

/** Returns the name by which a Welcome refers to a key package. @param {string} text */
export const refOf = async (text) => toHex(await makeKeyPackageRef(read(decodeKeyPackage, text), (await suite()).hash));

/** Returns the signature key of a key package, in Base64. @param {string} text */
export const signatureKeyOf = (text) => toBase64(read(decodeKeyPackage, text).leafNode.signaturePublicKey);

/**
 * Creates a key package of this device.
 *
 * @param {string} id @param {Keys} keys @param {number} now @param {boolean} [isLong] @returns {Promise<OwnPackage>}
 */
export async function createPackage(id, keys, now, isLong) {
  const lifetime = isLong ? LONG : USUAL;
  const { publicPackage, privatePackage } = await generate(id, keys, now, lifetime);
  const value = toBase64(encodeKeyPackage(publicPackage));
  return {
    ref: await refOf(value),
    value,
    init: toBase64(privatePackage.initPrivateKey),
    leaf: toBase64(privatePackage.hpkePrivateKey),
    until: now + lifetime.after * 1_000,
  };
}

/**
 * Reads and checks the key package of another device. Its lifetime may begin in the future: older clients use their own clock,
 * and only the end limits the use of stolen keys.
 *
 * @param {string} text @param {number} now @param {ReadonlyMap<string, string>} [wanted] Devices with their signature keys.
 * @returns {Promise<ForeignPackage>}
 */
export async function readPackage(text, now, wanted) {
  const value = read(decodeKeyPackage, text);
  const { leafNode, initKey } = value;
  const [id, key] = [idOf(leafNode.credential), toBase64(leafNode.signaturePublicKey)];
  if (wanted && wanted.get(id) !== key) throw new Error("a key package belongs to another device");
  const remaining = Number(leafNode.lifetime.notAfter) - now / 1_000;
  if (remaining <= 0 || remaining > REMAINING_MAX || fromBase64(text).length > PACKAGE_MAX || !isPortable(value))
    throw new Error("a key package is invalid");
  trialGroup ??= createKeys().then((keys) => groupOfOne("trial", "trial", keys, now));
  const cipherSuite = await suite();
  // With `false`, the library checks everything in the package except its lifetime.
  await applyProposals(await trialGroup, [additionOf(value)], toLeafIndex(0), emptyPskIndex, false, cipherSuite);
  // Only a key agreement shows a key of another length or of a small order.
  const agreement = { name: "X25519", public: await cipherSuite.hpke.importPublicKey(initKey) };
  const { privateKey } = await (trialKeys ??= cipherSuite.hpke.generateKeyPair());
  if (!new Uint8Array(await crypto.subtle.deriveBits(agreement, privateKey, 256)).some(Boolean))
    throw new Error("a key package is invalid");
  const uniqueKeys = [`signature ${key}`, toBase64(initKey), toBase64(leafNode.hpkePublicKey)];
  return { id, key, uniqueKeys, value };
}

/** Whether ts-mls and openmls both join a group with this package. They accept different extensions. @param {Package} value */
const isPortable = ({
  initKey,
  leafNode: { capabilities, extensions, hpkePublicKey, signaturePublicKey, signature },
}) =>
  capabilities.credentials.includes("basic") &&
  capabilities.ciphersuites.includes(SUITE) &&
  capabilities.versions.join() === "mls10" &&
  !extensions.length &&
  hpkePublicKey.length === initKey.length &&
  !isWeak(signaturePublicKey, signature);

/** @param {string} groupId @param {string} id @param {Keys} keys @param {number} now */
async function groupOfOne(groupId, id, keys, now) {
  const { publicPackage, privatePackage } = await generate(id, keys, now);
  return createGroup(utf8(groupId), publicPackage, privatePackage, [], await suite());
}

/** @param {Package} keyPackage @returns {import("ts-mls").ProposalOrRef} */
const additionOf = (keyPackage) => ({
  proposalOrRefType: "proposal",
  proposal: { proposalType: "add", add: { keyPackage } },
});

/** Returns the part of a group that is stored. @param {ClientState} state */
function stored({ groupContext, keySchedule, privatePath, ratchetTree, secretTree }) {
  /** @type {Group} */
  const group = {
    id: textOf(groupContext.groupId),
    context: toBase64(encode(groupContextEncoder)(groupContext)),
    senderSecret: toBase64(keySchedule.senderDataSecret),
    leaf: privatePath.leafIndex,
  };
  /** @type {Sender[]} */
  const senders = ratchetTree.flatMap((node, i) =>
    node?.nodeType !== "leaf"
      ? []
      : {
          id: idOf(node.leaf.credential),
          key: toBase64(node.leaf.signaturePublicKey),
          leaf: i / 2,
          secret: toBase64(secretTree[i].application.secret),
          next: 0,
          skipped: {},
        },
  );
  return { group, senders };
}

/**
 * Creates a group with the devices of the given packages. `welcome` invites them. It is missing in a group of one device.
 *
 * @param {string} groupId @param {string} id @param {Keys} keys @param {ForeignPackage[]} packages @param {number} now
 * @returns {Promise<ReturnType<typeof stored> & { welcome?: string }>}
 */
export async function create(groupId, id, keys, packages, now) {
  const state = await groupOfOne(groupId, id, keys, now);
  if (!packages.length) return stored(state);
  const { next, welcome } = await addMembers(
    state,
    packages.map(({ value }) => value),
  );
  const message = encodeMlsMessage({ version: "mls10", wireformat: "mls_welcome", welcome });
  return { ...stored(next), welcome: toBase64(message) };
}

/**
 * Adds all members to a new group, by a commit without a path (RFC 9420, section 12.4.1). The library's `createCommit` has the
 * same steps, but checks each package again, and compares its lifetime with the clock of this device.
 *
 * @param {ClientState} state Group of one device. @param {Package[]} packages From `readPackage`, and without a shared key.
 */
async function addMembers(state, packages) {
  const cipherSuite = await suite();
  const { hash, hpke, kdf, signature: signer } = cipherSuite;
  const leafIndex = toLeafIndex(state.privatePath.leafIndex);
  const proposals = packages.map(additionOf);
  // A blank parent node lies between two leaves.
  const nodes = packages.flatMap(({ leafNode: leaf }) => [
    undefined,
    /** @type {const} */ ({ nodeType: "leaf", leaf }),
  ]);
  const tree = extendRatchetTree([...state.ratchetTree, ...nodes]);
  const pskSecret = new Uint8Array(kdf.size);
  const { signature, framedContent } = await createContentCommitSignature(
    state.groupContext,
    "mls_private_message",
    { proposals, path: undefined },
    { senderType: "member", leafIndex },
    new Uint8Array(),
    state.signaturePrivateKey,
    signer,
  );
  const groupContext = await nextEpochContext(
    state.groupContext,
    "mls_private_message",
    framedContent,
    signature,
    await treeHashRoot(tree, hash),
    state.confirmationTag,
    hash,
  );
  const { keySchedule, joinerSecret, welcomeSecret, encryptionSecret } = await initializeEpoch(
    state.keySchedule.initSecret,
    new Uint8Array(kdf.size),
    groupContext,
    pskSecret,
    kdf,
  );
  const tag = await createConfirmationTag(keySchedule.confirmationKey, groupContext.confirmedTranscriptHash, hash);
  const info = await createGroupInfoWithRatchetTree(groupContext, tag, state, tree, [], cipherSuite);
  const encryptedGroupInfo = await encryptGroupInfo(info, welcomeSecret, cipherSuite);
  const limited = limiter(SECRETS_AT_ONCE);
  const secretsFor = async (/** @type {Package} */ each) => {
    const key = await hpke.importPublicKey(each.initKey);
    const { enc, ct } = await encryptGroupSecrets(
      key,
      encryptedGroupInfo,
      { joinerSecret, pathSecret: undefined, psks: [] },
      hpke,
    );
    return {
      newMember: await makeKeyPackageRef(each, hash),
      encryptedGroupSecrets: { kemOutput: enc, ciphertext: ct },
    };
  };
  const secrets = await Promise.all(packages.map((each) => limited(() => secretsFor(each))));
  const secretTree = await createSecretTree(leafWidth(tree.length), encryptionSecret, kdf);
  return {
    next: { ...state, groupContext, keySchedule, secretTree, ratchetTree: tree },
    welcome: { cipherSuite: groupContext.cipherSuite, secrets, encryptedGroupInfo },
  };
}

/**
 * Reads the MLS messages in the body of a message. `file` is the id of the file with the Welcome, if it has one.
 *
 * @param {string} body
 */
export function readBody(body) {
  const parts = body.split(" ");
  const last = read(decodeMlsMessage, parts[parts.length - 1]);
  if (parts.length > 2 || last.wireformat !== "mls_private_message")
    throw new Error("an encrypted message has an unknown form");
  const [first] = parts.slice(0, -1);
  const file = first?.startsWith(FILE) ? first.slice(FILE.length) : undefined;
  const welcome = first && file === undefined ? readWelcome(fromBase64(first)) : undefined;
  return { file, welcome, message: last.privateMessage, groupId: textOf(last.privateMessage.groupId) };
}

/** @typedef {ReturnType<typeof readBody>} Body */
/** @typedef {ReturnType<typeof readWelcome>} Welcome */

/** @param {Uint8Array} bytes */
export function readWelcome(bytes) {
  const [message, length] = decodeMlsMessage(bytes, 0) ?? [];
  if (message?.wireformat !== "mls_welcome" || length !== bytes.length)
    throw new Error("an invitation has an unknown form");
  return message.welcome;
}

/** Names of the key packages for which a Welcome is made. @param {Welcome} welcome */
export const refsOf = ({ secrets }) => secrets.map(({ newMember }) => toHex(newMember));

/** @param {Welcome} welcome @param {OwnPackage} own @param {Keys} keys */
export async function joinGroup(welcome, { value, init, leaf }, { privateKey }) {
  const own = read(decodeKeyPackage, value);
  const privateKeys = {
    initPrivateKey: fromBase64(init),
    hpkePrivateKey: fromBase64(leaf),
    signaturePrivateKey: fromBase64(privateKey),
  };
  const info = await infoOf(welcome, own, privateKeys.initPrivateKey);
  const tree = info && ratchetTreeFromExtension(info);
  // Only commits create parent nodes. Their check would take minutes in a large tree.
  if (!tree || tree.some((node) => node?.nodeType === "parent")) throw new Error("an invitation has an unknown form");
  const joined = stored(await join(welcome, own, privateKeys, emptyPskIndex, await suite()));
  // The library has verified the signature of this member.
  const inviter = joined.senders.find((sender) => sender.leaf === info.signer);
  if (!inviter) throw new Error("no member has signed an invitation");
  return { ...joined, inviter };
}

/** Decrypts the description of the group in a Welcome, without any check. @param {Welcome} welcome @param {Package} own @param {Uint8Array} init */
async function infoOf(welcome, own, init) {
  const cipherSuite = await suite();
  const { hash: hashes, hpke, kdf } = cipherSuite;
  const secrets = await decryptGroupSecrets(
    await hpke.importPrivateKey(init),
    await makeKeyPackageRef(own, hashes),
    welcome,
    hpke,
  );
  return secrets && decryptGroupInfo(welcome, secrets.joinerSecret, new Uint8Array(kdf.size), cipherSuite);
}

/**
 * Encrypts a message. The returned state of the sender must be stored before the message leaves: each key is used once.
 *
 * @param {Group} group @param {Sender} own @param {Keys} keys @param {Uint8Array} content
 */
export async function encrypt(group, own, { privateKey }, content) {
  const { leaf, secret, next } = own;
  const application = { secret: fromBase64(secret), generation: next, unusedGenerations: {} };
  /** @type {import("ts-mls").SecretTree} */
  const tree = [];
  tree[leaf * 2] = { handshake: application, application };
  const { newSecretTree, privateMessage } = await protectApplicationData(
    fromBase64(privateKey),
    fromBase64(group.senderSecret),
    content,
    new Uint8Array(),
    read(decodeGroupContext, group.context),
    tree,
    leaf,
    { kind: "padUntilLength", padUntilLength: 0 },
    await suite(),
  );
  const after = newSecretTree[leaf * 2].application;
  const message = encodeMlsMessage({ version: "mls10", wireformat: "mls_private_message", privateMessage });
  /** @type {Sender} */
  const sender = { ...own, secret: toBase64(after.secret), next: after.generation };
  return { sender, message: toBase64(message) };
}

/** Decrypts the place of the sender, and the number of a message. @param {Group} group @param {Body["message"]} message */
export const readSenderData = async (group, message) =>
  decryptSenderData(message, fromBase64(group.senderSecret), await suite());

/** @typedef {NonNullable<Awaited<ReturnType<typeof readSenderData>>>} SenderData */

/** Whether the key of message number `n` is unused. @param {Sender} sender @param {number} n */
export const hasKey = ({ next, skipped }, n) => n >= next || !!skipped[n];

/**
 * Decrypts a message. Returns its sender without the key of the message.
 *
 * @param {Group} group @param {Body["message"]} message
 * @param {(leaf: number) => Promise<Sender | undefined>} find Returns the sender at a place.
 * @param {SenderData} [senderData] Result of `readSenderData`, if the caller has it.
 */
export async function decrypt(group, message, find, senderData) {
  const cipherSuite = await suite();
  const data = senderData ?? (await readSenderData(group, message));
  const found = data && (await find(data.leafIndex));
  if (!data || !found || message.contentType !== "application")
    throw new Error("the sender of an encrypted message is unknown");
  const { ratchet, key: secret, nonce } = await keyOf(found, data.generation);
  for (const [i, byte] of data.reuseGuard.entries()) nonce[i] ^= byte;
  const plain = await cipherSuite.hpke.decryptAead(
    secret,
    nonce,
    encode(privateContentAADEncoder)(message),
    message.ciphertext,
  );
  const decoded = decodePrivateMessageContent("application")(plain, 0)?.[0];
  if (decoded?.contentType !== "application") throw new Error("an encrypted message is damaged");
  const { content, auth } = toAuthenticatedContent(decoded, message, found.leaf);
  const context = read(decodeGroupContext, group.context);
  const key = fromBase64(found.key);
  const isSigned = await verifyFramedContentSignature(
    key,
    "mls_private_message",
    content,
    auth,
    context,
    cipherSuite.signature,
  );
  if (!isSigned) throw new Error("an encrypted message has a wrong signature");
  /** @type {Sender} */
  const sender = { ...found, ...ratchet };
  return { sender, content: decoded.applicationData };
}

/**
 * Returns the key and the nonce of message number `n`, and the ratchet without them. Skipped messages leave only their own
 * keys: from these, no later key can be computed.
 *
 * @param {Sender} sender @param {number} n
 */
async function keyOf({ secret, next, skipped }, n) {
  const cipherSuite = await suite();
  const kept = { ...skipped };
  if (n < next) {
    if (!kept[n]) throw new Error("the key of this message was used already");
    const [key, nonce] = kept[n].map(fromBase64);
    delete kept[n];
    return { ratchet: { secret, next, skipped: kept }, key, nonce };
  }
  if (n - next > GAP) throw new Error("too many messages before this one are missing");
  let current = fromBase64(secret);
  for (let i = next; ; i++) {
    const keys =
      i < n - SKIPPED
        ? []
        : await Promise.all([deriveKey(current, i, cipherSuite), deriveNonce(current, i, cipherSuite)]);
    current = new Uint8Array(await deriveTreeSecret(current, "secret", i, cipherSuite.kdf.size, cipherSuite.kdf));
    const [key, nonce] = keys;
    if (i === n) {
      // The numbers are in order: the oldest messages come first.
      const newest = Object.entries(kept).slice(-SKIPPED);
      return { ratchet: { secret: toBase64(current), next: n + 1, skipped: Object.fromEntries(newest) }, key, nonce };
    }
    if (key) kept[i] = [toBase64(key), toBase64(nonce)];
  }
}

/** Encrypts for an X25519 key by the HPKE of the ciphersuite. @param {Uint8Array} publicKey @param {Uint8Array} plain @param {Uint8Array} info */
export async function hpkeSeal(publicKey, plain, info) {
  const { hpke } = await suite();
  const { enc, ct } = await hpke.seal(await hpke.importPublicKey(publicKey), plain, info);
  return new Uint8Array([...enc, ...ct]);
}

/** Reverses `hpkeSeal`. @param {Uint8Array} privateKey @param {Uint8Array} sealed @param {Uint8Array} info */
export async function hpkeOpen(privateKey, sealed, info) {
  const { hpke } = await suite();
  return hpke.open(await hpke.importPrivateKey(privateKey), sealed.slice(0, 32), sealed.slice(32), info);
}
