// Tests of Telegram's methods and updates, as a program and the people of its group see them.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { start, until } from "../../client/tests/cluster.js";
import { BotProcess, skip } from "../support/bot-process.js";
import { filesWith } from "../support/disk-search.js";
import { enter } from "../support/encrypted-clients.js";
import { eventually } from "../support/eventually.js";

let cluster;
before(async () => (cluster = !skip && (await start(1))));
after(() => cluster && cluster.stop());

const PNG = Buffer.from("\x89PNG\r\n\x1a\n", "latin1");

/** Creates a group of Ann and Bob with a running bot. `next` returns the next update, and confirms the earlier ones. */
async function family(t, name, access) {
  const [ann, bob] = await Promise.all(["ann", "bob"].map((user) => enter(cluster.urls, `${name}-${user}`)));
  t.after(() => Promise.all([ann.chat.close(), bob.chat.close()]));
  const { conv } = await ann.chat.createGroup("Family", [bob.user]);
  const { url } = await ann.chat.call("POST /v1/bots", { user: name, access, groups: [conv.slice(2)] });
  const bot = await BotProcess.join(url);
  t.after(() => bot.remove());
  await bot.serve();
  const chat_id = bot.chat("Family").id;
  const call = async (method, given, headers) => {
    const { ok, result, description } = await bot.call(
      method,
      given instanceof FormData ? given : { chat_id, ...given },
      headers,
    );
    assert.ok(ok, `${method}: ${description}`);
    return result;
  };
  let offset = 0;
  const next = async (allowed_updates) => {
    const update = await eventually(async () => (await call("getUpdates", { offset, timeout: 5, allowed_updates }))[0]);
    offset = update.update_id + 1;
    return update;
  };
  const shown = async ({ chat }, fits) => (await until(chat.talk(conv).messages, (all) => all.some(fits))).find(fits);
  const [annId, talk] = [bot.chat(`@${ann.user}`).id, ann.chat.talk(conv)];
  return { ann, bob, conv, talk, bot, chat_id, annId, call, next, shown };
}

function form(fields, files) {
  const all = new FormData();
  for (const [name, value] of Object.entries(fields))
    all.set(name, typeof value === "object" ? JSON.stringify(value) : value);
  for (const [name, file] of Object.entries(files))
    all.set(name, new Blob([file.endsWith(".png") ? PNG : "", file]), file);
  return all;
}

test("each kind of content arrives once, in order and encrypted, also after kill -9", { skip }, async (t) => {
  const { ann, bot, talk, chat_id, call, shown } = await family(t, "camera", "write");
  const media = ["a", "b"].map((name) => ({ type: "photo", media: `attach://${name}`, caption: `basilisk ${name}` }));
  const requests = [
    ["sendVideo", form({ chat_id, duration: 2, width: 64, height: 48, disable_notification: true }, { video: "door" })],
    ["sendAudio", form({ chat_id }, { audio: "bell.mp3" })],
    ["sendVoice", form({ chat_id }, { voice: "word.oga" })],
    ["sendMediaGroup", form({ chat_id, media }, { a: "a.png", b: "b.png" })],
    ["sendLocation", { latitude: "48.2", longitude: 16.4 }],
    ["sendPoll", { question: "basilisk?", options: ["Yes", { text: "No" }] }],
  ];
  const sendAll = async () => {
    const results = [];
    for (const [method, given] of requests) results.push(await call(method, given, { "idempotency-key": method }));
    return results;
  };
  await cluster.down();
  await sendAll();
  await bot.server.stop("SIGKILL");
  await cluster.up();
  ann.chat.reconnect();
  await bot.serve();
  const [video, audio, voice, album, place, poll] = await sendAll();
  assert.deepEqual(
    [video.video.duration, !!audio.audio, !!voice.voice, place.location.latitude],
    [2, true, true, 48.2],
  );
  assert.deepEqual([album.map(({ caption }) => caption), poll.poll.options.length], [["basilisk a", "basilisk b"], 2]);

  await shown(ann, ({ poll }) => poll?.question === "basilisk?");
  const all = talk.messages.value.filter(({ from, change }) => from === "camera" && !change);
  const files = all.slice(0, 5).map(({ body }) => JSON.parse(body));
  const forms = files.map(({ type, wave }) => (wave ? "voice" : type));
  assert.deepEqual([forms, all.length], [["video/mp4", "audio/mpeg", "voice", "image/png", "image/png"], 7]);
  assert.deepEqual([all[0].client, all[4].client], [{ quiet: true }, { ...all[3].client, place: 1 }]);
  assert.ok(/^📍 .*mlat=48.20000&mlon=16.40000/.test(all[5].body) && !all[5].spans);

  const { message_id } = album[0];
  await call("editMessageMedia", form({ chat_id, message_id, media: media[1] }, { b: "c.png" }));
  await call("editMessageCaption", { message_id, caption: " basilisk c\n" });
  const edited = await shown(ann, ({ body }) => body.includes('"basilisk c"'));
  assert.match(await (await ann.chat.openFile(edited)).text(), /c\.png$/);
  await call("setMessageReaction", { message_id, reaction: [{ type: "emoji", emoji: "👍" }] });
  await call("pinChatMessage", { message_id });
  await shown(ann, ({ mid, reactions }) => mid === edited.mid && reactions[0]?.emoji === "👍");
  await until(talk.pins, ([pin]) => pin?.message.mid === edited.mid);
  await call("unpinChatMessage");
  await until(talk.pins, (pins) => !pins.length);
  assert.equal(await filesWith(cluster.data, "basilisk"), 0);

  for (const [method, given] of [
    ["sendPoll", { question: "x".repeat(30_000), options: ["a", "b"] }],
    ["sendMediaGroup", { media: Array(11).fill(media[0]) }],
    ["sendLocation", { latitude: 91, longitude: 0 }],
    ["editMessageCaption", { message_id, caption: "x".repeat(30_000) }],
  ])
    assert.equal((await bot.call(method, { chat_id, ...given })).error_code, 400, method);
});

