//! Inbound: decrypts the messages of events.

use std::sync::PoisonError;
use std::time::Duration;

use rookery_client_core::Deletion;
use rookery_client_core::Event;
use rookery_client_core::protocol::{Change, Fault, Message, News, Receipt, Sent};
use rookery_e2ee::{BACKUP, Incoming, Opened, Rules, SavedMessage, Unreadable};

use super::backup::HINT;
use super::{Encryption, EncryptionState, Notice, Protection, REQUEST, roles};

/// Kinds of contents that are only for devices.
const SILENT: [&str; 3] = [".welcome", ".missing", ".earlier"];

impl Encryption {
    /// Decrypts the message of an event. Returns other events unchanged. `None` for messages that
    /// contain only keys, and for those that their sender may not send, such as a member's timer in a
    /// group where only admins can post.
    ///
    /// A message gets the `reply_to`, the `ttl_s` and the origin of an import that its sender has
    /// encrypted. Pass all events, also those without a number: they end the keys of removed devices.
    pub async fn open(&self, event: Event) -> Option<(Event, Protection)> {
        let is_own = matches!(event, Event::Sent { .. });
        let opened = self.0.open(event).await;
        if is_own && self.0.lock().rules().holds_answers() {
            self.0.work.notify_one();
        }
        if self.0.lock().rules().has_unchecked_readers() {
            self.0.regrouped.notify_one();
        }
        opened
    }

    /// Returns whether a recent message comes from an ended device chain: its sender has started over
    /// since, or has deleted the account. Mark it, because no safety number covers these keys.
    #[must_use]
    pub fn has_former_keys(&self, mid: &str) -> bool {
        self.0.lock().rules().has_former_keys(mid)
    }

    /// Returns whether this device asks for a message that it cannot read. [`Notice::Readable`] reports
    /// the answer, also for an edit, a vote or a reaction for which `open` has returned `None`.
    #[must_use]
    pub fn is_awaited(&self, mid: &str) -> bool {
        self.0.lock().rules().is_awaited(mid)
    }
}

impl EncryptionState {
    async fn open(&self, mut event: Event) -> Option<(Event, Protection)> {
        let mut header = self.header_of(&event);
        let protection = match &mut event {
            // A node could pass clear text off as an erased message, which is not checked.
            Event::Message { message, .. } if message.erased => {
                message.body.clear();
                self.take_erased(&header, &message.kind);
                Protection::None
            }
            Event::Sent { sent, .. } if sent.erased => {
                sent.body.iter_mut().for_each(String::clear);
                self.take_erased(&header, sent.kind.as_deref().unwrap_or_default());
                Protection::None
            }
            Event::Message { message, .. } => {
                let protection =
                    self.open_body(&mut header, &mut message.kind, &mut message.body).await?;
                let SavedMessage { at, reply_to, client, ttl_s, .. } = header;
                (message.at, message.reply_to, message.client, message.ttl_s) =
                    (at, reply_to, client, ttl_s);
                protection
            }
            Event::Sent { sent, .. } => {
                // The sending device gets no body. Other devices can ask for the message before the
                // reply with its id arrives.
                let (Some(kind), Some(body)) = (&mut sent.kind, &mut sent.body) else {
                    self.record(|rules| {
                        rules.delivered(header.n);
                        rules.accepted(&sent.cid, &sent.mid);
                        rules.placed(&sent.conv, &sent.mid);
                        rules.keep_sent(header, self.now());
                    });
                    return Some((event, Protection::None));
                };
                let protection = self.open_body(&mut header, kind, body).await;
                let SavedMessage { at, reply_to, client, ttl_s, .. } = header;
                (sent.at, sent.reply_to, sent.client, sent.ttl_s) = (at, reply_to, client, ttl_s);
                if sent.conv.starts_with("g:") {
                    self.record(|rules| rules.placed(&sent.conv, &sent.mid));
                }
                protection?
            }
            Event::Erased { erased, .. } => {
                self.forget(|rules| rules.keep_erasure_in(&erased.conv, &erased.mid, self.now()));
                Protection::None
            }
            Event::Group { change, .. } => {
                self.groups.lock().unwrap_or_else(PoisonError::into_inner).remove(&change.conv);
                self.regrouped(change, header.n);
                self.load_roles(&change.conv).await;
                Protection::None
            }
            Event::Other { n, ev, d } if ev == "group" => {
                self.follow_control(d, *n);
                Protection::None
            }
            other => {
                self.follow_connection(other).await;
                Protection::None
            }
        };
        Some((event, protection))
    }

