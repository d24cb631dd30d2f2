//! Clients: simulated devices that follow the client protocol.
//!
//! A device stores entries before acknowledging them, and repeats a message with the same `cid`
//! until the final reply.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use actors::ids::{Cid, Conversation, DeviceId, Epoch, Kind, Number, UserId};
use actors::message::group::Call;
use actors::message::{Accepted, Content, Entry, EntryKind, Extra, Limit, Refusal, Resume, Send};
use actors::packet::Answer;
use actors::session::{Output, RequestRef};

use super::defects::Defect;
use super::environment::{At, Environment, Event, Plant, Up};
use super::oracle::SentMessage;

const WAKE: (u64, u64) = (20_000, 200_000);
/// Time without a reply after which a client disconnects, in microseconds.
const PATIENCE: u64 = 10_000_000;
/// Longest first pause of the client libraries before they reconnect, in microseconds.
const REDIAL_WITHIN: u64 = 500_000;
/// Time after which the client libraries leave a silent node while a request waits, in
/// microseconds.
const SILENCE: u64 = 2_000_000;
/// Time between the pings of an idle client library, in microseconds.
pub(crate) const HEARTBEAT: u64 = 5_000_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Line {
    Offline,
    Connecting,
    Online,
}

/// Device of a user.
pub(crate) struct Client {
    pub(crate) me: usize,
    pub(crate) user: UserId,
    pub(crate) device: DeviceId,
    pub(crate) line: Line,
    pub(crate) connection: u64,
    pub(crate) node: (usize, u64),
    /// Whether an `Event::Redial` is scheduled.
    is_redialling: bool,
    epoch: Option<Epoch>,
    /// Whether the backlog has arrived on this connection.
    is_live: bool,
    pub(crate) stored: u64,
    /// Messages without a final reply, oldest first.
    pub(crate) outbox: VecDeque<(Cid, UserId)>,
    requests: BTreeMap<RequestRef, (Cid, UserId)>,
    /// Group requests without a reply.
    calls: BTreeSet<RequestRef>,
    /// Requests that use the `cid` of another message in the device's log.
    misuses: BTreeSet<RequestRef>,
    /// Other users whose presence the client watches, and their online status.
    friends: BTreeMap<UserId, bool>,
    watches: BTreeSet<RequestRef>,
    /// Conversations with a refused message, until their messages are sent again.
    held: BTreeSet<UserId>,
    next_request: u32,
    written: u64,
    heard: u64,
    /// Time of the last login, reply to a message, or entry, in microseconds.
    pub(crate) served_at: u64,
    acked: u64,
    /// Newest entry on this connection.
    sent: u64,
    /// Number of log entries that the oracle counts as received by this device.
    counted: usize,
    /// Number of replacement devices that the user may still get; 0 in most runs.
    pub(crate) more_devices: u8,
}

impl Client {
    pub(crate) fn new(me: usize, user: UserId, device: DeviceId) -> Self {
        Self {
            me,
            user,
            device,
            line: Line::Offline,
            connection: 0,
            node: (0, 0),
            is_redialling: false,
            epoch: None,
            is_live: false,
            stored: 0,
            outbox: VecDeque::new(),
            requests: BTreeMap::new(),
            calls: BTreeSet::new(),
            misuses: BTreeSet::new(),
            friends: BTreeMap::new(),
            watches: BTreeSet::new(),
            held: BTreeSet::new(),
            next_request: 0,
            written: 0,
            heard: 0,
            served_at: 0,
            acked: 0,
            sent: 0,
            counted: 0,
            more_devices: 0,
        }
    }

    /// Returns whether the cluster knows the user.
    pub(crate) const fn is_known(&self) -> bool {
        self.epoch.is_some()
    }

    /// Takes a random step: connects, sends, acknowledges or disconnects.
    pub(crate) fn wake(&mut self, to: &[UserId], boots: &[Option<u64>], env: &mut Environment) {
        let span = env.rng.between(WAKE.0, WAKE.1) * env.pace;
        env.after(span, Event::Wake(self.me));
        match self.line {
            Line::Offline if env.has_prompt_clients => self.plan_redial(env),
            Line::Offline if env.rng.one_in(3) => {
                let node = env.rng.below(boots.len());
                self.connect(node, boots, env);
            }
            Line::Offline => {}
            Line::Connecting | Line::Online => self.look(to, env),
        }
    }

