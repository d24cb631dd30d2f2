//! Group measurement: some members of one group send messages, and all must see the same order.

use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::try_join_all;
use rookery_client::{Connection, Event, Happened, Letter};
use tokio::task::JoinSet;

use crate::shared_state::Clients;

/// Group message and its progress.
#[derive(Default)]
struct Post {
    intended: u64,
    accepted: bool,
    /// Number in the group's order, as the first member saw it.
    seq: Option<u64>,
    /// Number of other members who have received the message.
    received: usize,
}

/// All messages of the measured group.
#[derive(Default)]
pub(crate) struct Group {
    conv: String,
    posts: Vec<Post>,
    /// First observation at each number of the group's order: the index of a message, or `None` for
    /// a change of the group.
    order: Vec<Option<Option<usize>>>,
}

impl Group {
    /// Returns the number of missing deliveries of accepted messages.
    pub(crate) fn missing(&self, members: usize) -> usize {
        let accepted = self.posts.iter().filter(|post| post.accepted);
        accepted.map(|post| (members - 1).saturating_sub(post.received)).sum()
    }
}

/// Sending state of a member.
struct Poster {
    /// Indexes of the member's messages, in the order of sending.
    mine: Vec<usize>,
    in_flight: usize,
    /// Accepted messages that wait for their receipt, as `seq` and index.
    waiting: VecDeque<(u64, usize)>,
    delivered: u64,
    interval_us: Option<f64>,
    due: f64,
    until: u64,
    answered_at: u64,
}

/// Member of the group.
struct Member {
    clients: Rc<Clients>,
    number: usize,
    connection: Connection,
    /// Next expected number in the group's order.
    next: u64,
}

fn name(clients: &Clients, number: usize) -> String {
    format!("{}-m{number}", clients.run)
}

/// Creates the group, lets some members send, and waits until all members have all messages.
pub(crate) async fn measure(clients: &Rc<Clients>, size: usize) -> anyhow::Result<()> {
    let members = (0..size).map(|number| {
        let clients = Rc::clone(clients);
        async move {
            let connection = clients.ready(&name(&clients, number), number, "member").await?;
            anyhow::Ok(Member { clients, number, connection, next: 1 })
        }
    });
    let mut members = try_join_all(members).await?;
    let posters = clients.arguments.posters;
    let mut others = members.split_off(posters);
    if clients.arguments.offline {
        for member in others.drain(..) {
            member.leave().await;
        }
    }
    members[0].make(size).await?;
    clients.opened.set(clients.now_us());
    let mut listening = JoinSet::new();
    for member in others {
        listening.spawn_local(member.listen());
    }
    let mut posting = JoinSet::new();
    for member in members {
        let poster = Poster::new(clients, member.number);
        posting.spawn_local(member.post(poster));
    }
    // After sending, a member continues to receive.
    while let Some(member) = posting.join_next().await {
        listening.spawn_local(member?.listen());
    }
    if clients.arguments.offline {
        drain(clients, size, &mut listening).await;
    } else {
        clients.all_received().await;
    }
    listening.abort_all();
    Ok(())
}

/// Connects all offline members at once, and waits until they have all messages.
async fn drain(clients: &Rc<Clients>, size: usize, listening: &mut JoinSet<()>) {
    for number in clients.arguments.posters..size {
        let options = clients.options(&name(clients, number), number, "member");
        let connection = Connection::new(options);
        let member = Member { clients: Rc::clone(clients), number, connection, next: 1 };
        listening.spawn_local(member.listen());
    }
    clients.drained().await;
}

impl Member {
    /// Creates the group with all members. Events before the answer are handled when the group's id
    /// is known.
    async fn make(&mut self, size: usize) -> anyhow::Result<()> {
        let others: Vec<String> = (1..size).map(|number| name(&self.clients, number)).collect();
        let cid = format!("{}-group", self.clients.salt);
        let d = serde_json::json!({"title": "load", "members": others, "cid": cid});
        let ticket = self.connection.insist("group.create", d)?;
        let mut early_events = Vec::new();
        while let Some(happened) = self.connection.step().await {
            match happened {
                Happened::Replied { ticket: of, result } if of == ticket => {
                    let made = result?;
                    let group = made["group"].as_str().unwrap_or_default();
                    self.clients.group.borrow_mut().conv = format!("g:{group}");
                    early_events.into_iter().for_each(|happened| self.heard(&happened));
                    return Ok(());
                }
                happened => early_events.push(happened),
            }
        }
        anyhow::bail!("cannot create the group: the connection ended")
    }

