//! Progress: follows a history while it is written, to tell whether messages arrive during a fault.

use std::collections::{BTreeMap, BTreeSet};

use crate::history::{Event, Occurrence};

/// Close code of a user who goes away.
const LEFT: u16 = 1000;

/// Messages on their way, and what each user has received.
#[derive(Debug, Default)]
pub(crate) struct Progress {
    /// Number of messages so far.
    count: u64,
    /// Number and recipient of each message without a final reply, by sender and `cid`.
    unanswered: BTreeMap<(String, String), (u64, String)>,
    /// Unanswered messages that a reader already has, by sender and `cid`.
    unconfirmed: BTreeSet<(String, String)>,
    /// Number of temporary refusals of such messages.
    refusals_after_delivery: u64,
    /// Number of temporary refusals for lack of disk space.
    pub(crate) refusals_for_space: u64,
    /// Accepted messages that have not reached all readers, by number.
    accepted: BTreeMap<u64, AcceptedMessage>,
    /// Highest sequence number that a user has, by user and conversation.
    received: BTreeMap<(String, String), u64>,
    /// Users who have learned that they are members, by group.
    members: BTreeMap<String, BTreeSet<String>>,
    away: BTreeSet<String>,
    /// Numbers of accepted messages, and of those to groups among them.
    acknowledged: (u64, u64),
    /// Changes of groups that have reached a device, by group and sequence number.
    changes: BTreeSet<(String, u64)>,
}

/// Amount of traffic in a history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Volume {
    /// Accepted messages.
    pub(crate) messages: u64,
    /// Accepted messages to groups.
    pub(crate) posts: u64,
    /// Changes of groups.
    pub(crate) changes: u64,
}

impl Volume {
    /// Returns the traffic that is still missing from a goal.
    pub(crate) const fn short_of(self, goal: Self) -> Self {
        Self {
            messages: goal.messages.saturating_sub(self.messages),
            posts: goal.posts.saturating_sub(self.posts),
            changes: goal.changes.saturating_sub(self.changes),
        }
    }
}

#[derive(Debug)]
struct AcceptedMessage {
    from: String,
    to: String,
    seq: u64,
}

impl Progress {
    pub(crate) fn follow(&mut self, what: &Occurrence) {
        match what {
            Occurrence::Invoke { user, cid, to, .. } => {
                self.unanswered.insert((user.clone(), cid.clone()), (self.count, to.clone()));
                self.count += 1;
            }
            Occurrence::Ok { user, cid, seq, .. } => {
                self.unconfirmed.remove(&(user.clone(), cid.clone()));
                if let Some((number, to)) = self.unanswered.remove(&(user.clone(), cid.clone())) {
                    self.acknowledged.0 += 1;
                    self.acknowledged.1 += u64::from(to.starts_with("g:"));
                    let message = AcceptedMessage { from: user.clone(), to, seq: *seq };
                    self.accepted.insert(number, message);
                }
            }
            Occurrence::Refused { user, cid, .. } => {
                self.unanswered.remove(&(user.clone(), cid.clone()));
            }
            Occurrence::Event { user, event, .. } => self.receive(user, event),
            Occurrence::Closed { user, code: Some(LEFT), .. } => {
                self.away.insert(user.clone());
            }
            Occurrence::Attached { user, .. } => {
                self.away.remove(user);
            }
            _ => {}
        }
    }

    /// Returns the number of messages so far.
    pub(crate) const fn count(&self) -> u64 {
        self.count
    }

    /// Follows a temporary refusal, which has no line in the history.
    pub(crate) fn follow_refusal(&mut self, user: String, cid: String) {
        self.refusals_after_delivery += u64::from(self.unconfirmed.contains(&(user, cid)));
    }

    /// Returns the number of temporary refusals of messages that a reader already had.
    pub(crate) const fn refusals_after_delivery(&self) -> u64 {
        self.refusals_after_delivery
    }

    /// Returns the traffic so far.
    pub(crate) fn volume(&self) -> Volume {
        let (messages, posts) = self.acknowledged;
        Volume { messages, posts, changes: self.changes.len() as u64 }
    }

    /// Describes one of the first `count` messages that lacks its reply or one of its readers.
    pub(crate) fn missing(&mut self, count: u64) -> Option<String> {
        if let Some(((user, cid), _)) = self.unanswered.iter().find(|(_, (at, _))| *at < count) {
            return Some(format!("message {cid} of {user} has no reply"));
        }
        while let Some((_, message)) = self.accepted.first_key_value().filter(|it| *it.0 < count) {
            if let Some(reader) = self.waiting_reader(message) {
                let AcceptedMessage { from, to, seq } = message;
                return Some(format!("message {seq} from {from} to {to} has not reached {reader}"));
            }
            self.accepted.pop_first();
        }
        None
    }

