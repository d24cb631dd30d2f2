//! Outbound: encrypts messages, and invites devices before them.

use std::sync::{Arc, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use rookery_client_core::SendTicket;
use rookery_client_core::media::MediaError;
use rookery_client_core::protocol::{Accepted, Fault, Letter, Resume, conversation_id};
use rookery_e2ee::{Outgoing, Refusal, Rules, SavedMessage, Sealed};
use serde_json::{Map, Value};

use super::{Encryption, EncryptionState, refused};
use crate::clock;
use crate::directory::GroupDescription;
use crate::turns::Turn;

/// Attempts to get a key package of a user who has just begun to use encryption.
const PACKAGE_ATTEMPTS: usize = 4;
/// Pause between these attempts.
const PACKAGE_PAUSE: Duration = Duration::from_secs(1);
/// Codes by which a node says that it has not stored these bytes.
const REFUSALS: [&str; 4] = ["blocked", "conflict", "forbidden", "not_found"];

impl Encryption {
    /// Encrypts and sends a message. Sends it as it is if a participant has no keys, and no earlier
    /// message was encrypted.
    ///
    /// Waits while no node can be reached. A conversation that has to wait delays no other one.
    ///
    /// # Errors
    /// `encryption` if the message must not be sent. Its text is for the user. Otherwise the error of
    /// the node.
    pub async fn send(&self, letter: Letter) -> Result<Accepted, Fault> {
        self.0.send(letter).await
    }

    /// Begins the new keys that the next message to a group needs, which takes seconds in a large
    /// one. Call it when the user begins to type. Does nothing in other conversations, or if the
    /// user cannot post.
    ///
    /// # Errors
    /// As for [`Encryption::send`], which makes another attempt.
    pub async fn prepare(&self, conv: &str) -> Result<(), Fault> {
        let conv = conversation_id(conv);
        // New keys take a single-use package of each device.
        if !conv.starts_with("g:") || !self.0.group_of(&conv).await?.lets_post(&self.0.user()) {
            return Ok(());
        }
        let next_step = |rules: &mut Rules, members: &[String], now| {
            rules.prepare(&conv, members, now).map_err(|refusal| refused(&refusal))
        };
        self.0.prepare(&conv, next_step).await
    }

    /// Refuses all messages that cannot be encrypted, until the program ends. Groups leave out their
    /// members without keys. The exempt kinds of [`Encryption`] stay clear text.
    pub fn never_clear_text(&self) {
        self.0.lock().forbid_clear_text();
    }
}

impl EncryptionState {
    pub(super) async fn send(&self, letter: Letter) -> Result<Accepted, Fault> {
        self.send_in(self.turns.next(&conversation_id(&letter.to)), letter).await
    }

    pub(super) async fn send_in(&self, turn: Turn, letter: Letter) -> Result<Accepted, Fault> {
        self.answer_to(self.submit(turn, letter, &Map::new()).await?).await
    }

    /// Encrypts a message in its turn, and passes it to the client. All messages with content pass here.
    pub(super) async fn submit(
        &self,
        mut turn: Turn,
        letter: Letter,
        fields: &Map<String, Value>,
    ) -> Result<SendTicket, Fault> {
        let letter = Letter { to: conversation_id(&letter.to), ..letter };
        turn.begin().await;
        Ok(self.client.send_past_gate(self.sealed(letter, fields).await?))
    }

    /// Waits until the cluster has stored or refused a submitted message.
    pub(super) async fn answer_to(&self, ticket: SendTicket) -> Result<Accepted, Fault> {
        let cid = ticket.cid().to_owned();
        let answer = ticket.await;
        self.change(|rules| match &answer {
            Ok(accepted) => rules.accepted(&cid, &accepted.mid),
            Err(fault) if REFUSALS.contains(&fault.code.as_str()) => rules.refused(&cid),
            Err(_) => {}
        })?;
        answer
    }

    /// Encrypts a message, if possible.
    async fn sealed(&self, letter: Letter, fields: &Map<String, Value>) -> Result<Letter, Fault> {
        self.wait_until_registered().await;
        let members = self.members_of(&letter.to).await?;
        self.follow_epoch().await?;
        let mut fields = fields.clone();
        content_of(letter.clone()).add_envelope(&mut fields);
        let mut attempts = 0;
        loop {
            let outgoing = Outgoing {
                cid: &letter.cid,
                conv: &letter.to,
                members: &members,
                kind: &letter.kind,
                body: &letter.body,
                ttl: letter.ttl_s.map(|seconds| Duration::from_secs(seconds.into())),
            };
            let sealed = self.change(|rules| {
                rules.retire_groups(clock::since_epoch());
                let sealed = rules.seal_with(&outgoing, &fields, self.now());
                if matches!(sealed, Ok(Sealed::Encrypted { .. } | Sealed::Unencrypted(_))) {
                    rules.keep_outgoing(&letter.cid, content_of(letter.clone()), self.now());
                }
                sealed
            })?;
            if matches!(sealed, Err(Refusal::NoPackages(_))) && attempts < PACKAGE_ATTEMPTS {
                // A new device uploads its first key packages just after its approval.
                attempts += 1;
                tokio::time::sleep(PACKAGE_PAUSE).await;
                continue;
            }
            let is_deleted = |user: &str| self.lock().rules().has_only_ended_chain(user);
            if sealed.is_err() && letter.to.strip_prefix("u:").is_some_and(is_deleted) {
                // A node would answer the same. Another attempt cannot succeed.
                return Err(Fault::here("gone", "the account of this user was deleted", false));
            }
            match sealed.map_err(|refusal| refused(&refusal))? {
                Sealed::Encrypted { kind, body } => {
                    return Ok(Letter { kind: kind.to_owned(), body, ..letter });
                }
                Sealed::Unencrypted(_) => return Ok(letter),
                step => self.take_step(&letter.to, step).await?,
            }
        }
    }

    /// Begins the key generation for the next message to a group, in the steps of a rule.
    pub(super) async fn prepare(
        &self,
        conv: &str,
        next_step: impl Fn(&mut Rules, &[String], Duration) -> Result<Option<Sealed>, Fault>,
    ) -> Result<(), Fault> {
        let mut turn = self.turns.next(conv);
        turn.begin().await;
        self.wait_until_registered().await;
        let members = self.members_of(conv).await?;
        self.follow_epoch().await?;
        loop {
            let step = self.change(|rules| {
                rules.retire_groups(clock::since_epoch());
                next_step(rules, &members, self.now())
            })?;
            let Some(step) = step? else { return Ok(()) };
            self.take_step(conv, step).await?;
        }
    }

    /// Loads keys, or sends an invitation, as the rules ask for it.
    async fn take_step(&self, conv: &str, step: Sealed) -> Result<(), Fault> {
        match step {
            Sealed::Needs(needs) => self.supply(needs).await,
            Sealed::Welcome { cid, welcome } => {
                let file = self.client.media().store(Bytes::from(welcome)).await;
                let file = file.map_err(|error| no_file(&error))?;
                self.change(|rules| rules.stored_welcome(&cid, &file))
            }
            Sealed::Invitation { cid, body } => {
                let invitation =
                    Letter { kind: ".mls".to_owned(), ..Letter::text(conv, cid, &body) };
                self.regrouped.notify_one();
                self.answer_to(self.client.send_past_gate(invitation)).await.map(drop)
            }
            Sealed::Encrypted { .. } | Sealed::Unencrypted(_) => Ok(()),
        }
    }

    /// Tells the rules the epoch of the user's log, which changes with a restore of the cluster.
    pub(super) async fn follow_epoch(&self) -> Result<(), Fault> {
        let Some(Resume { epoch, .. }) = self.client.position().await else { return Ok(()) };
        let is_known = self.lock().rules().epoch() == Some(&epoch);
        if is_known { Ok(()) } else { self.change(|rules| rules.learn_epoch(&epoch)) }
    }

    /// Returns the members of a group. Empty for other conversations.
    pub(super) async fn members_of(&self, conv: &str) -> Result<Vec<String>, Fault> {
        Ok(if conv.starts_with("g:") { self.group_of(conv).await?.users() } else { Vec::new() })
    }

    /// Returns a group as the nodes have described it since its last change.
    pub(super) async fn group_of(&self, conv: &str) -> Result<Arc<GroupDescription>, Fault> {
        let known = self.groups.lock().unwrap_or_else(PoisonError::into_inner).get(conv).cloned();
        if let Some(group) = known {
            return Ok(group);
        }
        let group = Arc::new(self.directory.group(conv.strip_prefix("g:").unwrap_or(conv)).await?);
        if group.encrypted {
            self.change(|rules| rules.learn_encrypted(conv))?;
        }
        let mut known = self.groups.lock().unwrap_or_else(PoisonError::into_inner);
        known.insert(conv.to_owned(), Arc::clone(&group));
        Ok(group)
    }
}

fn content_of(Letter { to, kind, body, reply_to, client, ttl_s, .. }: Letter) -> SavedMessage {
    SavedMessage { conv: to, kind, body, reply_to, client, ttl_s, ..SavedMessage::default() }
}

/// Returns the error of an invitation that cannot be stored as a file.
fn no_file(error: &MediaError) -> Fault {
    let why = format!(
        "the keys for this large group must be stored as a file, and that has failed: {error}"
    );
    Fault::here("encryption", &why, false)
}
