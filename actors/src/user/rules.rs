//! Delivery rules: sends a user's log to each session, within a window (flow control).
//!
//! Each session is sent the log in order, at most `window` entries ahead of its acknowledgements.
//! New entries are pushed to the sessions that have been sent all earlier ones. For the others only
//! the number of the newest entry (`head`) is kept. They get the entries from the log as
//! acknowledgements make room. A slow client therefore costs a few words of memory, however long
//! its backlog is.

mod duplicate_sockets;
mod events;
mod session_count;

use std::sync::Arc;

use duplicate_sockets::stays;
pub use events::{Input, Limits, Output};

use crate::ids::{DeviceId, Number, SessionId, Timestamp};
use crate::message::{Content, Entry, EntryKind, Position, Resumed};
use crate::mutant::{Mutant, is_planted};
use crate::packet::{DetachReason, ShardEvent, Start};

#[derive(Debug, Clone)]
struct Attachment {
    session: SessionId,
    generation: u32,
    device: DeviceId,
    since: Timestamp,
    sent: Number,
    acked: Number,
    /// Newest entry at the time of attaching. The session is told `CaughtUp` when it was sent
    /// everything up to here.
    catch_up: Option<Number>,
    /// Start of the page being read: always the value of `sent` at the time of the request.
    reading: Option<Number>,
    /// Start of the page that answers a `Pull`.
    pulling: Option<Number>,
}

/// State of a connected user: the attached sessions and their progress. The actor that holds it is
/// [`user::User`](super::User).
#[derive(Debug, Clone)]
pub struct User {
    limits: Limits,
    /// Number of the newest entry of the log.
    head: Number,
    /// Attached sessions, at most one per device.
    sessions: Vec<Attachment>,
    handled: u64,
}

impl User {
    /// Creates the state of a user without sessions.
    #[must_use]
    pub const fn new(limits: Limits) -> Self {
        Self { limits, head: Number(0), sessions: Vec::new(), handled: 0 }
    }

    /// Returns the number of inputs handled.
    #[must_use]
    pub const fn handled(&self) -> u64 {
        self.handled
    }

    /// Handles one input and appends its effects to `out`.
    pub fn handle(&mut self, input: Input, out: &mut Vec<Output>) {
        self.handled += 1;
        let before = self.sessions.len();
        let attaching = matches!(input, Input::Attach { .. });
        match input {
            Input::Attach { session, generation, device, since, start, position, acked } => {
                let acked = match (start, position.resumed) {
                    (Start::Continue(_), Resumed::Yes) => acked.min(position.from),
                    _ => position.from,
                };
                let (sent, catch_up) = (position.from, Some(position.head));
                let (reading, pulling) = (None, None);
                let new = Attachment {
                    session,
                    generation,
                    device,
                    since,
                    sent,
                    acked,
                    catch_up,
                    reading,
                    pulling,
                };
                self.attach(new, start, position, out);
            }
            Input::Detach { session, generation } => {
                self.sessions.retain(|a| a.session != session || a.generation > generation);
            }
            Input::Acknowledge { session, generation, n } => {
                self.acknowledge(session, generation, n, out)
            }
            Input::Pull { session, generation, after, limit } => {
                self.pull(session, generation, after, limit, out);
            }
            Input::Logged { entries } => self.logged(entries, out),
            Input::Grown { head } => self.grown(head, out),
            Input::Page { session, generation, after, entries, head, pull } => {
                self.head = self.head.max(head);
                if pull {
                    self.pulled(session, generation, after, entries, out);
                } else {
                    self.page(session, generation, after, entries, out);
                }
            }
            Input::DeviceGone(device) => self.device_gone(&device, out),
            // Each session attaches again, finds the new epoch, and closes its socket.
            Input::Renewed => {
                out.extend(self.sessions.drain(..).map(|a| closed(&a, DetachReason::Lost)));
            }
        }
        self.tell_others(before, attaching, out);
        if self.sessions.is_empty() && (before > 0 || attaching) {
            out.push(Output::Empty { handled: self.handled });
        }
    }

    fn attach(&mut self, new: Attachment, start: Start, position: Position, out: &mut Vec<Output>) {
        if self.sessions.iter().any(|a| a.session == new.session && a.generation >= new.generation)
        {
            return;
        }
        let rival = |a: &Attachment| a.device == new.device && a.session != new.session;
        if let Some(at) = self.sessions.iter().position(rival)
            && !is_planted(Mutant::TwoSockets)
        {
            let stays = stays(&self.sessions[at], &new, start);
            let gone = if stays { &new } else { &self.sessions[at] };
            out.push(closed(gone, DetachReason::Replaced));
            if stays {
                return;
            }
            self.sessions.remove(at);
        }
        self.sessions.retain(|a| a.session != new.session);
        self.head = self.head.max(position.head);
        let attached = ShardEvent::Attached { generation: new.generation, position: Ok(position) };
        out.push(Output::Tell(new.session, attached));
        if new.acked > Number(0) && position.resumed == Resumed::Yes {
            out.push(Output::Cursor { device: new.device.clone(), n: new.acked });
        }
        // Most users have one device, so no spare capacity is allocated.
        self.sessions.reserve_exact(1);
        self.sessions.push(new);
        let new = self.sessions.last_mut().expect("just pushed");
        new.go_on(self.limits, self.head, 1, out);
    }

