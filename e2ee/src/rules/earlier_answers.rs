//! Earlier answers: hands out messages to devices that cannot decrypt them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::json;

use super::audiences::AudienceRef;
use super::earlier_messages::{
    AnswerMessage, EARLIER, IDS_MAX, Origin, Task, first_id, is_about_keys,
};
use super::outbound::padded;
use super::{Incoming, Kept, Rules, name_of};
use crate::streams::stream;

/// Time that each device of the answering user leaves to the one before it.
const TURN: Duration = Duration::from_secs(3);
/// Age of a request from which other devices have probably answered it. Their answers arrive next.
const LATE: Duration = Duration::from_secs(60);
/// Time in which these answers arrive.
const CATCH_UP: Duration = Duration::from_secs(10);
/// Time in which a user gets a message at most once. Less than the shortest pause between requests.
const AGAIN: Duration = Duration::from_secs(30);
/// Time between checks whether this user has accepted the new keys of an asking one.
const ACCEPTED_AGAIN: Duration = Duration::from_secs(60 * 60);
/// Maximum number of messages for an answer, if the servers store no files.
const PARTS_MAX: usize = 20;
/// Time in which a device gets all messages at most once.
const ALL_AGAIN: Duration = Duration::from_secs(10 * 60);

/// Request of another device for messages.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Request {
    conv: String,
    pub(super) user: String,
    device: String,
    /// Ids of the messages. `None` for all.
    pub(super) mids: Option<BTreeSet<String>>,
    /// Messages that other devices have handed out.
    answered: BTreeSet<String>,
    /// Time at which the cluster has accepted the request.
    pub(super) at: Duration,
    /// Time at which this device answers.
    pub(super) due: Duration,
    /// Whether the answer waits until this user writes in the group of its messages.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_held: bool,
}

/// Content of a request. It has one of the fields.
#[derive(Deserialize)]
struct RequestContent {
    #[serde(default)]
    mids: BTreeSet<String>,
    #[serde(default)]
    all: bool,
}

impl Rules {
    /// Takes a request. Ignores invalid ones.
    pub(super) fn take_request(
        &mut self,
        incoming: &Incoming<'_>,
        device: &str,
        body: &str,
        now: Duration,
    ) {
        let is_own = incoming.from == self.user;
        let mut mids = match serde_json::from_str(body) {
            Ok(RequestContent { all: true, .. }) if is_own => None,
            Ok(RequestContent { all: false, mids }) if (1..=IDS_MAX).contains(&mids.len()) => {
                Some(mids)
            }
            _ => return,
        };
        // The device has key packages again, or still no group that it could read.
        for group in self.groups.values_mut() {
            group.left_out.remove(&name_of(incoming.from, device));
        }
        match &mut mids {
            None => self.earlier.own_device_arrived(),
            Some(mids) if !is_own => self.narrow_request(incoming.from, mids),
            Some(_) => {}
        }
        if mids.as_ref().is_some_and(BTreeSet::is_empty) {
            return;
        }
        let wait = self.turn(is_own.then_some(device));
        let is_late = now.saturating_sub(incoming.at) > LATE && self.has_other_devices();
        let request = Request {
            conv: incoming.conv.to_owned(),
            user: incoming.from.to_owned(),
            device: device.to_owned(),
            mids,
            answered: BTreeSet::new(),
            at: incoming.at,
            due: now + wait + if is_late { CATCH_UP } else { Duration::ZERO },
            is_held: false,
        };
        self.earlier.requests.insert(incoming.mid.to_owned(), request);
    }

    /// Returns the time that this device leaves to the user's other ones, except an asking one.
    pub(super) fn turn(&self, asking: Option<&str>) -> Duration {
        let devices = self.active_devices(&self.user);
        let before = devices.iter().filter(|it| **it < self.device && Some(it.as_str()) != asking);
        TURN * u32::try_from(before.count()).unwrap_or(u32::MAX)
    }

    /// Leaves the own user's messages in the request of another user, because each member gets the
    /// requests in a group. Takes them out of that user's earlier requests, which can wait for weeks.
    fn narrow_request(&mut self, user: &str, mids: &mut BTreeSet<String>) {
        let is_own = |from: Option<&String>| from.is_none_or(|from| *from == self.user);
        let kept = self.messages.values().filter(|kept| is_own(kept.from.as_ref()));
        let kept: BTreeSet<&String> = kept.filter_map(|kept| kept.mid.as_ref()).collect();
        let earlier = &mut self.earlier;
        mids.retain(|mid| {
            kept.contains(mid)
                || earlier.contents.get(mid).is_some_and(|it| it.audience.is_some())
                || earlier.missing.get(mid).is_some_and(|it| it.from == self.user)
        });
        earlier.requests.retain(|_, request| {
            let Some(asked) = request.mids.as_mut().filter(|_| request.user == user) else {
                return true;
            };
            asked.retain(|mid| !mids.contains(mid));
            !asked.is_empty()
        });
    }