    async fn follow_connection(&self, event: &Event) {
        match event {
            Event::Connected { n, .. } => {
                self.record(Rules::disconnected);
                self.set_connected(true);
                // Changes of groups may have been missed.
                self.groups.lock().unwrap_or_else(PoisonError::into_inner).clear();
                self.invitations.clear();
                self.connected.notify_one();
                let epoch = self.client.position().await.map(|position| position.epoch);
                if let Some(epoch) = &epoch {
                    self.record(|rules| rules.delivery_starts(epoch, *n, self.now()));
                    self.skipped.notify_one();
                    self.returned.notify_one();
                }
                *self.epoch.lock().unwrap_or_else(PoisonError::into_inner) = epoch;
            }
            Event::Receipt { receipt: Receipt { by: Some(user), .. }, .. }
                if self.lock().rules().waits_for(user) =>
            {
                self.record(|rules| rules.heard_at(user, self.now()));
                self.work.notify_one();
            }
            Event::Fresh { reason, .. } if reason != "unknown_epoch" => {
                self.record(Rules::missed_events);
                if reason == "trimmed" {
                    self.record(Rules::events_lost);
                }
            }
            Event::CaughtUp { n } => {
                self.record(|rules| {
                    rules.delivered(*n);
                    rules.caught_up(self.now());
                    rules.privacy_changed();
                });
                self.invitations.clear();
                self.work.notify_one();
            }
            Event::Signal { ev, .. } if ev == "changed" => {
                self.record(Rules::privacy_changed);
                self.work.notify_one();
            }
            Event::Disconnected { .. } => {
                self.record(Rules::disconnected);
                self.set_connected(false);
            }
            _ => {}
        }
    }

    /// Returns the fields of a message that the nodes see. Empty for other events.
    fn header_of(&self, event: &Event) -> SavedMessage {
        let epoch = self.epoch.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let log = SavedMessage { epoch, n: event.n().unwrap_or(0), ..SavedMessage::default() };
        match event.clone() {
            Event::Message { message, .. } => {
                let Message { mid, conv, from, at, seq, reply_to, client, ttl_s, .. } = message;
                SavedMessage { mid, conv, from, at, seq, reply_to, client, ttl_s, ..log }
            }
            Event::Sent { sent, .. } => {
                let Sent { mid, conv, at, seq, reply_to, client, ttl_s, .. } = sent;
                let from = self.user();
                SavedMessage { mid, conv, from, at, seq, reply_to, client, ttl_s, ..log }
            }
            _ => log,
        }
    }

    /// Changes the rules, and tells the application of a failure.
    pub(super) fn record(&self, change: impl FnOnce(&mut Rules)) {
        if let Err(fault) = self.change(change) {
            self.notify(Notice::Failed(fault.message));
        }
    }

    /// Takes a message that was erased before this device got it.
    fn take_erased(&self, header: &SavedMessage, kind: &str) {
        self.record(|rules| {
            rules.delivered(header.n);
            if kind.starts_with('.') {
                rules.skip_erasure(&header.mid, self.now());
            }
        });
    }

    /// Like `record`, and removes deleted contents from the file.
    fn forget(&self, change: impl FnOnce(&mut Rules)) {
        if let Err(fault) = self.erase(change) {
            self.notify(Notice::Failed(fault.message));
        }
    }

    /// Deletes the copies of messages that the user has deleted on another device.
    fn forget_deleted(&self, SavedMessage { conv, from, n, .. }: &SavedMessage, body: &str) {
        let deletions = Deletion::read(self.lock().rules().user(), conv, from, body);
        if deletions.is_empty() {
            return;
        }
        let now = self.now();
        self.forget(|rules| {
            rules.keep_deletions(body, *n, now);
            for deletion in &deletions {
                match deletion {
                    Deletion::Message { mid, .. } => rules.forget(mid, now),
                    Deletion::UpTo { conv, at, .. } => {
                        rules.forget_up_to(conv, Duration::from_millis(*at));
                    }
                }
            }
        });
    }

    /// Checks the device chain, and then the backup, after a message of the own user about them.
    fn check_own_devices(&self, from: &str) {
        if from == self.user() {
            self.connected.notify_one();
        }
    }

    fn regrouped(&self, change: &Change, n: u64) {
        let Change { conv, by, news, .. } = change;
        let (at, author) = (Duration::from_millis(change.at), std::slice::from_ref(by));
        self.record(|rules| {
            roles::follow(rules, change, n);
            match news {
                News::Created { users, .. } => {
                    rules.learn_members(conv, &[users.as_slice(), author].concat());
                }
                News::Added { users, .. } => rules.joined(conv, users, at),
                News::Removed { users } => rules.left_at(conv, users, at, self.now()),
                News::Left => rules.left_at(conv, author, at, self.now()),
                _ => {}
            }
        });
    }

    /// Returns `None` for a kind that the sender of a message may not send.
    fn admit(&self, header: &SavedMessage, kind: &str) -> Option<()> {
        if self.lock().rules().admits(header, kind) {
            return Some(());
        }
        self.record(|rules| rules.refuse(header, self.now()));
        None
    }

    /// Replaces type and body of a message by its content, and the header by the encrypted one.
    async fn open_body(
        &self,
        header: &mut SavedMessage,
        kind: &mut String,
        body: &mut String,
    ) -> Option<Protection> {
        let SavedMessage { conv, from, .. } = &*header;
        if kind == HINT {
            self.check_own_devices(from);
            return None;
        }
        if kind == REQUEST {
            self.requested(conv, from, body);
            return None;
        }
        // A node, or somebody with the password, can write clear text in the name of the user.
        if kind == Deletion::KIND || Rules::is_encrypted_only(kind) {
            return None;
        }
        if kind.starts_with('.') {
            self.load_roles(conv).await;
        }
        self.admit(header, kind)?;
        if kind != "mls" && kind != ".mls" {
            self.record(|rules| {
                rules.delivered(header.n);
                rules.keep_clear_message(filled(header, kind, body), self.now());
            });
            let was_encrypted = self.lock().rules().was_encrypted(conv);
            return Some(if was_encrypted { Protection::Missing } else { Protection::None });
        }
        self.decrypt(header, kind, body).await
    }

