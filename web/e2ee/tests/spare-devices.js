// Devices for the tests of spare keys, on a node that starts and stops with the test file.

import { after, afterEach, before } from "node:test";
import { memoryStore } from "../../client/rookery.js";
import { isLive, open, skip, start, until } from "../../client/tests/cluster.js";
import { codeLogin, createCode, openSeal } from "../seal.js";

export let cluster;
const ends = [];

before(async () => {
  if (!skip) cluster = await start(1);
});
afterEach(() => Promise.all(ends.splice(0).map((end) => end())));
after(() => cluster?.stop());

/** Opens a new device. `lie` changes the answers of the node. */
export async function enter(user, { code, lie = (_, answer) => answer, library = openSeal } = {}) {
  const [url] = cluster.urls;
  const seal = { close: (...given) => encryption.close(...given), open: (message) => encryption.open(message) };
  const chat = open(url, user, {
    store: memoryStore(),
    seal,
    ...(code && { login: await codeLogin(url, user, code) }),
  });
  const call = chat.call.bind(chat);
  chat.call = async (name, given) => lie(name, await call(name, given));
  const encryption = library(chat, memoryStore());
  ends.push(() => {
    encryption.stop();
    return chat.close();
  });
  await isLive(chat);
  await until(encryption.device, ({ state }) => state !== "starting");
  const chain = async () => (await call("GET /v1/users/{user}/devices", { user })).entries;
  return { chat, encryption, chain, device: chat.me.value.device };
}

export async function enterWithCode(user) {
  const device = await enter(user);
  const code = await createCode();
  return { ...device, code, name: await device.encryption.addSpare({ code }) };
}
