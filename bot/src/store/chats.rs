//! Chats: the groups of the bot, the people that it knows, and their right to command it.

use rookery_client::protocol::{Group, Posters, Role, conversation_id};
use serde::{Deserialize, Serialize};
use unicode_normalization::UnicodeNormalization;

use super::records::Standing;
use super::{Stored, Table, Tables};
use crate::chat_id::{ChatId, direct};
use crate::refusal::{Refusal, quoted};

const GROUPS: Table<Chat> = Table::named("groups");
/// Groups in which the bot is no member any more.
const FORMER: Table<Chat> = Table::named("former");
const PEOPLE: Table<Chat> = Table::named("people");
/// Maximum length of a user's name.
const USER_MAX: usize = 64;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Chat {
    /// `g:<group>` or `u:<user>`.
    pub(crate) conv: String,
    /// Title of the group, or display name of the person.
    pub(crate) title: String,
    pub(crate) members: Vec<String>,
    #[serde(default)]
    pub(crate) admins: Vec<String>,
    /// Whether only admins can post in the group.
    #[serde(default)]
    pub(crate) is_restricted: bool,
    /// Ids of the records that the bot has pinned, the newest last.
    #[serde(default)]
    pub(crate) pins: Vec<u64>,
    /// Whether the owner has chosen this chat: by `trust`, or by adding the bot to the group.
    pub(crate) is_trusted: bool,
}

impl Chat {
    pub(crate) fn long_id(&self) -> ChatId {
        ChatId::of(&self.conv)
    }

    pub(crate) fn standing_of(&self, user: &str) -> Standing {
        let is_in = |users: &[String]| users.iter().any(|it| it == user);
        match (is_in(&self.admins), is_in(&self.members)) {
            (true, _) => Standing::Admin,
            (_, true) => Standing::Member,
            _ => Standing::Outside,
        }
    }

    pub(crate) fn may_post(&self, user: &str) -> bool {
        match self.standing_of(user) {
            Standing::Outside => false,
            Standing::Member => !self.is_restricted,
            Standing::Admin => true,
        }
    }

    /// Returns the other user of a direct chat.
    pub(crate) fn user(&self) -> Option<&str> {
        self.conv.strip_prefix("u:")
    }

    /// Returns the name for commands: the title of a group, or `@user`.
    pub(crate) fn name(&self) -> String {
        self.user().map_or_else(|| self.title.clone(), |user| format!("@{user}"))
    }
}

impl Tables {
    /// Returns the chat with a short or a long id.
    pub(crate) fn chat(&self, id: ChatId) -> Stored<Option<Chat>> {
        let chat = self.get(table_of(id), &self.long_id(id)?.to_string())?;
        let owner = self.owner_of(id)?;
        Ok(chat.filter(|chat| owner.is_none_or(|conv| conv == chat.conv)))
    }

    /// Returns a stored chat, or else one without members that has its former title or its name.
    pub(crate) fn chat_or_new(&self, conv: &str) -> Stored<Chat> {
        let id = ChatId::of(conv);
        if let Some(chat) = self.chat(id)?.filter(|it| it.conv == conv) {
            return Ok(chat);
        }
        let former = self.get(&FORMER, &id.to_string())?.map(|it| it.title);
        let title = former.unwrap_or_else(|| conv.get(2..).unwrap_or_default().to_owned());
        Ok(Chat { conv: conv.to_owned(), title, ..Chat::default() })
    }

    pub(crate) fn change_chat(&self, conv: &str, change: impl FnOnce(&mut Chat)) -> Stored<()> {
        let (id, mut chat) = (ChatId::of(conv), self.chat_or_new(conv)?);
        // Somebody can have searched for a name with the long id of another user.
        if self.chat(id)?.is_some_and(|it| it.conv != conv) {
            return Ok(());
        }
        change(&mut chat);
        // Programs can know the short id from an earlier folder.
        self.id_of(conv)?;
        self.put(table_of(id), &id.to_string(), &chat)
    }

    pub(crate) fn groups(&self) -> Stored<Vec<Chat>> {
        self.list(&GROUPS, "", usize::MAX)
    }

    pub(crate) fn people(&self) -> Stored<Vec<Chat>> {
        self.list(&PEOPLE, "", usize::MAX)
    }

    /// Stores a group as a node describes it, and the names of its members.
    pub(crate) fn keep_group(&self, group: &Group) -> Stored<()> {
        for member in &group.members {
            let name = member.name.iter();
            self.change_chat(&direct(&member.user), |it| {
                name.for_each(|name| it.title.clone_from(name))
            })?;
        }
        self.change_chat(&format!("g:{}", group.group), |chat| {
            chat.title.clone_from(&group.title);
            // Nodes let only the owner add a bot.
            chat.is_trusted = true;
            chat.members = group.members.iter().map(|member| member.user.clone()).collect();
            chat.is_restricted = group.post == Posters::Admins;
            let admins = group.members.iter().filter(|member| member.role == Role::Admin);
            chat.admins = admins.map(|member| member.user.clone()).collect();
        })
    }

    pub(crate) fn remove_group(&self, conv: &str) -> Stored<()> {
        let Chat { title, .. } = self.chat_or_new(conv)?;
        let (key, conv) = (ChatId::of(conv).to_string(), conv.to_owned());
        self.put(&FORMER, &key, &Chat { conv, title, ..Chat::default() })?;
        self.remove(&GROUPS, &key)
    }

    /// Returns whether a user's messages in a conversation reach the program behind the bot.
    pub(crate) fn may_command(&self, conv: &str, user: &str) -> Stored<bool> {
        let admits = |group: &Chat| group.members.iter().any(|it| it == user);
        let chat = self.chat_or_new(conv)?;
        Ok(match chat.user() {
            Some(other) => other == user && (chat.is_trusted || self.groups()?.iter().any(admits)),
            None => admits(&chat),
        })
    }

    /// Finds a chat by its number, its id, `@user`, the title of a group, or a known user.
    pub(crate) fn find_chat(&self, typed: &str) -> Stored<Chat> {
        let name = conversation_id(typed.trim());
        if let Some(user) =
            name.strip_prefix('@').or(name.strip_prefix("u:")).filter(|it| is_user(it))
        {
            return self.chat_or_new(&direct(&user.to_lowercase()));
        }
        let id = name.parse().map_or_else(|_| ChatId::of(&name), ChatId);
        if let Some(chat) = self.chat(id)? {
            return Ok(chat);
        }
        if self.get(&FORMER, &self.long_id(id)?.to_string())?.is_some() {
            return Err(Refusal::left_group());
        }
        let name = folded(typed);
        let mut named = self.groups()?.into_iter().filter(|it| folded(&it.title) == name);
        let why = match (named.next().or(self.chat(ChatId::of_user(&name))?), named.next()) {
            (Some(chat), None) => return Ok(chat),
            (Some(_), Some(_)) => "several groups have this title, so use the chat id",
            (None, _) => {
                "use the title of a group in which the bot is a member, or @NAME for a person"
            }
        };
        Err(Refusal::invalid(format!(
            "chat not found: {}: {why}. `rookery-bot chats` lists all",
            quoted(typed)
        )))
    }
}

const fn table_of(id: ChatId) -> &'static Table<Chat> {
    if id.0 < 0 { &GROUPS } else { &PEOPLE }
}

fn folded(title: &str) -> String {
    title.trim().to_lowercase().nfc().collect()
}

/// Returns whether a text has the form of a user's name.
pub(crate) fn is_user(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    (1..=USER_MAX).contains(&name.len()) && name.bytes().all(is_allowed)
}
