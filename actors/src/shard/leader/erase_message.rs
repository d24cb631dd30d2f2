//! Erasing a message for everyone: finds the message, and proposes the change.
//!
//! The ledger of the mailbox knows recent messages. Older ones are searched in the log: admins may
//! erase them, too, and a user who may not erase a message must learn why.

use super::history::refuse;
use super::{Asked, Output, ShardLeader};
use crate::ids::{Conversation, MessageId, Timestamp, UserId, millis};
use crate::mailbox::change::Change;
use crate::message::{Entry, EntryKind, Refusal};
use crate::packet::Requester;
use crate::shard::replica::Replica;

/// Request to erase a message that the ledger does not know any more.
#[derive(Debug)]
pub(super) struct ToErase {
    by: UserId,
    pub(super) mid: MessageId,
    /// Authors can erase messages accepted at this time or later.
    since: Timestamp,
    pub(super) is_admin: bool,
}

impl ShardLeader {
    /// Handles the request of a user to erase a message that this mailbox has accepted.
    pub(super) fn erase_message(
        &mut self,
        replica: &mut Replica,
        owner: UserId,
        asker: Requester,
        (by, mid): (UserId, MessageId),
        wall: Timestamp,
        out: &mut Vec<Output>,
    ) {
        if replica.state().level() < 2 {
            return refuse(asker, Refusal::Upgrading, out);
        }
        let since = Timestamp(wall.0.saturating_sub(millis(self.quota.erase_within)));
        let mailbox = replica.state().mailbox(&owner);
        if let Some(mailbox) = mailbox.filter(|it| !it.is_erased() && !it.has_accepted(mid)) {
            let is_admin = mailbox.group().is_some_and(|group| group.is_admin(&by));
            let erases = ToErase { by, mid, since, is_admin };
            return self.search_to_erase(replica, (owner, mailbox), asker, erases, out);
        }
        let change = Change::EraseMessage { by, mid, since, place: None };
        self.propose_erasure(replica, owner, asker, change, out);
    }

    /// Proposes the erasure of a message.
    pub fn propose_erasure(
        &mut self,
        replica: &mut Replica,
        owner: UserId,
        Requester { session, request }: Requester,
        change: Change,
        out: &mut Vec<Output>,
    ) {
        self.propose(replica, owner, change, Asked::Question(session, request), out);
    }

    /// Continues after the search for a message that the ledger does not know.
    pub(super) fn found_to_erase(
        owner: UserId,
        asker: Requester,
        ToErase { by, mid, since, is_admin }: &ToErase,
        found: Option<&Entry>,
        out: &mut Vec<Output>,
    ) {
        let is_erased = found.is_some_and(|entry| entry.what.is_erased());
        let (seq, from, at) = match found.map(|entry| (&entry.what, entry.at)) {
            Some((EntryKind::GroupMessage { group, from, seq, at, .. }, _))
                if owner.group().as_ref() == Some(group) =>
            {
                (*seq, from, *at)
            }
            Some((EntryKind::Message { from, seq, .. }, at)) if from == by => (*seq, from, at),
            Some((EntryKind::Sent { conv: Conversation::User(to), .. }, _)) if to == by => {
                return refuse(asker, Refusal::MayNotErase, out);
            }
            _ => return refuse(asker, Refusal::NotFound, out),
        };
        let is_author = from == by && (at >= *since || is_erased);
        if !is_admin && !is_author {
            return refuse(asker, Refusal::MayNotErase, out);
        }
        // The mailbox itself checks whether the user is an admin.
        let since = if *is_admin { Timestamp(u64::MAX) } else { Timestamp(0) };
        let change = Change::EraseMessage { by: by.clone(), mid: *mid, since, place: Some(seq) };
        out.push(Output::Erase(owner, asker, Box::new(change)));
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::ids::{BootId, Cid, DeviceId, GroupId, Kind, NodeId, Number, Seq, SessionId};
    use crate::message::{Content, Extra};
    use crate::packet::ShardEvent;

    const SINCE: Timestamp = Timestamp(5);

    fn user(name: &str) -> UserId {
        UserId::parse(name).unwrap()
    }

    /// Returns the proposed `since`, or the refusal, for a message in the mailbox of bob or of a group.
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
        let erases = ToErase { by: user(by), mid: MessageId(1), since: SINCE, is_admin };
        let session = SessionId { node: NodeId(1), boot: BootId(1), count: 1 };
        let (entry, mut out) = (Entry { n: Number(1), at, what }, Vec::new());
        ShardLeader::found_to_erase(
            owner,
            Requester { session, request: 1 },
            &erases,
            Some(&entry),
            &mut out,
        );
        match out.pop() {
            Some(Output::Erase(_, _, change)) => match *change {
                Change::EraseMessage { since, place: Some(Seq(7)), .. } => Ok(since),
                other => panic!("{other:?}"),
            },
            Some(Output::Tell(_, ShardEvent::Answer { answer: Err(refusal), .. })) => Err(refusal),
            _ => panic!("expected one output"),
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
