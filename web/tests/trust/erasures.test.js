// Situations in which a node withholds erasures, or lies about its time. Each runs against both libraries.

import assert from "node:assert/strict";
import { test } from "node:test";
import { start } from "../../client/tests/cluster.js";
import { BotProcess, skip as noBot } from "../support/bot-process.js";
import { enter } from "../support/encrypted-clients.js";
import { becomes, eventually } from "../support/eventually.js";
import { WebDevice } from "./devices.js";
import { Relay } from "./relay.js";
import { reads, testBothLibraries } from "./world.js";

const HOUR = 3_600_000;

/** Returns the lies of a node whose time is ahead. */
function timeAhead(lead) {
  const shift = (value) => value?.server_time_ms && (value.server_time_ms += lead);
  return { frame: ({ d }) => shift(d), answer: (_, json) => shift(json) };
}

testBothLibraries({
  async "the time of a node ends only messages whose sender has set a timer, with their edits"({ people }, Own) {
    const [ann, bob] = await people(Own, WebDevice);
    const talk = bob.chat.talk(ann.conv);
    ann.relay.changeMessages((d) => (d.ttl_s = d.ttl_s ? undefined : 60));
    await talk.edit(await talk.send({ body: "fleeting", ttl: 3_600 }), "fleeting edit");
    await talk.edit(await talk.send("lasting"), "lasting edit");
    await reads(ann, bob.conv, await bob.send(ann.conv, "last"), "last");
    await ann.stop();
    assert.match(await ann.stored(), /fleeting edit/);

    Object.assign(ann.relay, timeAhead(2 * HOUR));
    await ann.start();
    await eventually(async () => !(await ann.stored()).includes("fleeting"));
    assert.match(await ann.stored(), /"lasting"/);
    assert.match(await ann.stored(), /"lasting edit"/);
  },

  async "a new device learns an erasure that the node hides, without the message"({ people, another }, Own, Other) {
    const [ann, bob] = await people(Other, WebDevice);
    const talk = bob.chat.talk(ann.conv);
    const sent = await talk.send("fleeting");
    await reads(ann, bob.conv, sent.mid, "fleeting");
    await talk.erase(sent);
    await bob.send(ann.conv, "last");
    await eventually(() => ann.knowsErasure(bob.conv, sent.mid));

    const laptop = await another(Own, ann, {
      frame: (frame) => frame.n && frame.d?.mid === sent.mid && Object.assign(frame, { ev: "none", d: {} }),
      answer: (_, json) => (json.messages &&= json.messages.filter(({ mid }) => mid !== sent.mid)),
    });
    await eventually(() => laptop.knowsErasure(bob.conv, sent.mid));
  },
});

test("a bot deletes a disappearing message and its edit without the event", { skip: noBot }, async (t) => {
  const cluster = await start(1);
  const [relay, ann] = await Promise.all([new Relay(cluster.urls[0]).start(), enter(cluster.urls, "ann")]);
  const bot = await BotProcess.create();
  t.after(() => Promise.all([bot.remove(), ann.chat.close()]).finally(() => (relay.stop(), cluster.stop())));
  const { url } = await ann.chat.call("POST /v1/bots", { user: "helper", access: "read" });
  await bot.succeed(["join", url.replace(new URL(url).origin, relay.url)]);
  await bot.serve();
  const talk = ann.chat.talk("u:helper");
  await talk.edit(await talk.send({ body: "fleeting", ttl: 3_600 }), "fleeting edit");
  await talk.send("lasting");
  const texts = async () =>
    (await bot.call("getUpdates", {})).result.flatMap((each) => (each.message ?? each.edited_message)?.text ?? []);
  await becomes(texts, ["fleeting", "fleeting edit", "lasting"]);
  await bot.server.stop();
  Object.assign(relay, timeAhead(2 * HOUR));
  await bot.serve();
  await becomes(texts, ["lasting"]);
});
