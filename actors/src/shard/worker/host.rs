//! Host of a shard worker: its timers, storage and child actors.
//!
//! The worker is a state machine that never waits. A node runs it in an actor (`actor`), and the
//! simulation runs it with simulated time, disks and actors.

use std::cell::RefCell;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use ractor::ActorId;

use super::Msg;
use crate::ids::{ShardId, UserId};
use crate::store::{
    Checkpoint, Checkpoints, Chunk, DamageLog, EntriesRead, Journal, Pairs, Record, Reply,
    ShardImage, Store, StoreError, Stored, Written,
};
use crate::{group, mailbox, user};

/// Timers, random numbers and child actors of a shard worker. No call waits.
pub trait Host: Send + Sync {
    /// Sends a message to the worker, behind all waiting messages. Without effect if the worker has
    /// stopped.
    fn send(&self, message: Msg);

    /// Sends a message to the worker after some time.
    fn send_after(&self, wait: Duration, message: fn() -> Msg);

    /// Returns random bits for the ids of messages and mailboxes.
    fn random(&self) -> u128;

    /// Starts a mailbox actor. Returns `None` if the supervisor of these actors has failed.
    fn start_mailbox(&self, arguments: mailbox::Arguments) -> Option<Box<dyn Child<mailbox::Msg>>>;

    /// Starts the actor of a group. Returns `None` if the supervisor of these actors has failed.
    ///
    /// The default starts a mailbox actor for the group's send queue, and keeps the group's waiting
    /// messages in the worker.
    fn start_group(&self, arguments: group::Arguments) -> Option<Box<dyn Child<group::Msg>>> {
        let group::Arguments { mailbox, port } = arguments;
        let owner = mailbox.owner.clone();
        let actor = self.start_mailbox(mailbox)?;
        Some(Box::new(GroupOnMailbox { owner, actor, queue: RefCell::default(), port }))
    }

    /// Starts the actor of a connected user. Returns `None` if the supervisor of these actors has
    /// failed.
    fn start_user(&self, arguments: user::Arguments) -> Option<Box<dyn Child<user::Msg>>>;
}

/// A running child actor. The worker gets `Msg::ChildGone` when it ends.
pub trait Child<M>: Send {
    /// Returns the actor's id.
    fn id(&self) -> ActorId;

    /// Sends a message to the actor. Without effect if the actor has ended.
    fn send(&self, message: M);

    /// Stops the actor. Messages that it has not handled are lost.
    fn stop(&self);
}

/// Group of a host without group actors: a mailbox actor, and the waiting messages beside it.
struct GroupOnMailbox {
    owner: UserId,
    actor: Box<dyn Child<mailbox::Msg>>,
    queue: RefCell<group::GroupQueue>,
    port: Arc<dyn group::Port>,
}

impl Child<group::Msg> for GroupOnMailbox {
    fn id(&self) -> ActorId {
        self.actor.id()
    }

    fn send(&self, message: group::Msg) {
        match message {
            group::Msg::Mailbox(message) => self.actor.send(message),
            group::Msg::Queue(input) => {
                let output = self.queue.borrow_mut().handle(input);
                if let Some(output) = output {
                    self.port.carry_out(&self.owner, output);
                }
            }
        }
    }

    fn stop(&self) {
        self.actor.stop();
    }
}

/// Storage of a worker's shards: the journal with their logs, and their checkpoints. The methods
/// are those of [`Journal`](crate::store::Journal) and [`Checkpoints`](crate::store::Checkpoints).
pub trait Storage: Send + Sync {
    /// Writes records to the journal and calls `done` when they are on disk.
    fn log(&self, records: Vec<Record>, done: Written);

    /// Reads the first of these entries from the journal, also compacted ones that it retains.
    fn read_log(&self, shard: ShardId, indexes: Range<u64>, bytes_max: usize, reply: EntriesRead);

    /// Writes checkpoints and calls `done` when they are on disk.
    fn checkpoint(&self, checkpoints: Vec<Checkpoint>, done: Stored);

    /// Reads values of a checkpoint. The answer is `None` for missing keys.
    fn load(&self, shard: ShardId, keys: Vec<Vec<u8>>, reply: Reply<Vec<Option<Vec<u8>>>>);

    /// Reads the next keys and values of a checkpoint, after the key `after`.
    fn export(&self, shard: ShardId, after: Option<Vec<u8>>, bytes_max: usize, reply: Reply<Chunk>);

    /// Returns the description of a shard's checkpoint.
    fn image(&self, shard: ShardId) -> Option<ShardImage>;

    /// Returns the keys of all mailbox heads of a checkpoint, and possibly others. Blocks.
    fn listed_keys(&self, shard: ShardId) -> Result<Vec<Vec<u8>>, StoreError>;

