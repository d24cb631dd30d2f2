//! Records: everything that the bot has sent or received, numbered by one counter.
//!
//! The *queue* lists the records that wait for the cluster. The *updates* list those that wait for
//! the program behind the bot.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::content::{Content, File, Place};
use super::{Stored, Table, Tables};
use crate::refusal::Refusal;
use crate::system;
use crate::text::Text;

const RECORDS: Table<Record> = Table::named("records");
const NEWEST: Table<u64> = Table::named("newest");
/// Ids of records by the id from the cluster, and by the caller's key against repetitions.
const MIDS: Table<u64> = Table::named("mids");
const KEYS: Table<u64> = Table::named("keys");
/// Conversations and ids, in this order.
const QUEUE: Table<(String, u64)> = Table::named("queue");
const UPDATES: Table<u64> = Table::named("updates");

/// Number of later records after which a record is deleted, unless it is in the queue.
pub(super) const RECORDS_MAX: u64 = if cfg!(test) { 100 } else { 100_000 };
/// Number of later records after which a confirmed update loses its text. Replies and copies need it.
pub(super) const TEXTS_MAX: u64 = if cfg!(test) { 10 } else { 10_000 };
/// Maximum number of records in the queue.
pub(super) const QUEUE_MAX: u64 = if cfg!(test) { 10 } else { 10_000 };

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Record {
    pub(crate) id: u64,
    pub(crate) conv: String,
    pub(crate) from: String,
    /// Time of the acceptance, in Unix milliseconds.
    pub(crate) at: u64,
    /// Id from the cluster.
    pub(crate) mid: Option<String>,
    /// Random part of the `cid`. An older copy of the folder would repeat the ids.
    pub(crate) nonce: String,
    /// Key by which the caller marks a repetition.
    pub(crate) key: Option<String>,
    pub(crate) state: State,
    pub(crate) action: Action,
    pub(crate) content: Content,
    #[serde(default)]
    pub(crate) origin: Origin,
    /// Time at which the message disappears, in Unix milliseconds.
    #[serde(default)]
    pub(crate) expires_at: Option<u64>,
    /// Id of the record by which the bot erases this message.
    #[serde(default)]
    pub(crate) deletion: Option<u64>,
}

/// Way by which a message has reached the bot.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Origin {
    #[default]
    Chat,
    /// A press on a keyboard. The chat shows no such message.
    Keyboard,
    /// Its author has passed it on from a group, and claims this `mid`. The bot hears of no erasure.
    Author(String),
}

/// Place of a user in a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Standing {
    Outside,
    Member,
    Admin,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) enum State {
    Queued,
    Sent,
    Failed(Refusal),
    Received,
}

/// Meaning of a record. A `target` is the id of another record.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) enum Action {
    /// Message that can be edited, and can have buttons.
    Post {
        reply_to: Option<u64>,
    },
    /// Message of a hook or a command. Its text is deleted after the delivery.
    Alert,
    Edit {
        target: u64,
    },
    /// A person's message in a direct chat is erased by that person's client, at the bot's request.
    Erase {
        target: u64,
    },
    Press {
        target: u64,
        data: String,
    },
    /// Answer to the press with this `mid`.
    Answer {
        press: String,
        is_alert: bool,
    },
    /// New list of commands in the profile.
    Commands(Value),
    /// The text is the emoji, or empty to take it back.
    React {
        target: u64,
    },
    Pin {
        target: u64,
        is_on: bool,
    },
    Vote {
        target: u64,
        options: Vec<usize>,
    },
    ClosePoll {
        target: u64,
    },
    /// The numbers of a poll have changed, or an admin has closed it.
    Tally {
        target: u64,
    },
    Move {
        user: String,
        before: Standing,
        after: Standing,
    },
    /// Line in a group about new members.
    Joined(Vec<String>),
    /// Line in a group about a former member.
    Left(String),
}

impl Record {
    /// Returns a record of the present time. The store gives it an id.
    pub(crate) fn new(
        conv: &str,
        from: &str,
        state: State,
        action: Action,
        content: Content,
    ) -> Self {
        Self {
            id: 0,
            conv: conv.to_owned(),
            from: from.to_owned(),
            at: system::now_ms(),
            mid: None,
            nonce: if state == State::Queued { system::random() } else { String::new() },
            key: None,
            state,
            action,
            content,
            origin: Origin::Chat,
            expires_at: None,
            deletion: None,
        }
    }

    /// Returns a key against repetitions that no caller can choose. Theirs have a space behind `conv`.
    pub(crate) fn own_key(conv: &str, name: &str) -> String {
        format!("{conv}#{name}")
    }

    /// Returns whether this is a message of its own, which is not erased and has not disappeared.
    pub(crate) fn is_message(&self) -> bool {
        matches!(self.action, Action::Post { .. } | Action::Alert)
            && self.expires_at.is_none_or(|end| system::now_ms() < end)
    }

    /// Returns whether a person has written this in the direct chat with the bot.
    pub(crate) fn is_received_directly(&self) -> bool {
        self.state == State::Received && self.conv.starts_with("u:")
    }

