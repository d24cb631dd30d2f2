// Tests of the promises of `rookery-bot`, with real nodes and clients of the library.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { rm, truncate, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { memoryStore } from "../../client/rookery.js";
import { isLive, open, start, until } from "../../client/tests/cluster.js";
import { BotProcess, skip } from "../support/bot-process.js";
import { enter } from "../support/encrypted-clients.js";
import { eventually } from "../support/eventually.js";

let cluster;
before(async () => (cluster = !skip && (await start(3, "", { shards: 4 }))));
after(() => cluster && cluster.stop());

async function person(t, user, options) {
  const client = await enter(cluster.urls, user, options);
  t.after(() => client.chat.close());
  return client;
}

/** Creates an owner, a member, their group and a bot in it. */
async function family(t, name, access) {
  const [owner, member] = await Promise.all([person(t, `${name}-owner`), person(t, `${name}-member`)]);
  const { conv } = await owner.chat.createGroup("Family", [member.user]);
  const { url } = await owner.chat.call("POST /v1/bots", { user: name, access, groups: [conv.slice(2)] });
  const bot = await BotProcess.join(url);
  t.after(() => bot.remove());
  return { owner, member, conv, bot, link: url };
}

const post = (url, body, headers) => fetch(url, { method: "POST", body, headers });
const textsOf = (all, user) => all.filter(({ from, kind }) => from === user && kind === "text").map(({ body }) => body);

/** Waits for the last text of a user, and returns all of them. */
const received = async ({ chat }, conv, user, last) =>
  textsOf(await until(chat.talk(conv).messages, (all) => textsOf(all, user).at(-1) === last), user);

/** Waits for an update with a text, and returns the texts of all unconfirmed ones. */
const updatesUntil = (bot, last) =>
  eventually(async () => {
    const texts = (await bot.call("getUpdates", { timeout: 1 })).result.map(({ message }) => message?.text);
    return texts.includes(last) && texts;
  });

test("messages and updates arrive once and in order across kill -9 and an outage", { skip }, async (t) => {
  const { owner, member, conv, bot } = await family(t, "steady", "read");
  await bot.serve();
  const [alerts, commands] = [[], []];
  const alert = async () => {
    const text = `alert ${alerts.length}`;
    alerts.push(text);
    // The first answer can be lost with the process, so the caller repeats its request.
    const attempt = () => post(bot.chat("Family").hook, text, { "idempotency-key": text }).catch(() => undefined);
    await eventually(async () => (await attempt())?.ok);
    assert.equal(await (await attempt().then((again) => again ?? eventually(attempt))).text(), "ok");
  };
  const command = () => owner.chat.talk(conv).send(commands[commands.push(`/do ${commands.length}`) - 1]);
  const crash = async () => {
    await bot.server.stop("SIGKILL");
    await bot.serve();
  };
  const traffic = async () => {
    for (let i = 0; i < 4; i++) await Promise.all([alert(), command()]);
  };
  // The bot is killed while the first, the second and the third of further alerts is on its way.
  for (const step of [1, 2, 3]) {
    const count = alerts.length + step;
    await Promise.all([traffic(), eventually(() => alerts.length >= count).then(crash)]);
  }
  await Promise.all([traffic(), cluster.kill(cluster.urls[0])]);

  await cluster.down();
  await crash();
  for (let i = 0; i < 20; i++) await alert();
  await bot.server.stop("SIGKILL");
  const { code, output } = await bot.run(["send", "Family", "--wait", "0", "last"]);
  assert.equal(code, 75, output);
  assert.equal((await bot.run(["send", "Family", "deploy", "-h"])).code, 2);
  await cluster.up();
  for (const { chat } of [owner, member]) chat.reconnect();
  await command();
  await bot.serve();
  await eventually(async () => (await bot.call("getUpdates")).result.length === commands.length);
  await crash();
  assert.deepEqual(await updatesUntil(bot, commands.at(-1)), commands);
  assert.deepEqual(await received(member, conv, "steady", "last"), [...alerts, "last"]);

  const newest = (await bot.call("getUpdates", { offset: -1 })).result;
  await bot.call("getUpdates", { offset: newest[0].update_id + 1 });
  await crash();
  assert.deepEqual((await bot.call("getUpdates")).result, []);
});

