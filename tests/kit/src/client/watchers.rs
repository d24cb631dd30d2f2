//! Watchers: a crowd of clients, each of which watches ten others, as the chat list of a page does.
//!
//! The clients use the project's library, so they have its timeouts and its backoff. Like pages,
//! they send one `watch` for each user after a login, and never repeat a refused one.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use rookery::client::{Connection, Credential, Event, Happened, Options, Why};
use serde_json::{Value, json};
use testbase::rng::SimRng;
use tokio::task::{AbortHandle, JoinSet};

/// Number of users whom each client watches.
const WATCHED: usize = 10;
/// Maximum number of clients that log in or wait for their watches while the crowd gathers.
const ARRIVING_MAX: usize = 128;
/// Time between two heartbeats of a client, as on a phone.
const HEARTBEAT: Duration = Duration::from_secs(30);
/// Number of clients from which one leaves, to show that the watches work.
const LEAVES_ONE_IN: usize = 20;

/// Connected clients. Dropping them breaks their connections.
pub struct Watchers {
    clients: Arc<[Mutex<Client>]>,
    handles: Vec<AbortHandle>,
    _tasks: JoinSet<()>,
}

/// State of the whole crowd.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Census {
    /// Clients without a connection that has caught up.
    pub offline: usize,
    /// Watches that have no reply yet, or that show a wrong presence.
    pub wrong_watches: usize,
    /// Watches that a node has refused.
    pub refused_watches: usize,
    /// Connections of logged-in clients that a node has closed with a code.
    pub closed: usize,
    /// Connections of logged-in clients that have ended otherwise, for example with their node.
    pub broken: usize,
}

#[derive(Default)]
struct Client {
    /// Watched clients by number, each with its last known presence on this connection.
    sees: BTreeMap<usize, Option<bool>>,
    is_logged_in: bool,
    is_live: bool,
    has_left: bool,
    counts: Census,
}

fn name(number: usize) -> String {
    format!("watcher{number}")
}

fn lock(client: &Mutex<Client>) -> MutexGuard<'_, Client> {
    client.lock().expect("no client has panicked")
}

impl Watchers {
    /// Connects `count` clients to the nodes in turn, and waits until all watches work. `token`
    /// returns the access token of a user.
    pub async fn gather(urls: &[String], count: usize, token: impl Fn(&str) -> String) -> Self {
        let clients = (0..count).map(|_| Mutex::default()).collect::<Arc<[Mutex<Client>]>>();
        let (mut tasks, mut handles, mut urls) = (JoinSet::new(), Vec::new(), urls.to_vec());
        // Only a user who has logged in once can be watched, so the watches wait for all logins.
        let (arrived, mut arrivals) = tokio::sync::mpsc::unbounded_channel();
        let mut starts = Vec::new();
        for number in 0..count {
            urls.rotate_left(1);
            let options =
                Options::new(&urls, &name(number), Credential::Token(token(&name(number))));
            let connection = Connection::new(Options { heartbeat: Some(HEARTBEAT), ..options });
            let (start, started) = tokio::sync::oneshot::channel();
            let client = run(connection, Arc::clone(&clients), number, started, arrived.clone());
            handles.push(tasks.spawn(client));
            starts.push(start);
            if number >= ARRIVING_MAX {
                arrival(&mut arrivals).await;
            }
        }
        for _ in 0..count.min(ARRIVING_MAX) {
            arrival(&mut arrivals).await;
        }
        let mut rng = SimRng::new(count as u64);
        for (number, start) in starts.into_iter().enumerate() {
            let mut watched = BTreeMap::new();
            while watched.len() < WATCHED.min(count) {
                watched.insert(rng.below(count), None);
            }
            lock(&clients[number]).sees = watched;
            start.send(()).expect("the client runs");
            if number >= ARRIVING_MAX {
                arrival(&mut arrivals).await;
            }
        }
        for _ in 0..count.min(ARRIVING_MAX) {
            arrival(&mut arrivals).await;
        }
        Self { clients, handles, _tasks: tasks }
    }

