//! Ids: the numbers that programs get for people and groups.
//!
//! Promises  that two conversations never share a short id. The first one keeps it.

use super::{Stored, Table, Tables};
use crate::chat_id::{ChatId, direct};

const IDS: Table<ChatId> = Table::named("ids");
/// Conversations by their short ids.
const OWNERS: Table<String> = Table::named("owners");

impl Tables {
    /// Returns the id of a conversation for programs.
    pub(crate) fn id_of(&self, conv: &str) -> Stored<ChatId> {
        if let Some(id) = self.get(&IDS, conv)? {
            return Ok(id);
        }
        let Some(account) = self.account()? else { return Ok(ChatId::of(conv)) };
        let Some(key) = &account.id_key else { return Ok(ChatId::of(conv)) };
        self.assign(account.id(), &direct(&account.user))?;
        let mut attempt = 0;
        loop {
            let id = ChatId::short(key, conv, attempt);
            if self.owner_of(id)?.is_none_or(|owner| owner == conv) {
                return self.assign(id, conv).map(|()| id);
            }
            attempt += 1;
        }
    }

    /// Returns the long id for a short or a long one.
    pub(super) fn long_id(&self, id: ChatId) -> Stored<ChatId> {
        Ok(self.owner_of(id)?.map_or(id, |conv| ChatId::of(&conv)))
    }

    pub(super) fn assign(&self, id: ChatId, conv: &str) -> Stored<()> {
        self.put(&IDS, conv, &id)?;
        self.put(&OWNERS, &id.to_string(), &conv.to_owned())
    }

    pub(super) fn owner_of(&self, id: ChatId) -> Stored<Option<String>> {
        self.get(&OWNERS, &id.to_string())
    }
}