    /// Records that another device of this user has handed out messages to `user`.
    pub(super) fn answered_by_other(
        &mut self,
        user: &str,
        messages: &[AnswerMessage],
        now: Duration,
    ) {
        let requests = self.earlier.requests.values_mut();
        for request in requests.filter(|request| request.user == user) {
            request.answered.extend(messages.iter().map(|message| message.mid.clone()));
        }
        let answered = messages.iter().map(|message| (key(user, &message.mid), now));
        self.earlier.answered.extend(answered);
    }

    /// Records that another device of this user has answered all requests of `user`.
    pub(super) fn answered_completely(&mut self, user: &str) {
        self.earlier.requests.retain(|_, request| request.user != user);
    }

    /// Answers the requests of a user whose new keys this user has accepted.
    pub(super) fn answer_soon(&mut self, user: &str) {
        let requests = self.earlier.requests.values_mut();
        requests
            .filter(|request| request.user == user)
            .for_each(|request| request.due = request.at);
    }

    /// Returns the answer to the next request that is due.
    pub(super) fn answer(&mut self, now: Duration) -> Option<Task> {
        if self.is_behind() {
            return None;
        }
        loop {
            let mut requests = self.earlier.requests.iter_mut();
            let (mid, request) = requests.find(|(_, request)| request.due <= now)?;
            // The device could belong to somebody with the password of the user.
            if self.trust.get(&request.user).is_some_and(|trust| trust.new_keys) {
                request.due = now + ACCEPTED_AGAIN;
                continue;
            }
            let mid = mid.clone();
            let request = self.earlier.requests.remove(&mid)?;
            if self.has_ended(&request.user) || self.is_blocked(&request.user) {
                continue;
            }
            let messages = self.hold_back(&mid, &request, self.handed_out(&request, now), now);
            if messages.is_empty() {
                continue;
            }
            match &request.mids {
                None => drop(self.earlier.answered.insert(all_key(&request), request.at)),
                Some(_) => {
                    let answered =
                        messages.iter().map(|one| (key(&request.user, &one.mid), request.at));
                    self.earlier.answered.extend(answered);
                    self.renew_for_answer(
                        &request.user,
                        &request.device,
                        request.at,
                        &messages,
                        now,
                    );
                }
            }
            let conv = format!("u:{}", request.user);
            let body = json!({"messages": messages}).to_string();
            if padded(EARLIER, &body).is_ok() {
                return Some(Task::Send { conv, kind: EARLIER, body });
            }
            let lines = messages.iter().map(|message| json!(message).to_string() + "\n").collect();
            return Some(Task::SendFile { conv, lines });
        }
    }

    /// Returns the messages that this device hands out for a request, oldest first.
    fn handed_out(&self, request: &Request, now: Duration) -> Vec<AnswerMessage> {
        let is_again = |key: &str, pause: Duration| {
            let before = self.earlier.answered.get(key);
            before.is_some_and(|before| request.at.saturating_sub(*before) < pause)
        };
        if request.mids.is_none() && is_again(&all_key(request), ALL_AGAIN) {
            return Vec::new();
        }
        let withheld = self.trust.get(&request.user).and_then(|it| it.withheld_up_to.as_deref());
        let withheld = withheld.map(str::to_owned).max(self.log.lost_at.map(first_id));
        let outdated = self.edits_of_disappeared(now);
        let is_wanted = |mid: &str| match &request.mids {
            _ if outdated.contains(mid) => false,
            _ if request.answered.contains(mid) || Some(mid) <= withheld.as_deref() => false,
            Some(mids) => mids.contains(mid) && !is_again(&key(&request.user, mid), AGAIN),
            None => true,
        };
        let is_own = request.user == self.user;
        let mut found = BTreeMap::new();
        for kept in self.messages.values().filter(|kept| now <= kept.until) {
            let Some(mid) = kept.mid.as_deref().filter(|mid| is_wanted(mid)) else { continue };
            if !is_about_keys(&kept.kind) && (is_own || self.may_read(request, kept, now)) {
                let origin = origin_of(kept, &request.user);
                found.insert(mid, (&kept.kind, &kept.body, &kept.unknown, &kept.audience, origin));
            }
        }
        let contents = self.earlier.contents.iter();
        for (mid, one) in
            contents.filter(|(mid, it)| is_wanted(mid) && it.arrived && now <= it.until)
        {
            let recorded =
                one.audience.as_ref().and_then(|it| self.recorded_conv(request, it, now));
            let origin = match recorded.filter(|conv| one.conv.as_deref() == Some(conv)) {
                _ if is_own => one.origin.clone(),
                Some(conv) if conv.starts_with("g:") => self.own_origin(conv.to_owned()),
                Some(_) => self.own_origin(format!("u:{}", self.user)),
                None => continue,
            };
            found.insert(mid, (&one.kind, &one.body, &one.unknown, &one.audience, origin));
        }
        let audiences = found.values().filter_map(|(.., audience, _)| audience.as_ref());
        let audiences: BTreeSet<&String> = audiences.filter(|_| is_own).map(|it| &it.0).collect();
        let handed =
            found.into_iter().map(|(mid, (kind, body, unknown, audience, origin))| AnswerMessage {
                mid: mid.to_owned(),
                kind: kind.clone(),
                body: body.clone(),
                extra: None,
                audience: audience.as_ref().filter(|_| is_own).map(|it| json!(it)),
                origin,
                unknown: unknown.clone(),
            });
        let mut contacts = if request.mids.is_none() { self.contact_entries() } else { Vec::new() };
        contacts.extend(self.chain_start_entry().filter(|_| request.mids.is_none()));
        contacts.retain(|contact| !request.answered.contains(&contact.mid));
        // `split_answer` keeps the last lines.
        let audiences = audiences.into_iter().filter_map(|id| self.audience_entry(id));
        let erasures = self.erasure_entries().filter(|_| request.mids.is_none());
        let erasures = erasures.filter(|erasure| !request.answered.contains(&erasure.mid));
        erasures.chain(handed).chain(audiences).chain(contacts).collect()
    }