    /// Returns the id of the message that people see for this record.
    pub(crate) fn into_shown_mid(self) -> Option<String> {
        match self.origin {
            Origin::Chat => self.mid,
            Origin::Keyboard => None,
            Origin::Author(mid) => Some(mid),
        }
    }

    pub(crate) fn cid(&self) -> String {
        format!("{}-{}", self.id, self.nonce)
    }

    /// Returns the name of the file that waits in the spool.
    pub(crate) fn spooled(&self) -> Option<&str> {
        match &self.content.file {
            Some(File { place: Place::Spool(name), .. }) => Some(name),
            _ => None,
        }
    }
}

impl Tables {
    /// Gives a record the next id. A queued one enters the queue, and a received one the updates.
    pub(crate) fn add(&self, record: Record) -> Stored<Record> {
        let mut record = Record { id: self.newest_id()? + 1, ..record };
        if record.state == State::Received {
            self.put(&UPDATES, &number(record.id), &record.id)?;
        } else if self.queue_length()? < QUEUE_MAX {
            self.put(&QUEUE, &place_in_queue(&record), &(record.conv.clone(), record.id))?;
        } else {
            return Err(Refusal::QueueFull(format!("{QUEUE_MAX} messages")));
        }
        if let Some(key) = &record.key {
            self.put(&KEYS, key, &record.id)?;
        }
        self.put(&NEWEST, "", &record.id)?;
        self.add_file(&mut record)?;
        self.save(&record)?;
        self.forget_text(record.id.saturating_sub(TEXTS_MAX))?;
        self.delete_if_old(record.id.saturating_sub(RECORDS_MAX))?;
        Ok(record)
    }

    /// Adds a record that the bot sends on its own. If the queue is full, the record is dropped.
    pub(crate) fn add_if_room(&self, record: Record) -> Stored<()> {
        match self.add(record) {
            Ok(_) | Err(Refusal::QueueFull(_)) => Ok(()),
            Err(refusal) => Err(refusal),
        }
    }

    pub(crate) fn save(&self, record: &Record) -> Stored<()> {
        if let Some(mid) = &record.mid {
            self.put(&MIDS, mid, &record.id)?;
        }
        self.index_expiry(record)?;
        self.put(&RECORDS, &number(record.id), record)
    }

    pub(crate) fn newest_id(&self) -> Stored<u64> {
        Ok(self.get(&NEWEST, "")?.unwrap_or(0))
    }

    pub(crate) fn record(&self, id: u64) -> Stored<Option<Record>> {
        self.get(&RECORDS, &number(id))
    }

    /// Returns up to `limit` records, beginning at an id.
    pub(super) fn records_from(&self, id: u64, limit: usize) -> Stored<Vec<Record>> {
        self.list(&RECORDS, &number(id), limit)
    }

    /// Returns a message, unless it is erased, has disappeared, or the bot is about to erase it.
    pub(crate) fn message(&self, id: u64) -> Stored<Option<Record>> {
        Ok(self.record(id)?.filter(|it| it.is_message() && it.deletion.is_none()))
    }

    /// Changes a record, if it exists.
    pub(crate) fn change_record(&self, id: u64, change: impl FnOnce(&mut Record)) -> Stored<()> {
        let Some(mut record) = self.record(id)? else { return Ok(()) };
        change(&mut record);
        self.save(&record)
    }

    pub(crate) fn record_of_mid(&self, mid: &str) -> Stored<Option<Record>> {
        self.get(&MIDS, mid)?.map_or(Ok(None), |id| self.record(id))
    }

    pub(crate) fn record_of_key(&self, key: &str) -> Stored<Option<Record>> {
        self.get(&KEYS, key)?.map_or(Ok(None), |id| self.record(id))
    }

    pub(crate) fn record_of_cid(&self, cid: &str) -> Stored<Option<Record>> {
        let id = cid.split_once('-').and_then(|(id, _)| id.parse().ok());
        Ok(id.map_or(Ok(None), |id| self.record(id))?.filter(|record| record.cid() == cid))
    }

    pub(crate) fn queue_length(&self) -> Stored<u64> {
        self.count(&QUEUE)
    }

    /// Returns the conversations with queued records.
    pub(crate) fn waiting_chats(&self) -> Stored<Vec<String>> {
        let (mut all, mut from) = (Vec::new(), String::new());
        while let Some((conv, _)) = self.list(&QUEUE, &from, 1)?.pop() {
            // This character follows the space in the keys.
            from = format!("{conv}!");
            all.push(conv);
        }
        Ok(all)
    }

    /// Returns the ids of the oldest queued records of a conversation.
    pub(crate) fn queued(&self, conv: &str, limit: usize) -> Stored<Vec<u64>> {
        let entries = self.list(&QUEUE, &format!("{conv} "), limit)?.into_iter();
        Ok(entries.filter(|(of, _)| of == conv).map(|(_, id)| id).collect())
    }

