// A bot with grammY. Arguments: address of the API, token, path of a photo.

import { createHash } from "node:crypto";
import { Bot, InlineKeyboard, InputFile } from "grammy";

const [api, token, photo] = process.argv.slice(2);
const bot = new Bot(token, { client: { apiRoot: api } });

bot.command("status", (context) =>
  context.reply(`*grammy* wolpertinger ${context.match}`, {
    parse_mode: "MarkdownV2",
    reply_markup: new InlineKeyboard().text("Open grammy", "open"),
  }),
);

bot.callbackQuery("open", async (context) => {
  await context.answerCallbackQuery("grammy has opened");
  await context.editMessageText(`grammy: ${context.callbackQuery.data} by ${context.from.first_name}`);
});

bot.on("message:photo", async (context) => {
  const { file_path: path } = await context.getFile();
  const content = Buffer.from(await (await fetch(`${api}/file/bot${token}/${path}`)).arrayBuffer());
  const caption = `grammy got ${createHash("sha256").update(content).digest("hex")}`;
  await context.replyWithPhoto(new InputFile(photo), { caption });
});

await bot.api.setMyCommands([{ command: "status", description: "Shows the state" }]);
await bot.start();