    /// Disconnects some of the clients for good. Their watchers must then see them offline.
    pub fn thin_out(&self) {
        for (client, task) in self.clients.iter().zip(&self.handles).step_by(LEAVES_ONE_IN) {
            lock(client).has_left = true;
            task.abort();
        }
    }

    /// Returns the state of the clients that have not left.
    #[must_use]
    pub fn census(&self) -> Census {
        let stays: Vec<bool> = self.clients.iter().map(|client| !lock(client).has_left).collect();
        let mut all = Census::default();
        for client in self.clients.iter().map(lock) {
            all.refused_watches += client.counts.refused_watches;
            all.closed += client.counts.closed;
            all.broken += client.counts.broken;
            if !client.has_left {
                let wrong =
                    client.sees.iter().filter(|(other, seen)| **seen != Some(stays[**other]));
                all.wrong_watches += wrong.count();
                all.offline += usize::from(!client.is_live);
            }
        }
        all
    }
}

async fn arrival(arrivals: &mut tokio::sync::mpsc::UnboundedReceiver<()>) {
    let arrived = tokio::time::timeout(crate::deadline::PATIENCE, arrivals.recv()).await;
    arrived.expect("the crowd gathers in time");
}

/// Runs one client. Reports to `arrived` after its first login, and after the replies to the
/// watches that follow `started`.
async fn run(
    mut connection: Connection,
    clients: Arc<[Mutex<Client>]>,
    number: usize,
    mut started: tokio::sync::oneshot::Receiver<()>,
    arrived: tokio::sync::mpsc::UnboundedSender<()>,
) {
    let (mut has_started, mut reports) = (false, 0);
    loop {
        let happened = tokio::select! {
            _ = &mut started, if !has_started => None,
            Some(happened) = connection.step() => Some(happened),
        };
        let mut client = lock(&clients[number]);
        has_started |= happened.is_none();
        if happened.is_none_or(|happened| client.handle(happened)) && client.is_live {
            for other in client.sees.keys() {
                let watch = json!({"users": [name(*other)], "profiles": true});
                connection.ask("watch", watch).expect("the client has room for ten requests");
            }
        }
        let is_done = [client.is_live, has_started && client.sees.values().all(Option::is_some)];
        if is_done.get(reports) == Some(&true) {
            reports += 1;
            let _gathered = arrived.send(());
        }
    }
}

impl Client {
    /// Records an event. Returns whether the client has caught up, and must send its watches.
    fn handle(&mut self, happened: Happened) -> bool {
        match happened {
            Happened::Event(Event::Connected { .. }) => self.is_logged_in = true,
            Happened::Event(Event::CaughtUp { .. }) => {
                return !std::mem::replace(&mut self.is_live, true);
            }
            Happened::Event(Event::Disconnected { why, .. }) => {
                let count = match why {
                    Why::Closed(Some(_), _) | Why::GoAway => &mut self.counts.closed,
                    _ => &mut self.counts.broken,
                };
                *count += usize::from(self.is_logged_in);
                (self.is_logged_in, self.is_live) = (false, false);
                self.sees.values_mut().for_each(|seen| *seen = None);
            }
            Happened::Event(Event::Presence(presence)) => self.see(&presence.user, presence.online),
            Happened::Replied { result: Ok(reply), .. } => {
                let row: &Value = &reply["presence"][0];
                self.see(row["user"].as_str().expect("a user"), row["online"] == true);
            }
            Happened::Replied { result: Err(fault), .. } => {
                self.counts.refused_watches +=
                    usize::from(!fault.message.starts_with("connection lost"));
            }
            _ => {}
        }
        false
    }

    fn see(&mut self, user: &str, is_online: bool) {
        let number = user.strip_prefix("watcher").and_then(|number| number.parse().ok());
        self.sees.insert(number.expect("a user of the crowd"), Some(is_online));
    }
}