    /// Closes the connection of a member who stays offline at first.
    async fn leave(mut self) {
        self.connection.shut();
        while self.connection.step().await.is_some() {}
    }

    async fn listen(mut self) {
        while let Some(happened) = self.connection.step().await {
            self.heard(&happened);
        }
    }

    /// Handles the events that every member receives.
    fn heard(&mut self, happened: &Happened) {
        let clients = Rc::clone(&self.clients);
        clients.note_connection(happened);
        clients.counts.borrow_mut().repeated_entries += self.connection.take_duplicates();
        let Happened::Event(event) = happened else { return };
        let mut group = clients.group.borrow_mut();
        match event {
            Event::Message { message, .. } if message.conv == group.conv => {
                let post = clients.post_of(&message.body);
                self.saw(&mut group, message.seq, post);
                if let Some(post) = post {
                    self.received(&mut group, post);
                }
            }
            Event::Sent { sent, .. } if sent.conv == group.conv => {
                let post = sent.cid.rsplit('-').next().and_then(|index| index.parse().ok());
                self.saw(&mut group, sent.seq, post);
            }
            Event::Group { change, .. } if change.conv == group.conv => {
                self.saw(&mut group, change.seq, None);
            }
            _ => {}
        }
    }

    /// Checks that a member sees 1, 2, 3 …, and at each number the same as all other members.
    fn saw(&mut self, group: &mut Group, seq: u64, what: Option<usize>) {
        let mut counts = self.clients.counts.borrow_mut();
        if seq < self.next {
            counts.duplicated += 1;
            return;
        }
        if seq > self.next {
            counts.misordered += 1;
        }
        self.next = seq + 1;
        let place = seq as usize;
        if group.order.len() <= place {
            group.order.resize(place + 1, None);
        }
        if *group.order[place].get_or_insert(what) != what {
            counts.misordered += 1;
        }
        let Some(post) = what.and_then(|post| group.posts.get_mut(post)) else { return };
        if *post.seq.get_or_insert(seq) != seq {
            counts.duplicated += 1;
        }
    }

    fn received(&self, group: &mut Group, post: usize) {
        let Some(post) = group.posts.get_mut(post) else { return };
        post.received += 1;
        let mut counts = self.clients.counts.borrow_mut();
        counts.delivered_in_all += 1;
        if !self.clients.is_measured(post.intended) {
            return;
        }
        counts.delivered += 1;
        if Some(post.received + 1) == self.clients.arguments.group {
            let _ = counts.delivery.record(self.clients.now_us() - post.intended);
        }
    }
}

impl Poster {
    fn new(clients: &Clients, number: usize) -> Self {
        let arguments = &clients.arguments;
        let length = (arguments.warmup + arguments.seconds) * 1e6;
        let opened = clients.opened.get();
        let posters = arguments.posters as f64;
        let interval_us = arguments.rate.map(|rate| 1e6 * posters / rate.max(0.001));
        // The senders take turns, so that the rate is even.
        let turn = number as f64 / posters * interval_us.unwrap_or(0.0);
        Self {
            mine: Vec::new(),
            in_flight: 0,
            waiting: VecDeque::new(),
            delivered: 0,
            interval_us,
            due: opened as f64 + turn,
            until: opened + length as u64,
            answered_at: opened,
        }
    }
}

/// Sending side of a member.
impl Member {
    async fn post(mut self, mut poster: Poster) -> Self {
        let clients = Rc::clone(&self.clients);
        let grace = poster.until + (clients.arguments.grace * 1e6) as u64;
        loop {
            let now = clients.now_us();
            let open = now < poster.until;
            if open {
                self.fill(&mut poster, now);
            }
            let receipts = clients.arguments.offline || poster.waiting.is_empty();
            if !open && ((poster.in_flight == 0 && receipts) || now >= grace) {
                break;
            }
            let wake = match (open, poster.interval_us) {
                (true, Some(_)) => (poster.due as u64).min(poster.until),
                (true, None) => poster.until,
                (false, _) => grace,
            };
            let wake = clients.begin + Duration::from_micros(wake);
            tokio::select! {
                biased;
                happened = self.connection.step() => match happened {
                    Some(happened) => self.took(&mut poster, happened),
                    None => break,
                },
                () = tokio::time::sleep_until(wake.into()) => {}
            }
            while let Some(happened) = self.connection.take(true) {
                self.took(&mut poster, happened);
            }
        }
        clients.counts.borrow_mut().unanswered += poster.in_flight as u64;
        self
    }

