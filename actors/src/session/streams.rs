//! Send streams: a session's unanswered messages, first in, first out for each recipient.
//!
//! Timers here only decide when to resend or to give up. They count from the last answer in a
//! stream, and resends back off, so that a slow leader gets little additional work.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use super::cids::{Cids, HeldSend};
use super::rules::PresenceWatches;
use super::{Limits, Output, RequestRef};
use crate::ids::{Cid, SessionId, ShardId, UserId, shard_of};
use crate::message::{Accepted, CidUse, Limit, Refusal, Send};
use crate::mutant::{Mutant, is_planted};
use crate::packet::{Cost, LeaderRequest, Reserved, ShardRequest, StreamPosition, Verdict};
use crate::resend_timer::ResendTimer;

/// Context of one call: the session, its settings and the time.
#[derive(Debug, Clone, Copy)]
pub(super) struct Context<'a> {
    pub(super) session: SessionId,
    /// Shard of the user's own mailbox. The session always watches it for new leaders.
    pub(super) own_shard: ShardId,
    pub(super) limits: &'a Limits,
    pub(super) now: Duration,
    /// Number of shards in the cluster.
    pub(super) shards: u16,
    /// Whether the leader of the user's own mailbox has accepted the session.
    pub(super) is_attached: bool,
    /// Whether the session has heard of everything logged for its user, as far as it can tell.
    pub(super) knows_all_cids: bool,
    /// Presence subscriptions of the session. Their shards are watched for new leaders, too.
    pub(super) watching: Option<&'a PresenceWatches>,
}

/// Messages of one session that no leader has accepted or refused yet.
#[derive(Debug, Default)]
pub(super) struct Streams {
    /// Streams with waiting messages, by recipient.
    to: BTreeMap<UserId, Stream>,
    /// Newest generation of any stream. It only grows.
    generation: u32,
    bytes: usize,
    count: usize,
    cids: Cids,
    /// Accepted messages whose copies have not come back as log entries, oldest first.
    accepted: VecDeque<CidUse>,
    /// Retries of the client, each behind the request whose answer it shares.
    joined: Vec<(RequestRef, RequestRef)>,
    timer: ResendTimer,
}

#[derive(Debug)]
struct Stream {
    shard: ShardId,
    generation: u32,
    next: u32,
    flow: Flow,
    watched: bool,
    /// Time of the last answer to the oldest waiting message.
    answered: Duration,
    /// Waiting messages, oldest first.
    waiting: VecDeque<PendingSend>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Flow {
    /// All waiting messages were forwarded in this generation.
    Open {
        /// Whether this generation was opened because the previous one broke.
        again: bool,
    },
    /// Nothing is forwarded before the shard has a new leader or this time is reached.
    WaitingForLeader(Duration),
}

#[derive(Debug)]
struct PendingSend {
    request: RequestRef,
    position: StreamPosition,
    /// Positions in earlier generations. An acceptance with one of them is valid, too.
    before: Vec<StreamPosition>,
    since: Duration,
    forwarded: Duration,
    send: Box<Send>,
    cid: CidUse,
    /// Whether the copy has come back before the reply.
    is_copied: bool,
}

/// Maximum number of accepted messages whose copies the session expects. Older copies have
/// certainly arrived at the mailbox.
const ACCEPTED_MAX: usize = 256;

const NOWHERE: StreamPosition = StreamPosition { generation: 0, count: 0 };

impl Streams {
    pub(super) fn is_empty(&self) -> bool {
        self.to.is_empty() && self.cids.is_empty()
    }

    /// Returns the accepted messages whose copies have not come back.
    pub(super) fn accepted(&self) -> Vec<CidUse> {
        self.accepted.iter().copied().collect()
    }

    /// Ends the lease on ids. Returns the sent messages whose copies have not come back.
    pub(super) fn return_lease(&mut self) -> Vec<CidUse> {
        self.cids.end_lease();
        let forwarded = self.to.values().flat_map(|stream| &stream.waiting);
        forwarded.map(|pending| pending.cid).chain(self.accepted.iter().copied()).collect()
    }

