//! Inbound: decrypts the messages of events.

use std::sync::PoisonError;
use std::time::Duration;

use rookery_client_core::Deletion;
use rookery_client_core::Event;
use rookery_client_core::protocol::{Change, Message, News, Sent};
use rookery_e2ee::{BACKUP, Incoming, Opened, Rules, SavedMessage};

use super::backup::HINT;
use super::{Encryption, EncryptionState, Notice, Protection, REQUEST};

/// Kinds of contents that are only for devices.
const SILENT: [&str; 3] = [".welcome", ".missing", ".earlier"];

impl Encryption {
    /// Decrypts the message of an event. Returns other events unchanged. `None` for messages that
    /// contain only keys.
    ///
    /// A message gets the `reply_to`, the `ttl_s` and the origin of an import that its sender has
    /// encrypted. Pass all events, also those without a number: they end the keys of removed devices.
    pub async fn open(&self, event: Event) -> Option<(Event, Protection)> {
        let opened = self.0.open(event).await;
        if self.0.lock().rules().has_unchecked_readers() {
            self.0.regrouped.notify_one();
        }
        opened
    }
}

impl EncryptionState {
    async fn open(&self, mut event: Event) -> Option<(Event, Protection)> {
        let mut header = self.header_of(&event);
        let protection = match &mut event {
            // A node could pass clear text off as an erased message, which is not checked.
            Event::Message { message, .. } if message.erased => {
                message.body.clear();
                Protection::None
            }
            Event::Sent { sent, .. } if sent.erased => {
                sent.body.iter_mut().for_each(String::clear);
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
                let forgotten = self.erase(|rules| rules.keep_erasure(&erased.mid, self.now()));
                if let Err(fault) = forgotten {
                    self.notify(Notice::Failed(fault.message));
                }
                Protection::None
            }
            Event::Group { change, .. } => {
                self.groups.lock().unwrap_or_else(PoisonError::into_inner).remove(&change.conv);
                self.regrouped(change);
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
            Event::Connected { .. } => {
                self.record(Rules::disconnected);
                // Changes of groups may have been missed.
                self.groups.lock().unwrap_or_else(PoisonError::into_inner).clear();
                self.connected.notify_one();
                let epoch = self.client.position().await.map(|position| position.epoch);
                *self.epoch.lock().unwrap_or_else(PoisonError::into_inner) = epoch;
            }
            Event::Fresh { reason, .. } if reason != "unknown_epoch" => {
                self.record(Rules::missed_events)
            }
            Event::CaughtUp { .. } => self.record(|rules| rules.caught_up(self.now())),
            Event::Disconnected { .. } => self.record(Rules::disconnected),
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
    fn record(&self, change: impl FnOnce(&mut Rules)) {
        if let Err(fault) = self.change(change) {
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
        let forgotten = self.erase(|rules| {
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
        if let Err(fault) = forgotten {
            self.notify(Notice::Failed(fault.message));
        }
    }

    /// Checks the device chain, and then the backup, after a message of the own user about them.
    fn check_own_devices(&self, from: &str) {
        if from == self.user() {
            self.connected.notify_one();
        }
    }

    fn regrouped(&self, Change { conv, at, by, news, .. }: &Change) {
        let at = Duration::from_millis(*at);
        match news {
            News::Created { users, .. } => {
                let users = [users.as_slice(), std::slice::from_ref(by)].concat();
                self.record(|rules| rules.learn_members(conv, &users));
            }
            News::Added { users, .. } => self.record(|rules| rules.joined(conv, users, at)),
            News::Removed { users } => {
                self.record(|rules| rules.left_at(conv, users, at, self.now()))
            }
            News::Left => {
                self.record(|rules| rules.left_at(conv, std::slice::from_ref(by), at, self.now()))
            }
            _ => {}
        }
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
        if kind == Deletion::KIND {
            return None;
        }
        if kind != "mls" && kind != ".mls" {
            self.record(|rules| rules.keep_clear_message(filled(header, kind, body), self.now()));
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
        let mut received = self.now();
        loop {
            // A clock that is set back would make each loaded chain too old.
            received = received.min(self.now());
            let incoming = Incoming {
                mid,
                conv,
                from,
                kind,
                body,
                at: Duration::from_millis(*at),
                ttl: ttl_s.map(|seconds| Duration::from_secs(seconds.into())),
                received,
            };
            let problem = match self.change(|rules| open(rules, &incoming, header, self.now())) {
                Ok(Opened::Content { kind, .. }) if kind == BACKUP => {
                    self.check_own_devices(from);
                    return None;
                }
                Ok(Opened::Content { kind, .. }) if SILENT.contains(&kind.as_str()) => {
                    self.work.notify_one();
                    return None;
                }
                // Content that another device has handed out does not prove its sender.
                Ok(Opened::Content { kind, device, .. })
                    if kind == Deletion::KIND && device.is_empty() =>
                {
                    return None;
                }
                Ok(Opened::Content { kind: content_kind, body: content, .. }) => {
                    if content_kind == Deletion::KIND {
                        self.forget_deleted(header, &content);
                    }
                    (*kind, *body) = (content_kind, content);
                    return Some(Protection::Encrypted);
                }
                Ok(Opened::Unreadable(_)) if kind == ".mls" => return None,
                Ok(Opened::Unreadable(reason)) => {
                    self.work.notify_one();
                    self.backup.work.notify_one();
                    reason.to_string()
                }
                Ok(Opened::Needs(needs)) => match self.supply(needs).await {
                    Ok(()) => continue,
                    Err(fault) => fault.message,
                },
                Err(fault) => fault.message,
            };
            return Some(Protection::Unreadable(problem));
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
    match &opened {
        Opened::Content { kind, body, .. } => {
            rules.bind(incoming.body, header, now);
            rules.keep_message(filled(header, kind, body), now);
        }
        Opened::Unreadable(_) if incoming.kind == "mls" => {
            rules.keep_message(filled(header, incoming.kind, ""), now);
        }
        Opened::Unreadable(_) | Opened::Needs(_) => {}
    }
    opened
}

fn filled(header: &SavedMessage, kind: &str, body: &str) -> SavedMessage {
    SavedMessage { kind: kind.to_owned(), body: body.to_owned(), ..header.clone() }
}