    async fn decrypt(
        &self,
        header: &mut SavedMessage,
        kind: &mut String,
        body: &mut String,
    ) -> Option<Protection> {
        let SavedMessage { mid, conv, from, at, ttl_s, .. } = &header.clone();
        if !self.directory.clock.is_set() {
            self.read_clock().await;
        }
        let incoming = Incoming {
            mid,
            conv,
            from,
            kind,
            body,
            at: Duration::from_millis(*at),
            ttl: ttl_s.map(|seconds| Duration::from_secs(seconds.into())),
            received: self.now(),
        };
        let opened = match self.find_invitation(&incoming).await {
            Ok(()) => {
                self.open_with_keys(incoming, |rules, it| open(rules, it, header, self.now())).await
            }
            Err(fault) => Err(fault),
        };
        match opened {
            Ok(Ok((kind, ..))) if kind == BACKUP => {
                self.check_own_devices(from);
                None
            }
            Ok(Ok((kind, ..))) if SILENT.contains(&kind.as_str()) => {
                // The answer can have had erasures.
                if kind == ".earlier" && *from == self.user() {
                    self.forget(|_| {});
                }
                self.work.notify_one();
                None
            }
            // Content that another device has handed out does not prove its sender.
            Ok(Ok((kind, _, device))) if kind == Deletion::KIND && device.is_empty() => None,
            Ok(Ok((content_kind, content, _))) => {
                self.admit(header, &content_kind)?;
                if content_kind == Deletion::KIND {
                    self.forget_deleted(header, &content);
                }
                (*kind, *body) = (content_kind, content);
                Some(Protection::Encrypted)
            }
            Ok(Err(reason)) => {
                self.work.notify_one();
                if kind == ".mls" {
                    return None;
                }
                self.backup.work.notify_one();
                Some(Protection::Unreadable(reason.to_string()))
            }
            Err(fault) => Some(Protection::Unreadable(fault.message)),
        }
    }

    /// Opens a message by a call of the rules, and loads the keys that these need. Returns its kind, its
    /// body and its sending device.
    pub(super) async fn open_with_keys(
        &self,
        mut incoming: Incoming<'_>,
        mut open: impl FnMut(&mut Rules, &Incoming<'_>) -> Opened,
    ) -> Result<Result<(String, String, String), Unreadable>, Fault> {
        let mut can_have_ended = incoming.from != self.user();
        let was_waiting = self.lock().rules().waits_for(incoming.from);
        loop {
            // A clock that is set back would make each loaded chain too old.
            incoming.received = incoming.received.min(self.now());
            match self.change(|rules| open(rules, &incoming))? {
                Opened::Content { kind, body, device } => {
                    if was_waiting {
                        self.work.notify_one();
                    }
                    return Ok(Ok((kind, body, device)));
                }
                Opened::Needs(needs) => self.supply(needs).await?,
                Opened::Unreadable(Unreadable::WrongSender) if can_have_ended => {
                    can_have_ended = false;
                    if let Err(fault) = self.load_ended_chains(incoming.from).await {
                        tracing::debug!(%fault, user = incoming.from, "ended chains not loaded");
                    }
                }
                Opened::Unreadable(reason) => return Ok(Err(reason)),
            }
        }
    }
}

/// Decrypts a message, and keeps it for the backup in the same write to the disk.
fn open(
    rules: &mut Rules,
    incoming: &Incoming<'_>,
    header: &mut SavedMessage,
    now: Duration,
) -> Opened {
    let opened = rules.open(incoming, now);
    if !matches!(opened, Opened::Needs(_)) {
        rules.delivered(header.n);
    }
    match &opened {
        Opened::Content { kind, body, .. } => {
            rules.bind(incoming.body, header, now);
            if rules.admits(header, kind) {
                rules.keep_message(filled(header, kind, body), now);
            }
        }
        Opened::Unreadable(_) if incoming.kind == "mls" => {
            rules.keep_message(filled(header, incoming.kind, ""), now);
        }
        Opened::Unreadable(Unreadable::NoKey) => {
            if rules.ask_for_silent(incoming, header.reply_to.as_deref(), now) {
                rules.keep_message(filled(header, "mls", ""), now);
            } else if header.reply_to.is_none() {
                rules.ask_once(incoming, now);
            }
        }
        Opened::Unreadable(_) | Opened::Needs(_) => {}
    }
    opened
}

fn filled(header: &SavedMessage, kind: &str, body: &str) -> SavedMessage {
    SavedMessage { kind: kind.to_owned(), body: body.to_owned(), ..header.clone() }
}
