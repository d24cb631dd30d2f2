// Tests of messages that are written while the members of a group or their devices change, and whose pages close at any moment. With real nodes.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { after, before, test } from "node:test";
import { memoryStore } from "../../client/rookery.js";
import { isLive, open, skip, start, until } from "../../client/tests/cluster.js";
import { eventually } from "../../tests/support/eventually.js";
import { openSeal } from "../seal.js";

/** @import { Chat, Conv, Store } from "../../client/rookery.js" */
/** @import { Row } from "../../client/model/row.js" */

const SEEDS = Number(process.env.SEEDS ?? 2);
const STEPS = 16;
const ALL = { from: "", to: "\uffff" };

let url = "";
let stop = async () => {};
/** @type {Browser[]} */
const browsers = [];

before(async () => {
  if (!skip)
    ({
      urls: [url],
      stop,
    } = await start(1));
});
after(async () => {
  for (const browser of browsers) browser.close();
  await stop();
});

/** Stored data of a user's browser, with at most one open page. */
class Browser {
  #stores = [memoryStore(), memoryStore()];
  /** @type {Chat | undefined} */
  chat;
  /** @type {import("../seal.js").Encryption | undefined} */
  seal;
  /** Ends the page, as if it were closed. */
  close = () => {};
  /** Called after each write of the page to its stores. @type {(changes: readonly any[]) => void} */
  #written = () => {};

  /** @param {string} user */
  constructor(user) {
    this.user = user;
    browsers.push(this);
  }