    /// Takes a record from the queue, with its `mid` if it is sent and that is known.
    pub(crate) fn finish(&self, id: u64, outcome: Result<Option<String>, Refusal>) -> Stored<()> {
        let Some(mut record) = self.record(id)? else { return Ok(()) };
        self.remove(&QUEUE, &place_in_queue(&record))?;
        self.drop_spooled_file(&record)?;
        match outcome {
            Ok(mid) => (record.state, record.mid) = (State::Sent, record.mid.or(mid)),
            Err(_) if record.state == State::Sent => {}
            Err(refusal) => {
                // The caller can try again with the same key.
                record.key.take().map_or(Ok(()), |key| self.remove(&KEYS, &key))?;
                record.state = State::Failed(refusal);
                if let Action::Erase { target } = record.action {
                    self.change_record(target, |it| it.deletion = None)?;
                }
            }
        }
        if record.state != State::Sent || !matches!(record.action, Action::Post { .. }) {
            record.content = Content::default();
        }
        self.save(&record)?;
        self.delete_if_old(id)
    }

    /// Returns the oldest update from an id on.
    pub(crate) fn next_update(&self, from: u64) -> Stored<Option<Record>> {
        self.list(&UPDATES, &number(from), 1)?.pop().map_or(Ok(None), |id| self.record(id))
    }

    /// Returns the ids of all updates, oldest first.
    pub(crate) fn update_ids(&self) -> Stored<Vec<u64>> {
        self.list(&UPDATES, "", usize::MAX)
    }

    pub(crate) fn update_count(&self) -> Stored<u64> {
        self.count(&UPDATES)
    }

    /// Removes the updates before an id.
    pub(crate) fn confirm_before(&self, id: u64) -> Stored<()> {
        while let Some(oldest) = self.list(&UPDATES, "", 1)?.pop().filter(|oldest| *oldest < id) {
            self.confirm(oldest)?;
        }
        Ok(())
    }

    /// Removes an update.
    pub(crate) fn confirm(&self, id: u64) -> Stored<()> {
        self.remove(&UPDATES, &number(id))?;
        self.record(id)?.map_or(Ok(()), |record| self.apply_edit(&record))?;
        self.forget_text(id)
    }

    /// Gives the content of a received edit to its message, unless the program has yet to get the former one.
    pub(crate) fn apply_edit(&self, edit: &Record) -> Stored<()> {
        let Action::Edit { target } = edit.action else { return Ok(()) };
        if self.is_update(target)? || self.message(target)?.is_none() {
            return Ok(());
        }
        self.change_record(target, |it| {
            it.content.edit(&edit.content);
            it.content.file.clone_from(&edit.content.file);
        })
    }

    fn is_update(&self, id: u64) -> Stored<bool> {
        Ok(self.get(&UPDATES, &number(id))?.is_some())
    }

    /// Deletes the text of a confirmed update, unless it is a recent message of whose erasure the bot would hear.
    fn forget_text(&self, id: u64) -> Stored<()> {
        let record = self.record(id)?.filter(|it| it.state == State::Received);
        let Some(mut record) = record else { return Ok(()) };
        let is_useful = record.is_message()
            && !matches!(record.origin, Origin::Author(_))
            && id + TEXTS_MAX > self.newest_id()?;
        if is_useful || self.is_update(id)? {
            return Ok(());
        }
        (record.content.text, record.content.poll) = (Text::default(), None);
        record.content.file.take_if(|_| matches!(record.action, Action::Edit { .. }));
        self.save(&record)
    }

    /// Deletes the content and the update of a message that was erased for everyone.
    pub(crate) fn erase(&self, mid: &str) -> Stored<()> {
        self.release(mid)?;
        self.record_of_mid(mid)?.map_or(Ok(()), |record| self.erase_record(record))
    }

    pub(super) fn erase_record(&self, record: Record) -> Stored<()> {
        self.remove(&UPDATES, &number(record.id))?;
        if record.state == State::Received {
            self.drop_files(record.id)?;
        }
        // The record stays, so that no repetition of the message counts.
        let action = Action::Erase { target: record.id };
        self.save(&Record { action, content: Content::default(), ..record })
    }

    fn delete_if_old(&self, id: u64) -> Stored<()> {
        if id + RECORDS_MAX > self.newest_id()? {
            return Ok(());
        }
        let record = self.record(id)?.filter(|record| record.state != State::Queued);
        let Some(Record { mid, key, state, at, .. }) = record else { return Ok(()) };
        mid.map_or(Ok(()), |mid| self.remove(&MIDS, &mid))?;
        key.map_or(Ok(()), |key| self.remove(&KEYS, &key))?;
        if state == State::Received {
            self.remove(&UPDATES, &number(id))?;
            self.change_progress(|it| it.ignored_until = it.ignored_until.max(at))?;
        }
        self.drop_files(id)?;
        self.remove(&RECORDS, &number(id))
    }
}

/// Returns a key that sorts like the number.
pub(super) fn number(id: u64) -> String {
    format!("{id:020}")
}

fn place_in_queue(record: &Record) -> String {
    format!("{} {}", record.conv, number(record.id))
}