    fn waiting_reader<'a>(&'a self, message: &'a AcceptedMessage) -> Option<&'a str> {
        let AcceptedMessage { from, to, seq } = message;
        let (conv, readers): (String, Vec<&str>) = match to.strip_prefix("u:") {
            Some(reader) => (format!("u:{from}"), vec![reader]),
            None => (to.clone(), self.members.get(to)?.iter().map(String::as_str).collect()),
        };
        let has = |reader: &str| self.received.get(&(reader.to_owned(), conv.clone())) >= Some(seq);
        readers.into_iter().find(|it| it != from && !self.away.contains(*it) && !has(it))
    }

    fn receive(&mut self, user: &str, event: &Event) {
        let (conv, seq) = match event {
            Event::Message { conv, from, seq, body, .. } => {
                let id = (from.clone(), body.split(' ').next().unwrap_or_default().to_owned());
                self.unconfirmed.extend(self.unanswered.contains_key(&id).then_some(id));
                (conv.clone().unwrap_or_else(|| format!("u:{from}")), *seq)
            }
            Event::Group { conv, seq, .. } => (conv.clone(), *seq),
            _ => return,
        };
        let received = self.received.entry((user.to_owned(), conv.clone())).or_default();
        // Another device of the user can be ahead.
        if std::mem::replace(received, seq.max(*received)) >= seq {
            return;
        }
        if let Event::Group { by, change, users, .. } = event {
            self.changes.insert((conv.clone(), seq));
            let (members, is_named) =
                (self.members.entry(conv).or_default(), users.iter().any(|it| it == user));
            match change.as_str() {
                "removed" if is_named => members.remove(user),
                "left" if by == user => members.remove(user),
                _ => members.insert(user.to_owned()),
            };
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn follow(progress: &mut Progress, line: Value) {
        progress.follow(&serde_json::from_value(line).unwrap());
    }

    fn send(progress: &mut Progress, to: &str, seq: u64) {
        let cid = format!("{to}-{seq}");
        let mut line = json!({"what": "invoke", "user": "ann", "device": "phone", "cid": cid, "to": to,
                              "body": "", "mid": "", "seq": seq, "dup": false, "tries": 1, "via": "a"});
        follow(progress, line.clone());
        assert!(progress.missing(progress.count()).is_some_and(|it| it.contains("no reply")));
        line["what"] = "ok".into();
        follow(progress, line);
    }

    fn receive(progress: &mut Progress, user: &str, event: &Value) {
        follow(
            progress,
            json!({"what": "event", "user": user, "device": "phone", "n": 1, "event": event}),
        );
    }

    fn message(conv: Option<&str>, seq: u64) -> Value {
        json!({"ev": "message", "mid": "", "conv": conv, "from": "ann", "seq": seq, "body": ""})
    }

    fn change(seq: u64, change: &str, users: &[&str]) -> Value {
        json!({"ev": "group", "conv": "g:club", "seq": seq, "by": "ann", "change": change, "users": users, "says": ""})
    }

    #[test]
    fn a_message_with_a_check_mark_is_missing_until_its_reader_has_it() {
        let mut progress = Progress::default();
        send(&mut progress, "u:bob", 1);
        send(&mut progress, "u:bob", 2);
        assert_eq!(progress.missing(1).unwrap(), "message 1 from ann to u:bob has not reached bob");
        receive(&mut progress, "bob", &message(None, 1));
        assert_eq!(progress.missing(1), None, "later messages do not count");
        assert!(progress.missing(2).is_some());
    }

    #[test]
    fn the_volume_counts_a_change_of_a_group_once() {
        let mut progress = Progress::default();
        for user in ["bob", "cat"] {
            receive(&mut progress, user, &change(1, "created", &["bob", "cat"]));
        }
        send(&mut progress, "g:club", 2);
        send(&mut progress, "u:bob", 1);
        assert_eq!(progress.volume(), Volume { messages: 2, posts: 1, changes: 1 });
    }

    #[test]
    fn a_group_message_must_reach_each_member_who_is_present() {
        let (mut progress, members) = (Progress::default(), ["bob", "cat", "dan"]);
        for user in members {
            receive(&mut progress, user, &change(1, "created", &members));
        }
        send(&mut progress, "g:club", 3);
        receive(&mut progress, "bob", &message(Some("g:club"), 3));
        assert!(progress.missing(1).unwrap().ends_with("has not reached cat"));
        receive(&mut progress, "cat", &change(2, "removed", &["cat"]));
        assert!(progress.missing(1).unwrap().ends_with("has not reached dan"));
        follow(
            &mut progress,
            json!({"what": "closed", "user": "dan", "device": "phone", "code": LEFT}),
        );
        assert_eq!(progress.missing(1), None);
    }
}