test("updates have the fields of Telegram, and no gone message is copied", { skip }, async (t) => {
  const { ann, bob, conv, talk, bot, chat_id, annId, call, next, shown } = await family(t, "helper", "read");
  await talk.sendFile(new Blob(["sound"], { type: "audio/ogg" }), { voice: { ms: 2_000, wave: [9] } });
  assert.equal((await next()).message.voice.duration, 2);
  const greeting = await bob.chat.talk(conv).send("Moin");
  const { message_id } = (await next()).message;
  await bob.chat.talk(conv).edit(greeting, "Guten Morgen");
  assert.equal((await next()).edited_message.text, "Guten Morgen");
  await talk.send({ body: "/translate", replyTo: greeting.mid });
  assert.equal((await next()).message.reply_to_message.text, "Guten Morgen");

  const copy = { chat_id: annId, from_chat_id: chat_id, message_id };
  assert.equal((await call("forwardMessage", copy)).forward_origin.sender_user.username, bob.user);
  await until(
    ann.chat.talk("u:helper").messages,
    (all) => all.at(-1)?.client?.forwarded && all.at(-1).body === "Guten Morgen",
  );
  await bob.chat.talk(conv).erase(greeting);
  await bob.chat.talk(conv).send({ body: "brief", ttl: 5 });
  const brief = { ...copy, message_id: (await next()).message.message_id };
  assert.equal((await bot.call("copyMessage", copy)).description, "Bad Request: message to copy not found");
  assert.equal((await bot.call("pinChatMessage", { chat_id, message_id })).error_code, 400);
  await eventually(async () => !(await bot.call("setMessageReaction", { ...brief, chat_id })).ok);
  assert.equal((await bot.call("forwardMessage", brief)).error_code, 400);

  const keyboard = [["Tea", { text: "Here", request_location: true }]];
  await call("sendMessage", { text: "Which?", reply_markup: { keyboard } });
  const question = await shown(ann, ({ body }) => body === "Which?");
  assert.deepEqual(await talk.press(question, question.buttons[0][0].data), { text: "", alert: false });
  const { text, chat, from } = (await next()).message;
  assert.deepEqual([text, chat.id, from.id, question.buttons[0].length], ["Tea", chat_id, annId, 1]);
  assert.match(bot.server.output(), /button left out.*Here/);

  await call("sendPoll", { question: "When?", options: ["Now", "Later"] });
  await talk.vote(await shown(ann, ({ poll }) => poll), [1]);
  assert.deepEqual([(await next()).poll_answer.option_ids, (await next()).poll.total_voter_count], [[1], 1]);
  await talk.closePoll(await shown(ann, ({ poll }) => poll));
  assert.equal((await next()).poll.is_closed, true);
  const stopped = await call("sendPoll", { question: "Where?", options: ["Here", "There"] });
  await call("stopPoll", { message_id: stopped.message_id });
  await shown(ann, ({ poll }) => poll?.closed?.by === "helper");

  assert.deepEqual(
    (await call("getChatAdministrators")).map(({ user }) => user.id),
    [annId],
  );
  await talk.remove(bob.user);
  const { old_chat_member: was, new_chat_member: is } = (await next(["chat_member"])).chat_member;
  assert.deepEqual(
    [was.status, is.status, (await next()).message.left_chat_member.username],
    ["member", "left", bob.user],
  );
  assert.equal((await call("getChatMember", { user_id: is.user.id })).status, "left");
  await talk.remove("helper");
  assert.equal((await next()).my_chat_member.new_chat_member.status, "left");
  await ann.chat.block("helper", true);
  for (const [id, description] of [
    [chat_id, "Forbidden: bot was kicked from the group chat"],
    [annId, "Forbidden: bot was blocked by the user"],
  ])
    // A slow node refuses after the answer.
    await eventually(
      async () => (await bot.call("sendMessage", { chat_id: id, text: "x" })).description === description,
    );
});