    /// Handles the copy of a message, which the user has sent from any device.
    pub(super) fn copied(&mut self, cid: &Cid) {
        let cid = CidUse::short_of(cid);
        self.cids.learn(cid);
        if let Some(at) = self.accepted.iter().position(|accepted| accepted.short() == cid) {
            self.accepted.remove(at);
            return;
        }
        let mut waiting = self.to.values_mut().flat_map(|stream| &mut stream.waiting);
        if let Some(pending) = waiting.find(|pending| pending.cid.short() == cid) {
            pending.is_copied = true;
        }
    }

    /// Returns the client message ids in use.
    pub(super) const fn cids(&mut self) -> &mut Cids {
        &mut self.cids
    }

    /// Accepts a message for forwarding, or refuses it at once.
    pub(super) fn send(
        &mut self,
        context: Context<'_>,
        request: RequestRef,
        send: Send,
        out: &mut Vec<Output>,
    ) {
        let cid = send.cid_use();
        let admitted = match self.unanswered(cid) {
            Some((first, used)) if used == cid => {
                return self.join(first, request, context.limits, out);
            }
            Some(_) => Err(Refusal::Conflict),
            None => self.admit(&send, cid, context.limits),
        };
        if let Err(refusal) = admitted {
            out.push(Output::Sent { request, result: Err(refusal) });
            return;
        }
        self.cids.remember(cid, context.limits.cids_max);
        self.bytes += send.content.weight();
        self.count += 1;
        let held = HeldSend { request, send: Box::new(send), since: context.now, cid };
        // A message never overtakes earlier ones that wait.
        if self.cids.is_empty() && self.cids.pay(held.claim(), context.knows_all_cids) {
            self.forward(context, held, out);
        } else {
            self.cids.wait(held);
        }
    }

    /// Returns the unanswered request with this id, and its use of the id.
    fn unanswered(&self, cid: CidUse) -> Option<(RequestRef, CidUse)> {
        let forwarded = self.to.values().flat_map(|stream| &stream.waiting);
        let held = self.cids.waiting().map(|held| (held.request, held.cid));
        forwarded.map(|it| (it.request, it.cid)).chain(held).find(|(_, used)| used.cid == cid.cid)
    }

    fn join(
        &mut self,
        first: RequestRef,
        retry: RequestRef,
        limits: &Limits,
        out: &mut Vec<Output>,
    ) {
        if self.joined.len() < limits.sends_max {
            self.joined.push((first, retry));
        } else {
            out.push(Output::Sent { request: retry, result: Err(Refusal::Overloaded) });
        }
    }

    fn forward(&mut self, context: Context<'_>, held: HeldSend, out: &mut Vec<Output>) {
        let HeldSend { request, send, since, cid } = held;
        let to = send.to.owner();
        let shard = shard_of(&to, context.shards);
        self.cids.learn(cid.short());
        let generation = &mut self.generation;
        let stream = self.to.entry(to.clone()).or_insert_with(|| {
            *generation += 1;
            Stream {
                shard,
                generation: *generation,
                next: 1,
                flow: Flow::Open { again: false },
                watched: false,
                answered: Duration::ZERO,
                waiting: VecDeque::with_capacity(1),
            }
        });
        let mut pending = PendingSend {
            request,
            position: NOWHERE,
            before: Vec::new(),
            since,
            forwarded: context.now,
            send,
            cid,
            is_copied: false,
        };
        if let Flow::Open { .. } = stream.flow {
            pending.position = StreamPosition { generation: stream.generation, count: stream.next };
            stream.next += 1;
            out.push(forward(context.session, &to, shard, &pending));
        }
        stream.waiting.push_back(pending);
    }

    fn admit(&self, send: &Send, cid: CidUse, limits: &Limits) -> Result<(), Refusal> {
        if self.cids.clashes(cid) {
            return Err(Refusal::Conflict);
        }
        let full = self.count >= limits.sends_max
            || self.bytes + send.content.weight() > limits.send_bytes_max;
        if full { Err(Refusal::Overloaded) } else { Ok(()) }
    }