    /// Returns all keys of a checkpoint with this prefix, and their values. Blocks.
    fn scan(&self, shard: ShardId, prefix: &[u8]) -> Result<Pairs, StoreError>;

    /// Starts to receive a checkpoint from another node.
    fn import_begin(&self, shard: ShardId, reply: Reply<()>);

    /// Stores one part of the received checkpoint.
    fn import_chunk(&self, shard: ShardId, pairs: Pairs, reply: Reply<()>);

    /// Deletes keys of earlier parts of the received checkpoint.
    fn import_delete(&self, shard: ShardId, keys: Vec<Vec<u8>>);

    /// Replaces the shard's checkpoint with the received one.
    fn import_finish(&self, shard: ShardId, image: ShardImage, reply: Reply<()>);

    /// Discards the received parts.
    fn import_abort(&self, shard: ShardId);

    /// Deletes the checkpoint of a shard.
    fn discard(&self, shard: ShardId, reply: Reply<()>);

    /// Returns the record to which the storage reports unreadable values. The default reports none.
    fn damage(&self) -> DamageLog {
        DamageLog::default()
    }

    /// Like `export`, but returns an empty value for each unreadable one.
    fn salvage(
        &self,
        shard: ShardId,
        after: Option<Vec<u8>>,
        bytes_max: usize,
        reply: Reply<Chunk>,
    ) {
        self.export(shard, after, bytes_max, reply);
    }

    /// Replaces a reported value, if it is still unreadable after all earlier writes.
    fn repair(&self, _shard: ShardId, _key: Vec<u8>, _value: Vec<u8>) {}
}

/// Storage of a node.
#[derive(Clone)]
pub struct Disks {
    /// Log entries and votes of all shards.
    pub journal: Journal,
    /// Checkpoints of the shards' states.
    pub checkpoints: Checkpoints,
}

impl Disks {
    /// Returns the storage of an open data directory.
    #[must_use]
    pub fn of(store: &Store) -> Self {
        Self { journal: store.journal.clone(), checkpoints: store.checkpoints.clone() }
    }
}

impl Storage for Disks {
    fn log(&self, records: Vec<Record>, done: Written) {
        self.journal.write(records, done);
    }

    fn read_log(&self, shard: ShardId, indexes: Range<u64>, bytes_max: usize, reply: EntriesRead) {
        self.journal.read(shard, indexes, bytes_max, reply);
    }

    fn checkpoint(&self, checkpoints: Vec<Checkpoint>, done: Stored) {
        self.checkpoints.write(checkpoints, done);
    }

    fn load(&self, shard: ShardId, keys: Vec<Vec<u8>>, reply: Reply<Vec<Option<Vec<u8>>>>) {
        self.checkpoints.load(shard, keys, reply);
    }

    fn export(
        &self,
        shard: ShardId,
        after: Option<Vec<u8>>,
        bytes_max: usize,
        reply: Reply<Chunk>,
    ) {
        self.checkpoints.export(shard, after, bytes_max, reply);
    }

    fn image(&self, shard: ShardId) -> Option<ShardImage> {
        self.checkpoints.image(shard)
    }

    fn listed_keys(&self, shard: ShardId) -> Result<Vec<Vec<u8>>, StoreError> {
        self.checkpoints.listed_keys(shard)
    }

    fn scan(&self, shard: ShardId, prefix: &[u8]) -> Result<Pairs, StoreError> {
        self.checkpoints.scan(shard, prefix)
    }

    fn import_begin(&self, shard: ShardId, reply: Reply<()>) {
        self.checkpoints.import_begin(shard, reply);
    }

    fn import_chunk(&self, shard: ShardId, pairs: Pairs, reply: Reply<()>) {
        self.checkpoints.import_chunk(shard, pairs, reply);
    }

    fn import_delete(&self, shard: ShardId, keys: Vec<Vec<u8>>) {
        self.checkpoints.import_delete(shard, keys);
    }

    fn import_finish(&self, shard: ShardId, image: ShardImage, reply: Reply<()>) {
        self.checkpoints.import_finish(shard, image, reply);
    }

    fn import_abort(&self, shard: ShardId) {
        self.checkpoints.import_abort(shard);
    }

    fn discard(&self, shard: ShardId, reply: Reply<()>) {
        self.checkpoints.discard(shard, reply);
    }

    fn damage(&self) -> DamageLog {
        self.checkpoints.damage()
    }

    fn salvage(
        &self,
        shard: ShardId,
        after: Option<Vec<u8>>,
        bytes_max: usize,
        reply: Reply<Chunk>,
    ) {
        self.checkpoints.salvage(shard, after, bytes_max, reply);
    }

    fn repair(&self, shard: ShardId, key: Vec<u8>, value: Vec<u8>) {
        self.checkpoints.repair(shard, key, value);
    }
}
