//! Sent message index: all sent messages in the order of sending, and the numbers of users.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::hash::{DefaultHasher, Hash, Hasher};

/// Returns a hash that is equal in every run.
pub(super) fn hash(text: &(impl Hash + ?Sized)) -> u64 {
    let mut hasher = DefaultHasher::new();
    text.hash(&mut hasher);
    hasher.finish()
}

/// Numbers of users and groups, from 0 in the order of their first mention.
#[derive(Default)]
pub(super) struct Users {
    ids: HashMap<String, usize>,
    names: Vec<String>,
}

impl Users {
    pub(super) fn id(&mut self, name: &str) -> usize {
        if let Some(id) = self.ids.get(name) {
            return *id;
        }
        let id = self.names.len();
        self.ids.insert(name.to_owned(), id);
        self.names.push(name.to_owned());
        id
    }

    /// Returns the number of a conversation: the user of `u:<user>`, or the group of `g:<group>`.
    /// Any other text counts as an unknown user.
    pub(super) fn conv(&mut self, conv: &str) -> usize {
        self.id(conv.strip_prefix("u:").unwrap_or(conv))
    }

    pub(super) fn name(&self, id: usize) -> &str {
        self.names.get(id).map_or("?", String::as_str)
    }

    /// Returns whether the number belongs to a group. User names contain no colon.
    pub(super) fn is_group(&self, id: usize) -> bool {
        self.name(id).starts_with("g:")
    }

    pub(super) fn len(&self) -> usize {
        self.names.len()
    }
}

/// Identity of a message on the nodes: the hash of its id, and its sequence number.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct MessagePosition {
    pub(super) mid: u64,
    pub(super) seq: u64,
}

impl MessagePosition {
    pub(super) fn of(mid: &str, seq: u64) -> Self {
        Self { mid: hash(mid), seq }
    }
}

/// Message sent by a client.
pub(super) struct Message {
    pub(super) cid: Box<str>,
    pub(super) from: usize,
    pub(super) to: usize,
    /// Whether the recipient is a group.
    pub(super) is_post: bool,
    /// Hash of the sending device.
    pub(super) device: u64,
    /// Hash of the text.
    pub(super) body: u64,
    pub(super) invoked_at: u64,
    /// Time of the first `ok` reply.
    pub(super) marked_at: Option<u64>,
    /// Identity according to the `ok` reply, or else to the first event.
    pub(super) position: Option<MessagePosition>,
    pub(super) refused: bool,
    /// Entry number in the recipient's log. For a group message, in the log of the first checked
    /// member.
    pub(super) received: Option<u64>,
    /// Entry number of the `sent` event in the sender's log.
    pub(super) sent: Option<u64>,
}

impl Message {
    /// Creates a message. `device` and `body` are hashes, and `is_post` marks a message to a group.
    pub(super) fn new(
        from: usize,
        to: usize,
        is_post: bool,
        cid: Box<str>,
        device: u64,
        body: u64,
        invoked_at: u64,
    ) -> Self {
        Self {
            cid,
            from,
            to,
            is_post,
            device,
            body,
            invoked_at,
            marked_at: None,
            position: None,
            refused: false,
            received: None,
            sent: None,
        }
    }
}

/// All sent messages.
#[derive(Default)]
pub(super) struct Messages {
    /// Messages in the order of sending.
    pub(super) all: Vec<Message>,
    by_cid: HashMap<(usize, u64), usize>,
    newest: HashMap<(usize, usize), u64>,
}

impl Messages {
    /// Adds a message. Returns the `cid` if the sender has already used it.
    pub(super) fn invoke(&mut self, message: Message) -> Option<Box<str>> {
        match self.by_cid.entry((message.from, hash(&*message.cid))) {
            Entry::Occupied(_) => Some(message.cid),
            Entry::Vacant(free) => {
                free.insert(self.all.len());
                self.all.push(message);
                None
            }
        }
    }

    /// Returns the index of a message in the order of sending.
    pub(super) fn find(&self, from: usize, cid: u64) -> Option<usize> {
        self.by_cid.get(&(from, cid)).copied()
    }

    pub(super) fn get_mut(&mut self, from: usize, cid: u64) -> Option<&mut Message> {
        let index = self.find(from, cid)?;
        self.all.get_mut(index)
    }

    /// Records that a client knows of a message with this sequence number.
    pub(super) fn exists(&mut self, from: usize, to: usize, seq: u64) {
        let newest = self.newest.entry((from, to)).or_default();
        *newest = seq.max(*newest);
    }

    /// Returns the highest sequence number that any client knows of.
    pub(super) fn newest(&self, from: usize, to: usize) -> u64 {
        self.newest.get(&(from, to)).copied().unwrap_or(0)
    }
}
