// Encrypted clients of the library in Node.js: people, and bots that join by their link.

import { randomBytes } from "node:crypto";
import { Nodes } from "../../client/network/http.js";
import { memoryStore } from "../../client/rookery.js";
import { isLive, open, until } from "../../client/tests/cluster.js";
import { openSeal } from "../../e2ee/seal.js";

/** @import { Chat, ChatOptions, Seal, Store } from "../../client/rookery.js" */
/** `prepare` gets the chat before the encryption does. @typedef {Partial<ChatOptions> & { keyStore?: Store, beginsAnew?: boolean, prepare?: (chat: Chat) => void }} Options */

/** Opens an encrypted chat. Closing the chat ends its encryption. @param {string} url @param {string} user @param {Options} [options] */
export async function enter(url, user, { keyStore = memoryStore(), prepare, beginsAnew, ...options } = {}) {
  /** @type {Seal} */
  const seal = { close: (...given) => keys.close(...given), open: (message) => keys.open(message) };
  const chat = open(url, user, { store: memoryStore(), seal, ...options });
  prepare?.(chat);
  const keys = openSeal(chat, keyStore);
  chat.link.subscribe(({ state }) => state === "closed" && keys.stop());
  await isLive(chat);
  if (beginsAnew) await until(keys.device, ({ state }) => state === "waiting").then(() => keys.beginAnew());
  await until(keys.device, ({ state }) => state === "active");
  return { user, chat, keys, keyStore };
}

/** Uses the link of a bot, as `rookery-bot join` does. @param {string} url @param {string} link @param {Options} [options] */
export async function joinAsBot(url, link, options) {
  const [secret, access, proof] = link.split("#bot/")[1].split("/");
  const device = `${access === "write" ? "writer" : "bot"}-${randomBytes(12).toString("hex")}`;
  const key = randomBytes(32).toString("hex");
  const { bot, token } = await Object(new Nodes(url)).call("POST /v1/bot/join", { secret, key, device });
  // The library takes the name of its device from a stored session.
  const store = memoryStore();
  await store.write([{ table: "self", key: "session", row: ["session", { user: bot.user, device, token, urls: [] }] }]);
  const client = await enter(url, bot.user, { store, login: undefined, ...options });
  if (proof) await client.keys.checkProof(bot.owner, proof);
  return client;
}