    /// Connects to the next node that answers, as the client libraries try the nodes in turn.
    pub(crate) fn redial(&mut self, boots: &[Option<u64>], env: &mut Environment) {
        self.is_redialling = false;
        let mut nodes = (1..=boots.len()).map(|step| (self.node.0 + step) % boots.len());
        if self.line == Line::Offline
            && let Some(node) = nodes.find(|node| boots[*node].is_some())
        {
            self.connect(node, boots, env);
        }
    }

    fn plan_redial(&mut self, env: &mut Environment) {
        if env.has_prompt_clients && !std::mem::replace(&mut self.is_redialling, true) {
            let pause = env.rng.between(1, REDIAL_WITHIN);
            env.after(pause, Event::Redial(self.me));
        }
    }

    fn look(&mut self, to: &[UserId], env: &mut Environment) {
        let waits = self.line == Line::Connecting || !self.requests.is_empty();
        let tired = waits && env.now > self.heard + PATIENCE;
        let leaves = env.has_prompt_clients
            && env.defects.has(Defect::Silent(self.node.0))
            && env.now > self.heard + SILENCE + if waits { 0 } else { HEARTBEAT };
        if tired || leaves || (!to.is_empty() && !env.network.is_calm && env.rng.one_in(80)) {
            self.hang_up(env);
            return;
        }
        if self.line != Line::Online {
            return;
        }
        if env.rng.one_in(10) {
            self.say(Up::Alive, env);
        }
        if self.acked < self.sent {
            self.acknowledge(env);
        }
        self.resend_refused(env);
        if !to.is_empty() && self.outbox.len() < 20 {
            for _ in 0..env.rng.below(4) {
                let to = match &env.oracle.group_model {
                    Some(model) if model.has(&self.user) && env.rng.one_in(2) => model.owner(),
                    _ => to[env.rng.below(to.len())].clone(),
                };
                self.write(to, env);
            }
        }
        if !to.is_empty() && env.rng.one_in(20) {
            self.misuse(to, env);
        }
        if !to.is_empty() && env.rng.one_in(20) {
            let to = to[env.rng.below(to.len())].clone();
            self.say(Up::Typing(Conversation::User(to)), env);
        }
        if to.iter().any(|user| !self.friends.contains_key(user)) {
            self.friends.extend(to.iter().map(|user| (user.clone(), false)));
            self.watch(env);
        }
        if self.me == 0 && self.calls.is_empty() {
            self.manage_group(to, env);
        }
    }

    /// Creates the group when all other users are known. Then adds or removes a random member from
    /// time to time.
    fn manage_group(&mut self, to: &[UserId], env: &mut Environment) {
        const OTHERS: usize = 3;
        let Some(model) = &env.oracle.group_model else { return };
        let (group, made) = (model.group.clone(), model.is_made());
        let call = if to.len() < OTHERS || (made && !env.rng.one_in(8)) {
            return;
        } else if !made {
            Call::Create { title: "Club".into(), members: to[..2].to_vec() }
        } else {
            let one = vec![to[env.rng.below(to.len())].clone()];
            if env.rng.one_in(3) { Call::Remove(one) } else { Call::Add(one) }
        };
        self.next_request += 1;
        let request = RequestRef(self.next_request);
        self.calls.insert(request);
        self.say(Up::Call(request, group, call), env);
    }

    /// Sends a message with the `cid` of an earlier message to another recipient.
    fn misuse(&mut self, to: &[UserId], env: &mut Environment) {
        let stored = usize::try_from(self.stored).unwrap();
        let Some(log) = env.oracle.logs.get(&self.user).filter(|_| stored > 0) else { return };
        let EntryKind::Sent { conv, cid, .. } = &log[env.rng.below(stored)].what else { return };
        // The session could otherwise take the retry of the real message for the misuse.
        if self.outbox.iter().any(|(unanswered, _)| unanswered == cid) {
            return;
        }
        let cid = cid.clone();
        let other = to.iter().find(|to| Conversation::User((*to).clone()) != *conv);
        if let Some(other) = other.filter(|other| !self.held.contains(other)) {
            self.post(&cid, other.clone(), env);
            self.misuses.insert(RequestRef(self.next_request));
        }
    }