test("clear text, strangers and new keys do not pass", { skip }, async (t) => {
  const { owner, member, bot } = await family(t, "door", "read");
  const [stranger, script] = [await person(t, "stranger"), open(cluster.urls, "script", { store: memoryStore() })];
  t.after(() => script.close());
  await isLive(script);
  assert.match((await bot.run(["send", "@script", "secret"])).output, /has no keys/);
  await bot.serve();
  await stranger.chat.talk("u:door").send("/open stranger");
  await assert.rejects(stranger.chat.createGroup("Family", ["door"]), { code: "forbidden" });
  await owner.chat.call("POST /v1/messages", { to: "u:door", body: "/open clear" });
  await owner.chat.talk("u:door").send("/open owner");
  assert.deepEqual(await updatesUntil(bot, "/open owner"), ["/open owner"]);

  // Somebody with the password of a member begins a new chain. The bot has never heard from that member.
  await member.chat.close();
  const thief = await person(t, member.user, { beginsAnew: true });
  await thief.chat.talk("u:door").send("/open new keys");
  await until(owner.chat.talk("u:door").messages, (all) => all.at(-1)?.body.includes(`trust @${member.user}`));
  assert.deepEqual(await updatesUntil(bot, "/open owner"), ["/open owner"]);
  const trust = ["trust", `@${member.user}`];
  for (const wrong of [[], ["12345"]]) assert.match((await bot.run([...trust, ...wrong])).output, /has new keys/);
  const { number } = await thief.keys.contact("door");
  assert.match(await bot.succeed([...trust, number]), /passed on: 1/);
  assert.deepEqual(await updatesUntil(bot, "/open new keys"), ["/open owner", "/open new keys"]);
  assert.deepEqual((await script.call("GET /v1/messages", {})).messages, []);
});

test("a bot that only writes sends files, gets no message of its group, and joins again", { skip }, async (t) => {
  const { owner, member, conv, bot, link } = await family(t, "cron", "write");
  const [path, content] = [join(bot.folder, "Bericht ä.bin"), randomBytes(300_000)];
  await writeFile(path, content);
  const sends = [1, 2, 3].map(() => bot.succeed(["send", "family", "--file", path, "--id", "report", "Today"]));
  await Promise.all(sends);
  await bot.succeed(["send", "Family"], Buffer.from("gr\xf6\xdfe\r\n", "latin1"));
  await received(member, conv, "cron", "größe");
  const [file, ...others] = member.chat.talk(conv).messages.value.filter(({ kind }) => kind === "media");
  const { name, text } = JSON.parse(file.body);
  assert.deepEqual([name, text, others], ["Bericht ä.bin", "Today", []]);
  assert.deepEqual(Buffer.from(await (await member.chat.openFile(file)).arrayBuffer()), content);

  await member.chat.talk(conv).send("among people");
  await member.chat.talk("u:cron").send("direct");
  await bot.serve();
  assert.deepEqual(await updatesUntil(bot, "direct"), ["direct"]);

  const other = await BotProcess.join((await owner.chat.call("POST /v1/bots/{user}/link", { user: "cron" })).url);
  t.after(() => other.remove());
  await eventually(() => bot.server.child.exitCode === 1);
  await bot.server.stop();
  assert.match(bot.server.output(), /has joined on another machine/);
  assert.match((await bot.run(["join", link])).output, /new link/);
  const { chats } = JSON.parse(await other.succeed(["chats", "--json"]));
  const ids = (all) => all.map(({ id }) => id);
  assert.deepEqual(ids(chats), ids(bot.overview.chats));
  assert.ok(ids(chats).every((id) => Math.abs(id) < 1e12));
  await other.succeed(["send", "Family", "with new keys"]);
  await received(member, conv, "cron", "with new keys");
});

