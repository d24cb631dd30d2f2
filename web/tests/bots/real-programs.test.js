// Tests with unmodified programs that were written for Telegram or Slack, and a person in the web chat.
// `BOT_PYTHON` names a Python with the packages of `programs/requirements.txt`.

import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { BotProcess, skip as noBot } from "../support/bot-process.js";
import { assertAbsent, browserTest, messages, ready, say } from "../support/browser.js";
import { filesWith } from "../support/disk-search.js";
import { becomes, eventually } from "../support/eventually.js";
import { joinByLink } from "../support/invitations.js";
import { lacking, startServer } from "../support/programs.js";

const python = process.env.BOT_PYTHON;
const skip = noBot || (!python && "BOT_PYTHON is not set") || lacking("prometheus-alertmanager");
const source = (name) => fileURLToPath(new URL(`programs/${name}`, import.meta.url));
const LIBRARIES = {
  grammy: [process.execPath, source("grammy-bot.js")],
  ptb: [python, source("ptb_bot.py")],
  aiogram: [python, source("aiogram_bot.py")],
};
const TABLE = "Filesystem  Use%  Mounted on\n/dev/*sda*   96%  /<b>wolpertinger</b>";

const button = (page, name) => page.getByRole("button", { name, exact: true });
const row = (page, text) => messages(page).filter({ hasText: text }).last();

/** Creates a bot on the screen, as a member of the open group. Returns its link. */
async function addBot(page, user) {
  await page.locator("talk-view .identity").click();
  await button(page, "Add a bot").click();
  await page.getByLabel("User name").fill(user);
  await button(page, "Create bot").click();
  const command = await becomes(() => page.locator("bots-sheet output").textContent(), /#bot\//);
  await page.reload();
  await ready(page);
  return command.split("'")[1];
}

async function fireAlert(bot) {
  const { id, hook } = bot.chat("Family");
  const { api, token } = bot.overview;
  const telegram = { api_url: api, bot_token: token, chat_id: id };
  const receivers = [{ name: "all", telegram_configs: [telegram], slack_configs: [{ api_url: hook }] }];
  const [config, port] = [join(bot.folder, "alertmanager.yml"), bot.port + 1];
  await writeFile(config, JSON.stringify({ route: { receiver: "all", group_wait: "0s" }, receivers }));
  const options = [`--config.file=${config}`, `--storage.path=${bot.folder}/alerts`, "--cluster.listen-address="];
  const server = await startServer(
    "prometheus-alertmanager",
    [...options, `--web.listen-address=127.0.0.1:${port}`],
    port,
  );
  const body = JSON.stringify([{ labels: { alertname: "DiskFull", host: "wolpertinger<1>" } }]);
  const request = { method: "POST", body, headers: { "content-type": "application/json" } };
  await eventually(async () => (await fetch(`http://127.0.0.1:${port}/api/v2/alerts`, request)).ok);
  return server;
}

async function sendAlerts(page, bot, cleanups) {
  await bot.succeed(["send", "Family"], `${TABLE}\n`);
  const table = row(page, "Filesystem").locator("pre");
  await becomes(() => table.innerText(), TABLE);
  const size = page.viewportSize();
  await page.setViewportSize({ width: 320, height: 640 });
  // Wrapped lines would mix the columns.
  await eventually(() => table.evaluate((pre) => pre.scrollWidth > pre.clientWidth));
  await page.setViewportSize(size);

  await bot.serve();
  const alertmanager = await fireAlert(bot);
  cleanups.push(alertmanager.stop);
  await row(page, "Alerts Firing").getByText("host = wolpertinger<1>").waitFor();
  await row(page, "[FIRING:1]").getByText("DiskFull wolpertinger<1>").waitFor();
  await alertmanager.stop();

  const address = bot.chat("Family").hook.replace("http://", "");
  const urls = [`json://${address}`, `mmost://${address.replace("/hooks", "")}`];
  await promisify(execFile)(join(dirname(python), "apprise"), [
    "--title",
    "Backup",
    "--body",
    "wolpertinger *saved*",
    ...urls,
  ]);
  await becomes(() => messages(page).filter({ hasText: "wolpertinger *saved*" }).count(), 2);
}

/** Uses a bot of a library in the open direct chat. */
async function useLibrary(page, name, photo) {
  await say(page, `/status ${name.length}`);
  await row(page, `${name} wolpertinger ${name.length}`).locator("strong", { hasText: name }).waitFor();
  await button(page, `Open ${name}`).click();
  await page.locator(".toast").getByText(`${name} has opened`).waitFor();
  await row(page, `${name}: open by Ann`).waitFor();
  await assertAbsent(button(page, `Open ${name}`));

  const sent = await page.locator("talk-list").evaluate(
    async ({ chat }, bytes) => {
      const message = await chat.talk("u:alerts").sendFile(new Blob([Uint8Array.from(bytes)], { type: "image/png" }));
      const file = await chat.openFile(message);
      return [...new Uint8Array(await file.arrayBuffer())];
    },
    [...photo],
  );
  const hash = createHash("sha256").update(Buffer.from(sent)).digest("hex");
  const picture = row(page, `${name} got ${hash}`).locator("img");
  await eventually(() => picture.evaluateAll((all) => all.some(({ naturalWidth }) => naturalWidth === 40)));
}

browserTest(
  "alerts, and bots of three libraries, reach a person on a closed server",
  async (visit) => {
    const invitation = await visit.cluster.command("invite", "--group", "Family");
    const ann = await (await visit.profile()).newPage();
    await joinByLink(ann, invitation.trim(), "Ann", { password: "correct horse" });
    await ann.locator("talk-view .identity").getByText("Family").waitFor();
    const bot = await BotProcess.join(await addBot(ann, "alerts"));
    const cleanups = [() => bot.remove()];
    try {
      await sendAlerts(ann, bot, cleanups);
      const photo = await ann.screenshot({ clip: { x: 0, y: 0, width: 40, height: 30 } });
      const path = join(bot.folder, "my photo.png");
      await writeFile(path, photo);
      await ann.evaluate(() => (location.hash = "u:alerts"));
      await ann.locator("talk-view .identity .bot-mark").waitFor();
      for (const [name, [program, script]] of Object.entries(LIBRARIES)) {
        const given = [script, bot.overview.api, bot.overview.token, path];
        const child = spawn(program, given, { stdio: "inherit", env: {} });
        cleanups.push(() => child.kill("SIGKILL"));
        await useLibrary(ann, name, photo);
        child.kill("SIGKILL");
        // The library may not have confirmed its last update.
        await bot.call("deleteWebhook", { drop_pending_updates: true });
      }
    } finally {
      for (const cleanup of cleanups.reverse()) await cleanup();
    }
    for (const word of ["wolpertinger", "Open ptb", "has opened"])
      assert.equal(await filesWith(visit.cluster.data, word), 0);
    assert.notEqual(await filesWith(visit.cluster.data, "Family"), 0, "the search must find clear text");
  },
  { skip, auth: 'invite = "users"' },
);
