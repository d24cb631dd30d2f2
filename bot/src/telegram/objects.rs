//! Objects: users, chats and messages in Telegram's form.
//!
//! Libraries stop at an object that lacks a required field, so these are present even without a meaning.

use serde_json::{Value, json};

use super::keyboard;
use crate::account::Account;
use crate::chat_id::{ChatId, direct};
use crate::markup::{entities_of, with_telegram_commands};
use crate::store::chats::Chat;
use crate::store::content::{Content, File, Form, Playable, Poll};
use crate::store::records::{Action, Record, Standing};
use crate::store::settings::Choice;
use crate::store::{Stored, Tables};
use crate::text::Text;

/// Rights of an admin.
const ADMIN_CAN: [&str; 7] = [
    "can_manage_chat",
    "can_delete_messages",
    "can_restrict_members",
    "can_promote_members",
    "can_change_info",
    "can_invite_users",
    "can_pin_messages",
];
/// Required fields of an admin, a bot and a chat for features that do not exist.
const ADMIN_LACKS: [&str; 7] = [
    "can_be_edited",
    "is_anonymous",
    "can_manage_video_chats",
    "can_post_stories",
    "can_edit_stories",
    "can_delete_stories",
    "can_send_welcome_messages",
];
const BOT_LACKS: [&str; 4] = [
    "supports_inline_queries",
    "can_connect_to_business",
    "has_main_web_app",
    "has_topics_enabled",
];
const GIFTS: [&str; 5] = [
    "unlimited_gifts",
    "limited_gifts",
    "unique_gifts",
    "premium_subscription",
    "gifts_from_channels",
];

/// Source of the objects.
#[derive(Clone, Copy)]
pub(super) struct Objects<'a> {
    pub(super) account: &'a Account,
    pub(super) tables: &'a Tables,
}

