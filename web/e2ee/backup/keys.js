// Backup keys of this device: they come from a spare key, with the approval, or in encrypted messages of the user's other devices.

import { devicesOf, isSpare, readEntry } from "../device-chain.js";
import { withRetry } from "../device-directory.js";
import { hashOf, random, toHex } from "../encoding.js";
import { SealError } from "../error.js";
import { SPARE_HINT } from "../recovery/spares.js";
import { checkHead, createKey, openRoot, unwrapKey } from "./head.js";
import { openKey, sealKey } from "./key-handover.js";

/** @import { SpareSecret } from "../recovery/spare-key.js" */
/** @import { Parts } from "./backup.js" */
/** @import { Head } from "./head.js" */
/** @import { Status } from "./status.js" */

/** Kind of a message with a backup key, or with the question for it. */
export const BACKUP = ".backup";

/** Number of stored keys. Devices that write at the same time each send one, and only one of them is used. */
const KEYS_MAX = 16;
/** Time between two questions about the same head, in milliseconds. A question waits in the mailbox. */
const ASK_EVERY = 86_400_000;

export class BackupKeys {
  #parts;
  #status;
  /** Key that this tab has sent and not used yet, with the newest chain entry then. @type {{ key: string, entry?: string } | undefined} */
  #fresh;

  /** @param {Parts} parts @param {Status} status */
  constructor(parts, status) {
    this.#parts = parts;
    this.#status = status;
  }

  /** Opens a head, and answers waiting questions. Without the key, asks for it. @param {Head} head */
  async open(head) {
    const { key = "", keys = [], handed = [], asked, questionAt, answeredAt } = await this.#status.read();
    const opened = await openRoot(head, [key, ...keys.map((each) => each.key), ...handed]);
    if (opened) {
      if (questionAt !== answeredAt) await this.#send({ key: opened.key });
      await this.#status.update(() => ({ key: opened.key, answeredAt: questionAt }));
    } else if (asked?.n !== head.n || Math.abs(Date.now() - asked.at) > ASK_EVERY) {
      await this.#send({});
      await this.#status.update(() => ({ asked: { n: head.n, at: Date.now() } }));
    }
    return opened;
  }

  /** Returns a key that only the active devices know. It is stored and sent before any head needs it. @param {readonly string[]} chain */
  async create(chain) {
    const entry = chain.at(-1);
    if (this.#fresh && this.#fresh.entry === entry) return this.#fresh.key;
    const key = createKey();
    await this.#add(key, this.#parts.directory.clock.now());
    await this.#send({ key });
    this.#fresh = { key, entry };
    return key;
  }

  /** Takes a message of another device of the user. @param {string} body @param {number} at */
  async receive(body, at) {
    const { key } = Object(JSON.parse(body));
    if (typeof key === "string") await this.#add(key, at);
    else await this.#status.update(({ questionAt = 0 }) => ({ questionAt: Math.max(questionAt, at) }));
  }

  /** Gives the present key to a device that is about to be approved. @param {Parameters<typeof sealKey>[1]} request */
  async handOver(request) {
    const { device, directory } = this.#parts;
    const { handed = [], key = handed[0], keys = [] } = await this.#status.read();
    // The newest key can belong to a head that this device has not opened yet.
    const known = [...new Set([key, keys[0]?.key])].flatMap((each) => each ?? []);
    const sealed = (await Promise.all(known.map((each) => sealKey(each, request)))).filter(Boolean);
    if (!sealed.length) return;
    const letter = { to: `u:${device.user}`, kind: SPARE_HINT, body: "", cid: `keys-${toHex(random(16))}` };
    await withRetry(() => directory.call("POST /v1/messages", { ...letter, client: { keys: sealed } }));
  }

  /** Takes the keys of such a message, if they are for this device. A node can forge it, so they displace no others. @param {{ client?: any }} message */
  async takeOver({ client }) {
    const opened = await Promise.all(
      [client.keys]
        .flat()
        .slice(0, 2)
        .map((each) => openKey(each, this.#parts.device)),
    );
    const handed = opened.flatMap((key) => key ?? []);
    if (handed.length) await this.#status.update(() => ({ handed }));
  }

  /** @param {string} key @param {number} at */
  #add(key, at) {
    return this.#status.update(({ keys = [] }) => ({
      keys: [{ key, at }, ...keys.filter((each) => each.key !== key)].sort((a, b) => b.at - a.at).slice(0, KEYS_MAX),
    }));
  }

  /** @param {{ key?: string }} content */
  async #send(content) {
    const { device, directory, post } = this.#parts;
    const names = [...((await directory.known(device.user))?.active.keys() ?? [])];
    if (names.some((name) => name !== device.device && !isSpare(name)))
      await post(`u:${device.user}`, { kind: BACKUP, body: JSON.stringify(content) });
  }

  /**
   * Opens the present head and the replaced ones with a spare key. Returns whether any has opened.
   *
   * @param {SpareSecret} spare @param {number} [before] Leaves out the heads from this time on.
   */
  async unlock(spare, before = Infinity) {
    const { device, directory } = this.#parts;
    const { head: text } = await withRetry(() => directory.call("GET /v1/backup", {}));
    const { heads, chains } = await withRetry(() => directory.call("GET /v1/backup/earlier", {}));
    const own = (await directory.devices(device.user, 0))?.chain ?? [];
    const { n: known, ended = {} } = await this.#status.read();
    const opened = [];
    for (const chain of [own, ...chains.map(({ entries }) => entries)]) {
      // Only the signature of the spare key shows that no node has invented a chain.
      const checked = await devicesOf(device.user, chain).catch(() => undefined);
      if (!checked?.all.has(spare.keys.publicKey)) continue;
      for (const each of [text ?? "", ...heads.map(({ head }) => head)]) {
        // Each head belongs to one of the chains. The next synchronisation reports a wrong present one.
        const head = await checkHead(each, { user: device.user, chain }).catch(() => undefined);
        const isLate = head && known && head.n > (ended[head.signerKey] ?? Infinity);
        const key = head && head.at < before && !isLate && (await unwrapKey(head, spare));
        const found = head && key && (await openRoot(head, [key]));
        const isOwn = chain === own;
        if (found)
          opened.push({ ...found, isPresent: isOwn && each === text, isTrusted: isOwn && head.isSignerActive });
      }
    }
    if (!opened.length) return false;
    // The author of the present chain can approve this device unasked, and would get all that it loads.
    const ownKeys = own.map((entry) => readEntry(entry).key);
    if (ownKeys[0] !== device.keys.publicKey && !ownKeys.includes(spare.keys.publicKey))
      throw new SealError("seal_spare_replaced", "only the device that has begun anew can open the earlier backup");
    const present = opened.find(({ isPresent }) => isPresent);
    const replaced = opened.filter((each) => each !== present).map(({ root, isTrusted }) => ({ root, isTrusted }));
    if (present) await this.#add(present.key, directory.clock.now());
    const taken = await hashOf(text ?? "");
    await this.#status.update(({ earlier = [] }) => ({
      ...(present && !known && { taken }),
      earlier: [...earlier, ...replaced],
      ...(present?.isTrusted && { trusted: text ?? "" }),
    }));
    return true;
  }
}