test("a bot that only writes gets its commands and the replies to it, and nothing else", { skip }, async (t) => {
  const { ann, bob, conv, talk, bot, chat_id, call, next, shown } = await family(t, "deaf", "write");
  const secret = await bob.chat.talk(conv).send("among people");
  await talk.send("/other@somebody");
  await talk.send({ body: "no bot is meant", replyTo: secret.mid });
  const command = await talk.send({ body: "/translate@deaf", replyTo: secret.mid });
  const { message } = await next();
  assert.deepEqual([message.text, message.chat.id, message.reply_to_message], ["/translate@deaf", chat_id, undefined]);
  await call("sendMessage", { text: "Into what?", reply_to_message_id: `${message.message_id}` });
  const question = await shown(bob, ({ body }) => body === "Into what?");
  assert.equal(question.replyTo, command.mid);
  await bob.chat.talk(conv).send({ body: "French", replyTo: question });
  const reply = (await next()).message;
  assert.deepEqual([reply.text, reply.from.username, reply.reply_to_message.text], ["French", bob.user, "Into what?"]);
  for (const method of ["deleteMessage", "copyMessage", "pinChatMessage"]) {
    const given = { chat_id, from_chat_id: chat_id, message_id: reply.message_id };
    assert.equal((await bot.call(method, given)).error_code, 400, method);
  }
  assert.deepEqual(ann.chat.talk("u:deaf").messages.value, []);
  assert.equal(await filesWith(bot.folder, "among people"), 0);
  assert.equal(await filesWith(cluster.data, "French"), 0);

  const commands = [{ command: "help", description: "Explains" }];
  await call("setMyCommands", { commands });
  await call("deleteMyCommands", { scope: { type: "all_group_chats" } });
  await call("setMyDescription", { description: "Translates" });
  assert.deepEqual(
    [await call("getMyCommands"), await call("getMyDescription")],
    [commands, { description: "Translates" }],
  );
  assert.deepEqual(
    [(await call("getWebhookInfo")).pending_update_count, (await call("getMe")).has_main_web_app],
    [1, false],
  );
  await call("setWebhook", { url: "", drop_pending_updates: true });
  // Only the lower bound is tested, which no slow machine breaks.
  const start = performance.now();
  for (let i = 0; i < 3; i++) await call("getUpdates");
  assert.ok(performance.now() - start > 900, "a loop without a timeout is paced");

  assert.equal(await call("sendMessageDraft", { draft_id: 1, text: "thinking" }), true);
  const { dice } = await call("sendDice");
  await shown(bob, ({ body }) => body === `🎲 ${dice.value}` && dice.value >= 1 && dice.value <= 6);
  await eventually(async () => (await bot.call("leaveChat", { chat_id })).ok);
  assert.equal((await next()).my_chat_member.new_chat_member.status, "left");
});