    fn connect(&mut self, node: usize, boots: &[Option<u64>], env: &mut Environment) {
        let Some(boot) = boots[node] else { return };
        env.connections += 1;
        (self.line, self.connection) = (Line::Connecting, env.connections);
        (self.node, self.heard) = ((node, boot), env.now);
        // A new device downloads the whole log, which would count as an outage.
        if self.more_devices > 0 && !env.has_prompt_clients && env.rng.one_in(12) {
            self.change_device(env);
        }
        let forgets = env.rng.one_in(6);
        let epoch = self.epoch.filter(|_| !forgets);
        let resume = epoch.map(|epoch| Resume { n: Number(self.stored), epoch });
        if resume.is_some() {
            // A resume acknowledges all stored entries.
            self.had(self.stored, env);
        }
        let (user, device) = (self.user.clone(), self.device.clone());
        let at = At::Accept(self.me, self.connection, user, device, resume);
        env.socket(self.me, true, Event::Node(node, boot, at));
    }

    /// Replaces the device. The new device only has the messages without a final reply.
    fn change_device(&mut self, env: &mut Environment) {
        self.device = DeviceId::parse(&format!("{}n", self.device)).unwrap();
        (self.epoch, self.stored, self.sent, self.acked) = (None, 0, 0, 0);
        self.more_devices -= 1;
        env.counts.devices += 1;
    }

    pub(crate) fn hang_up(&mut self, env: &mut Environment) {
        // The node may notice the disconnect later.
        if env.rng.one_in(3) {
            let late = env.rng.between(100_000, 5_000_000);
            let at = At::Socket(self.connection, Up::Gone);
            env.after(late, Event::Node(self.node.0, self.node.1, at));
        } else {
            self.say(Up::Gone, env);
        }
        self.dropped(env);
    }

    /// Resets the state after a disconnect.
    pub(crate) fn dropped(&mut self, env: &mut Environment) {
        self.plan_redial(env);
        self.line = Line::Offline;
        self.connection = 0;
        self.is_live = false;
        self.requests.clear();
        self.calls.clear();
        self.misuses.clear();
        self.watches.clear();
        self.friends.values_mut().for_each(|online| *online = false);
        self.held.clear();
    }

    /// Sends requests without a timeout to the leaders of the user and of all friends.
    pub(crate) fn need_leaders(&mut self, env: &mut Environment) {
        self.say(Up::Typing(Conversation::User(self.user.clone())), env);
        self.watch(env);
    }

    /// Subscribes to the presence of the known users.
    fn watch(&mut self, env: &mut Environment) {
        if !self.friends.is_empty() {
            self.next_request += 1;
            let request = RequestRef(self.next_request);
            self.watches.insert(request);
            self.say(Up::Watch(request, self.friends.keys().cloned().collect()), env);
        }
    }

    /// Returns a watched user whom the client sees offline, among those that `is_judged` selects.
    pub(crate) fn misses(&self, is_judged: impl Fn(&UserId) -> bool) -> Option<&UserId> {
        // One reply covers all watched users, so it needs the shards of all.
        if !self.watches.is_empty() && !self.friends.keys().all(&is_judged) {
            return None;
        }
        let offline = self.friends.iter().filter(|(_, online)| !**online);
        offline.map(|(user, _)| user).find(|user| is_judged(user))
    }

    fn say(&self, up: Up, env: &mut Environment) {
        let at = At::Socket(self.connection, up);
        env.socket(self.me, true, Event::Node(self.node.0, self.node.1, at));
    }

    /// Sends a new message to a user or group.
    pub(crate) fn write(&mut self, to: UserId, env: &mut Environment) {
        self.written += 1;
        let cid = Cid::parse(&format!("{}-{}-{}", self.user, self.device, self.written)).unwrap();
        env.counts.cut_off += u64::from(env.cut_off(self.node.0).is_some());
        let (from, at) = (self.user.clone(), env.now);
        let membership = env.oracle.group_model.as_ref().and_then(|it| it.membership(&from));
        let sending = SentMessage {
            from,
            to: to.clone(),
            accepted: None,
            answered_at: None,
            at,
            refused: false,
            membership,
            writes: 0,
        };
        env.oracle.sendings.insert(cid.clone(), sending);
        self.outbox.push_back((cid.clone(), to.clone()));
        if self.line == Line::Online && !self.held.contains(&to) {
            self.post(&cid, to, env);
        }
    }