    /// Handles the mailbox's answer about the oldest waiting sends: forwards or refuses each.
    pub(super) fn cids_answered(
        &mut self,
        context: Context<'_>,
        request: u32,
        Reserved { verdicts, all, credit }: Reserved,
        out: &mut Vec<Output>,
    ) {
        let told = self.cids.answered(request, verdicts, all);
        if !told.is_empty() {
            // The leader does not know the unanswered sends that an earlier credit has paid for.
            let forwarded = self.to.values().flat_map(|stream| &stream.waiting);
            let mut costs = forwarded.map(|pending| Cost::of_message(&pending.send));
            self.cids.set_credit(costs.try_fold(credit, Cost::without).unwrap_or_default());
        }
        // Conversations with a refused message, which later ones must not overtake.
        let mut refused = BTreeSet::new();
        for (held, verdict) in told {
            if verdict == Verdict::CidTaken {
                self.cids.forget(held.cid);
                self.refuse(held.request, &held.send, Refusal::Conflict, out);
            } else if verdict == Verdict::StorageFull || refused.contains(&held.send.to) {
                self.refuse(held.request, &held.send, Limit::StoredMessages.into(), out);
                refused.insert(held.send.to);
            } else {
                self.forward(context, held, out);
            }
        }
        if !refused.is_empty() {
            for held in self.cids.take(|held| refused.contains(&held.send.to)) {
                self.refuse(held.request, &held.send, Limit::StoredMessages.into(), out);
            }
        }
        self.go_on(context, out);
    }

    /// Forwards sends that only waited behind others.
    fn go_on(&mut self, context: Context<'_>, out: &mut Vec<Output>) {
        while let Some(held) = self.cids.next(context.knows_all_cids) {
            self.forward(context, held, out);
        }
    }

    /// Handles a leader's answer to a send. Answers to finished sends are dropped.
    pub(super) fn answered(
        &mut self,
        context: Context<'_>,
        to: &UserId,
        position: StreamPosition,
        result: Result<Accepted, Refusal>,
        out: &mut Vec<Output>,
    ) {
        let Some(stream) = self.to.get_mut(to) else {
            return;
        };
        let is_meant = |it: &PendingSend| it.position == position || it.before.contains(&position);
        let Some(at) = stream.waiting.iter().position(is_meant) else {
            return;
        };
        let took = context.now.saturating_sub(stream.waiting[at].since);
        self.timer.answered(took, context.limits.resend_timeout());
        // A refusal counts only in the newest generation. In an older one, the message has been
        // sent again since.
        if result.is_err() && stream.waiting[at].position != position {
            return;
        }
        // A temporary refusal is not passed on, because later messages would overtake this one. The
        // message keeps its turn and is sent again.
        if matches!(result, Err(Refusal::Unavailable | Refusal::Overloaded)) {
            let Context { limits, now, .. } = context;
            let waited = now.saturating_sub(stream.waiting[at].since.max(stream.answered));
            stream.park(now + waited.min(limits.answer).max(limits.retry), out);
            return;
        }
        if let Err(refusal) = result
            && refusal.retry()
        {
            return self.give_up(context, to, at, refusal, out);
        }
        let Some(pending) = stream.waiting.remove(at) else {
            return;
        };
        if at == 0 {
            stream.answered = context.now;
        }
        if position.generation == stream.generation
            && let Flow::Open { again } = &mut stream.flow
        {
            *again = false;
        }
        if result.is_err() {
            self.cids.forget(pending.cid);
        } else if !pending.is_copied {
            if self.accepted.len() >= ACCEPTED_MAX {
                self.accepted.pop_front();
            }
            self.accepted.push_back(pending.cid);
        }
        self.finish(pending.request, &pending.send, result, out);
        self.drop_if_empty(context, to, out);
    }

