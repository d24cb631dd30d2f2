// Measures `rookery-bot` against one node: `node tools/bot-speed.js [messages]`. `ROOKERY` and `ROOKERY_BOT` name the programs.

import { readFile } from "node:fs/promises";
import { PRODUCT, start } from "../client/tests/cluster.js";
import { BotProcess } from "../tests/support/bot-process.js";
import { enter } from "../tests/support/encrypted-clients.js";

/** Number of runs for each median. */
const RUNS = 51;
/** Number of requests at the same time while the bot fills its folder. */
const AT_ONCE = 32;

/** Returns the median time of some work, in milliseconds. @param {() => Promise<unknown>} work */
async function median(work) {
  const times = [];
  for (let run = 0; run < RUNS; run++) {
    const started = performance.now();
    await work();
    times.push(performance.now() - started);
  }
  return times.sort((a, b) => a - b)[RUNS >> 1]?.toFixed(1);
}

/** Sends a message as a Telegram bot does, whose texts stay in the folder. @param {BotProcess} bot */
async function post(bot) {
  const answer = await bot.call("sendMessage", { chat_id: bot.chat("Family").id, text: "disk at 96 % ".repeat(8) });
  if (answer.error_code === 429) await new Promise((resolve) => setTimeout(resolve, 1_000)).then(() => post(bot));
  else if (!answer.ok) throw new Error(answer.description);
}

/** Returns the processor time of `serve` so far, in milliseconds. @param {BotProcess} bot */
const processorTime = async (bot) => parseInt(await readFile(`/proc/${bot.server?.child.pid}/schedstat`, "utf8")) / 1e6;

const total = Number(process.argv[2] ?? 100_000);
const cluster = await start(1, "", PRODUCT);
const url = /** @type {string} */ (cluster.urls[0]);
const { chat } = await enter(url, "ann");
const { conv } = await chat.createGroup("Family", []);
const created = await chat.call("POST /v1/bots", { user: "alerts", groups: [conv.slice(2)] });
await chat.close();
const bot = await BotProcess.join(created.url);
try {
  let sent = 0;
  for (const goal of [100, 1_000, total]) {
    await bot.serve();
    const fill = async () => {
      while (sent++ < goal) await post(bot);
    };
    await Promise.all(Array.from({ length: AT_ONCE }, fill));
    await bot.succeed(["send", "Family", "--wait", "3600", "the queue is empty"]);
    const before = await processorTime(bot);
    const [request, resident] = [await median(() => post(bot)), (await bot.memory("VmRSS")).toFixed(1)];
    const processor = (((await processorTime(bot)) - before) / RUNS).toFixed(1);
    await bot.server?.stop("SIGTERM");
    const send = await median(() => bot.succeed(["send", "Family", "disk at 96 %"]));
    console.log(
      `after ${goal} messages: send ${send} ms, sendMessage ${request} ms (${processor} ms in the bot), idle serve ${resident} MiB`,
    );
  }
} finally {
  await bot.remove();
  await cluster.stop();
}