/// Type and content of an update.
type Update = (&'static str, Value);

impl Objects<'_> {
    /// Returns the update for a received record. `None` if its message is gone.
    pub(super) fn update(self, record: &Record) -> Stored<Option<Update>> {
        match &record.action {
            Action::Edit { target }
            | Action::Press { target, .. }
            | Action::Vote { target, .. }
            | Action::Tally { target } => {
                self.tables.message(*target)?.map_or(Ok(None), |it| self.update_about(it, record))
            }
            Action::Move { user, before, after } => {
                let change = json!({
                    "chat": self.chat(&record.conv)?,
                    "from": self.user(&record.from)?,
                    "date": record.at / 1_000,
                    "old_chat_member": self.member(user, *before)?,
                    "new_chat_member": self.member(user, *after)?,
                });
                Ok(Some((
                    if *user == self.account.user { "my_chat_member" } else { "chat_member" },
                    change,
                )))
            }
            Action::Post { .. } if !record.is_message() => Ok(None),
            _ => Ok(Some(("message", self.message(record)?))),
        }
    }

    fn update_about(self, target: Record, record: &Record) -> Stored<Option<Update>> {
        Ok(match &record.action {
            Action::Press { data, .. } => {
                let query = json!({
                    "id": record.id.to_string(),
                    "from": self.user(&record.from)?,
                    "message": self.message(&target)?,
                    "chat_instance": self.tables.id_of(&target.conv)?.to_string(),
                    "data": data,
                });
                Some(("callback_query", query))
            }
            Action::Vote { options, .. } => {
                let answer = json!({
                    "poll_id": target.id.to_string(),
                    "user": self.user(&record.from)?,
                    "option_ids": options,
                    "option_persistent_ids": Value::from_iter(options.iter().map(usize::to_string)),
                });
                Some(("poll_answer", answer))
            }
            Action::Tally { .. } => target.content.poll.map(|it| ("poll", poll(target.id, &it))),
            _ => {
                let mut message =
                    self.message(&Record { content: record.content.clone(), ..target })?;
                message["edit_date"] = (record.at / 1_000).into();
                Some(("edited_message", message))
            }
        })
    }

    /// Returns a message with the one that it answers.
    pub(super) fn message(self, record: &Record) -> Stored<Value> {
        let mut message = self.single_message(record)?;
        match &record.action {
            Action::Post { reply_to: Some(id) } => {
                if let Some(answered) = self.tables.message(*id)? {
                    message["reply_to_message"] = self.single_message(&answered)?;
                }
            }
            Action::Joined(users) => {
                message["new_chat_members"] =
                    users.iter().map(|it| self.user(it)).collect::<Stored<_>>()?;
            }
            Action::Left(user) => message["left_chat_member"] = self.user(user)?,
            _ => {}
        }
        Ok(message)
    }

    fn single_message(self, record: &Record) -> Stored<Value> {
        let Content { text, buttons, is_keyboard, file, marks, .. } = &record.content;
        let mut message = json!({
            "message_id": record.id,
            "date": record.at / 1_000,
            "chat": self.chat(&record.conv)?,
            "from": self.user(&record.from)?,
        });
        let has_media =
            record.from == self.account.user || self.tables.is_on(Choice::MediaUpdates)?;
        let (body, entities) =
            if file.is_some() { ("caption", "caption_entities") } else { ("text", "entities") };
        if let Some((latitude, longitude)) = record.content.location().filter(|_| has_media) {
            message["location"] = json!({"latitude": latitude, "longitude": longitude});
        } else if !text.body.is_empty() {
            let me = &self.account.user;
            let received =
                (record.from != *me).then(|| Text::plain(&with_telegram_commands(&text.body, me)));
            let text = received.as_ref().unwrap_or(text);
            message[body] = text.body.clone().into();
            if let Some(all) = Some(self.entities(text)?).filter(|all| !all.is_empty()) {
                message[entities] = all.into();
            }
        }
        if !buttons.rows().is_empty() && !is_keyboard {
            message["reply_markup"] = keyboard::markup(buttons);
        }
        file.iter().for_each(|it| add_file(&mut message, it, has_media));
        record.content.poll.iter().for_each(|it| message["poll"] = poll(record.id, it));
        marks.album.iter().for_each(|(album, _)| message["media_group_id"] = json!(album));
        if let Some((author, at)) = &marks.forwarded {
            message["forward_origin"] =
                json!({"type": "user", "sender_user": self.user(author)?, "date": at / 1_000});
        }
        Ok(message)
    }

    /// Returns the entities of a text. As at Telegram, the mention of an unknown user has none.
    fn entities(self, text: &Text) -> Stored<Vec<Value>> {
        let mut all = Vec::new();
        for mut entity in entities_of(text) {
            if let Some(id) = entity["user"]["id"].as_i64() {
                let chat = self.tables.chat(ChatId(id))?;
                let Some(name) = chat.as_ref().and_then(Chat::user) else { continue };
                entity["user"] = self.user(name)?;
            }
            all.push(entity);
        }
        Ok(all)
    }

    pub(super) fn member(self, name: &str, standing: Standing) -> Stored<Value> {
        let user = self.user(name)?;
        Ok(match standing {
            Standing::Outside => json!({"status": "left", "user": user}),
            Standing::Member => json!({"status": "member", "user": user}),
            Standing::Admin => {
                let admin = json!({"status": "administrator", "user": user});
                with_flags(with_flags(admin, &ADMIN_CAN, true), &ADMIN_LACKS, false)
            }
        })
    }

    pub(super) fn full_chat(self, of: &Chat) -> Stored<Value> {
        let mut full = self.chat(&of.conv)?;
        full["accent_color_id"] = 0.into();
        full["max_reaction_count"] = 1.into();
        full["accepted_gift_types"] = with_flags(json!({}), &GIFTS, false);
        Ok(full)
    }

    fn chat(self, conv: &str) -> Stored<Value> {
        let (chat, id) = (self.tables.chat_or_new(conv)?, self.tables.id_of(conv)?);
        Ok(match chat.user() {
            Some(user) => {
                json!({"id": id, "type": "private", "first_name": chat.title, "username": user})
            }
            None => json!({"id": id, "type": "group", "title": chat.title}),
        })
    }

    fn user(self, name: &str) -> Stored<Value> {
        if name == self.account.user {
            return Ok(me(self.account));
        }
        let person = self.tables.chat_or_new(&direct(name))?;
        let id = self.tables.id_of(&person.conv)?;
        Ok(json!({"id": id, "is_bot": false, "first_name": person.title, "username": name}))
    }
}

