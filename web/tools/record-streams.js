// Records encrypted conversations in `tests/e2ee`, which the clients in JavaScript and in Rust must read alike.

import { mkdir, writeFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { digitsOf, nextEntry, safetyNumber, sign } from "../e2ee/device-chain.js";
import { fromBase64, hashOf, toBase64 } from "../e2ee/encoding.js";
import { EARLIER, MISSING } from "../e2ee/earlier-messages/rules.js";
import { Vault } from "../e2ee/vault.js";
import { Device, Node, enrol } from "../e2ee/tests/simulated-devices.js";
import { eventually } from "../tests/support/eventually.js";

/** @import { Conv } from "../client/rookery.js" */

const folder = fileURLToPath(new URL("../../tests/e2ee/", import.meta.url));

/** Returns the private and the public keys of a device. @param {Device} device */
async function keysOf(device) {
  const vault = new Vault(device.store);
  const { device: name, publicKey, privateKey } = await vault.get("self", "keys");
  const packages = (await vault.all("packages")).map(({ value, init, leaf, isLast }) => ({
    package: value,
    init_key: init,
    encryption_key: leaf,
    last_resort: isLast,
  }));
  // The last 32 bytes of PKCS #8 are the key itself.
  return {
    user: device.user,
    device: name,
    signature_key: toBase64(fromBase64(privateKey).subarray(-32)),
    public_key: publicKey,
    packages,
  };
}

/** Adds a device, which `old` approves. @param {Device} old @param {string} name */
async function join(old, name) {
  const device = await new Device(old.node, old.user, name).is("waiting");
  await eventually(async () => {
    await old.receive();
    return old.seal.requests.value.length;
  });
  await old.seal.approve(name, device.seal.device.value.digits ?? "");
  return device.is("active");
}

/** @param {string} name @param {string} about @param {object} stream */
async function write(name, about, stream) {
  await writeFile(`${folder}${name}.json`, `${JSON.stringify({ about, ...stream }, undefined, 1)}\n`);
  console.log(`tests/e2ee/${name}.json`);
}

/** Messages for a reader, with their contents. @param {Device} reader @param {Map<string, string | undefined>} texts By `mid`. */
async function messagesFor(reader, texts) {
  const vault = new Vault(reader.store);
  await reader.receive();
  const messages = await Promise.all(
    reader.messages
      .filter(({ kind }) => kind !== ".device")
      .map(async ({ conv, from, mid, at, kind, body }) => {
        const isInvitation = body.includes(" ");
        const text = texts.get(mid);
        // Questions for missing messages, and the answers.
        const { kind: type, body: told } = (await vault.get("contents", await hashOf(body))) ?? {};
        const content = isInvitation
          ? { kind: ".welcome", body: "" }
          : text !== undefined
            ? { kind: "text", body: text }
            : type === MISSING || type === EARLIER
              ? { kind: type, body: told }
              : null;
        return { conv, from, mid, at, kind, body, content };
      }),
  );
  // No device can decrypt what it has sent itself.
  return messages.filter(({ from, content }) => from !== reader.user || content?.kind !== EARLIER);
}

/** Two users with two devices each. The reader is bob's phone. */
async function oneToOne() {
  const node = await new Node().start();
  const ann = await new Device(node, "ann", "phone").is("active");
  const bob = await new Device(node, "bob", "phone").is("active");
  const eve = await new Device(node, "eve", "phone").is("active");
  const reader = await keysOf(bob);
  /** @type {Map<string, string | undefined>} */
  const texts = new Map();
  const say = async (/** @type {Device} */ from, /** @type {Conv} */ to, /** @type {string} */ text) => {
    await from.receive();
    await from.send(to, text);
    texts.set(node.messages[node.messages.length - 1].mid, text);
  };
  await say(ann, "u:bob", "The lake at seven?");
  // Two messages that never arrive.
  for (const body of ["lost", "lost as well"]) await ann.seal.close("u:bob", { kind: "text", body });
  await say(ann, "u:bob", "Bring a towel: 🏊");
  const laptop = await join(ann, "laptop");
  await say(laptop, "u:bob", "And something to eat");
  const tablet = await join(bob, "tablet");
  await say(tablet, "u:ann", "Yes!");
  await say(tablet, "u:bob", "Note to myself");
  const messages = await messagesFor(bob, texts);
  const first = messages.findIndex(({ content }) => content?.kind === "text");
  // The same message again, a copy with another id, and a copy under another name.
  messages.push(
    messages[first],
    { ...messages[first], mid: "copy", content: null },
    { ...messages[first], conv: "u:eve", from: "eve", content: null },
  );
  await write("one-to-one", "ann and bob have two devices each. The reader is bob's phone.", {
    chains: Object.fromEntries(node.chains),
    reader,
    messages,
  });
  for (const device of [ann, bob, eve, laptop, tablet]) device.stop();
  node.stop();
}

/** Group with a member who leaves. The reader is that member. */
async function group() {
  const node = await new Node().start();
  const [ann, bob, eve] = await Promise.all(
    ["ann", "bob", "eve"].map((name) => new Device(node, name, "phone").is("active")),
  );
  const reader = await keysOf(eve);
  /** @type {Map<string, string | undefined>} */
  const texts = new Map();
  node.groups.set("g:club", ["ann", "bob", "eve"]);
  for (const [from, text] of /** @type {const} */ ([
    [ann, "Welcome"],
    [bob, "Hello"],
    [ann, "Hello bob"],
  ])) {
    await from.receive();
    await from.send("g:club", text);
    texts.set(node.messages[node.messages.length - 1].mid, text);
  }
  node.groups.set("g:club", ["ann", "bob"]);
  ann.link.set({ state: "connecting" });
  await ann.send("g:club", "eve has left");
  node.groups.set("g:club", ["ann", "bob", "eve"]);
  const messages = await messagesFor(eve, texts);
  // The invitation after the removal is not for eve either.
  for (const message of messages.slice(-2)) message.content = null;
  await write(
    "group",
    "eve is removed from a group, and the node still sends her its messages. The reader is eve's phone.",
    { chains: Object.fromEntries(node.chains), reader, messages },
  );
  for (const device of [ann, bob, eve]) device.stop();
  node.stop();
}

/** Group with so many devices that its invitation is in a file. The reader is bob's phone. */
async function largeGroup() {
  const node = await new Node().start();
  const [ann, bob] = await Promise.all(["ann", "bob"].map((name) => new Device(node, name, "phone").is("active")));
  const reader = await keysOf(bob);
  const chains = Object.fromEntries(node.chains);
  const members = Array.from({ length: 9 }, (_, i) => `member-${i}`);
  for (const user of members) {
    const { chain, devices } = await enrol(user, 8);
    node.chains.set(user, chain);
    for (const {
      device,
      packages: [single, last],
    } of devices)
      node.packages.set(`${user}/${device}`, { single: [single], last });
  }
  node.groups.set("g:choir", ["ann", "bob", ...members]);
  await ann.send("g:choir", "We sing on Friday");
  const texts = new Map([[node.messages[node.messages.length - 1].mid, "We sing on Friday"]]);
  const files = Object.fromEntries([...node.files].map(([id, bytes]) => [id, toBase64(bytes)]));
  await write("large-group", "ann invites 73 other devices to a group. The reader is bob's phone.", {
    chains,
    reader,
    files,
    messages: await messagesFor(bob, texts),
  });
  for (const device of [ann, bob]) device.stop();
  node.stop();
}

/** A new device asks for a message, and its sender answers. The reader is another device of the same user. */
async function missing() {
  const node = await new Node().start();
  const ann = await new Device(node, "ann", "phone").is("active");
  const bob = await new Device(node, "bob", "phone").is("active");
  const reader = await keysOf(bob);
  await ann.send("u:bob", "The lake at seven?");
  const { mid } = node.messages[node.messages.length - 1];
  const tablet = await join(bob, "tablet");
  // The invitations for one and for both devices of bob, and the answer.
  await eventually(async () => {
    for (const device of [ann, bob, tablet]) await device.receive();
    return node.messages.filter(({ from, kind }) => from === "ann" && kind === ".mls").length === 3;
  });
  const messages = await messagesFor(bob, new Map([[mid, "The lake at seven?"]]));
  // The phone has not kept the text.
  const answer = messages.find(({ content }) => content?.kind === EARLIER)?.content;
  if (answer) answer.body = JSON.stringify({ messages: [{ mid, kind: "text", body: "The lake at seven?" }] });
  await write("missing", "bob's tablet asks for a message, and ann sends it again. The reader is bob's phone.", {
    chains: Object.fromEntries(node.chains),
    reader,
    messages,
  });
  for (const each of [ann, bob, tablet]) each.stop();
  node.stop();
}

/** Correct and forged device chains, and the digits for people. */
async function chains() {
  const node = await new Node().start();
  const ann = await new Device(node, "ann", "phone").is("active");
  const bob = await new Device(node, "bob", "phone").is("active");
  const laptop = await join(ann, "laptop");
  await ann.seal.remove("laptop");
  const chain = node.chains.get("ann") ?? [];
  const [phone, other] = await Promise.all([ann, bob].map(({ store }) => new Vault(store).get("self", "keys")));
  const alone = await sign(await nextEntry("ann", chain, { add: "spy", key: other.publicKey }), "spy", other);
  const forged = await sign(alone, "phone", other);
  const key = /ed25519:(\S+)/.exec(chain[0])?.[1] ?? "";
  /** @type {Record<string, string[]>} */
  const refused = {
    "a key is swapped": [chain[0].replace(key, other.publicKey), ...chain.slice(1)],
    "an entry is missing": [chain[0], chain[2]],
    "a device has approved itself": [...chain, alone],
    "the signature of the approving device is forged": [...chain, forged],
    "a removed device approves another one": [...chain, await sign(alone, "laptop", phone)],
    "a device is added twice": [...chain, chain[1]],
    "the chain belongs to another user": node.chains.get("bob") ?? [],
  };
  const first = (/** @type {string} */ user) => ({ user, first: node.chains.get(user)?.[0] ?? "" });
  await write("chains", "Device chains of ann: a correct one with its active devices, and some that clients refuse.", {
    user: "ann",
    chain,
    devices: { phone: key },
    refused: Object.entries(refused).map(([reason, entries]) => ({ reason, chain: entries })),
    digits: { device: "phone", key, digits: await digitsOf("ann", "phone", key) },
    safety: {
      users: { ann: first("ann").first, bob: first("bob").first },
      number: await safetyNumber([first("bob"), first("ann")]),
    },
  });
  for (const device of [ann, bob, laptop]) device.stop();
  node.stop();
}

await mkdir(folder, { recursive: true });
await oneToOne();
await group();
await largeGroup();
await missing();
await chains();
