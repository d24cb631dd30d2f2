//! Records: everything that the bot has sent or received, numbered by one counter.
//!
//! The *queue* lists the records that wait for the cluster. The *updates* list those that wait for
//! the program behind the bot.

use rookery_client::media::Attachment;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Stored, Table, Tables};
use crate::buttons::Buttons;
use crate::refusal::Refusal;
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
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Content {
    /// Text, or caption of the file.
    pub(crate) text: Text,
    pub(crate) buttons: Buttons,
    pub(crate) file: Option<File>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct File {
    pub(crate) name: String,
    /// Media type of a photo.
    pub(crate) photo: Option<String>,
    pub(crate) place: Place,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) enum Place {
    /// Name in the spool.
    Spool(String),
    Cluster(Box<Attachment>),
}

impl Record {
    /// Returns whether people see this record as a message of its own.
    pub(crate) const fn is_message(&self) -> bool {
        matches!(self.action, Action::Post { .. } | Action::Alert)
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

impl From<Text> for Content {
    fn from(text: Text) -> Self {
        Self { text, ..Self::default() }
    }
}

impl Tables {
    /// Gives a record the next id. A queued one enters the queue, and a received one the updates.
    pub(crate) fn add(&self, record: Record) -> Stored<Record> {
        let record = Record { id: self.newest_id()? + 1, ..record };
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
        self.save(&record)?;
        self.delete_if_old(record.id.saturating_sub(RECORDS_MAX))?;
        Ok(record)
    }

    pub(crate) fn save(&self, record: &Record) -> Stored<()> {
        if let Some(mid) = &record.mid {
            self.put(&MIDS, mid, &record.id)?;
        }
        self.put(&RECORDS, &number(record.id), record)
    }

    pub(crate) fn newest_id(&self) -> Stored<u64> {
        Ok(self.get(&NEWEST, "")?.unwrap_or(0))
    }

    pub(crate) fn record(&self, id: u64) -> Stored<Option<Record>> {
        self.get(&RECORDS, &number(id))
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
        match outcome {
            Ok(mid) => (record.state, record.mid) = (State::Sent, record.mid.or(mid)),
            Err(_) if record.state == State::Sent => {}
            Err(refusal) => {
                // The caller can try again with the same key.
                record.key.take().map_or(Ok(()), |key| self.remove(&KEYS, &key))?;
                record.state = State::Failed(refusal);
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

    /// Removes the updates before an id, and deletes their texts.
    pub(crate) fn confirm_before(&self, id: u64) -> Stored<()> {
        while let Some(oldest) = self.list(&UPDATES, "", 1)?.pop().filter(|oldest| *oldest < id) {
            self.remove(&UPDATES, &number(oldest))?;
            if let Some(mut record) = self.record(oldest)? {
                record.content.text = Text::default();
                self.save(&record)?;
            }
        }
        Ok(())
    }

    /// Deletes the content and the update of a message that was erased for everyone.
    pub(crate) fn erase(&self, mid: &str) -> Stored<()> {
        self.release(mid)?;
        let Some(record) = self.record_of_mid(mid)? else { return Ok(()) };
        self.remove(&UPDATES, &number(record.id))?;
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
        self.remove(&RECORDS, &number(id))
    }
}

/// Returns a key that sorts like the number.
fn number(id: u64) -> String {
    format!("{id:020}")
}

fn place_in_queue(record: &Record) -> String {
    format!("{} {}", record.conv, number(record.id))
}