    fn post(&mut self, cid: &Cid, to: UserId, env: &mut Environment) {
        self.next_request += 1;
        let request = RequestRef(self.next_request);
        self.requests.insert(request, (cid.clone(), to.clone()));
        let after = self.predecessor(cid, &to).filter(|_| env.plant != Plant::OmitsPredecessor);
        let mut sent_as = cid.clone();
        if env.plant == Plant::ChangesCid && env.rng.one_in(2) {
            sent_as = Cid::parse(&format!("{cid}-{}", self.connection)).unwrap();
        }
        // Each repetition must have the same kind, so it depends only on the `cid`.
        let is_silent = to.group().is_some() && cid.as_str().ends_with(['1', '2', '6']);
        let content = Content {
            kind: Kind::parse(if is_silent { ".reaction" } else { "text" }).unwrap(),
            body: cid.as_str().into(),
            reply_to: None,
            extra: Extra::None,
        };
        let send = Send {
            from: self.user.clone(),
            device: self.device.clone(),
            to: to.group().map_or(Conversation::User(to), Conversation::Group),
            cid: sent_as,
            content: Arc::new(content),
        };
        self.say(Up::Send(request, send, after), env);
    }

    /// Returns the unanswered message before this one in its conversation.
    fn predecessor(&self, cid: &Cid, to: &UserId) -> Option<Cid> {
        let newest_first = self.outbox.iter().rev().filter(|(_, other)| other == to);
        newest_first.map(|(cid, _)| cid).skip_while(|other| *other != cid).nth(1).cloned()
    }

    /// Handles a frame from the node.
    pub(crate) fn hear(&mut self, frame: Output, env: &mut Environment) {
        self.heard = env.now;
        if matches!(frame, Output::Attached(_) | Output::Sent { .. } | Output::Entries { .. }) {
            self.served_at = env.now;
        }
        match frame {
            Output::Attached(position) => {
                env.oracle.epoch(&self.user, position.epoch);
                self.epoch = Some(position.epoch);
                assert!(position.from.0 <= self.stored, "the node skipped entries");
                (self.sent, self.acked) = (position.from.0, position.from.0);
                self.line = Line::Online;
                for (cid, to) in self.outbox.clone() {
                    self.post(&cid, to, env);
                }
                self.watch(env);
            }
            Output::Entries { entries, .. } => self.store(&entries, env),
            Output::Sent { request, result } => self.answered(request, result, env),
            Output::Unavailable | Output::Close(_) => self.hang_up(env),
            Output::Refused(refusal) => panic!("{} was refused: {refusal}", self.user),
            Output::CaughtUp { .. } => self.is_live = true,
            Output::Changed(_) | Output::ProfileTag(..) => {}
            Output::Answered { request, answer } if self.watches.remove(&request) => match answer {
                Ok(Answer::Presence(told)) => {
                    self.friends.extend(told.into_iter().map(|(user, it)| (user, it.online)));
                }
                Ok(other) => panic!("unexpected reply to watch: {other:?}"),
                Err(refusal) => {
                    assert!(refusal.retry(), "watch: {refusal}");
                    env.refused_watches += 1;
                    self.watch(env);
                }
            },
            Output::Presence(user, presence) => {
                env.counts.presence += 1;
                let before = self.friends.insert(user, presence.online);
                assert!(before.is_some(), "presence of a user whom nobody watches");
            }
            Output::Typing { from, .. } => {
                assert_ne!(from, self.user, "users are not notified of their own typing");
                env.counts.typing += 1;
            }
            Output::Answered { request, answer } => {
                assert!(self.calls.remove(&request), "{request:?} got two replies");
                let done = matches!(answer, Ok(Answer::Done));
                assert!(done || answer.as_ref().is_err_and(|why| why.retry()), "{answer:?}");
            }
            other => panic!("unexpected frame: {other:?}"),
        }
    }

