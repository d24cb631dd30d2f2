"""A bot with aiogram. Arguments: address of the API, token, path of a photo."""

import hashlib
import sys

from aiogram import Bot, Dispatcher, F
from aiogram.client.session.aiohttp import AiohttpSession
from aiogram.client.telegram import TelegramAPIServer
from aiogram.filters import Command
from aiogram.types import BotCommand, FSInputFile, InlineKeyboardButton, InlineKeyboardMarkup

api, token, photo = sys.argv[1:]
bot = Bot(token, session=AiohttpSession(api=TelegramAPIServer.from_base(api)))
dispatcher = Dispatcher()


@dispatcher.startup()
async def prepare():
    await bot.set_my_commands([BotCommand(command="status", description="Shows the state")])


@dispatcher.message(Command("status"))
async def status(message, command):
    await bot.get_chat(message.chat.id)
    buttons = InlineKeyboardMarkup(inline_keyboard=[[InlineKeyboardButton(text="Open aiogram", callback_data="open")]])
    await message.reply(f"*aiogram* wolpertinger {command.args}", parse_mode="Markdown", reply_markup=buttons)


@dispatcher.callback_query()
async def press(query):
    await query.answer("aiogram has opened")
    await query.message.edit_text(f"aiogram: {query.data} by {query.from_user.first_name}")


@dispatcher.message(F.photo)
async def picture(message):
    content = (await bot.download(message.photo[-1])).read()
    await message.answer_photo(FSInputFile(photo), caption=f"aiogram got {hashlib.sha256(content).hexdigest()}")


dispatcher.run_polling(bot)
