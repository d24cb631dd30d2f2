//! Erasure of a message for everyone: finds the message, and proposes the change.
//!
//! The ledger of the mailbox knows recent messages. Older ones are searched in the log: admins may
//! erase them, too, and a user who may not erase a message must learn why.

use super::pending_replies::PendingReply;
use super::questions::Asked;
use super::search::Search;
use super::{Output, ShardLeader};
use crate::ids::{Conversation, MessageId, Timestamp, UserId, millis};
use crate::mailbox::change::Change;
use crate::message::{Entry, EntryKind, Refusal};
use crate::packet::Requester;
use crate::shard::replica::Replica;

/// Request to erase a message that the ledger does not know any more.
#[derive(Debug)]
pub(super) struct ErasureRequest {
    pub(super) by: UserId,
    pub(super) mid: MessageId,
    /// Authors can erase messages accepted at this time or later.
    since: Timestamp,
    pub(super) is_admin: bool,
}

impl Asked<'_> {
    /// Handles the request of a user to erase a message that this mailbox has accepted.
    pub(super) fn erase_message(&mut self, by: UserId, mid: MessageId) {
        let (owner, requester) = (self.user.clone(), self.requester);
        let since = Timestamp(self.wall.0.saturating_sub(millis(self.leader.quota.erase_within)));
        let mailbox = self.replica.state().mailbox(&owner);
        if let Some(mailbox) = mailbox.filter(|it| !it.is_erased() && !it.has_accepted(mid)) {
            let is_admin = mailbox.group().is_some_and(|group| group.is_admin(&by));
            let erasure = ErasureRequest { by, mid, since, is_admin };
            let search = Search::for_erasure(owner, requester, mailbox, erasure);
            return self.leader.start_round(self.replica, search, self.out);
        }
        let change = Change::EraseMessage { by, mid, since, place: None };
        self.leader.propose_erasure(self.replica, owner, requester, change, self.out);
    }
}

impl ShardLeader {
    /// Proposes the erasure of a message.
    pub(crate) fn propose_erasure(
        &mut self,
        replica: &mut Replica,
        owner: UserId,
        requester: Requester,
        change: Change,
        out: &mut Vec<Output>,
    ) {
        self.replies.propose_change(
            replica,
            owner,
            change,
            PendingReply::Confirmation(requester),
            out,
        );
    }
}

impl ErasureRequest {
    /// Returns the change that erases the message, or the refusal. `found` is the result of the
    /// search in the log of `owner`.
    pub(super) fn judge(&self, owner: &UserId, found: Option<&Entry>) -> Result<Change, Refusal> {
        let Self { by, mid, since, is_admin } = self;
        let is_erased = found.is_some_and(|entry| entry.what.is_erased());
        let (seq, from, at) = match found.map(|entry| (&entry.what, entry.at)) {
            Some((EntryKind::GroupMessage { group, from, seq, at, .. }, _))
                if owner.group().as_ref() == Some(group) =>
            {
                (*seq, from, *at)
            }
            Some((EntryKind::Message { from, seq, .. }, at)) if from == by => (*seq, from, at),
            Some((EntryKind::Sent { conv: Conversation::User(to), .. }, _)) if to == by => {
                return Err(Refusal::MayNotErase);
            }
            _ => return Err(Refusal::NotFound),
        };
        let is_author = from == by && (at >= *since || is_erased);
        if !is_admin && !is_author {
            return Err(Refusal::MayNotErase);
        }
        // The mailbox itself checks whether the user is an admin.
        let since = if *is_admin { Timestamp(u64::MAX) } else { Timestamp(0) };
        Ok(Change::EraseMessage { by: by.clone(), mid: *mid, since, place: Some(seq) })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::ids::{Cid, DeviceId, GroupId, Kind, Number, Seq};
    use crate::message::{Content, Extra};

    const SINCE: Timestamp = Timestamp(5);

    fn user(name: &str) -> UserId {
        UserId::parse(name).unwrap()
    }

    /// Returns the proposed `since`, or the refusal, for a message in the mailbox of bob or of a
    /// group.
    fn judge(
        by: &str,
        is_admin: bool,
        at: Timestamp,
        what: EntryKind,
    ) -> Result<Timestamp, Refusal> {
        let owner = match &what {
            EntryKind::GroupMessage { group, .. } => UserId::of_group(group),
            _ => user("bob"),
        };
        let erasure = ErasureRequest { by: user(by), mid: MessageId(1), since: SINCE, is_admin };
        match erasure.judge(&owner, Some(&Entry { n: Number(1), at, what }))? {
            Change::EraseMessage { since, place: Some(Seq(7)), .. } => Ok(since),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn an_old_message_is_judged_by_its_log_entry() {
        let kind = Kind::parse("text").unwrap();
        let content = Content { kind, body: "hi".into(), reply_to: None, extra: Extra::None };
        let (content, device) = (Arc::new(content), DeviceId::parse("phone").unwrap());
        let (mid, seq, at) = (MessageId(1), Seq(7), SINCE);
        let received = || EntryKind::Message {
            mid,
            from: user("ann"),
            device: device.clone(),
            seq,
            content: Arc::clone(&content),
        };
        let late = Timestamp(4);
        assert_eq!(judge("ann", false, SINCE, received()), Ok(Timestamp(0)));
        assert_eq!(judge("ann", false, late, received()), Err(Refusal::MayNotErase));
        assert_eq!(judge("cat", false, SINCE, received()), Err(Refusal::NotFound));
        let mut erased = received();
        erased.erase();
        assert_eq!(judge("ann", false, late, erased), Ok(Timestamp(0)), "a repetition");

        let (conv, cid) = (Conversation::User(user("ann")), Cid::parse("c").unwrap());
        let (device, content) = (device.clone(), Arc::clone(&content));
        let sent = EntryKind::Sent { mid, conv, seq, at, cid, device, content };
        assert_eq!(judge("ann", false, SINCE, sent.clone()), Err(Refusal::MayNotErase));
        assert_eq!(judge("cat", false, SINCE, sent), Err(Refusal::NotFound), "not in this chat");

        let post = |at| EntryKind::GroupMessage {
            group: GroupId::parse("club").unwrap(),
            mid,
            from: user("ann"),
            device: DeviceId::parse("phone").unwrap(),
            seq,
            at,
            content: Arc::new(Content {
                kind: Kind::parse("text").unwrap(),
                body: "hi".into(),
                reply_to: None,
                extra: Extra::None,
            }),
        };
        assert_eq!(judge("ann", false, SINCE, post(SINCE)), Ok(Timestamp(0)));
        assert_eq!(judge("ann", false, SINCE, post(late)), Err(Refusal::MayNotErase));
        assert_eq!(judge("cat", false, SINCE, post(SINCE)), Err(Refusal::MayNotErase));
        assert_eq!(judge("cat", true, SINCE, post(late)), Ok(Timestamp(u64::MAX)));
    }
}
