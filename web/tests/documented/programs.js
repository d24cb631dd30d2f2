// Programs from the README of the last release, with types for their parameters. `tsc` checks them, and nothing runs them.

import { fileOf, openChat, openConnection, sendOnce } from "rookery";
import { openEncryptedChat } from "rookery/encryption";
import { fileStore } from "rookery/node";

/** @import { Chat, ConnectionOptions, Conv, Login, Message } from "rookery" */

/** @param {string} url @param {(lines: string[]) => void} show */
export function hello(url, show) {
  const chat = openChat({ url, login: { user: "ann", password: "correct horse", register: true } });
  const talk = chat.talk("u:bob");
  talk.messages.subscribe((messages) => show(messages.map((m) => `${m.from}: ${m.body} (${m.state})`)));
  talk.send("hello");
}

/** @param {Chat} chat @param {Message} message */
export async function pictureOf(chat, message) {
  const { w, h, text } = fileOf(message) ?? {};
  const image = new Image(w, h);
  image.alt = text ?? "Photo";
  image.src = await chat.fileUrl(message);
  return image;
}

/** @param {string} url @param {string} user @param {string} password */
export async function encryptedBot(url, user, password) {
  const { chat, ready, messages } = openEncryptedChat({
    url,
    WebSocket,
    login: { user, password },
    store: fileStore(`${user}/chat`),
    keyStore: fileStore(`${user}/keys`),
    neverClearText: true,
    stream: true,
  });
  process.once("SIGTERM", () => chat.close());
  await ready;
  for await (const { conv, mid, kind, body, client } of messages) {
    if (kind !== "text" || /** @type {any} */ (client)?.unencrypted) continue;
    await sendOnce(chat.talk(conv), { body: `You said: ${body}`, replyTo: mid }, `echo-${mid}`);
  }
}

/** @param {ConnectionOptions & { login: { user: string } }} options */
export async function echo(options) {
  const connection = openConnection(options);
  for await (const { ev, d, n } of connection) {
    if (ev === "message" && d.from !== options.login.user) {
      await connection.send(/** @type {Conv} */ (d.conv), {
        body: `You said: ${d.body}`,
        replyTo: d.mid,
        cid: `echo-${d.mid}`,
      });
    }
    if (n) connection.ack(n);
  }
}

/** @param {string} url */
export const startEcho = (url) =>
  echo({ url, device: "bot-1", login: { user: "echo", password: "correct horse", register: true } });

/** @param {string} url @param {(why: string) => Promise<{ token: string }>} getToken */
export const enterByToken = (url, getToken) =>
  openChat({ url, login: { token: async (why) => (await getToken(why)).token } });

/** @param {string} url @param {Login} login */
export const enterEncrypted = (url, login) => openEncryptedChat({ url, login, neverClearText: true });

/** @param {string} url @param {Login} login @param {(...values: unknown[]) => Promise<any>} sql */
export const enterWithOwnStore = (url, login, sql) =>
  openChat({
    url,
    login,
    store: {
      read: (table, { from, to, newestFirst, limit = -1 }) => sql(table, from, to, newestFirst, limit),
      async write(rows) {
        for (const { table, key, row } of rows) await sql(table, key, row);
      },
      erase: () => sql(),
    },
  });