    fn find(&mut self, session: SessionId, generation: u32) -> Option<&mut Attachment> {
        self.sessions.iter_mut().find(|a| a.session == session && a.generation == generation)
    }

    fn acknowledge(
        &mut self,
        session: SessionId,
        generation: u32,
        n: Number,
        out: &mut Vec<Output>,
    ) {
        let (limits, head) = (self.limits, self.head);
        let Some(known) = self.find(session, generation) else {
            return;
        };
        // A client cannot have entries that it was not sent.
        let n = n.min(known.sent);
        if n < known.acked || n == Number(0) {
            return;
        }
        // A repeated acknowledgement is forwarded, too: the first one may not have reached the log.
        known.acked = n;
        out.push(Output::Cursor { device: known.device.clone(), n });
        known.go_on(limits, head, limits.quarter(), out);
    }

    fn pull(
        &mut self,
        session: SessionId,
        generation: u32,
        after: Number,
        limit: u16,
        out: &mut Vec<Output>,
    ) {
        let limits = self.limits;
        let Some(known) = self.find(session, generation) else {
            return;
        };
        // Only one `Pull` is answered at a time. A `Pull` for other entries replaces the earlier
        // one.
        if known.pulling == Some(after) {
            return;
        }
        known.pulling = Some(after);
        let count = limit.clamp(1, limits.window);
        let bytes = limits.page_bytes;
        out.push(Output::Read { session, generation, after, count, bytes, pull: true });
    }

    fn pulled(
        &mut self,
        session: SessionId,
        generation: u32,
        after: Number,
        entries: Vec<Entry>,
        out: &mut Vec<Output>,
    ) {
        if let Some(known) = self.find(session, generation)
            && known.pulling == Some(after)
        {
            known.pulling = None;
            out.push(Output::Tell(session, ShardEvent::Pulled { generation, entries }));
        }
    }

    fn logged(&mut self, entries: Vec<Entry>, out: &mut Vec<Output>) {
        let Some(last) = entries.last() else {
            return;
        };
        let before = self.head;
        self.head = before.max(last.n);
        let (limits, head) = (self.limits, self.head);
        let Some((newest, others)) = self.sessions.split_last_mut() else {
            return;
        };
        for other in others {
            other.push_logged(entries.iter().cloned(), before, limits, head, out);
        }
        newest.push_logged(entries.into_iter(), before, limits, head, out);
    }

    fn grown(&mut self, head: Number, out: &mut Vec<Output>) {
        let before = self.head;
        if head <= before {
            return;
        }
        self.head = head;
        for session in &mut self.sessions {
            session.push_logged(std::iter::empty(), before, self.limits, self.head, out);
        }
    }

    fn page(
        &mut self,
        session: SessionId,
        generation: u32,
        after: Number,
        mut entries: Vec<Entry>,
        out: &mut Vec<Output>,
    ) {
        let (limits, head) = (self.limits, self.head);
        let Some(known) = self.find(session, generation) else {
            return;
        };
        if known.reading != Some(after) {
            return;
        }
        known.reading = None;
        let follows = entries.first().is_some_and(|e| e.n == known.sent.next());
        if !follows && known.sent < head && after == known.sent {
            // The next entry was deleted from the log in the meantime. The session attaches again,
            // which informs the client.
            out.push(closed(known, DetachReason::Lost));
            self.sessions.retain(|a| a.session != session);
            return;
        }
        if follows {
            entries.truncate(known.room(limits));
            known.push(entries, head, out);
        }
        // A page may end early, at the end of a run of the log. The next one fills the rest of the
        // window.
        known.go_on(limits, head, 1, out);
    }

    fn device_gone(&mut self, device: &DeviceId, out: &mut Vec<Output>) {
        let gone = self.sessions.iter().filter(|a| a.device == *device);
        out.extend(gone.map(|a| closed(a, DetachReason::DeviceRemoved)));
        self.sessions.retain(|a| a.device != *device);
    }

    /// Returns whether a session waits for a page of the log.
    #[must_use]
    pub(crate) fn is_reading(&self) -> bool {
        self.sessions.iter().any(|a| a.reading.is_some() || a.pulling.is_some())
    }