  /** Opens the page, if it is closed. @param {Browser} [approver] Other browser of the user, for the first start. */
  async open(approver) {
    if (this.chat) return this.chat;
    let isOpen = true;
    const never = new Promise(() => {});
    /** @type {Store[]} */
    const [store, keys] = this.#stores.map((stored) => ({
      ...stored,
      read: (...given) => (isOpen ? stored.read(...given) : /** @type {any} */ (never)),
      write: async (changes) => {
        if (isOpen) await stored.write(changes).then(() => this.#written(changes));
        if (!isOpen) await never;
      },
    }));
    const chat = open(url, this.user, {
      store,
      seal: { close: (...given) => seal.close(...given), open: (message) => seal.open(message) },
    });
    const seal = openSeal(chat, keys);
    this.chat = chat;
    this.seal = seal;
    this.close = () => {
      isOpen = false;
      this.chat = undefined;
      this.#written = () => {};
      seal.stop();
      chat.close();
    };
    await isLive(chat);
    if (approver?.seal) {
      const { digits = "" } = await until(seal.device, (device) => device.digits);
      const [{ device }] = await until(approver.seal.requests, ({ length }) => length);
      await approver.seal.approve(device, digits);
    }
    await until(seal.device, ({ state }) => state === "active");
    return chat;
  }

  /**
   * Sends a text, and closes the page after a write to its stores, or after the answer of the node.
   *
   * @param {Conv} conv @param {string} text @param {(changes: readonly any[]) => boolean} isLast
   */
  async writeAndClose(conv, text, isLast) {
    const chat = await this.open();
    await new Promise((resolve) => {
      const end = () => resolve(this.chat === chat && this.close());
      let isStored = false;
      this.#written = (changes) => {
        isStored ||= changes.some(({ table, row }) => table === "outbox" && row?.[1].body === text);
        if (isStored && isLast(changes)) end();
      };
      chat.talk(conv).send(text).then(end, end);
    });
  }

  /** Returns the stored messages, with `?` for unreadable ones. */
  async texts() {
    const rows = /** @type {Row[]} */ (await this.#stores[0].read("messages", ALL));
    return rows.filter(({ change }) => !change).map(({ kind, body }) => (kind === "text" ? body : "?"));
  }

  /** Returns the ids of the messages that this device has sent again to a user. @param {string} user */
  async answered(user) {
    const rows = /** @type {{ user: string, mid: string }[]} */ (await this.#stores[1].read("given", ALL));
    return rows.filter((row) => row.user === user).map(({ mid }) => mid);
  }

  /** Returns the messages that wait for a node, or that a node has refused. */
  async unsent() {
    return /** @type {[string, Row][]} */ (await this.#stores[0].read("outbox", ALL)).map(([, row]) => row);
  }
}

/** Opens the pages of new users. The first one creates a group with the second. @param {string} name @param {number} count */
async function setUp(name, count) {
  const all = Array.from({ length: count }, (_, i) => new Browser(`${name}-${i}-${Date.now().toString(36)}`));
  const [admin] = await Promise.all(all.map((browser) => browser.open()));
  const group = await admin.createGroup("Club", [all[1].user]);
  await group.send("hello");
  return { all, group };
}

/** Whether a write stores the encrypted form of a message, which has not left yet. @param {readonly any[]} changes */
const isSealed = (changes) => changes.some(({ table, row }) => table === "outbox" && row?.[1].sealed);

test(
  "a member who joins between the encryption and the sending of a message reads it, a later one does not",
  { skip },
  async () => {
    const {
      all: [, bob, cem, dana],
      group,
    } = await setUp("late", 4);
    await bob.writeAndClose(group.conv, "written before", isSealed);
    await group.add(cem.user);
    await bob.open();
    const { mid } = await eventually(() => group.messages.value.find(({ body }) => body === "written before"));
    await eventually(async () => (await cem.texts()).includes("written before"));

    // Dana knows the id of the message, and asks for it together with a marker.
    await group.add(dana.user);
    const marker = await (await bob.open()).talk(group.conv).send("marker");
    const chat = /** @type {import("../../client/chat.js").Client} */ (await dana.open());
    await chat.talk(group.conv).post({ kind: ".missing", body: JSON.stringify({ mids: [mid, marker.mid] }) });
    await eventually(async () => (await bob.answered(dana.user)).length);
    assert.deepEqual(await bob.answered(dana.user), [marker.mid]);
  },
);

for (let seed = 1; seed <= SEEDS; seed++) {
  test(
    `no message is lost or stays unreadable while members and devices change and pages close, seed ${seed}`,
    { skip },
    async (t) => {
      let draws = 0;
      const below = (/** @type {number} */ count) =>
        createHash("sha256").update(`${seed} ${draws++}`).digest().readUInt32BE() % count;
      const { all, group } = await setUp(`seed${seed}`, 4);
      const [admin, ...others] = all;
      const members = new Set([others[0]]);
      /** @type {Map<string, Browser>} */
      const written = new Map();
      /** @param {Browser} browser */
      const change = async (browser) => {
        if (members.delete(browser)) return group.remove(browser.user);
        // A device learns nothing about the group while its user is no member: see the limits in `docs/reference/trust.md`.
        await browser.open();
        await eventually(async () => (await browser.unsent()).every(({ refusal }) => refusal));
        members.add(browser);
        await group.add(browser.user);
      };
      const [laptop, laptopAt] = [new Browser(admin.user), below(STEPS / 2)];
      let approval;
      for (let step = 0; step < STEPS; step++) {
        if (step === laptopAt) approval = laptop.open(admin);
        const at = below(3);
        const [writer, other] = [others[at], others[(at + 1 + below(2)) % 3]];
        let writes = below(12);
        if (!members.has(writer)) await change(writer);
        written.set(`message ${step}`, writer);
        await Promise.all([
          writer.writeAndClose(group.conv, `message ${step}`, () => !writes--),
          below(3) && change(other),
        ]);
      }

      await approval;
      all.push(laptop);

      // All return two hours later.
      for (const browser of all) browser.close();
      const real = Date.now;
      t.mock.method(Date, "now", () => real() + 7_200_000);
      for (const browser of all) await browser.open();
      await eventually(async () =>
        (await Promise.all(all.map((browser) => browser.unsent()))).flat().every(({ refusal }) => refusal),
      );
      for (const [text, writer] of written) {
        // Only a former member's message may be refused.
        const { refusal } = (await writer.unsent()).find(({ body }) => body === text) ?? {};
        if (refusal) assert.match(`${refusal.code}: ${refusal.message}`, /member|not_found|forbidden|group/);
        else for (const reader of [admin, laptop]) await eventually(async () => (await reader.texts()).includes(text));
      }
      // The last message of each log is a marker.
      for (const browser of all) {
        const marker = `marker ${all.indexOf(browser)}`;
        await (await admin.open()).talk(`u:${browser.user}`).send(marker);
        await eventually(async () => (await browser.texts()).includes(marker));
        await eventually(async () => !(await browser.texts()).includes("?"));
      }
      for (const browser of all) browser.close();
    },
  );
}
