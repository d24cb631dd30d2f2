//! Methods: the one list of all methods. The table in `docs/reference/bots.md` is made from it.

use serde_json::{Value, json};

use super::parameters::Parameters;
use super::{changes, chats, files, messages, objects, profile, updates};
use crate::bot::Bot;
use crate::refusal::{Refusal, quoted};

/// Defines `carry_out` and `METHODS` from rows with a description, and the call for each name.
macro_rules! methods {
    (|$bot:ident, $given:ident| $($(#[doc = $about:literal])+ [$($name:literal => $call:expr),+ $(,)?])+) => {
        /// Returns the result of a method. Telegram ignores the case of its name.
        pub(super) async fn carry_out($bot: &Bot, method: &str, $given: Parameters) -> Result<Value, Refusal> {
            $($(if method.eq_ignore_ascii_case($name) {
                return $call;
            })+)+
            // Frameworks fall back on an older method after the first three words.
            Err(Refusal::Invalid(format!("method not found: {} is not supported by rookery-bot", quoted(method))))
        }

        #[cfg(test)]
        const METHODS: &[(&[&str], &str)] = &[$((&[$($name),+], concat!($($about),+))),+];
    };
}

methods! { |bot, given|
    /// `chat_id` can also be `@NAME` or the title of a group, in all methods
    ["getMe" => Ok(objects::me(&bot.account)), "getChat" => chats::describe(bot, &given).await]
    /// A group has admins, but no `creator`
    [
        "getChatMember" => chats::member(bot, &given).await,
        "getChatAdministrators" => chats::admins(bot, &given).await,
        "getChatMemberCount" => chats::member_count(bot, &given).await,
        "getChatMembersCount" => chats::member_count(bot, &given).await,
    ]
    /// Refused without a connection, or while messages to the group wait
    ["leaveChat" => chats::leave(bot, &given).await]
    /// `text`, with `parse_mode` or `entities`. All methods that send take `reply_markup`,
    /// `disable_notification`, and `reply_parameters` or `reply_to_message_id`
    ["sendMessage" => messages::send_text(bot, &given).await]
    /// An upload or a `file_id`, with `caption`, `duration`, `width` and `height`. No file is scaled or converted
    [
        "sendPhoto" => messages::send_file(bot, given, "photo").await,
        "sendDocument" => messages::send_file(bot, given, "document").await,
        "sendVideo" => messages::send_file(bot, given, "video").await,
        "sendAnimation" => messages::send_file(bot, given, "animation").await,
        "sendAudio" => messages::send_file(bot, given, "audio").await,
        "sendVoice" => messages::send_file(bot, given, "voice").await,
    ]
    /// Up to ten files. Photos and videos show as one album
    ["sendMediaGroup" => messages::send_album(bot, given).await]
    /// The location does not move
    ["sendLocation" => messages::send_location(bot, &given).await]
    /// Shows the emoji and the number as a text
    ["sendDice" => messages::send_dice(bot, &given).await]
    /// No poll is anonymous, and a quiz does not show its solution. A stop closes the poll for
    /// everybody
    ["sendPoll" => messages::send_poll(bot, &given).await, "stopPoll" => changes::stop_poll(bot, &given).await]
    /// Never a message that is erased or has disappeared. A forwarded one has a mark, but no author
    [
        "copyMessage" => messages::copy(bot, &given, false).await,
        "forwardMessage" => messages::copy(bot, &given, true).await,
    ]
    /// For the bot's own messages
    [
        "editMessageText" => changes::edit_text(bot, &given).await,
        "editMessageCaption" => changes::edit_caption(bot, &given).await,
        "editMessageMedia" => changes::edit_media(bot, given).await,
        "editMessageReplyMarkup" => changes::edit_buttons(bot, &given).await,
    ]
    /// Within the [limits of `erase`](../protocol/messages.md#erase). In a direct chat, also
    /// [the person's messages](#deleting-a-persons-message)
    ["deleteMessage" => changes::delete(bot, &given).await]
    /// One emoji
    ["setMessageReaction" => changes::react(bot, &given).await]
    /// Within the [limits of pins](web-chat.md#limits-of-pins-and-lists)
    ["pinChatMessage" => changes::pin(bot, given, true).await, "unpinChatMessage" => changes::pin(bot, given, false).await]
    /// `text`, `show_alert`
    ["answerCallbackQuery" => changes::answer(bot, &given)]
    /// Each action and each draft shows as typing
    ["sendChatAction" => chats::type_in(bot, &given).await, "sendMessageDraft" => chats::type_in(bot, &given).await]
    /// For `/file/botTOKEN/PATH`. See [Files](#files)
    ["getFile" => files::describe(bot, &given)]
    /// People see one list in all chats. It is part of the profile, so nodes can read it. Lists for one
    /// language, one chat or admins are only kept
    [
        "setMyCommands" => profile::set_commands(bot, &given).await,
        "deleteMyCommands" => profile::set_commands(bot, &given).await,
        "getMyCommands" => profile::commands(bot, &given).await,
    ]
    /// The texts are kept, but people do not see them
    [
        "setMyDescription" => profile::set_text(bot, &given, "description"),
        "getMyDescription" => profile::text(bot, &given, "description"),
        "setMyShortDescription" => profile::set_text(bot, &given, "short_description"),
        "getMyShortDescription" => profile::text(bot, &given, "short_description"),
    ]
    /// The name is the one that the owner has chosen, and the menu always has the commands
    [
        "getMyName" => Ok(json!({"name": objects::me(&bot.account)["first_name"]})),
        "setChatMenuButton" => Ok(true.into()),
        "getChatMenuButton" => Ok(json!({"type": "commands"})),
    ]
    /// `drop_pending_updates`. `setWebhook` works only without a `url`
    [
        "getWebhookInfo" => updates::webhook_info(bot),
        "deleteWebhook" => updates::delete_webhook(bot, &given),
        "setWebhook" => updates::set_webhook(bot, &given),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_manual_has_the_table_of_methods_and_updates() {
        let mut table = "| method or update | parameters and differences |\n|---|---|\n".to_owned();
        for (names, about) in METHODS.iter().chain(updates::KINDS) {
            table += &format!("| `{}` | {} |\n", names.join("`, `"), about.trim());
        }
        let manual = include_str!("../../../docs/reference/bots.md");
        assert!(
            manual.contains(&format!("{table}\n")),
            "put this into docs/reference/bots.md:\n{table}"
        );
    }
}