pub(super) fn me(account: &Account) -> Value {
    let me = json!({
        "id": account.id(),
        "is_bot": true,
        "first_name": account.name.as_ref().unwrap_or(&account.user),
        "username": account.user,
        "can_join_groups": true,
        "can_read_all_group_messages": !account.only_writes(),
    });
    with_flags(me, &BOT_LACKS, false)
}

/// Returns a poll. Its id is that of its record.
pub(super) fn poll(id: u64, poll: &Poll) -> Value {
    let option = |(place, text): (usize, &String)| {
        let count = poll.votes.values().filter(|chosen| chosen.contains(&place)).count();
        json!({"persistent_id": place.to_string(), "text": text, "voter_count": count})
    };
    let mut object = json!({
        "id": id.to_string(),
        "question": poll.question,
        "options": Value::from_iter(poll.options.iter().enumerate().map(option)),
        "total_voter_count": poll.votes.values().filter(|chosen| !chosen.is_empty()).count(),
        "is_closed": poll.is_closed,
        "is_anonymous": false,
        "type": if poll.solution.is_some() { "quiz" } else { "regular" },
        "allows_multiple_answers": poll.many,
        "allows_revoting": true,
        "members_only": false,
    });
    if let Some(solution) = poll.solution {
        object["correct_option_id"] = solution.into();
        object["correct_option_ids"] = json!([solution]);
    }
    object
}

/// Returns the fields that each file has.
pub(super) fn file_ids(file: &File) -> Value {
    let id = file.id;
    let mut object = json!({"file_id": format!("file{id}"), "file_unique_id": id.to_string()});
    // A sender can state any size, and a number beyond its type stops all updates of a library.
    file.size().inspect(|size| object["file_size"] = (*size).min(i32::MAX as u64).into());
    object
}

fn add_file(message: &mut Value, file: &File, has_media: bool) {
    let (mut object, stored) = (file_ids(file), file.attachment().map(|it| it.attachment));
    let playable = file.playable.filter(|_| has_media);
    let size = |object: &mut Value, width: Option<u32>, height: Option<u32>| {
        object["width"] = width.or(stored.as_ref().and_then(|it| it.w)).unwrap_or(0).into();
        object["height"] = height.or(stored.as_ref().and_then(|it| it.h)).unwrap_or(0).into();
    };
    if playable.is_none() && file.photo.is_some() {
        size(&mut object, None, None);
        message["photo"] = json!([object]);
        return;
    }
    object["file_name"] = file.name.clone().into();
    object["mime_type"] =
        stored.as_ref().map_or("application/octet-stream", |it| &it.media_type).into();
    let Some(Playable { form, ms, width, height }) = playable else {
        message["document"] = object;
        return;
    };
    let ms = ms.or(stored.as_ref().and_then(|it| it.ms)).unwrap_or(0);
    object["duration"] = ms.div_ceil(1_000).min(i32::MAX as u64).into();
    if matches!(form, Form::Video | Form::Animation) {
        size(&mut object, width, height);
    }
    let name = match form {
        Form::Video => "video",
        Form::Animation => "animation",
        Form::Audio => "audio",
        Form::Voice => "voice",
    };
    message[name] = object;
}

fn with_flags(mut object: Value, names: &[&str], value: bool) -> Value {
    names.iter().for_each(|name| object[*name] = value.into());
    object
}