    /// Returns whether no session is attached.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.sessions.is_empty()
    }

    /// Panics if an invariant is broken.
    pub fn check(&self) {
        for (at, a) in self.sessions.iter().enumerate() {
            assert!(a.acked <= a.sent && a.sent <= self.head, "acked ≤ sent ≤ head");
            assert!(
                a.reading.is_none_or(|after| after == a.sent),
                "a read continues after the last sent entry"
            );
            assert!(
                a.catch_up.is_none_or(|head| head > a.sent),
                "`CaughtUp` is sent as soon as the backlog is"
            );
            let rival = |b: &Attachment| b.device == a.device || b.session == a.session;
            assert!(!self.sessions[at + 1..].iter().any(rival), "one session per device");
        }
        for a in &self.sessions {
            assert!(a.sent.0 - a.acked.0 <= u64::from(self.limits.window), "the window holds");
        }
    }
}

impl Attachment {
    /// Returns how many more entries the session may be sent.
    fn room(&self, limits: Limits) -> usize {
        let ahead = self.sent.0.saturating_sub(self.acked.0);
        let window = u64::from(limits.window) << u8::from(is_planted(Mutant::WindowOverrun));
        usize::try_from(window.saturating_sub(ahead)).unwrap_or_default()
    }

    /// Pushes new entries if the session has all earlier ones and its window has room. The others
    /// are read from the log later.
    fn push_logged(
        &mut self,
        entries: impl Iterator<Item = Entry>,
        before: Number,
        limits: Limits,
        head: Number,
        out: &mut Vec<Output>,
    ) {
        if self.reading.is_some() {
            return;
        }
        // The window is full, and the session had everything before. It is told that the log has
        // grown.
        let had_all = self.sent == before;
        if had_all && self.room(limits) == 0 {
            self.tell(Vec::new(), head, out);
        }
        let mut bytes = usize::try_from(limits.page_bytes).unwrap_or(usize::MAX);
        let mut next = self.sent;
        let mut fits = |entry: &Entry| {
            let weight = entry.weight();
            let fits = entry.n == next.next() && (weight <= bytes || next == self.sent);
            (bytes, next) = (bytes.saturating_sub(weight), entry.n);
            fits
        };
        let new = entries.skip_while(|entry| entry.n <= self.sent);
        let new: Vec<Entry> = new.take(self.room(limits)).take_while(|entry| fits(entry)).collect();
        // The log is read at once, even if the window has little room. The client may have
        // acknowledged everything, and then no later acknowledgement would cause the read.
        let least = if new.is_empty() && !had_all { limits.quarter() } else { 1 };
        self.push(new, head, out);
        self.go_on(limits, head, least, out);
    }

    fn push(&mut self, mut entries: Vec<Entry>, head: Number, out: &mut Vec<Output>) {
        let Some(last) = entries.last() else {
            return;
        };
        self.sent = last.n;
        if self.catch_up.is_none() {
            self.omit_own_bodies(&mut entries);
        }
        self.tell(entries, head, out);
    }

    /// Removes the bodies of this device's own messages. After `CaughtUp`, gateways discard them.
    fn omit_own_bodies(&self, entries: &mut [Entry]) {
        for entry in entries {
            if let EntryKind::Sent { device, content, .. } = &mut entry.what
                && *device == self.device
            {
                let (kind, extra) = (content.kind.clone(), content.extra.clone());
                *content =
                    Arc::new(Content { kind, body: "".into(), reply_to: content.reply_to, extra });
            }
        }
    }

    fn tell(&self, entries: Vec<Entry>, head: Number, out: &mut Vec<Output>) {
        out.push(Output::Tell(
            self.session,
            ShardEvent::Entries { generation: self.generation, entries, head },
        ));
    }

    /// Reports `CaughtUp` when the initial backlog has been sent. Reads the next page if the window
    /// has room for at least `least` entries.
    fn go_on(&mut self, limits: Limits, head: Number, least: usize, out: &mut Vec<Output>) {
        if self.catch_up.is_some_and(|target| target <= self.sent) {
            self.catch_up = None;
            let caught_up = ShardEvent::CaughtUp { generation: self.generation, head: self.sent };
            out.push(Output::Tell(self.session, caught_up));
        }
        let room = self.room(limits);
        if self.sent < head && self.reading.is_none() && room >= least {
            self.reading = Some(self.sent);
            out.push(Output::Read {
                session: self.session,
                generation: self.generation,
                after: self.sent,
                count: u16::try_from(room).unwrap_or(limits.window),
                bytes: limits.page_bytes,
                pull: false,
            });
        }
    }
}

fn closed(gone: &Attachment, why: DetachReason) -> Output {
    Output::Tell(gone.session, ShardEvent::Closed { generation: gone.generation, why })
}

#[cfg(test)]
mod tests;