    /// Handles a broken stream: the leader does not know the stream's position. The first time, a
    /// new generation starts at once; the second time, after a delay.
    pub(super) fn broken(
        &mut self,
        context: Context<'_>,
        to: &UserId,
        generation: u32,
        out: &mut Vec<Output>,
    ) {
        let Some(stream) = self.to.get_mut(to) else {
            return;
        };
        if stream.generation != generation {
            return;
        }
        match stream.flow {
            Flow::WaitingForLeader(_) => {}
            Flow::Open { again: true } => stream.park(context.now + context.limits.retry, out),
            Flow::Open { again: false } => {
                reopen(&mut self.generation, context, to, stream, out);
                stream.flow = Flow::Open { again: true };
            }
        }
    }

    /// Handles a new leader of the shard, or a restored connection, by repeating the waiting
    /// messages.
    pub(super) fn leader_changed(
        &mut self,
        context: Context<'_>,
        shard: ShardId,
        out: &mut Vec<Output>,
    ) {
        for (to, stream) in self.to.iter_mut().filter(|(_, stream)| stream.shard == shard) {
            reopen(&mut self.generation, context, to, stream, out);
        }
    }

    /// Pauses the streams to a shard that cannot be reached, until `retry_at`.
    pub(super) fn leader_failed(
        &mut self,
        shard: ShardId,
        retry_at: Duration,
        out: &mut Vec<Output>,
    ) {
        for stream in self.to.values_mut().filter(|stream| stream.shard == shard) {
            stream.park(retry_at, out);
        }
    }

    /// Gives up messages that have waited too long, and repeats those that may be lost.
    pub(super) fn tick(&mut self, context: Context<'_>, out: &mut Vec<Output>) {
        let Context { limits, now, .. } = context;
        let mut given_up = Vec::new();
        for (to, stream) in &mut self.to {
            let Some(oldest) = stream.waiting.front() else {
                continue;
            };
            let since = oldest.since.max(stream.answered);
            if now >= since + limits.patience(matches!(stream.flow, Flow::Open { .. })) {
                given_up.push(to.clone());
                continue;
            }
            let lost = match stream.flow {
                Flow::WaitingForLeader(until) => now >= until,
                Flow::Open { .. } => {
                    let last = oldest.forwarded.saturating_sub(since);
                    now >= since + self.timer.next(last, limits.resend_timeout())
                }
            };
            if lost {
                reopen(&mut self.generation, context, to, stream, out);
            } else if now >= oldest.since + limits.retry {
                stream.watch(out);
            }
        }
        for to in given_up {
            self.give_up(context, &to, 0, Refusal::Unavailable, out);
        }
        if self
            .cids
            .oldest(now)
            .is_some_and(|waited| waited >= limits.patience(context.is_attached))
        {
            for held in self.cids.take(|_| true) {
                self.refuse(held.request, &held.send, Refusal::Unavailable, out);
            }
        }
        self.go_on(context, out);
    }

    /// Returns whether the streams need news about leaders of this shard.
    pub(super) fn watches(&self, shard: ShardId) -> bool {
        self.to.values().any(|stream| stream.watched && stream.shard == shard)
    }

    /// Stops watching the streams' shards at the end of the session, except the user's own shard.
    pub(super) fn unwatch(&self, own_shard: ShardId, out: &mut Vec<Output>) {
        let watched = self.to.values().filter(|stream| stream.watched && stream.shard != own_shard);
        out.extend(watched.map(|stream| Output::Unwatch(stream.shard)));
    }

    /// Refuses all messages of a stream from position `from` on, oldest first, so that no later one
    /// overtakes.
    fn give_up(
        &mut self,
        context: Context<'_>,
        to: &UserId,
        from: usize,
        refusal: Refusal,
        out: &mut Vec<Output>,
    ) {
        let Some(stream) = self.to.get_mut(to) else {
            return;
        };
        for pending in stream.waiting.split_off(from) {
            self.refuse(pending.request, &pending.send, refusal, out);
        }
        for held in self.cids.take(|held| held.send.to.owner() == *to) {
            self.refuse(held.request, &held.send, refusal, out);
        }
        self.drop_if_empty(context, to, out);
        self.go_on(context, out);
    }

