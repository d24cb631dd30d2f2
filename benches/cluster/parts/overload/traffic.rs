//! Overload traffic: busy pairs whose rate changes during a run, and a few quiet senders.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::rc::Rc;
use std::time::{Duration, Instant};

use actors::clock;
use anyhow::Context;
use futures_util::future::try_join_all;
use rand::distr::{Alphanumeric, SampleString};
use rookery_client::{Connection, Credential, Event, Happened, Letter, Options, Why};
use testkit::deadline::PATIENCE;
use tokio::sync::watch;
use tokio::task::spawn_local;
use tokio::time::{sleep_until, timeout};

use crate::nodes::{Nodes, token};

const BUSY_PAIRS: usize = 60;
const QUIET_PAIRS: usize = 3;
/// Time between a quiet sender's check mark and the next message.
const QUIET_PAUSE: Duration = Duration::from_secs(1);
/// Size of the random text from which bodies are cut.
const TEXT_BYTES: usize = 1 << 20;

/// Load of the busy senders.
#[derive(Clone, Copy)]
pub(super) enum Offer {
    /// No new messages. Senders withdraw the messages that they have never sent.
    Nothing,
    /// This number of unanswered messages for each sender.
    ClosedLoop(usize),
    /// This rate of all senders together, at fixed times.
    PerSecond(f64),
}

/// Counters of the busy pairs' messages, and of all sockets.
#[derive(Clone, Default)]
pub(super) struct Counts {
    pub(super) confirmed: usize,
    pub(super) delivered: usize,
    pub(super) unanswered: usize,
    /// Messages with a final refusal.
    pub(super) failed: usize,
    /// Messages with a check mark that have not arrived.
    pub(super) undelivered: usize,
    pub(super) misordered: usize,
    pub(super) duplicated: usize,
    /// Sockets that a node has closed, by close code.
    pub(super) closed: BTreeMap<u16, usize>,
    /// Other ended sockets and failed logins.
    pub(super) broken: usize,
}

/// Clients of one run. Their tasks end with the caller's `LocalSet`.
pub(super) struct Traffic {
    offer: watch::Sender<Offer>,
    shared: Rc<RefCell<Shared>>,
}

#[derive(Default)]
struct Shared {
    counts: Counts,
    /// Times of the sending and of the check mark, for each message of a quiet sender.
    quiet: Vec<(Instant, Option<Instant>)>,
    text: String,
    /// Start of the last body in `text`.
    offset: usize,
    body_bytes: usize,
}

/// Sender and reader. The sets have message numbers, which count from 1.
struct Pair {
    index: usize,
    sender: Connection,
    reader: Connection,
    shared: Rc<RefCell<Shared>>,
    count: u64,
    unanswered: BTreeSet<u64>,
    undelivered: BTreeSet<u64>,
    delivered: BTreeSet<u64>,
}

impl Traffic {
    /// Connects all users. The quiet ones begin to send.
    pub(super) async fn connect(
        nodes: &Nodes,
        body_bytes: usize,
        window: usize,
    ) -> anyhow::Result<Self> {
        let text = Alphanumeric.sample_string(&mut rand::rng(), TEXT_BYTES + body_bytes);
        let shared = Rc::new(RefCell::new(Shared { text, body_bytes, ..Shared::default() }));
        let offer = watch::Sender::new(Offer::Nothing);
        let pairs = (0..BUSY_PAIRS + QUIET_PAIRS).map(async |index| {
            anyhow::Ok(Pair {
                index,
                sender: connect(nodes, &format!("sender{index}"), index, window).await?,
                reader: connect(nodes, &format!("reader{index}"), index + 1, window).await?,
                shared: Rc::clone(&shared),
                count: 0,
                unanswered: BTreeSet::new(),
                undelivered: BTreeSet::new(),
                delivered: BTreeSet::new(),
            })
        });
        for pair in timeout(PATIENCE, try_join_all(pairs)).await.context("logins time out")?? {
            if pair.index < BUSY_PAIRS {
                spawn_local(pair.run_busy(offer.subscribe()));
            } else {
                spawn_local(pair.run_quiet());
            }
        }
        Ok(Self { offer, shared })
    }

    pub(super) fn offer(&self, offer: Offer) {
        self.offer.send_replace(offer);
    }

    pub(super) fn counts(&self) -> Counts {
        self.shared.borrow().counts.clone()
    }

    /// Returns whether all messages of the busy senders are answered and delivered.
    pub(super) fn is_drained(&self) -> bool {
        let counts = &self.shared.borrow().counts;
        counts.unanswered + counts.undelivered == 0
    }

    /// Returns the latencies of the quiet messages that were sent in a span, in milliseconds.
    pub(super) fn quiet_ms(&self, span: Range<Instant>) -> Vec<f64> {
        let waits = self.quiet_waits().into_iter().filter(|wait| span.contains(&wait.start));
        waits.map(|wait| (wait.end - wait.start).as_secs_f64() * 1e3).collect()
    }

    /// Returns the end of the last wait of a quiet sender that exceeded `normal`.
    pub(super) fn last_slower_than(&self, normal: Duration) -> Option<Instant> {
        let waits = self.quiet_waits().into_iter().filter(|wait| wait.end - wait.start > normal);
        waits.map(|wait| wait.end).max()
    }