    fn fill(&mut self, poster: &mut Poster, now: u64) {
        let Some(interval) = poster.interval_us else {
            while poster.in_flight < self.clients.arguments.outstanding {
                self.send(poster, now);
            }
            return;
        };
        while poster.due <= now as f64 {
            self.send(poster, poster.due as u64);
            poster.due += interval;
        }
    }

    fn send(&mut self, poster: &mut Poster, intended: u64) {
        let clients = Rc::clone(&self.clients);
        let mut group = clients.group.borrow_mut();
        let index = group.posts.len();
        group.posts.push(Post { intended, ..Post::default() });
        let body = clients.padded(format!("{}:{index}:", clients.salt));
        let letter = Letter::text(&group.conv, format!("{}-{index}", clients.salt), &body);
        match self.connection.send(letter) {
            Ok(_) => {
                poster.mine.push(index);
                poster.in_flight += 1;
            }
            Err(fault) => clients.failed(&fault),
        }
    }

    fn took(&mut self, poster: &mut Poster, happened: Happened) {
        self.heard(&happened);
        match happened {
            Happened::Answered { number, result } => {
                poster.in_flight = poster.in_flight.saturating_sub(1);
                match result {
                    Ok(accepted) => {
                        // The client numbers the accepted letters from 1.
                        let post = poster.mine[number as usize - 1];
                        self.accepted(poster, post);
                        poster.waiting.push_back((accepted.seq, post));
                        self.receipted(poster);
                    }
                    Err(fault) => self.clients.failed(&fault),
                }
            }
            Happened::Event(Event::Receipt { receipt, .. })
                if receipt.conv == self.clients.group.borrow().conv =>
            {
                poster.delivered = poster.delivered.max(receipt.delivered);
                self.receipted(poster);
            }
            Happened::Event(_) | Happened::Replied { .. } => {}
        }
    }

    fn accepted(&self, poster: &mut Poster, post: usize) {
        let now = self.clients.now_us();
        let mut group = self.clients.group.borrow_mut();
        let mut counts = self.clients.counts.borrow_mut();
        let post = &mut group.posts[post];
        post.accepted = true;
        counts.accepted_in_all += 1;
        if self.clients.is_measured(post.intended) {
            counts.accepted += 1;
            let _ = counts.tick.record(now - post.intended);
            let stall = Duration::from_micros(now - poster.answered_at);
            if poster.interval_us.is_none() {
                counts.longest_stall = counts.longest_stall.max(stall);
            }
        }
        poster.answered_at = now;
    }

    fn receipted(&self, poster: &mut Poster) {
        let now = self.clients.now_us();
        while let Some((_, post)) = poster.waiting.pop_front_if(|(seq, _)| *seq <= poster.delivered)
        {
            let intended = self.clients.group.borrow().posts[post].intended;
            if self.clients.is_measured(intended) {
                let mut counts = self.clients.counts.borrow_mut();
                counts.receipted += 1;
                let _ = counts.receipt.record(now - intended);
            }
        }
    }
}

impl Clients {
    /// Returns the index of the message with this body, if it belongs to this run.
    fn post_of(&self, body: &str) -> Option<usize> {
        let mut parts = body.split(':');
        let (salt, index) = (parts.next(), parts.next());
        if salt != Some(&self.salt) {
            return None;
        }
        index.and_then(|index| index.parse().ok())
    }
}

/// Checks the arguments for a group.
pub(crate) fn check(arguments: &crate::Arguments) -> anyhow::Result<()> {
    if let Some(size) = arguments.group {
        anyhow::ensure!((2..=1_024).contains(&size), "--group: use 2 to 1,024 members");
        let posters = arguments.posters;
        anyhow::ensure!((1..=size).contains(&posters), "--posters: use 1 to the number of members");
    }
    Ok(())
}
