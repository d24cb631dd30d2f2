//! Objects: users, chats and messages in Telegram's form.
//!
//! Libraries stop at an object that lacks a required field, so these are present even without a meaning.

use serde_json::{Value, json};

use super::keyboard;
use crate::account::Account;
use crate::chat_id::{ChatId, direct};
use crate::markup::entities_of;
use crate::store::chats::Chat;
use crate::store::records::{Action, Content, File, Place, Record};
use crate::store::{Stored, Tables};

/// Source of the objects.
#[derive(Clone, Copy)]
pub(super) struct Objects<'a> {
    pub(super) account: &'a Account,
    pub(super) tables: &'a Tables,
}

impl Objects<'_> {
    /// Returns the name and the content of the update for a received record. `None` if the message
    /// that it names is deleted.
    pub(super) fn update(self, record: &Record) -> Stored<Option<(&'static str, Value)>> {
        let (Action::Edit { target } | Action::Press { target, .. }) = record.action else {
            return Ok(Some(("message", self.message(record)?)));
        };
        let Some(target) = self.post(target)? else { return Ok(None) };
        let Action::Press { data, .. } = &record.action else {
            let mut message =
                self.message(&Record { content: record.content.clone(), ..target })?;
            message["edit_date"] = (record.at / 1_000).into();
            return Ok(Some(("edited_message", message)));
        };
        let query = json!({
            "id": record.id.to_string(),
            "from": self.user(&record.from)?,
            "message": self.message(&target)?,
            "chat_instance": ChatId::of(&target.conv).to_string(),
            "data": data,
        });
        Ok(Some(("callback_query", query)))
    }

    /// Returns a message with the one that it answers.
    pub(super) fn message(self, record: &Record) -> Stored<Value> {
        let mut message = self.single_message(record)?;
        if let Action::Post { reply_to: Some(id) } = record.action
            && let Some(answered) = self.post(id)?
        {
            message["reply_to_message"] = self.single_message(&answered)?;
        }
        Ok(message)
    }

    /// Returns the record of a message that is not erased.
    pub(super) fn post(self, id: u64) -> Stored<Option<Record>> {
        Ok(self.tables.record(id)?.filter(Record::is_message))
    }

    fn single_message(self, record: &Record) -> Stored<Value> {
        let Content { text, buttons, file } = &record.content;
        let mut message = json!({
            "message_id": record.id,
            "date": record.at / 1_000,
            "chat": chat(&self.tables.chat_or_new(&record.conv)?),
            "from": self.user(&record.from)?,
        });
        let (body, entities) =
            if file.is_some() { ("caption", "caption_entities") } else { ("text", "entities") };
        if !text.body.is_empty() {
            message[body] = text.body.clone().into();
        }
        if let Some(all) = Some(entities_of(text)).filter(|all| !all.is_empty()) {
            message[entities] = all.into();
        }
        if !buttons.rows().is_empty() {
            message["reply_markup"] = keyboard::markup(buttons);
        }
        match file {
            Some(it) if it.photo.is_some() => message["photo"] = json!([self::file(record.id, it)]),
            Some(it) => message["document"] = self::file(record.id, it),
            None => {}
        }
        Ok(message)
    }

    fn user(self, name: &str) -> Stored<Value> {
        if name == self.account.user {
            return Ok(me(self.account));
        }
        let person = self.tables.chat_or_new(&direct(name))?;
        Ok(
            json!({"id": person.id(), "is_bot": false, "first_name": person.title, "username": name}),
        )
    }
}

pub(super) fn me(account: &Account) -> Value {
    json!({
        "id": ChatId::of_user(&account.user),
        "is_bot": true,
        "first_name": account.name.as_ref().unwrap_or(&account.user),
        "username": account.user,
        "can_join_groups": true,
        "can_read_all_group_messages": !account.only_writes(),
        "supports_inline_queries": false,
    })
}

pub(super) fn full_chat(of: &Chat) -> Value {
    let gifts = [
        "unlimited_gifts",
        "limited_gifts",
        "unique_gifts",
        "premium_subscription",
        "gifts_from_channels",
    ];
    let mut full = chat(of);
    full["accent_color_id"] = 0.into();
    full["max_reaction_count"] = 0.into();
    full["accepted_gift_types"] = gifts.into_iter().map(|name| (name, false)).collect();
    full
}

/// Returns a photo or a document. Its id is that of its record.
pub(super) fn file(id: u64, File { name, photo, place }: &File) -> Value {
    let stored = match place {
        Place::Cluster(attachment) => Some(attachment),
        Place::Spool(_) => None,
    };
    let mut object = json!({"file_id": format!("file{id}"), "file_unique_id": id.to_string()});
    if photo.is_some() {
        object["width"] = stored.and_then(|it| it.w).unwrap_or(0).into();
        object["height"] = stored.and_then(|it| it.h).unwrap_or(0).into();
    } else {
        object["file_name"] = name.clone().into();
        stored.inspect(|it| object["mime_type"] = it.media_type.clone().into());
    }
    // The size of a compressed file is not that of its content.
    stored.filter(|it| it.pack.is_none()).inspect(|it| object["file_size"] = it.size.into());
    object
}

fn chat(chat: &Chat) -> Value {
    match chat.user() {
        Some(user) => {
            json!({"id": chat.id(), "type": "private", "first_name": chat.title, "username": user})
        }
        None => json!({"id": chat.id(), "type": "group", "title": chat.title}),
    }
}