test("a program gets Telegram's view of its files, texts and commands", { skip }, async (t) => {
  const { ann, bob, talk, bot, chat_id, annId, call, next, shown } = await family(t, "door-bell", "read");
  const direct = ann.chat.talk("u:door-bell");
  const load = async ({ file_id }) => {
    const { file_path } = await call("getFile", { file_id });
    return (await fetch(`${bot.overview.api}/file/bot${bot.overview.token}/${file_path}`)).text();
  };
  const refusal = async (method, given) => (await bot.call(method, { chat_id, ...given })).description;

  const { message_id, document: menu } = await call("sendDocument", form({ chat_id: annId }, { document: "menu" }));
  const replace = (name) => {
    const media = { type: "document", media: "attach://next" };
    return call("editMessageMedia", form({ chat_id: annId, message_id, media }, { next: name }));
  };
  const { document: invoice } = await replace("invoice");
  await call("deleteMessage", { chat_id: annId, message_id });
  const again = await call("sendDocument", { document: menu.file_id, caption: "for all" });
  assert.deepEqual([await load(menu), await load(invoice), again.document], ["menu", "invoice", menu]);
  assert.equal(
    await (await bob.chat.openFile(await shown(bob, ({ body }) => body.includes("for all")))).text(),
    "menu",
  );

  const text = ' <a href="https://birds.example/">Who</a> is <b>it</b>?\n';
  const reply_markup = { inline_keyboard: [[{ text: "Open", callback_data: "open" }]] };
  const asked = await call("sendMessage", { text, parse_mode: "HTML", reply_markup });
  const question = await shown(ann, ({ body }) => body === "Who (https://birds.example/) is it?");
  assert.deepEqual(question.spans, [[32, 2, "bold"]]);
  await talk.send({ body: "/ring@door-bell twice", replyTo: question.mid });
  const { message } = await next();
  assert.deepEqual([message.text, message.entities], ["/ring twice", [{ type: "bot_command", offset: 0, length: 5 }]]);
  const pressed = talk.press(question, "open");
  const { callback_query: query } = await next();
  await Promise.all([call("answerCallbackQuery", { callback_query_id: query.id }), pressed]);
  const link = { type: "text_link", offset: 0, length: 3, url: "https://birds.example/" };
  for (const { text, entities } of [asked, message.reply_to_message, query.message])
    assert.deepEqual([text, entities], ["Who is it?", [link, { type: "bold", offset: 7, length: 2 }]]);

  const notes = "the same line\n".repeat(10_000);
  const sent = await direct.sendFile(new File([notes], "notes.txt", { type: "text/plain" }));
  const { document, message_id: received } = (await next()).message;
  assert.deepEqual([JSON.parse(sent.body).pack, document.file_size], ["gzip", notes.length]);
  const copy = await call("sendDocument", { document: document.file_id, caption: "passed on" });
  assert.equal(JSON.parse((await shown(bob, ({ body }) => body.includes("passed on"))).body).unpacked, notes.length);
  assert.equal(await load(copy.document), notes);
  assert.equal(await call("deleteMessage", { chat_id: annId, message_id: received }), true);
  await until(direct.messages, (all) => all.find(({ mid }) => mid === sent.mid)?.erased);
  for (const { file_id } of [document, copy.document])
    assert.match(await refusal("sendDocument", { document: file_id }), /invalid file_id/);
  assert.match(await refusal("copyMessage", { from_chat_id: chat_id, message_id: copy.message_id }), /not found/);
  assert.match(await refusal("deleteMessage", { message_id: message.message_id }), /can't be deleted/);

  const large = JSON.parse((await ann.chat.talk(`u:${bob.user}`).sendFile(new Blob([Buffer.alloc(51 << 20)]))).body);
  for (const [unpacked, error] of [
    [undefined, /file is too big: a download can have 50 MiB/],
    [1_000, /unpacks to more bytes than its message states/],
  ]) {
    await direct.send({ kind: "media", body: JSON.stringify({ ...large, unpacked }) });
    const { document } = (await next()).message;
    assert.equal(document.file_size, unpacked);
    assert.match(await load(document), error);
  }

  await talk.update({ post: "admins" });
  const pin = { message_id: asked.message_id };
  await eventually(async () => /not enough rights/.test(await refusal("pinChatMessage", pin)));
});