    /// A message without a check mark counts with its wait so far.
    fn quiet_waits(&self) -> Vec<Range<Instant>> {
        let now = clock::monotonic();
        self.shared.borrow().quiet.iter().map(|(sent, end)| *sent..end.unwrap_or(now)).collect()
    }
}

impl Pair {
    async fn run_busy(mut self, mut offers: watch::Receiver<Offer>) -> Option<()> {
        let (mut offer, mut due, mut pause) = (Offer::Nothing, clock::monotonic(), Duration::ZERO);
        loop {
            tokio::select! {
                happened = self.step() => self.count(happened?),
                () = sleep_until(due.into()), if matches!(offer, Offer::PerSecond(_)) => {
                    due += pause;
                    self.send_counted();
                }
                Ok(()) = offers.changed() => {
                    self.withdraw();
                    offer = *offers.borrow();
                    if let Offer::PerSecond(rate) = offer {
                        pause = Duration::from_secs_f64(BUSY_PAIRS as f64 / rate);
                        due = clock::monotonic() + Duration::from_secs_f64(self.index as f64 / rate);
                    }
                }
            }
            if let Offer::ClosedLoop(outstanding) = offer {
                (self.unanswered.len()..outstanding).for_each(|_| self.send_counted());
            }
        }
    }

    async fn run_quiet(mut self) -> Option<()> {
        loop {
            let at = self.shared.borrow().quiet.len();
            self.shared.borrow_mut().quiet.push((clock::monotonic(), None));
            self.send()?;
            while !matches!(self.step().await?, Happened::Answered { result: Ok(_), .. }) {}
            self.shared.borrow_mut().quiet[at].1 = Some(clock::monotonic());
            timeout(QUIET_PAUSE, async { while self.step().await.is_some() {} }).await.err()?;
        }
    }

    /// Returns the next event of either user, and counts ended sockets.
    async fn step(&mut self) -> Option<Happened> {
        let happened = tokio::select! {
            happened = self.sender.step() => happened?,
            happened = self.reader.step() => happened?,
        };
        if let Happened::Event(Event::Disconnected { why, .. }) = &happened {
            let counts = &mut self.shared.borrow_mut().counts;
            match why {
                Why::Closed(Some(code), _) => *counts.closed.entry(*code).or_default() += 1,
                // The node would close this socket with 4001, but the client leaves first.
                Why::GoAway => *counts.closed.entry(4_001).or_default() += 1,
                _ => counts.broken += 1,
            }
        }
        Some(happened)
    }

    fn send(&mut self) -> Option<u64> {
        self.count += 1;
        let Shared { text, offset, body_bytes, .. } = &mut *self.shared.borrow_mut();
        *offset = (*offset + *body_bytes) % TEXT_BYTES;
        let mut body = format!("{}:", self.count);
        body += &text[*offset + body.len()..*offset + *body_bytes];
        let to = format!("u:reader{}", self.index);
        self.sender.send(Letter::text(&to, self.count.to_string(), &body)).ok()
    }

    fn send_counted(&mut self) {
        let number = self.send();
        self.unanswered.extend(number);
        let counts = &mut self.shared.borrow_mut().counts;
        match number {
            Some(_) => counts.unanswered += 1,
            None => counts.failed += 1,
        }
    }

    fn withdraw(&mut self) {
        while self.unanswered.last().is_some_and(|number| self.sender.withdraw(*number)) {
            self.unanswered.pop_last();
            self.shared.borrow_mut().counts.unanswered -= 1;
        }
    }

    fn count(&mut self, happened: Happened) {
        let counts = &mut self.shared.borrow_mut().counts;
        match happened {
            Happened::Answered { number, result } if self.unanswered.remove(&number) => {
                counts.unanswered -= 1;
                counts.failed += usize::from(result.is_err());
                counts.confirmed += usize::from(result.is_ok());
                if result.is_ok() && !self.delivered.contains(&number) {
                    self.undelivered.insert(number);
                    counts.undelivered += 1;
                }
            }
            Happened::Event(Event::Message { message, .. }) => {
                let Some(Ok(number)) = message.body.split(':').next().map(str::parse) else {
                    return;
                };
                if !self.delivered.insert(number) {
                    counts.duplicated += 1;
                    return;
                }
                counts.delivered += 1;
                counts.misordered += usize::from(self.delivered.last() != Some(&number));
                counts.undelivered -= usize::from(self.undelivered.remove(&number));
            }
            _ => {}
        }
    }
}

async fn connect(
    nodes: &Nodes,
    user: &str,
    turn: usize,
    window: usize,
) -> anyhow::Result<Connection> {
    let mut urls: Vec<String> = nodes.urls().split(',').map(str::to_owned).collect();
    urls.rotate_left(turn % nodes.count());
    let options = Options::new(&urls, user, Credential::Token(token(user)?));
    let mut connection = Connection::new(Options { window, outbox_max: 1_000_000, ..options });
    while let Some(happened) = connection.step().await {
        if matches!(happened, Happened::Event(Event::CaughtUp { .. })) {
            return Ok(connection);
        }
    }
    anyhow::bail!("{user} cannot log in")
}