    fn own_origin(&self, conv: String) -> Origin {
        Origin { conv: Some(conv), from: Some(self.user.clone()) }
    }

    fn audience_entry(&self, id: &str) -> Option<AnswerMessage> {
        let (mid, kind) = (format!("~audience {id}"), ".extra".to_owned());
        let extra = Some(json!({"audience": self.audience_line(id)?}));
        Some(AnswerMessage { mid, kind, extra, ..AnswerMessage::default() })
    }

    /// Returns whether another user may read a message: a participant at the time when this user has
    /// sent it.
    fn may_read(&self, request: &Request, kept: &Kept, now: Duration) -> bool {
        if let Some(audience) = &kept.audience {
            let conv = self.recorded_conv(request, audience, now);
            return conv.is_some_and(|conv| kept.stream == stream(conv, &self.user, &self.user));
        }
        // A node can have moved a copy from another device into this conversation.
        if kept.device.is_empty() {
            return false;
        }
        // Older versions have recorded no audience.
        let direct = format!("u:{}", request.user);
        if !kept.stream.starts_with("g:") {
            return request.conv == direct
                && kept.stream == stream(&direct, &self.user, &self.user);
        }
        // Only the user's own messages to a group have a list of members.
        let members = kept.members.as_ref().and_then(|key| self.members.get(key));
        self.can_ask_about(request, &kept.stream)
            && members.is_some_and(|all| all.contains(&request.user))
    }

    /// Returns the recorded conversation of a message, if the asking user may read the message.
    fn recorded_conv(&self, request: &Request, of: &AudienceRef, now: Duration) -> Option<&str> {
        let conv = self.conv_for_reader(of, &request.user, now);
        conv.filter(|conv| self.can_ask_about(request, conv))
    }

    /// Returns whether a request of another user can be for messages of a conversation.
    fn can_ask_about(&self, request: &Request, conv: &str) -> bool {
        let direct = format!("u:{}", request.user);
        if !conv.starts_with("g:") {
            return request.conv == direct && conv == direct;
        }
        // After one of both has left the group, the request comes directly.
        (request.conv == direct || request.conv == conv)
            // A member can have become a writer after the message, with its first chain.
            && !self.is_writer(&request.user)
    }
}

/// Splits the lines of a file into the contents of messages, for servers that store no files.
///
/// The newest lines come first. The oldest ones are left out if there are too many, and so are single
/// lines that are too long.
#[must_use]
pub fn split_answer(lines: &str) -> Vec<String> {
    let mut parts = Vec::new();
    let mut part = String::new();
    let body = |messages: &str| format!("{{\"messages\":[{messages}]}}");
    let fits = |messages: &str| padded(EARLIER, &body(messages)).is_ok();
    for line in lines.lines().rev().filter(|line| fits(line)) {
        let longer = if part.is_empty() { line.to_owned() } else { format!("{part},{line}") };
        if fits(&longer) {
            part = longer;
        } else {
            parts.push(body(&part));
            line.clone_into(&mut part);
        }
    }
    if !part.is_empty() {
        parts.push(body(&part));
    }
    parts.truncate(PARTS_MAX);
    parts
}

/// Returns the place of a message, as the asking user names it.
fn origin_of(kept: &Kept, asking: &str) -> Origin {
    match kept.stream.split_once('>') {
        Some((from, to)) => {
            let peer = if from == asking { to } else { from };
            Origin { conv: Some(format!("u:{peer}")), from: Some(from.to_owned()) }
        }
        None => Origin { conv: Some(kept.stream.clone()), from: kept.from.clone() },
    }
}

fn key(user: &str, mid: &str) -> String {
    format!("{user} {mid}")
}

fn all_key(request: &Request) -> String {
    format!("{}/{} all", request.user, request.device)
}