    /// Answers a request, and the retries that have joined it.
    fn finish(
        &mut self,
        request: RequestRef,
        send: &Send,
        result: Result<Accepted, Refusal>,
        out: &mut Vec<Output>,
    ) {
        self.count -= 1;
        self.bytes -= send.content.weight();
        out.push(Output::Sent { request, result });
        let result = result.map(|accepted| Accepted { dup: true, ..accepted });
        let retries = self.joined.extract_if(.., |(first, _)| *first == request);
        out.extend(retries.map(|(_, request)| Output::Sent { request, result }));
    }

    fn refuse(&mut self, request: RequestRef, send: &Send, why: Refusal, out: &mut Vec<Output>) {
        self.finish(request, send, Err(why), out);
    }

    fn drop_if_empty(&mut self, context: Context<'_>, to: &UserId, out: &mut Vec<Output>) {
        if self.to.get(to).is_some_and(|stream| !stream.waiting.is_empty()) {
            return;
        }
        let Some(gone) = self.to.remove(to) else {
            return;
        };
        let needed = gone.shard == context.own_shard
            || context.watching.is_some_and(|watching| watching.has_shard(gone.shard))
            || self.to.values().any(|stream| stream.watched && stream.shard == gone.shard);
        if gone.watched && !needed {
            out.push(Output::Unwatch(gone.shard));
        }
    }

    /// Panics if an invariant is broken.
    pub(super) fn check(&self) {
        // Invariant: streams without waiting messages are removed.
        assert!(self.to.values().all(|stream| !stream.waiting.is_empty()));
        // Invariant: the counters match the waiting messages.
        let forwarded = || self.to.values().flat_map(|stream| &stream.waiting);
        let held = || self.cids.waiting().map(|held| &held.send);
        let waiting = || forwarded().map(|pending| &pending.send).chain(held());
        assert_eq!(self.count, waiting().count());
        assert_eq!(self.bytes, waiting().map(|send| send.content.weight()).sum::<usize>());
        for stream in self.to.values() {
            // Invariant: messages are ordered by age, and their counts grow within a generation.
            let sorted = stream.waiting.iter().is_sorted_by_key(|pending| pending.since);
            assert!(sorted || is_planted(Mutant::RepeatsBackwards));
            let open = matches!(stream.flow, Flow::Open { .. });
            let counts = stream.waiting.iter().map(|pending| pending.position);
            assert!(!open || counts.is_sorted());
            assert!(stream.generation <= self.generation);
        }
    }
}

impl Stream {
    fn park(&mut self, retry_at: Duration, out: &mut Vec<Output>) {
        if let Flow::Open { .. } = self.flow {
            self.flow = Flow::WaitingForLeader(retry_at);
            self.watch(out);
        }
    }

    fn watch(&mut self, out: &mut Vec<Output>) {
        if !self.watched {
            self.watched = true;
            out.push(Output::Watch(self.shard));
        }
    }
}

/// Starts a new generation of a stream and repeats its waiting messages, oldest first.
fn reopen(
    generation: &mut u32,
    context: Context<'_>,
    to: &UserId,
    stream: &mut Stream,
    out: &mut Vec<Output>,
) {
    *generation += 1;
    stream.generation = *generation;
    stream.next = 1;
    stream.flow = Flow::Open { again: false };
    if is_planted(Mutant::RepeatsBackwards) {
        stream.waiting.make_contiguous().reverse();
    }
    for pending in &mut stream.waiting {
        if pending.position != NOWHERE {
            pending.before.push(pending.position);
        }
        pending.position = StreamPosition { generation: stream.generation, count: stream.next };
        pending.forwarded = context.now;
        stream.next += 1;
        out.push(forward(context.session, to, stream.shard, pending));
    }
}

fn forward(session: SessionId, to: &UserId, shard: ShardId, pending: &PendingSend) -> Output {
    let ask = ShardRequest::Send { position: pending.position, send: pending.send.clone() };
    Output::LeaderRequest(LeaderRequest { shard, user: to.clone(), session, ask })
}
