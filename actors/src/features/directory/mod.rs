//! Directory: finds accounts by parts of their names, without their mailboxes.
//!
//! Owns      one [`Entry`] for each account. Display name and state are copies from the mailbox.
//!           Mail address, creation time and the choice to be listed are stored only here.
//! Promises  a search reads no disk, and one request examines a limited number of entries. An entry
//!           changes with the same command and the same checkpoint as its mailbox.
//! Never     compares a mail address in the search of a user.
//! Fails by  refusing a search while a shard has no leader or lacks entries. A result is complete.
//!
//! | part | place |
//! |---|---|
//! | entries of one shard, their search and their stored form | [`Index`] |
//! | comparison without case and accents | [`Words`] |
//! | updates by the commands of the shard | `shard/state/directory.rs` |
//! | entries for accounts that are older than the directory | `shard/worker/directory.rs` |
//! | search in all shards | `router/user_list.rs` |
//! | HTTP API | `src/rest/directory.rs` of the server crate |

mod index;
#[cfg(test)]
mod tests;
mod words;

use serde::{Deserialize, Serialize};

use crate::features::request::requests;
use crate::ids::{BadName, Timestamp, UserId};

pub use index::{Index, KEY_PREFIX};
pub use words::Words;

/// Maximum length of a mail address in bytes (RFC 5321).
const MAIL_BYTES_MAX: usize = 254;

requests! {
    /// Searches the accounts of a shard.
    SearchDirectory { search: Box<Search> } -> Box<Matches>, to Shard;

    /// Gets the entry of a user.
    GetEntry {} -> Box<Entry>, to User;

    /// Changes the entry of a user.
    ChangeEntry { change: Change } -> (), to User;
}

/// Account in the directory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// User name.
    pub user: UserId,
    /// Copies from the mailbox.
    pub summary: AccountSummary,
    /// Whether the user wants to be found by other users.
    pub is_listed: bool,
    /// Mail address. Only for operators, and for the user's export.
    pub mail: Option<MailAddress>,
    /// Creation of the account. `None` if it is erased, or older than the directory.
    pub created_at: Option<Timestamp>,
}

/// Part of a mailbox that the directory copies.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountSummary {
    /// Display name.
    pub name: Option<Box<str>>,
    /// Whether an operator has locked the account.
    pub is_locked: bool,
    /// Whether the account is erased.
    pub is_erased: bool,
}

/// Mail address of an account. Nodes send no mail, so only its rough form is checked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MailAddress(Box<str>);

/// Request to a shard leader.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Request {
    /// To a shard: search its accounts. Answered by `Answer::Matches`.
    Search(Box<Search>),
    /// Get the user's entry. Answered by `Answer::DirectoryEntry`.
    Entry,
    /// Change the user's entry.
    Change(Change),
}

/// Change of an entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// Choose whether other users find the account.
    Listed(bool),
    /// Replace or remove the mail address.
    Mail(Option<MailAddress>),
}

/// Search for one page of accounts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Search {
    /// Words that an account must contain. Without words, all accounts match.
    pub words: Words,
    /// Sender of the search.
    pub by: Searcher,
    /// User name after which the page begins. `None` for the first page.
    pub after: Option<UserId>,
    /// Maximum number of accounts, at least 1.
    pub limit: usize,
}

/// Sender of a search.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Searcher {
    /// A user finds other users who are listed, and neither locked nor erased.
    User(UserId),
    /// An operator finds all accounts, also by their mail addresses.
    Operator,
}

/// Page of the result of a search.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Matches {
    /// Accounts, in the order of their user names.
    pub people: Vec<Person>,
    /// User name up to which the page is complete. `None` if no account follows.
    pub next: Option<UserId>,
}

/// Account that a search has found.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Person {
    /// User name.
    pub user: UserId,
    /// Display name.
    pub name: Option<Box<str>>,
}

impl Entry {
    /// Returns whether the entry has data that its mailbox lacks.
    #[must_use]
    pub const fn has_own_data(&self) -> bool {
        !self.is_listed || self.mail.is_some()
    }
}

impl MailAddress {
    /// Checks an address, and removes the white space around it.
    pub fn parse(text: &str) -> Result<Self, BadName> {
        let text = text.trim();
        let (name, domain) = text.rsplit_once('@').unwrap_or_default();
        let has_gap = text.chars().any(|c| c.is_whitespace() || c.is_control());
        if name.is_empty() || domain.is_empty() || has_gap || text.len() > MAIL_BYTES_MAX {
            let shape = "an address like ann@example.org, of at most 254 bytes";
            return Err(BadName { what: "mail", shape });
        }
        Ok(Self(text.into()))
    }

    /// Returns the address as text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl Matches {
    /// Appends the next page of each shard, up to `limit` accounts in all. The order is unknown
    /// after the end of the shortest page, so later accounts are dropped.
    pub fn append(&mut self, pages: Vec<Self>, limit: usize) {
        let end = pages.iter().filter_map(|page| page.next.clone()).min();
        let found = pages.into_iter().flat_map(|page| page.people);
        self.people.extend(found.filter(|one| end.as_ref().is_none_or(|end| one.user <= *end)));
        self.people.sort_unstable_by(|one, other| one.user.cmp(&other.user));
        self.next = end;
        if self.people.len() > limit {
            self.people.truncate(limit);
            self.next = self.people.last().map(|last| last.user.clone());
        }
    }
}