    fn answered(
        &mut self,
        request: RequestRef,
        result: Result<Accepted, Refusal>,
        env: &mut Environment,
    ) {
        let answered = self.requests.remove(&request);
        let Some((cid, to)) = answered else { panic!("{request:?} got two replies") };
        let misused = self.misuses.remove(&request);
        match result {
            Ok(_) if misused => panic!("{cid} was accepted for two messages"),
            Err(Refusal::Conflict) if misused => env.counts.conflicts += 1,
            Ok(accepted) => {
                if let Some(since) = env.cut_off(self.node.0) {
                    env.oracle.confirmed_by_minority(&cid, since);
                }
                env.counts.posts += u64::from(to.group().is_some());
                env.oracle.accepted(&cid, accepted, env.now);
                self.outbox.retain(|(known, _)| *known != cid);
            }
            Err(Refusal::NotAMember) => {
                env.oracle.refused(&cid, env.now);
                env.counts.outsiders += 1;
                self.outbox.retain(|(known, _)| *known != cid);
            }
            Err(refusal) => {
                assert!(refusal.retry(), "{cid}: {refusal}");
                env.counts.refused += u64::from(env.cut_off(self.node.0).is_some());
                env.counts.lacked_space += u64::from(refusal == Refusal::Limit(Limit::DiskSpace));
                self.held.insert(to);
            }
        }
    }

    /// Sends the messages of each held conversation again, oldest first, once all have a reply.
    fn resend_refused(&mut self, env: &mut Environment) {
        let is_due = |to: &UserId| self.requests.values().all(|(_, other)| other != to);
        let due: Vec<UserId> = self.held.extract_if(.., is_due).collect();
        for (cid, to) in self.outbox.clone().into_iter().filter(|(_, to)| due.contains(to)) {
            self.post(&cid, to, env);
        }
    }

    fn store(&mut self, entries: &[Entry], env: &mut Environment) {
        for entry in entries {
            assert!(
                entry.n.0 <= self.stored + 1,
                "{} of {} missed an entry",
                self.device,
                self.user
            );
            assert_eq!(entry.n.0, self.sent + 1, "entries on a connection must be in order");
            self.sent = entry.n.0;
            self.stored = self.stored.max(entry.n.0);
            env.oracle.saw(&self.user, &self.with_own_body(entry.clone()));
        }
        if env.rng.one_in(2) {
            self.acknowledge(env);
        }
        match entries.last().map(|entry| &entry.what) {
            Some(EntryKind::Message { from, seq, .. }) if env.rng.one_in(4) => {
                let had = env.oracle.had.entry((self.user.clone(), from.clone())).or_default();
                *had = (*had).max(*seq);
                self.say(Up::Read(Conversation::User(from.clone()), *seq), env);
            }
            Some(EntryKind::GroupMessage { seq, .. }) if env.rng.one_in(4) => {
                let Some(model) = &mut env.oracle.group_model else { return };
                model.acknowledged(&self.user, *seq);
                let conv = model.conv();
                self.say(Up::Read(conv, *seq), env);
            }
            _ => {}
        }
    }

    /// Fills in the body of an own message, which leaders omit after the backlog.
    fn with_own_body(&self, mut entry: Entry) -> Entry {
        if let EntryKind::Sent { device, cid, content, .. } = &mut entry.what
            && content.body.is_empty()
        {
            assert!(self.is_live && *device == self.device, "the copy of {cid} lacks its body");
            Arc::make_mut(content).body = cid.as_str().into();
        }
        entry
    }

    fn acknowledge(&mut self, env: &mut Environment) {
        self.acked = self.sent;
        self.had(self.sent, env);
        self.say(Up::Ack(Number(self.sent)), env);
    }

    fn had(&mut self, stored: u64, env: &mut Environment) {
        let stored = usize::try_from(stored).unwrap().max(self.counted);
        let log = env.oracle.logs.remove(&self.user).unwrap_or_default();
        log[self.counted..stored]
            .iter()
            .for_each(|entry| env.oracle.acknowledged(&self.user, entry));
        self.counted = stored;
        env.oracle.logs.insert(self.user.clone(), log);
    }
}