test("Telegram's methods work, and wrong requests get a refusal", { skip }, async (t) => {
  const { member, conv, bot } = await family(t, "strict", "write");
  await bot.serve();
  const { id: chat_id, hook } = bot.chat("Family");
  const { api, token } = bot.overview;
  const keyboard = (text) => ({ inline_keyboard: [[{ text, callback_data: "x" }]] });
  const query = new URLSearchParams({ chat_id, text: "by GET", reply_markup: JSON.stringify(keyboard("One")) });
  const { message_id } = (await (await fetch(`${api}/bot${token}/sendMessage?${query}`)).json()).result;
  await bot.call("editMessageReplyMarkup", { chat_id, message_id, reply_markup: keyboard("Two") });
  const { messages } = member.chat.talk(conv);
  await until(messages, (all) => all.at(-1)?.body === "by GET" && all.at(-1).buttons?.[0][0].text === "Two");
  assert.equal((await bot.call("deleteMessage", { chat_id, message_id })).result, true);
  await until(messages, (all) => !all.some(({ body }) => body === "by GET"));

  const form = (bytes) => {
    const data = new FormData();
    data.set("chat_id", chat_id);
    data.set("document", new Blob([bytes]), "notes.txt");
    return data;
  };
  const { document } = (await bot.call("sendDocument", form("notes"))).result;
  assert.ok((await bot.call("sendDocument", { chat_id, document: document.file_id })).ok);
  const { file_path } = (await bot.call("getFile", { file_id: document.file_id })).result;
  assert.equal(await (await fetch(`${api}/file/bot${encodeURIComponent(token)}/${file_path}`)).text(), "notes");

  for (const [method, parameters, code, description] of [
    ["sendInvoice", {}, 400, /method not found: "sendInvoice" is not supported/],
    ["sendMessage", { chat_id, text: "1.5", parse_mode: "MarkdownV2" }, 400, /can't parse entities.*offset 1/],
    ["sendMessage", { chat_id: 5, text: "x" }, 400, /^Bad Request: chat not found$/],
    ["sendMessage", { chat_id, text: "x".repeat(30_000) }, 400, /message is too long/],
    ["sendMessage", { chat_id, text: "x".repeat(3e6) }, 413, /256 KiB/],
    ["sendDocument", form(Buffer.alloc(52 << 20)), 413, /50 MiB/],
    ["sendPhoto", { chat_id, photo: "http://127.0.0.1:1/a.png" }, 400, /loads no addresses/],
    ["editMessageText", { chat_id, message_id: 999, text: "x" }, 400, /message to edit not found/],
  ]) {
    const answer = await bot.call(method, parameters);
    assert.deepEqual([answer.ok, answer.error_code], [false, code], answer.description);
    assert.match(answer.description, description);
  }
  assert.equal((await fetch(`${api}/bot${token}0/getMe`)).status, 401);
  assert.equal((await post(`${hook}0`, "x")).status, 404);
  assert.equal((await post(hook, " \n")).status, 400);
  assert.equal((await post(hook, "x".repeat(3e6))).status, 413);
  assert.match((await bot.run(["serve"])).output, /already served/);

  // Bodies without a declared size: a text, a field of a form, and a file.
  const before = await bot.memory("VmHWM");
  const part = '--b\r\nContent-Disposition: form-data; name="document"';
  for (const [url, head] of [
    [hook, ""],
    [`${api}/bot${token}/sendDocument`, `${part}\r\n\r\n`],
    [`${api}/bot${token}/sendDocument`, `${part}; filename="a"\r\n\r\n`],
  ]) {
    const body = ReadableStream.from([Buffer.from(head), ...Array(64).fill(Buffer.alloc(1 << 20, "x"))]);
    const headers = { "content-type": "multipart/form-data; boundary=b" };
    assert.equal((await fetch(url, { method: "POST", body, headers, duplex: "half" })).status, 413);
  }
  const growth = (await bot.memory("VmHWM")) - before;
  assert.ok(growth < 16, `the memory has grown by ${growth} MiB`);

  // A sparse file stands for a queue full of files.
  const filler = join(bot.folder, "spool", "filler");
  await writeFile(filler, "");
  await truncate(filler, 1 << 30);
  const full = await post(`${api}/bot${token}/sendDocument`, form("more"));
  const { description, parameters } = await full.json();
  assert.deepEqual([full.status, full.headers.get("retry-after"), parameters], [429, "10", { retry_after: 10 }]);
  assert.match(description, /the queue is full/);
  await rm(filler);
  assert.ok((await bot.call("sendDocument", form("more"))).ok);
});
