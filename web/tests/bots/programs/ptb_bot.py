"""A bot with python-telegram-bot. Arguments: address of the API, token, path of a photo."""

import hashlib
import sys
from pathlib import Path

from telegram import InlineKeyboardButton, InlineKeyboardMarkup
from telegram.ext import Application, CallbackQueryHandler, CommandHandler, MessageHandler, filters

api, token, photo = sys.argv[1:]


async def prepare(application):
    await application.bot.set_my_commands([("status", "Shows the state")])


async def status(update, context):
    chat = await context.bot.get_chat(update.effective_chat.id)
    await chat.send_action("typing")
    buttons = InlineKeyboardMarkup([[InlineKeyboardButton("Open ptb", callback_data="open")]])
    await update.message.reply_html(f"<b>ptb</b> wolpertinger {context.args[0]}", reply_markup=buttons)


async def press(update, _context):
    query = update.callback_query
    await query.answer("ptb has opened")
    await query.edit_message_text(f"ptb: {query.data} by {query.from_user.first_name}")


async def picture(update, _context):
    content = await (await update.message.photo[-1].get_file()).download_as_bytearray()
    await update.message.reply_photo(Path(photo).read_bytes(), f"ptb got {hashlib.sha256(content).hexdigest()}")


builder = Application.builder().token(token).base_url(f"{api}/bot").base_file_url(f"{api}/file/bot")
application = builder.post_init(prepare).build()
application.add_handlers(
    [CommandHandler("status", status), CallbackQueryHandler(press), MessageHandler(filters.PHOTO, picture)]
)
application.run_polling()
